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
    /// The level must be met in the one layout that gets read from.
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
    /// met if the key has too few owners. Nor can it if the level counts only owners, and fallbacks
    /// have replaced too many of them.
    pub(crate) fn can_meet(&self, key: &Key, quorum: Quorum, access: Access) -> bool {
        let Some(level) = quorum.level() else { return true };
        let asked = match access {
            Access::Read => Tally::new(1, self.read_targets(key, quorum)),
            Access::Write => Tally::new(1, self.write_targets(key, quorum)),
        };
        let demands = self.demands(key, level, access);
        demands.iter().all(|demand| asked.score_for(demand).standing != Standing::Failed)
    }

    /// Whether `node` may coordinate a put that this node has received. A local level refers to the
    /// coordinator's zone, so the put must stay in this zone.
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

    /// The zone of a member. For levels, the members without a zone form one zone.
    fn zone(&self, node: NodeId) -> Option<&str> {
        self.rings.membership.as_ref()?.members().find(|member| member.id == node)?.zone.as_deref()
    }
}
