//! The status of a node, for operators, tests and partition-aware clients. The protocol does not
//! use it.

use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Membership, Phase, Step};
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::ring::{Layout, Member, RangeId, Replication};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub hints: u64,
    /// Whether the node is refilling, that is, fetching its data from the other owners. Its copy of
    /// a key does not count towards read quorums while that key still has to be fetched.
    pub refilling: bool,
    pub suspects: Vec<NodeId>,
    /// The number of requests that the node is coordinating or has forwarded.
    pub pending: u64,
    pub faults: bool,
    /// A hash of the node's data in each range that it owns, sorted by range. Owners with equal
    /// data report equal hashes. [`Digests`] says how the hash is computed.
    pub ranges: Vec<(RangeId, Hash)>,
    /// The number of objects in the node's ranges, and the bytes of their values. Set only if the
    /// request asked for `Digests::Objects`.
    pub stored: Option<(u64, u64)>,
    pub counters: BTreeMap<String, u64>,
    /// The membership that the node knows; `None` before it has learned one.
    pub members: Option<Box<Members>>,
}

/// These methods read values that are sent as entries of [`Status::counters`]. The values are not
/// fields of `Status`, because a new field would change the wire format.
impl Status {
    /// Whether the node's disk is full, so that it refuses puts.
    pub fn is_disk_full(&self) -> bool {
        self.counters.contains_key(DISK_FULL)
    }

    pub fn has_lost_disk(&self) -> bool {
        self.counters.contains_key(LOST_DISK)
    }

    /// Whether the node reaches too few nodes for its quorums.
    pub fn is_cut_off(&self) -> bool {
        self.counters.contains_key(CUT_OFF)
    }

    /// Whether the node refuses requests until a member confirms its layout.
    pub fn is_unconfirmed(&self) -> bool {
        self.counters.contains_key(UNCONFIRMED)
    }

    /// Whether the node is fetching all its keys again, as after a lost disk. Releases up to
    /// 426f05fb do not report this. For them, it is inferred from a refill that runs while no
    /// layout change is in progress.
    pub fn refills_all(&self) -> bool {
        let is_settled = |its: &Members| its.membership.view().phase == Phase::Settled;
        self.counters.contains_key(REFILLS_ALL)
            || (self.refilling && self.members.as_deref().is_some_and(is_settled))
    }

    /// Whether the node is still fetching its data, and its layout was confirmed by an operator
    /// (`dynamo admin up`) instead of by another member.
    pub fn is_vouched(&self) -> bool {
        self.counters.contains_key(VOUCHED)
    }

    /// Whether the node is rebuilding its Merkle trees.
    pub fn is_indexing(&self) -> bool {
        self.counters.contains_key(INDEXING)
    }

    /// Whether the cluster uses dotted version vectors. Only an answer to [`Digests::Layout`]
    /// reports this. Returns `None` for other answers, and for releases up to 426f05fb.
    pub fn has_dots(&self) -> Option<bool> {
        self.counters.get(DOTTED).map(|it| *it > 0)
    }

    /// The random number that the node's store was created with. See [`STORE_ID`].
    pub fn store_id(&self) -> Option<u64> {
        self.counters.get(STORE_ID).copied()
    }

    /// Returns N, R and W under `layout`. This status must be an answer to [`Digests::Layout`];
    /// otherwise the result is `None`.
    pub fn replication(&self, layout: &Layout) -> Option<Replication> {
        let [r, w] = FOUNDING_QUORUMS.map(|name| u8::try_from(*self.counters.get(name)?).ok());
        let founding = Replication { n: layout.n(), r: r?, w: w? };
        Some(layout.replication().unwrap_or(founding))
    }
}

/// The name of a counter that appears in a node's status while its disk is full and it refuses
/// puts.
pub const DISK_FULL: &str = "disk-full";

/// The name of a counter that appears in a node's status while the node knows of a lost disk. That
/// disk may have held hints. The counter disappears when the node learns that the cluster is whole
/// (fully healthy) again.
pub const LOST_DISK: &str = "lost-disk";

