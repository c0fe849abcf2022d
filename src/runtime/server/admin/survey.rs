//! Decides from the answers of all nodes whether the cluster is whole (fully healthy).
//!
//! Under load some ranges differ at every moment, because puts are in flight. A survey therefore
//! polls the nodes in several rounds. A range counts as equal once its owners report equal hashes
//! in any one round. Each owner then holds every write that any owner held when the survey began. A
//! busy range may differ in every round. For such a range, `catch_up.rs` compares the individual
//! keys between the rounds, which gives the same guarantee.

use super::catch_up::{AskPages, CatchUp};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{LayoutHash, Membership};
use dynamo_protocol::ring::{RangeId, Ring};
use dynamo_transport::cluster::Cluster;
use dynamo_transport::status::{Members, Status, disagreements};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

/// The label that `dynamo status` shows for a node that has not joined, or was removed.
pub const NO_MEMBER: &str = "no member";

/// The label of a member that serves requests, and has nothing to fetch.
pub const READY: &str = "ready";

/// The answer of each node that was asked; `None` if it is silent.
pub type Round = Vec<(SocketAddr, Option<Status>)>;

#[derive(Default)]
pub struct Survey {
    /// The nodes' answers in the most recent round of polling.
    pub nodes: Round,
    /// The ranges whose owners have not been found in sync in any polling round so far. The list is
    /// computed afresh after a round in which a node was unhealthy or missing, and when the layout
    /// changes.
    differ: Vec<RangeId>,
    catch_up: Option<CatchUp>,
}

impl Survey {
    pub fn add(&mut self, round: Round) {
        // Combine this polling round with the previous one only if both included all members, and
        // all were healthy. Otherwise equal hashes prove nothing, because a missing owner may lack
        // writes.
        let (was_complete, membership) = (self.is_complete(), self.membership());
        self.nodes = round;
        let mut differ = disagreements(&Vec::from_iter(self.members().cloned()));
        if was_complete && self.is_complete() && membership == self.membership() {
            differ.retain(|range| self.differ.binary_search(range).is_ok());
            if let Some(catch_up) = &mut self.catch_up {
                catch_up.end_round(&mut differ);
            }
        } else {
            self.catch_up = None;
        }
        self.differ = differ;
    }

    pub fn compare_keys(&mut self, is_deep: bool, ask: &mut AskPages<'_>) -> Option<bool> {
        let membership = self.membership()?;
        let begin = || CatchUp::new(&membership, &self.differ, is_deep);
        self.catch_up.get_or_insert_with(begin).step(ask)
    }

    fn membership(&self) -> Option<Arc<Membership>> {
        self.views().next().map(|its| its.membership.clone())
    }

    /// Whether every member answered in the latest round and is healthy. Replicas may still differ.
    pub fn is_complete(&self) -> bool {
        self.members().next().is_some() && self.faults().is_empty() && self.unheard().is_empty()
    }

    pub fn is_whole(&self) -> bool {
        self.is_complete() && self.differ.is_empty()
    }

    pub fn all_answer(&self) -> bool {
        self.nodes.iter().all(|(_, status)| status.is_some())
    }

    /// Returns the number of ranges whose replicas differ. Returns `None` if no difference was
    /// found, but a node is still rebuilding its Merkle trees and cannot be compared yet.
    pub fn ranges_that_differ(&self) -> Option<usize> {
        let is_open = self.differ.is_empty() && self.members().any(is_indexing);
        (!is_open).then_some(self.differ.len())
    }

    /// Lists the reasons why the cluster is not fully healthy, based on the nodes that were asked.
    pub fn reasons(&self) -> Vec<String> {
        let count = self.differ.len();
        let differ = (count > 0).then(|| format!("the replicas of {count} ranges differ"));
        self.faults().into_iter().chain(differ).collect()
    }

    /// The names of the members that were not asked, or have not answered.
    pub fn unheard(&self) -> BTreeSet<&str> {
        let heard: BTreeSet<NodeId> = self.views().map(|its| its.me.id).collect();
        let known = self.views().flat_map(|its| its.membership.members());
        known.filter(|member| !heard.contains(&member.id)).map(|member| &*member.name).collect()
    }

    fn members(&self) -> impl Iterator<Item = &Status> {
        let answers = self.nodes.iter().filter_map(|(_, status)| status.as_ref());
        answers.filter(|status| state(status) != NO_MEMBER)
    }

    fn views(&self) -> impl Iterator<Item = &Members> {
        self.members().filter_map(|status| status.members.as_deref())
    }

    /// Groups the nodes that have answered by their cluster id. Returns for each cluster the
    /// address of one member, and the cluster's name.
    fn clusters(&self) -> BTreeMap<LayoutHash, (&str, String)> {
        let mut clusters = BTreeMap::new();
        for status in self.members() {
            if let Some((its, cluster)) = status.members.as_ref().zip(Cluster::of(status)) {
                clusters.insert(cluster.id, (&*its.me.address, cluster.to_string()));
            }
        }
        clusters
    }

