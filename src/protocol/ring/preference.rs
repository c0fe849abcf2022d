//! Preference lists: the order in which nodes are responsible for a key (paper §4.3).

use super::error::MAX_MEMBERS;
use crate::ids::NodeId;
use alloc::vec::Vec;
use core::fmt;

/// The preference list of a key: all nodes, each once, in the order in which they are asked to
/// store the key (paper §4.3).
///
/// This struct does not contain the list, but refers to a place on the ring. The first N nodes are
/// precomputed for each place. The fallbacks are computed on demand, by walking further along the
/// ring.
#[derive(Clone, Copy)]
pub struct PreferenceList<'ring> {
    lists: &'ring Lists,
    place: usize,
}

/// Two lists are equal if they have the same owners and the same fallbacks, in the same order.
impl PartialEq for PreferenceList<'_> {
    fn eq(&self, other: &PreferenceList<'_>) -> bool {
        self.primaries() == other.primaries() && self.fallbacks().eq(other.fallbacks())
    }
}

impl fmt::Debug for PreferenceList<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fallbacks: Vec<NodeId> = self.fallbacks().collect();
        let mut list = f.debug_struct("PreferenceList");
        list.field("primaries", &self.primaries()).field("fallbacks", &fallbacks).finish()
    }
}

impl<'ring> PreferenceList<'ring> {
    /// The key's owners: the first N nodes, which store the key when no node is down (paper §4.3).
    pub fn primaries(self) -> &'ring [NodeId] {
        let n = self.lists.nodes.n;
        &self.lists.primaries[self.place * n..][..n]
    }

    /// Returns the nodes that follow the owners in the preference list. They replace unreachable
    /// owners, in this order (paper §4.6). Iterating over all of them walks around the ring at most
    /// once.
    pub fn fallbacks(self) -> impl Iterator<Item = NodeId> + 'ring {
        let Lists { nodes, ring, .. } = self.lists;
        let primaries = self.primaries();
        let (before, after) = ring.split_at(self.place);
        // Append all nodes to the walk, so that a node with no token or partition still appears, at
        // the end.
        let walk = after.iter().chain(before).copied().chain(nodes.indexes());
        let mut seen = IndexSet::default();
        walk.filter(move |&node| seen.insert(node))
            .map(|node| nodes.ids[usize::from(node)])
            .filter(move |node| !primaries.contains(node))
            .take(nodes.ids.len() - primaries.len())
    }

    /// All nodes in order: the owners, then the fallbacks.
    pub fn all(self) -> impl Iterator<Item = NodeId> + 'ring {
        self.primaries().iter().copied().chain(self.fallbacks())
    }

    /// Whether `node` is one of the N owners.
    pub fn contains_primary(self, node: NodeId) -> bool {
        self.primaries().contains(&node)
    }

    /// The first N healthy nodes, which form a sloppy quorum (paper §4.6). There are fewer if fewer
    /// nodes are healthy.
    pub fn healthy(self, is_up: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
        self.all().filter(|node| is_up(*node)).take(self.primaries().len()).collect()
    }

    /// Returns pairs of a fallback and the unreachable owner that it replaces (paper §4.6). The
    /// k-th healthy fallback replaces the k-th owner that is down. If there are too few fallbacks,
    /// the last owners get none.
    pub fn stand_ins(self, is_up: impl Fn(NodeId) -> bool) -> Vec<(NodeId, NodeId)> {
        let down = self.primaries().iter().copied().filter(|node| !is_up(*node));
        let fallbacks = self.fallbacks().filter(|node| is_up(*node));
        down.zip(fallbacks).map(|(home, fallback)| (fallback, home)).collect()
    }
}

/// The members of the layout. This module identifies a node by its index in `ids`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Nodes {
    pub(super) ids: Vec<NodeId>,
    /// The zone of each member. A zone is identified by the index of one of its members.
    pub(super) zones: Vec<u16>,
    pub(super) n: usize,
    /// Whether all N replicas are spread evenly over the zones. If false, each zone gets one
    /// replica, and the remaining replicas ignore zones.
    pub(super) is_even: bool,
}

