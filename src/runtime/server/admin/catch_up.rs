//! Shows key by key that the owners of a range are in sync, when the range is too busy for their
//! hashes ever to be equal: some put is always in flight.
//!
//! The goal is the same as in `survey.rs`: to show that each owner holds every write that any owner
//! held when the survey began. A search finds the keys whose hashes differ. It descends the Merkle
//! trees or, for `--deep`, goes through the hashes of the stored objects. For each such key it
//! reads the owners' versions once, and then waits until every owner's copy includes all of them.
//!
//! **No missing write is overlooked.** Every copy is read after the survey began, and copies only
//! gain writes. So the copy read from an owner includes that owner's old writes, and each other
//! owner was seen with an equal or newer copy. The reads need not be simultaneous. A page of hashes
//! omits only keys that its node did not have when the survey began.
//!
//! **The check ends even under load.** The search visits each subtree or old key once, and later
//! puts do not change the versions that it waits for.

use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::{Membership, View};
use dynamo_protocol::merkle::{Hash, Path, TreeNode};
use dynamo_protocol::ring::{RangeId, Ring};
use dynamo_protocol::versions::Object;
use dynamo_transport::inquiry::{Excerpt, Horizons, Inquiry};
use dynamo_transport::scan::{MAX_OBJECTS, Page, Scan};
use std::collections::{BTreeMap, BTreeSet};

/// The search for differing keys pauses while this many keys are waiting for an owner to catch up.
pub(crate) const MAX_LAGGING: usize = 4096;

/// A callback that sends each node its request, and returns the answers that arrive.
pub type AskPages<'a> = dyn FnMut(BTreeMap<NodeId, Scan>) -> BTreeMap<NodeId, Page> + 'a;

pub(super) struct CatchUp {
    view: View,
    ring: Ring,
    horizons: Horizons,
    /// The ranges whose owners are not yet known to be in sync.
    ranges: BTreeSet<RangeId>,
    /// The Merkle subtrees that the search for differing keys has not visited yet.
    subtrees: Vec<(RangeId, Path)>,
    /// With `--deep`, the key at which the comparison of object hashes continues. `None` if that
    /// comparison is finished, or if the search uses the Merkle trees.
    next: Option<Key>,
    /// The differing keys whose versions must still be read from the owners in this polling round.
    due: Vec<AwaitedKey>,
    /// The keys for which some owner still lacks a version. They are read again in the next round.
    lagging: Vec<AwaitedKey>,
}

struct AwaitedKey {
    key: Key,
    /// Each owner's copy as it was first read. These are the versions that all owners must reach.
    /// Empty until the key has been read.
    first: Vec<Object>,
}

impl AwaitedKey {
    /// Takes the owners' current `copies`, and returns whether each of them includes all versions
    /// that were first read. The first call stores `copies` as these versions.
    fn has_caught_up(&mut self, copies: &[&Object]) -> bool {
        // A copy can forget versions, when a tombstone is removed or a vector clock is truncated.
        // The wait for them would never end, so start again from the current copies. That is just
        // as valid, because they too were read after the survey began.
        let has_forgotten = copies.iter().zip(&self.first).any(|(copy, own)| !copy.includes(own));
        if self.first.is_empty() || has_forgotten {
            self.first = copies.iter().copied().cloned().collect();
        }
        copies.iter().all(|copy| self.first.iter().all(|first| copy.includes(first)))
    }
}

impl CatchUp {
    pub(super) fn new(membership: &Membership, ranges: &[RangeId], is_deep: bool) -> CatchUp {
        let roots = ranges.iter().map(|range| (*range, Path::ROOT));
        CatchUp {
            view: membership.view(),
            ring: Ring::new(membership.current()),
            horizons: Horizons::default(),
            ranges: ranges.iter().copied().collect(),
            subtrees: if is_deep { Vec::new() } else { roots.collect() },
            next: is_deep.then(Key::default),
            due: Vec::new(),
            lagging: Vec::new(),
        }
    }

    /// Ends a polling round. `differ` holds the ranges whose hashes still differ. Removes from it
    /// the ranges whose keys have all caught up, and drops the pending work for ranges that are no
    /// longer in it.
    pub(super) fn end_round(&mut self, differ: &mut Vec<RangeId>) {
        self.due.append(&mut self.lagging);
        let range_of = |awaited: &AwaitedKey| self.ring.range_of(&awaited.key);
        let unvisited = self.subtrees.iter().map(|(range, _)| *range);
        let open = BTreeSet::from_iter(self.due.iter().map(range_of).chain(unvisited));
        differ.retain(|range| self.next.is_some() || open.contains(range));
        self.ranges = differ.iter().copied().collect();
        self.subtrees.retain(|(range, _)| self.ranges.contains(range));
        self.due.retain(|awaited| self.ranges.contains(&range_of(awaited)));
    }

    /// Does one step of the comparison, with one request to each owner. Returns `Some(false)` if
    /// this polling round has no more work. Returns `None` if a node has given no usable answer;
    /// the step's work then stays pending.
    pub(super) fn step(&mut self, ask: &mut AskPages<'_>) -> Option<bool> {
        if !self.due.is_empty() {
            self.read_versions(ask)?;
        } else if self.lagging.len() >= MAX_LAGGING {
            return Some(false);
        } else if let Some(from) = self.next.clone() {
            self.read_hashes(from, ask)?;
        } else if !self.subtrees.is_empty() {
            self.descend(ask)?;
        } else {
            return Some(false);
        }
        Some(true)
    }