    fn faults(&self) -> Vec<String> {
        let mut faults = Vec::new();
        for (node, status) in &self.nodes {
            let fault = status.as_ref().map_or(Some("does not answer".into()), fault);
            faults.extend(fault.map(|fault| format!("{node} {fault}")));
        }
        let layouts: BTreeMap<_, _> =
            self.views().map(|its| (its.membership.digest(), its)).collect();
        let has = |its: &Members| format!("{} has {}", its.me.name, its.membership);
        let all = Vec::from_iter(layouts.values().map(|its| has(its))).join("; ");
        let has_rival =
            |its: &&Members| layouts.values().any(|it| it.membership.is_rival_of(&its.membership));
        let heard = self.members().find_map(|it| it.members.as_deref().zip(it.rivals().next()));
        let clusters = self.clusters();
        if clusters.len() > 1 {
            let (nodes, names): (Vec<_>, Vec<_>) = clusters.into_values().unzip();
            let (nodes, names) = (nodes.join(" and "), names.join(" and "));
            faults.push(format!("{nodes} are of different clusters, {names}"));
        } else if layouts.values().any(has_rival) {
            faults.push(format!("the cluster is split: {all}"));
        } else if let Some((its, (node, layout))) = heard {
            faults.push(format!(
                "the cluster is split: {}; {} has {layout}",
                has(its),
                its.name_of(node)
            ));
        } else if self.views().any(|its| its.membership.is_contested()) {
            faults.push("a contested change of the layout waits for every member".into());
        } else if self.views().any(|its| its.membership.change().is_some() || its.is_settling) {
            faults.push("a change of the layout has not ended".into());
        } else if layouts.len() > 1 {
            faults.push(format!("the nodes know different layouts: {all}"));
        }
        faults
    }
}

/// Describes a node's first problem as a phrase to follow its name, such as `keeps 3 hints`.
/// Returns `None` if the node is healthy, or is not a member and holds nothing.
fn fault(status: &Status) -> Option<String> {
    if let Some((its, (node, address))) = status.members.as_ref().zip(status.dropped_sender()) {
        return Some(format!("drops messages of {} from {address}", its.name_of(node)));
    }
    Some(match state(status) {
        NO_MEMBER if status.hints > 0 => format!("has left, but keeps {} hints", status.hints),
        NO_MEMBER => return None,
        READY if !status.suspects.is_empty() => format!("suspects {}", suspects(status).join(" ")),
        READY if status.hints > 0 => format!("keeps {} hints", status.hints),
        READY if is_indexing(status) => "rebuilds its Merkle trees".into(),
        READY if lacks_hashes(status) => "keeps no Merkle trees: compare with --deep".into(),
        READY => return None,
        "disk full" => "has a full disk or memory".into(),
        state => format!("is {state}"),
    })
}

fn is_indexing(status: &Status) -> bool {
    status.is_indexing() && status.ranges.is_empty()
}

/// Whether a node shares ranges with other nodes, but has not reported any hashes for them.
fn lacks_hashes(status: &Status) -> bool {
    let shares = |its: &Members| {
        let is_shared = |owners: &[NodeId]| owners.len() > 1 && owners.contains(&its.me.id);
        Ring::new(its.membership.current()).ranges().any(|(_, list)| is_shared(list.primaries()))
    };
    status.ranges.is_empty() && status.members.as_deref().is_none_or(shares)
}

pub fn state(status: &Status) -> &'static str {
    match &status.members {
        Some(its) if !its.membership.has(its.me.id) => NO_MEMBER,
        _ if status.is_cut_off() => "cut off",
        _ if status.is_disk_full() => "disk full",
        _ if status.is_unconfirmed() => "unconfirmed",
        _ if status.refilling => "refilling",
        _ => READY,
    }
}

pub fn suspects(status: &Status) -> Vec<String> {
    let name = |node: &NodeId| match &status.members {
        Some(members) => members.name_of(*node),
        None => node.to_string(),
    };
    status.suspects.iter().map(name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::merkle::Hash;
    use dynamo_transport::status::DISK_FULL;

    /// Builds the answers of two nodes that share two ranges. The first node reports hash 0 for
    /// both. The second reports `hashes`, and `change` then edits its status.
    fn round(hashes: [u8; 2], change: fn(&mut Status)) -> Round {
        let status = |hashes: [u8; 2]| Status {
            ranges: (0..).map(RangeId).zip(hashes.map(|byte| Hash([byte; 16]))).collect(),
            ..Status::default()
        };
        let (mut second, address) = (status(hashes), ([127, 0, 0, 1], 1).into());
        change(&mut second);
        vec![(address, Some(status([0, 0]))), (address, Some(second))]
    }

    #[test]
    fn each_range_must_be_equal_in_one_round() {
        let mut survey = Survey::default();
        for (hashes, is_whole) in [([1, 1], false), ([0, 1], false), ([1, 0], true)] {
            survey.add(round(hashes, |_| ()));
            assert_eq!(survey.is_whole(), is_whole, "{hashes:?}");
        }
    }

    #[test]
    fn a_round_with_a_fault_confirms_no_range() {
        let faults: [fn(&mut Status); 5] = [
            |it| it.hints = 1,
            |it| it.refilling = true,
            |it| it.suspects.push(NodeId(0)),
            |it| it.ranges.clear(),
            |it| _ = it.counters.insert(DISK_FULL.into(), 1),
        ];
        for fault in faults {
            let mut survey = Survey::default();
            survey.add(round([0, 0], fault));
            assert!(!survey.is_whole() && survey.reasons().len() == 1);
            survey.add(round([0, 1], |_| ()));
            assert_eq!(survey.reasons(), ["the replicas of 1 ranges differ"]);
        }
    }
}