/// The name of a counter that appears in answers to [`Digests::Layout`] whenever [`LOST_DISK`] does
/// not. Without this counter, `dynamo export` and clients of release 0.2.0 assume a lost disk.
pub const KEPT_DISKS: &str = "kept-disks";

/// The name of a counter that appears in a node's status while it reaches too few nodes for its
/// quorums.
pub const CUT_OFF: &str = "cut-off";

/// The name of a counter that appears in a node's status while it rebuilds its Merkle trees. During
/// that time the node reports no root hashes.
pub const INDEXING: &str = "indexing";

/// The name of a counter that appears in a node's status while the node refuses requests because no
/// member has confirmed its layout.
pub const UNCONFIRMED: &str = "unconfirmed";

/// The name of a counter that appears in a node's status while it fetches all its keys again.
pub const REFILLS_ALL: &str = "refills-all";

/// The name of the counter that [`Status::is_vouched`] reads. It appears while a node fetches its
/// data under a layout that an operator has confirmed.
pub const VOUCHED: &str = "vouched";

/// The key in [`Status::counters`] for the random id of the node's store. It appears in answers to
/// [`Digests::Layout`]. The id distinguishes a cluster from an earlier one with the same
/// configuration.
pub const STORE_ID: &str = "store-id";

/// The keys in [`Status::counters`] for R and W from the node's configuration file. They appear in
/// answers to [`Digests::Layout`].
pub const FOUNDING_QUORUMS: [&str; 2] = ["founding-r", "founding-w"];

/// The prefix of the keys `moved-to ADDRESS` in [`Status::counters`]. Such a key tells a client to
/// contact a member at ADDRESS, instead of at its address in the layout. The value is the member's
/// id. These keys appear in answers to [`Digests::Layout`].
const MOVED_TO: &str = "moved-to ";

/// Returns one key `moved-to ADDRESS` for each of `members`, mapped to the member's id.
///
/// Several members may have the same placeholder address `0.0.0.0:0`, but the keys must differ. So
/// this function adds leading zeros to the port, which all releases can still parse.
pub fn moved_to(members: Vec<(NodeId, SocketAddr)>) -> BTreeMap<String, NodeId> {
    let mut keys = BTreeMap::new();
    for (node, address) in members {
        let mut key = format!("{MOVED_TO}{address}");
        let port = key.len() - address.port().to_string().len();
        while keys.contains_key(&key) {
            key.insert(port, '0');
        }
        keys.insert(key, node);
    }
    keys
}

/// The name of the counter that [`Status::has_dots`] reads. It is 1 if the cluster uses dotted
/// version vectors, and 0 otherwise.
pub const DOTTED: &str = "dotted";

/// The prefix of the keys `rival LAYOUT` in [`Status::counters`]. LAYOUT competes with the
/// answering node's layout for the same version number. The value is the id of a node that uses
/// LAYOUT.
pub const RIVAL: &str = "rival ";

/// The prefix of the keys `drops ADDRESS` in [`Status::counters`]. The value is the id of a member
/// whose requests the node drops, because they come from ADDRESS and not from a known address.
pub const DROPS: &str = "drops ";

impl Status {
    /// Returns one member whose requests the node drops because they come from a wrong address, and
    /// that address.
    pub fn dropped_sender(&self) -> Option<(NodeId, &str)> {
        self.counters.iter().find_map(|(name, id)| Some((NodeId(*id), name.strip_prefix(DROPS)?)))
    }

    /// Returns the layouts that compete with the node's own layout for the same version number.
    /// Each comes with one peer that uses it. The cluster is split while such a layout exists.
    pub fn rivals(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.counters.iter().filter_map(|(name, id)| Some((NodeId(*id), name.strip_prefix(RIVAL)?)))
    }

    /// Returns the members whose real address differs from the one in the layout. Clients cannot
    /// find these addresses themselves, because a layout has no host names. This status must be the
    /// answer to [`Digests::Layout`] from the node at `asked`.
    pub fn moved(&self, asked: SocketAddr) -> BTreeMap<NodeId, SocketAddr> {
        let others = self.counters.iter().filter_map(|(name, id)| {
            Some((NodeId(*id), name.strip_prefix(MOVED_TO)?.parse().ok()?))
        });
        // For the node that answered, use the address `asked`. The address that this node resolves
        // for its own host name may be reachable only from its own machine.
        let me = self.members.as_deref().and_then(|Members { me, membership, .. }| {
            let listed = membership.members().find(|member| member.id == me.id)?;
            (listed.address != me.address).then_some((me.id, asked))
        });
        others.chain(me).collect()
    }
}

