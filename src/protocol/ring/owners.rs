//! Strategy 3: the table of each partition's first owner, and how it changes when members join,
//! leave or get another weight (paper §6.2).
//!
//! Partitions are divided among the members by Webster's method of apportionment. A member with
//! weight w and c partitions has the priority value, or *claim*, (c + 1/2) / w. Every member first
//! gets one partition. Each further partition goes to the member with the lowest claim. Such
//! methods never need to move a partition between two members that stay (Balinski and Young, *Fair
//! Representation*, 1982).
//!
//! With equal weights, each of S members owns Q/S of the Q partitions, rounded up or down. With
//! unequal weights, compare the partitions per unit of weight of any two members: moving one
//! partition between them would not reduce the difference. But a large member among many small ones
//! can be more than one partition away from its exact share; no method of this kind avoids that.

use super::Position;
use super::strategy::Member;
use crate::ids::NodeId;
use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;

/// A member's priority for getting one more partition: (its partitions + 1/2) / its weight.
/// `halves` is twice the numerator, so that it is an integer. The member with the lowest value gets
/// the next partition. A member without partitions has the value 0.
#[derive(Clone, Copy, Debug)]
struct Claim {
    halves: u64,
    weight: u64,
}

impl Claim {
    fn compare(self, other: Claim) -> Ordering {
        let left = u128::from(self.halves) * u128::from(other.weight);
        left.cmp(&(u128::from(other.halves) * u128::from(self.weight)))
    }
}

/// The number of partitions that one member owns while the table is being changed.
#[derive(Clone, Copy, Debug)]
struct Holding {
    node: NodeId,
    weight: u32,
    partitions: u64,
}

impl Holding {
    /// Returns the member's priority for getting one more partition. The lowest value wins.
    fn next_claim(&self) -> Claim {
        self.claim_beyond(self.partitions)
    }

    /// The priority (`Claim`) with which the member got its most recent partition. The member must
    /// own at least one partition.
    fn last_claim(&self) -> Claim {
        self.claim_beyond(self.partitions - 1)
    }

    fn claim_beyond(&self, held: u64) -> Claim {
        let halves = if held == 0 { 0 } else { 2 * held + 1 };
        Claim { halves, weight: u64::from(self.weight) }
    }
}

/// Returns the owner of each partition in a new cluster. The first member starts with all
/// partitions, and then the other members join in order.
pub(super) fn found(partitions: u32, members: &[Member]) -> Vec<NodeId> {
    let mut owners = vec![members[0].id; partitions as usize];
    let mut holdings = holdings(&owners, &members[..1]);
    for joiner in &members[1..] {
        let own = take_share(&mut owners, &mut holdings, joiner);
        holdings.push(own);
    }
    owners
}

/// Returns the owner of each partition after `joiner` has joined. Partitions move only to `joiner`.
pub(super) fn join(owners: &[NodeId], members: &[Member], joiner: &Member) -> Vec<NodeId> {
    let (mut after, mut holdings) = (owners.to_vec(), holdings(owners, members));
    take_share(&mut after, &mut holdings, joiner);
    after
}

/// Gives partitions to `joiner` until it has its fair share. Each partition comes from the member
/// with the most partitions per unit of weight. Returns the joiner's new partition count as a
/// `Holding`.
fn take_share(owners: &mut [NodeId], holdings: &mut [Holding], joiner: &Member) -> Holding {
    let partitions = owners.iter().filter(|owner| **owner == joiner.id).count() as u64;
    let mut own = Holding { node: joiner.id, weight: joiner.weight, partitions };
    let mut to_give: BTreeMap<NodeId, u64> = BTreeMap::new();
    while let Some(giver) = most_loaded(holdings) {
        if own.next_claim().compare(giver.last_claim()).is_ge() {
            break;
        }
        giver.partitions -= 1;
        own.partitions += 1;
        *to_give.entry(giver.node).or_default() += 1;
    }
    // Sort only the partitions of members that give some away. In a large cluster, that is a small
    // part of all partitions.
    let from_givers: Vec<usize> =
        (0..owners.len()).filter(|p| to_give.contains_key(&owners[*p])).collect();
    for partition in in_token_order(joiner, from_givers) {
        if let Some(left) = to_give.get_mut(&owners[partition]).filter(|left| **left > 0) {
            *left -= 1;
            owners[partition] = joiner.id;
        }
    }
    own
}