impl Nodes {
    fn indexes(&self) -> impl Iterator<Item = u16> + use<> {
        0..self.ids.len() as u16
    }

    /// Picks a key's N owners from `walk`, which lists the nodes in ring order. Uses as many zones
    /// as possible (paper §4.6).
    ///
    /// Each round picks the next node of every zone. If `is_even` is set, the rounds repeat.
    /// Otherwise there is one round, and the remaining owners are picked in ring order.
    fn first(&self, walk: &[u16]) -> impl Iterator<Item = NodeId> {
        let (mut first, mut taken) = (Vec::new(), IndexSet::default());
        for _ in 0..if self.is_even { self.n } else { 1 } {
            let mut zones = IndexSet::default();
            let brings_zone = |node: &&u16| {
                !taken.has(**node)
                    && zones.insert(self.zones[usize::from(**node)])
                    && taken.insert(**node)
            };
            first.extend(walk.iter().filter(brings_zone).take(self.n - first.len()).copied());
        }
        let rest = walk.iter().filter(move |node| taken.insert(**node)).copied();
        first.into_iter().chain(rest).take(self.n).map(|node| self.ids[usize::from(node)])
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Lists {
    pub(super) nodes: Nodes,
    /// For each token or partition, in ring order, the index of its member.
    ring: Vec<u16>,
    /// The N owners for each entry of `ring`, concatenated into one vector.
    primaries: Vec<NodeId>,
    /// For each range, the index in `ring` at which its preference list begins.
    pub(super) begins: Vec<u32>,
}

impl Lists {
    /// Computes the preference list that starts at each token or partition. `ring` lists the
    /// members of the tokens or partitions, in ring order.
    pub(super) fn of_walks(ring: Vec<u16>, nodes: Nodes) -> Lists {
        // `walk` lists the nodes in ring order, starting at one entry of `ring`. To get the walk
        // that starts one entry earlier, move that entry's node to the front. This is why both
        // loops go backwards. The first loop initialises the order, and the second produces each
        // walk. A node that is not in `ring` stays at the end.
        let mut walk: Vec<u16> = nodes.indexes().collect();
        ring.iter().rev().for_each(|node| move_to_front(&mut walk, *node));
        let mut primaries = alloc::vec![NodeId(0); ring.len() * nodes.n];
        // If no two nodes share a zone, the owners are simply the first N nodes of the walk.
        // Otherwise they must be spread over the zones, which is slower.
        let has_zones = !nodes.zones.iter().copied().eq(nodes.indexes());
        for (node, first) in ring.iter().zip(primaries.chunks_exact_mut(nodes.n)).rev() {
            move_to_front(&mut walk, *node);
            let places = first.iter_mut();
            if has_zones {
                places.zip(nodes.first(&walk)).for_each(|(slot, node)| *slot = node);
            } else {
                places.zip(&walk).for_each(|(slot, node)| *slot = nodes.ids[usize::from(*node)]);
            }
        }
        let begins = (0..ring.len() as u32).collect();
        Lists { nodes, ring, primaries, begins }
    }

    pub(super) fn get(&self, range: usize) -> PreferenceList<'_> {
        PreferenceList { lists: self, place: self.begins[range] as usize }
    }

    pub(super) fn len(&self) -> usize {
        self.begins.len()
    }
}

fn move_to_front(walk: &mut [u16], node: u16) {
    if let Some(index) = walk.iter().position(|other| *other == node) {
        walk[..=index].rotate_right(1);
    }
}

/// A set of members, by index.
#[derive(Default)]
struct IndexSet([u64; MAX_MEMBERS / 64]);

impl IndexSet {
    fn has(&self, index: u16) -> bool {
        self.0[usize::from(index / 64)] >> (index % 64) & 1 == 1
    }

    /// Adds a member. Returns whether it is new.
    fn insert(&mut self, index: u16) -> bool {
        let (word, bit) = (usize::from(index / 64), 1 << (index % 64));
        let is_new = self.0[word] & bit == 0;
        self.0[word] |= bit;
        is_new
    }
}
