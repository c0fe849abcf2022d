//! Decides whether a request has its quorum: the cluster's R or W, or the request's own level.

use super::Base;
use crate::ids::{Key, NodeId};
use crate::level::{Demand, Level, Quorum};
use crate::quorum::{Score, Standing, Tally};
use alloc::vec::Vec;

/// Whether a request reads or writes. This decides in which layouts the request's consistency level
/// must be met.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    /// A get must meet its level only in the layout that reads currently use.
    Read,
    /// The level must be met in every layout in use: the old and the new one during a change.
    Write,
}

impl Base {
    /// Returns how close a request is to its quorum. A consistency level can set several
    /// conditions; the result is the score of the condition that is furthest from being met.
    pub(crate) fn score(&self, tally: &Tally, key: &Key, quorum: Quorum, access: Access) -> Score {
        let Some(level) = quorum.level() else { return tally.score() };
        let usual = level.replicas.is_none().then(|| tally.score());
        let demands = self.demands(key, level, access);
        let scores = demands.iter().map(|demand| tally.score_for(demand)).chain(usual);
        let distance =
            |it: &Score| (it.standing == Standing::Failed, it.need.saturating_sub(it.got));
        scores.max_by_key(distance).unwrap_or(tally.score())
    }

    /// Whether the request's consistency level can be met if all asked nodes answer. It cannot be
    /// met in two cases: the key has too few owners, or the level counts only owners and too many
    /// of them were replaced by fallbacks.
    pub(crate) fn can_meet(&self, key: &Key, quorum: Quorum, access: Access) -> bool {
        let Some(level) = quorum.level() else { return true };
        let asked = match access {
            Access::Read => Tally::new(1, self.read_targets(key, quorum)),
            Access::Write => Tally::new(1, self.write_targets(key, quorum)),
        };
        let demands = self.demands(key, level, access);
        demands.iter().all(|demand| asked.score_for(demand).standing != Standing::Failed)
    }

    /// Whether this node may forward a put to `node`. A put with a local consistency level must
    /// stay in this node's zone, because "local" means the zone of the coordinator.
    pub(crate) fn may_forward_to(&self, node: NodeId, quorum: Quorum) -> bool {
        !quorum.level().is_some_and(Level::is_local) || self.zone(node) == self.zone(self.id)
    }

    fn demands(&self, key: &Key, level: Level, access: Access) -> Vec<Demand> {
        let lists: Vec<_> = match access {
            Access::Read => [self.rings.read().preference_list(key)].into(),
            Access::Write => self.rings.lists(key).collect(),
        };
        let zone = |node| self.zone(node);
        lists.iter().flat_map(|list| level.demands(list.primaries(), self.id, zone)).collect()
    }

    /// Returns the zone of a member. Consistency levels treat all members without a zone as one
    /// zone.
    fn zone(&self, node: NodeId) -> Option<&str> {
        self.rings.membership.as_ref()?.members().find(|member| member.id == node)?.zone.as_deref()
    }
}