    /// Sends `inquiry` to all owners of the unconfirmed ranges, and extracts each answer with
    /// `content`. Returns `None` unless all of them give a usable answer.
    fn inquire<T>(
        &mut self,
        ask: &mut AskPages<'_>,
        inquiry: &Inquiry,
        content: fn(Excerpt) -> Option<T>,
    ) -> Option<BTreeMap<NodeId, T>> {
        let mut nodes = BTreeSet::<NodeId>::new();
        for range in &self.ranges {
            nodes.extend(self.ring.preference_list_of(*range)?.primaries());
        }
        let mut inquiries = BTreeMap::new();
        for &node in &nodes {
            inquiries.insert(node, self.horizons.wrap(node, inquiry));
        }
        let (pages, mut answers) = (ask(inquiries), BTreeMap::new());
        for node in nodes {
            let page = pages.get(&node).filter(|page| page.view == self.view && !page.lacks)?;
            answers.insert(node, content(self.horizons.open(page)?)?);
        }
        Some(answers)
    }

    /// Selects the answers of the owners of `range`.
    fn of_owners<'a, T>(&self, range: RangeId, answers: &'a BTreeMap<NodeId, T>) -> Vec<&'a T> {
        let owners =
            self.ring.preference_list_of(range).into_iter().flat_map(|list| list.primaries());
        owners.filter_map(|owner| answers.get(owner)).collect()
    }

    fn read_versions(&mut self, ask: &mut AskPages<'_>) -> Option<()> {
        let keys = self.due.iter().take(MAX_OBJECTS).map(|awaited| awaited.key.clone());
        let answers =
            self.inquire(ask, &Inquiry::Versions(keys.collect()), |excerpt| match excerpt {
                Excerpt::Versions(objects) => Some(objects),
                _ => None,
            })?;
        for (index, mut awaited) in take_answered(&mut self.due, &answers)? {
            let lists = self.of_owners(self.ring.range_of(&awaited.key), &answers);
            if !awaited.has_caught_up(&Vec::from_iter(lists.iter().map(|list| &list[index]))) {
                self.lagging.push(awaited);
            }
        }
        Some(())
    }

    fn read_hashes(&mut self, from: Key, ask: &mut AskPages<'_>) -> Option<()> {
        let inquiry = Inquiry::Hashes { from, ranges: self.ranges.clone() };
        let answers = self.inquire(ask, &inquiry, |excerpt| match excerpt {
            Excerpt::Hashes { hashes, next } => Some((hashes, next)),
            _ => None,
        })?;
        let next = answers.values().filter_map(|(_, next)| next.as_ref()).min();
        let keys = BTreeSet::from_iter(answers.values().flat_map(|(hashes, _)| hashes.keys()));
        for key in keys.into_iter().take_while(|key| next.is_none_or(|next| *key < next)) {
            let pages = self.of_owners(self.ring.range_of(key), &answers);
            self.compare(key, pages.iter().map(|(hashes, _)| hashes));
        }
        self.next = next.cloned();
        Some(())
    }

    fn descend(&mut self, ask: &mut AskPages<'_>) -> Option<()> {
        let inquiry = Inquiry::Subtrees(self.subtrees.iter().take(MAX_OBJECTS).copied().collect());
        let answers = self.inquire(ask, &inquiry, |excerpt| match excerpt {
            Excerpt::Subtrees(subtrees) => Some(subtrees),
            _ => None,
        })?;
        let mut children = Vec::new();
        for (index, (range, path)) in take_answered(&mut self.subtrees, &answers)? {
            let (mut leaves, mut branches) = (Vec::new(), Vec::new());
            for list in self.of_owners(range, &answers) {
                match &list[index] {
                    TreeNode::Leaf(hashes) => leaves.push(hashes),
                    TreeNode::Branch(children) => branches.push(children),
                }
            }
            if branches.is_empty() {
                for key in BTreeSet::from_iter(leaves.iter().flat_map(|leaf| leaf.keys())) {
                    self.compare(key, leaves.iter().copied());
                }
                continue;
            }
            for nibble in 0..16 {
                if !leaves.is_empty() || differ(branches.iter().map(|branch| branch.get(&nibble))) {
                    children.extend(path.child(nibble).map(|child| (range, child)));
                }
            }
        }
        // Put the children at the front. A depth-first search keeps the list of subtrees short.
        self.subtrees.splice(..0, children);
        Some(())
    }

    fn compare<'a>(&mut self, key: &Key, owners: impl Iterator<Item = &'a BTreeMap<Key, Hash>>) {
        if differ(owners.map(|hashes| hashes.get(key))) {
            self.due.push(AwaitedKey { key: key.clone(), first: Vec::new() });
        }
    }
}

fn differ<T: PartialEq>(mut all: impl Iterator<Item = T>) -> bool {
    all.next().is_some_and(|first| all.any(|other| other != first))
}

/// Removes the first items of `asked`, as many as every node has answered. Returns each with its
/// index in the nodes' answers, or `None` if some node has answered no item.
fn take_answered<T, A>(
    asked: &mut Vec<T>,
    answers: &BTreeMap<NodeId, Vec<A>>,
) -> Option<Vec<(usize, T)>> {
    let count = answers.values().map(Vec::len).min()?.min(asked.len());
    (count > 0).then(|| asked.drain(..count).enumerate().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_fixtures::object;

    #[test]
    fn a_version_that_its_owner_has_forgotten_is_not_awaited() {
        let (reaped, later) = (object(0, "v"), object(1, "w"));
        let mut awaited = AwaitedKey { key: Key::default(), first: Vec::new() };
        assert!(!awaited.has_caught_up(&[&reaped, &later]));
        assert!(awaited.has_caught_up(&[&later, &later]));
    }
}