/// The membership of a cluster, as one node knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// The answering node's own entry from its configuration. The node may not be a member.
    pub me: Member,
    pub membership: Arc<Membership>,
    /// The membership changes that an operator has staged at this node, but not committed yet.
    pub staged: Vec<Step>,
    /// The nodes that have not finished the current phase of the layout change, as far as this node
    /// knows.
    pub awaited: BTreeSet<NodeId>,
    /// Whether this node has finished the current phase of the layout change.
    pub has_done: bool,
    /// Whether the node is still cleaning up copies and hints after the last layout change.
    pub is_settling: bool,
    /// While this node fetches its missing data (a refill): the nodes whose data it has completely
    /// fetched. `None` if no refill is in progress.
    pub merged: Option<BTreeSet<NodeId>>,
    /// The number of hints that the node keeps for each owner.
    pub hints: BTreeMap<NodeId, u64>,
}

impl Members {
    pub fn name_of(&self, node: NodeId) -> String {
        super::name_of(&self.membership, node)
    }
}

/// Selects the content of a status answer, and how [`Status::ranges`] is computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Digests {
    Nothing,
    /// Reports the roots of the Merkle trees, which is fast. There are no hashes if anti-entropy is
    /// off, or while the node rebuilds its trees ([`INDEXING`]).
    Roots,
    /// Hashes of all objects, read from the store. Slow, but independent of the Merkle trees.
    Objects,
    /// Reports just the membership, which is cheap. Partition-aware clients ask for it often.
    Layout,
}

/// The ranges for which two or more nodes show different hashes.
pub fn disagreements(all: &[Status]) -> Vec<RangeId> {
    let mut first: BTreeMap<RangeId, Hash> = BTreeMap::new();
    let mut differ: Vec<RangeId> = Vec::new();
    for (range, hash) in all.iter().flat_map(|status| &status.ranges) {
        if first.entry(*range).or_insert(*hash) != hash {
            differ.push(*range);
        }
    }
    differ.sort_unstable();
    differ.dedup();
    differ
}

/// All addresses of each member of `layouts`. Ignores texts that are not addresses.
pub fn of_layouts<'a>(
    layouts: impl IntoIterator<Item = &'a Layout>,
) -> BTreeMap<NodeId, BTreeSet<SocketAddr>> {
    let mut all: BTreeMap<NodeId, BTreeSet<SocketAddr>> = BTreeMap::new();
    for member in layouts.into_iter().flat_map(Layout::members) {
        all.entry(member.id).or_default().extend(member.address.parse::<SocketAddr>());
    }
    all
}

impl Status {
    /// Returns the address at which a client can reach each member. This status must be the answer to
    /// `Digests::Layout` from the node at `asked`.
    pub fn addresses(&self, asked: SocketAddr) -> Vec<(NodeId, SocketAddr)> {
        let (moved, mut all) = (self.moved(asked), Vec::new());
        for member in self.members.iter().flat_map(|it| it.membership.members()) {
            let address = moved.get(&member.id).copied().or(member.address.parse().ok());
            all.extend(address.map(|it| (member.id, it)));
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ranges_with_different_copies_disagree() {
        let status = |ranges: &[(u32, u8)]| Status {
            ranges: ranges.iter().map(|(range, b)| (RangeId(*range), Hash([*b; 16]))).collect(),
            ..Status::default()
        };
        let all = [
            status(&[(0, 1), (1, 1), (3, 0)]),
            status(&[(1, 1), (2, 1), (3, 1)]),
            status(&[(0, 2), (2, 1), (3, 2)]),
        ];
        assert_eq!(disagreements(&all), [RangeId(0), RangeId(3)]);
        assert_eq!(disagreements(&all[..1]), []);
    }
}
