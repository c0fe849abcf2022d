//! The paper's vector clocks (§4.4, Figure 3): one clock for each version, with one counter for
//! each node.
//!
//! This scheme exists because the paper describes it. It is not safe: two puts with the same
//! context through one coordinator get the clocks {S:2} and {S:3}, and the second silently replaces
//! the first (museum bug A1).

use super::{NewVersion, Stamp, Written};
use crate::ids::NodeId;
use crate::policy::{Policy, Wrong};
use alloc::{collections::BTreeMap, format, vec::Vec};
use core::fmt;
use serde::{Deserialize, Serialize};

/// A vector clock: for each node, a counter and the time of its last update. The time is needed
/// only to truncate clocks, and is zero if clocks have no size limit.
///
/// **`<` is not "happened before".** It is a total order for sorting, so it also orders concurrent
/// clocks such as `{n0:2}` and `{n0:1, n1:1}`. Use [`Self::descends`].
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct VectorClock(BTreeMap<NodeId, (u64, Stamp)>);

/// The siblings of a key with their clocks. No clock is an ancestor of another.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Clocked(pub(super) Vec<(VectorClock, Written)>);

impl VectorClock {
    /// Returns the counter of `node`, or 0 if the clock has no entry for it.
    pub fn counter(&self, node: NodeId) -> u64 {
        self.0.get(&node).map_or(0, |&(counter, _)| counter)
    }

    /// Whether `other` is an ancestor of this clock or equal to it: no counter of `other` is higher
    /// than the same node's counter in this clock.
    pub fn descends(&self, other: &VectorClock) -> bool {
        other.lacking(self) == 0
    }

    /// Returns the number of nodes whose counter is lower in `other` than in this clock.
    pub(super) fn lacking(&self, other: &VectorClock) -> usize {
        self.0.iter().filter(|&(&node, &(counter, _))| counter > other.counter(node)).count()
    }

    /// Returns the number of nodes that have an entry in the clock.
    #[expect(clippy::len_without_is_empty, reason = "no caller asks whether it is empty")]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn highest(&self) -> u64 {
        self.0.values().map(|(counter, _)| *counter).max().unwrap_or(0)
    }

    fn merge(&mut self, other: &VectorClock) {
        for (&node, &pair) in &other.0 {
            let mine = self.0.entry(node).or_default();
            *mine = pair.max(*mine);
        }
    }

    /// Drops the oldest entries until `limit` are left. Ties go by node id, smallest first, so that
    /// all replicas drop the same entry (museum bug A12).
    ///
    /// The entry of the coordinator, `newest`, is always dropped last. Without that entry, the new
    /// version would look like an old one.
    fn truncate(&mut self, limit: usize, newest: NodeId, policy: Policy) {
        while self.0.len() > limit {
            let ages = self.0.iter().map(|(&node, &(_, at))| (node == newest, at, node));
            let first =
                if policy.has(Wrong::TruncatesNewestFirst) { ages.max() } else { ages.min() };
            let Some((_, _, node)) = first else { return };
            self.0.remove(&node);
        }
    }
}

impl Clocked {
    /// Whether the siblings are sorted and none is an ancestor of another.
    pub(super) fn is_sound(&self) -> bool {
        let is_obsolete = |version| self.0.iter().any(|rival| supersedes(rival, version));
        self.0.len() < 2
            || (self.0.is_sorted_by(|one, next| one < next) && !self.0.iter().any(is_obsolete))
    }

    /// The smallest clock that descends from the clocks of all siblings.
    pub(super) fn clock(&self) -> VectorClock {
        let mut clock = VectorClock::default();
        self.0.iter().for_each(|(version, _)| clock.merge(version));
        clock
    }

    /// Adds a new version (paper §4.4). The coordinator's counter in the new clock is one more than
    /// its highest counter in `context` or in this copy.
    pub(super) fn put(
        &self,
        context: &VectorClock,
        coordinator: NodeId,
        new: NewVersion,
        limit: Option<u8>,
        written: Written,
    ) -> Clocked {
        let counter =
            self.clock().counter(coordinator).max(context.counter(coordinator)).saturating_add(1);
        let mut clock = context.clone();
        let stamp = if limit.is_some() { new.stamp } else { Stamp::default() };
        clock.0.insert(coordinator, (counter, stamp));
        if let Some(limit) = limit {
            clock.truncate(usize::from(limit.max(1)), coordinator, new.policy);
        }
        self.merge(&Clocked([(clock, written)].into()))
    }

    pub(super) fn merge(&self, other: &Clocked) -> Clocked {
        let mut kept: Vec<(VectorClock, Written)> = Vec::new();
        let all = || self.0.iter().chain(&other.0);
        for version in all() {
            let obsolete = all().any(|rival| supersedes(rival, version));
            if !obsolete && !kept.contains(version) {
                kept.push(version.clone());
            }
        }
        kept.sort();
        Clocked(kept)
    }
}

/// Whether a merge drops version `b` because the clock of `a` descends from the clock of `b`. If
/// the clocks are equal, a fixed tie-break makes every replica drop the same version.
fn supersedes(a: &(VectorClock, Written), b: &(VectorClock, Written)) -> bool {
    let (down, up) = (a.0.descends(&b.0), b.0.descends(&a.0));
    down && (!up || (&a.1, &a.0) > (&b.1, &b.0))
}

impl fmt::Display for VectorClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        super::braced(f, self.0.iter().map(|(node, (counter, _))| format!("{node}:{counter}")))
    }
}
