//! Counts the answers to a quorum request. It counts distinct replicas, never messages, because a
//! duplicate answer must not complete a quorum (museum bug E5).
//!
//! [`level`] says how many answers one request needs.

pub mod level;
mod nodes;

use crate::ids::NodeId;
use crate::message::Replicas;
use crate::quorum::level::Demand;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use nodes::FewNodes;
use serde::{Deserialize, Serialize};

/// Counts the answers to one request, from the replicas that it was sent to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Tally {
    need: Need,
    /// During a layout change, the key's owners in each of the two layouts. The request needs a
    /// quorum in each set. If the list is empty, there is one quorum among all replicas that were
    /// asked.
    quorums: Vec<BTreeSet<NodeId>>,
    silent: FewNodes,
    yes: FewNodes,
    no: FewNodes,
    /// Maps each fallback that was asked to the owner that it replaces. During a layout change, a
    /// node can be a fallback in one layout and an owner in the other. In the quorum of the layout
    /// where it is an owner, it counts for itself.
    homes: BTreeMap<NodeId, NodeId>,
}

/// How many answers a quorum needs in the current layout, and how many in the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Need([u8; 2]);

impl Need {
    pub fn of_layouts(current: u8, next: u8) -> Need {
        Need([current, next])
    }

    fn in_layout(self, index: usize) -> u8 {
        self.0[index.min(1)]
    }
}

impl From<u8> for Need {
    fn from(need: u8) -> Need {
        Need([need; 2])
    }
}

impl Default for Need {
    fn default() -> Need {
        1.into()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Target {
    pub node: NodeId,
    /// If `node` is a fallback, this is the owner that it replaces.
    pub home: Option<NodeId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The quorum is not reached yet, but can still be reached.
    Pending,
    Reached,
    /// So many replicas have refused that the quorum can no longer be reached.
    Failed,
}

/// A request's progress towards one condition of its quorum: how many answers it has, and how many
/// it needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Score {
    pub(crate) standing: Standing,
    pub(crate) got: u8,
    pub(crate) need: u8,
}

impl Tally {
    /// Creates a tally whose quorum is reached when `need` of the `asked` replicas have accepted.
    pub fn new(need: impl Into<Need>, asked: impl IntoIterator<Item = Target>) -> Tally {
        let mut tally = Tally { need: need.into(), ..Tally::default() };
        asked.into_iter().for_each(|target| tally.ask(target));
        tally
    }

    /// Makes the tally require `need` answers from each of the sets in `quorums`.
    #[must_use]
    pub fn in_each(mut self, quorums: Vec<BTreeSet<NodeId>>) -> Tally {
        self.quorums = quorums;
        self
    }

    /// Restarts the tally after a layout change, with new `quorums` and new replicas to wait for.
    /// Replicas that have already accepted still count.
    pub fn renew(
        &mut self,
        quorums: Vec<BTreeSet<NodeId>>,
        asked: impl IntoIterator<Item = Target>,
    ) {
        self.quorums = quorums;
        self.silent.clear();
        self.no.clear();
        self.homes.retain(|node, _| self.yes.contains(node));
        asked.into_iter().for_each(|target| self.ask(target));
    }

    pub(crate) fn forget_acceptances(&mut self) {
        self.yes.clear();
    }

    /// Sets the number of required answers, after a layout change.
    pub(crate) fn set_need(&mut self, need: Need) {
        self.need = need;
    }

    /// Adds a replica, unless it was asked already.
    pub fn ask(&mut self, target: Target) {
        if !self.was_asked(target.node) {
            self.silent.insert(target.node);
            if let Some(home) = target.home {
                self.homes.insert(target.node, home);
            }
        }
    }

    /// During a layout change, gives `node` a second role. The node was asked as an owner in one
    /// layout, and now also counts as the fallback for the owner `home` in the other layout.
    pub(crate) fn add_role(&mut self, node: NodeId, home: NodeId) {
        if self.was_asked(node) && self.is_in_a_quorum(node) {
            self.homes.entry(node).or_insert(home);
        }
    }

    fn is_in_a_quorum(&self, node: NodeId) -> bool {
        self.quorums.iter().any(|owners| owners.contains(&node))
    }

    /// Returns the owner that `node` replaces in one quorum, or `None` if it counts for itself
    /// there. `is_owner` says whether `node` is one of that quorum's owners.
    fn home_in(&self, node: NodeId, is_owner: bool) -> Option<NodeId> {
        if is_owner && self.is_in_a_quorum(node) { None } else { self.home(node) }
    }

    /// Whether `node` was asked and has not answered.
    pub fn waits_for(&self, node: NodeId) -> bool {
        self.silent.contains(&node)
    }

    pub fn was_asked(&self, node: NodeId) -> bool {
        [&self.silent, &self.yes, &self.no].iter().any(|nodes| nodes.contains(&node))
    }

    /// Counts an acceptance. A node that was not asked, or that has answered before, does not
    /// count.
    pub fn accept(&mut self, from: NodeId) {
        if self.silent.remove(from) {
            self.yes.insert(from);
        }
    }

    /// Counts a refusal. A node that was not asked, or that has answered before, does not count.
    pub fn refuse(&mut self, from: NodeId) {
        if self.silent.remove(from) {
            self.no.insert(from);
        }
    }