/// Returns the owner of each partition after `leaver` has left. Each of its partitions goes to the
/// member with the fewest partitions per unit of weight. No other partition moves.
pub(super) fn leave(owners: &[NodeId], members: &[Member], leaver: &Member) -> Vec<NodeId> {
    let mut holdings = holdings(owners, members);
    let mut owners = owners.to_vec();
    let orphans: Vec<usize> = (0..owners.len()).filter(|p| owners[*p] == leaver.id).collect();
    for partition in in_token_order(leaver, orphans) {
        let Some(taker) = least_loaded(&mut holdings) else {
            break;
        };
        taker.partitions += 1;
        owners[partition] = taker.node;
    }
    owners
}

/// Returns the owner of each partition after the weight of `node` has changed. `members` already
/// has the new weight. The node takes or gives one partition at a time until it has its fair share.
pub(super) fn reweigh(owners: &[NodeId], members: &[Member], node: NodeId) -> Vec<NodeId> {
    let Some(member) = members.iter().find(|member| member.id == node) else {
        return owners.to_vec();
    };
    let others: Vec<Member> = members.iter().filter(|other| other.id != node).cloned().collect();
    let mut holdings = holdings(owners, &others);
    let mut owners = owners.to_vec();
    let mut own = take_share(&mut owners, &mut holdings, member);
    let order = in_token_order(member, 0..owners.len());
    while own.partitions > 1
        && let Some(taker) = least_loaded(&mut holdings)
        && taker.next_claim().compare(own.last_claim()).is_lt()
        && let Some(&partition) = order.iter().find(|p| owners[**p] == node)
    {
        taker.partitions += 1;
        own.partitions -= 1;
        owners[partition] = taker.node;
    }
    owners
}

/// Sorts partitions in a pseudo-random order that is derived from the node's name. The paper
/// chooses partitions at random, but here every machine must compute the same order.
fn in_token_order(node: &Member, partitions: impl IntoIterator<Item = usize>) -> Vec<usize> {
    let mut order: Vec<usize> = partitions.into_iter().collect();
    order.sort_by_cached_key(|partition| Position::of_token(&node.name, *partition as u32));
    order
}

fn holdings(owners: &[NodeId], members: &[Member]) -> Vec<Holding> {
    let mut counts: BTreeMap<NodeId, u64> = BTreeMap::new();
    for owner in owners {
        *counts.entry(*owner).or_default() += 1;
    }
    let holding = |member: &Member| Holding {
        node: member.id,
        weight: member.weight,
        partitions: counts.get(&member.id).copied().unwrap_or(0),
    };
    members.iter().map(holding).collect()
}

/// Returns the member that has the most partitions relative to its weight. A tie goes to the
/// smallest id, so that every node computes the same table.
fn most_loaded(holdings: &mut [Holding]) -> Option<&mut Holding> {
    let owning = holdings.iter_mut().filter(|holding| holding.partitions > 0);
    owning.min_by(|a, b| b.last_claim().compare(a.last_claim()).then(a.node.cmp(&b.node)))
}

/// Returns the member that has the fewest partitions relative to its weight. A tie goes to the
/// smallest id.
fn least_loaded(holdings: &mut [Holding]) -> Option<&mut Holding> {
    let by_claim = |a: &&mut Holding, b: &&mut Holding| {
        a.next_claim().compare(b.next_claim()).then(a.node.cmp(&b.node))
    };
    holdings.iter_mut().min_by(by_claim)
}