    /// Returns whether the quorum is reached, still pending, or out of reach. During a layout
    /// change, the request must reach a quorum in each layout, and fails if either is out of reach.
    pub fn standing(&self) -> Standing {
        let mut standing = Standing::Reached;
        for (owners, need) in self.each_quorum() {
            if self.count(owners, self.accepted()) >= need {
                continue;
            }
            if self.count(owners, self.accepted().chain(self.silent())) < need {
                return Standing::Failed;
            }
            standing = Standing::Pending;
        }
        standing
    }

    /// Returns the owners and the size of each quorum that the request needs. During a layout
    /// change there are two. Otherwise there is one, and `None` means that every replica counts.
    fn each_quorum(&self) -> impl Iterator<Item = (Option<&BTreeSet<NodeId>>, u8)> {
        (0..self.quorums.len().max(1)).map(|layout| match self.quorums.get(layout) {
            Some(owners) => (Some(owners), self.need.in_layout(layout)),
            None => (None, self.need()),
        })
    }

    /// Counts how many distinct `owners` the answers of `nodes` represent. An owner and its
    /// fallback count as one replica, because only one copy remains after the handoff.
    fn count(&self, owners: Option<&BTreeSet<NodeId>>, nodes: impl Iterator<Item = NodeId>) -> u8 {
        if self.homes.is_empty() && owners.is_none() {
            return nodes.count() as u8;
        }
        let home = |node| self.home_in(node, owners.is_some_and(|owners| owners.contains(&node)));
        let places: BTreeSet<NodeId> = nodes.map(|node| home(node).unwrap_or(node)).collect();
        // The number of owners is a `u8`, so the count fits.
        owners.map_or(places.len(), |owners| owners.intersection(&places).count()) as u8
    }

    /// Returns how many answers the request has, and how many its R or W requires. Ignores any
    /// consistency level that the request asks for.
    pub(crate) fn score(&self) -> Score {
        Score { standing: self.standing(), got: self.got(), need: self.need() }
    }

    /// Returns how close the tally is to `demand`, one condition of a request's consistency level.
    pub(crate) fn score_for(&self, demand: &Demand) -> Score {
        let answers = |nodes: &FewNodes, owner: NodeId| {
            // A node counts for only one owner: for itself, or for the owner that it replaces.
            nodes.iter().any(|&node| match self.home_in(node, demand.owners.contains(&node)) {
                Some(home) => demand.counts_fallbacks && home == owner,
                None => node == owner,
            })
        };
        let (owners, need) = (demand.owners.iter().copied(), demand.need);
        let got = owners.clone().filter(|owner| answers(&self.yes, *owner)).count() as u8;
        let possible =
            owners.filter(|owner| answers(&self.yes, *owner) || answers(&self.silent, *owner));
        let standing = if got >= need {
            Standing::Reached
        } else if possible.count() < need.into() {
            Standing::Failed
        } else {
            Standing::Pending
        };
        Score { standing, got, need }
    }

    /// Returns the number of answers to report to the client. With one quorum, this is the number
    /// of accepting replicas. With two quorums, it is [`Tally::need`] minus the answers that are
    /// missing in the quorum that lacks the most.
    pub fn got(&self) -> u8 {
        let got = |(owners, need)| self.count(owners, self.accepted()) + (self.need() - need);
        self.each_quorum().map(got).min().unwrap_or(0)
    }

    /// The number of required answers. If the old and the new layout need different numbers,
    /// returns the larger one.
    pub fn need(&self) -> u8 {
        self.need.in_layout(0).max(self.need.in_layout(1))
    }

    pub fn silent(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.silent.iter().copied()
    }

    /// Returns the nodes that have not answered. Each fallback comes with the owner that it
    /// replaces.
    pub(crate) fn silent_targets(&self) -> impl Iterator<Item = Target> + '_ {
        self.silent().map(|node| Target { node, home: self.home(node) })
    }

    pub fn accepted(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.yes.iter().copied()
    }

    pub fn asked(&self) -> impl Iterator<Item = Target> + '_ {
        let nodes = self.silent.iter().chain(&*self.yes).chain(&*self.no);
        nodes.map(|&node| Target { node, home: self.home(node) })
    }

    /// If `node` was asked as a fallback, returns the owner that it replaces.
    pub fn home(&self, node: NodeId) -> Option<NodeId> {
        self.homes.get(&node).copied()
    }

    /// Returns the nodes that have accepted, split into owners and fallbacks.
    pub fn replicas(&self) -> Replicas {
        let is_fallback = |node: &NodeId| self.homes.contains_key(node);
        let (fallbacks, primaries) = self.yes.iter().copied().partition(is_fallback);
        Replicas { primaries, fallbacks }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fallback_that_has_become_an_owner_counts_once_for_a_level() {
        let [a, home, fallback] = [0, 1, 2].map(NodeId);
        let asked = [Target { node: a, home: None }, Target { node: fallback, home: Some(home) }];
        let mut tally = Tally::new(1, asked);
        tally.accept(a);
        tally.accept(fallback);
        let got = |counts_fallbacks| {
            let owners = [a, home, fallback].into();
            tally.score_for(&Demand { owners, need: 3, counts_fallbacks }).got
        };
        assert_eq!((got(true), got(false)), (2, 1));
    }
}
