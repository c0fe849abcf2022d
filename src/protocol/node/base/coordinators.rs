//! Decides which owners may coordinate a put while a layout change moves data.
//!
//! A replica may acknowledge a put, lose its disk and refill while the put is still open. The
//! coordinator still counts that vote, so the refill must bring the put back. It does so only if it
//! asks the coordinator. A refill asks the owners in its node's layouts, and nodes are at most one
//! stage apart:
//!
//! - While data moves, some node may not know the next layout yet. So an owner that only gains the
//!   key must not coordinate.
//! - In the stage `reading`, some node may already have dropped the old layout. So an owner that
//!   loses the key must not coordinate.
//!
//! In both stages, the safe coordinators are the owners in the layout that serves reads.

use super::Base;
use crate::config::Quorum;
use crate::ids::{Key, NodeId};
use crate::membership::Phase;
use crate::policy::Wrong;
use crate::quorum::level::Level;

impl Base {
    /// Whether the rule of this file applies to a put with `quorum`. With W = 1 it is not needed,
    /// because a single lost disk can lose the put anyway.
    pub(crate) fn restricts_coordinators(&self, quorum: Quorum) -> bool {
        let mut rings = self.rings.live();
        self.rings.next.is_some()
            && !self.policy().has(Wrong::AnyOwnerCoordinates)
            && (quorum.level().is_some()
                || rings.any(|ring| ring.replication(self.config.settings()).w > 1))
    }

    /// Whether this node must forward a put of `key` although it owns the key. That is so if it is
    /// not an owner in the layout that serves reads. The exception is a put that prefers
    /// availability, when no owner in that layout is usable.
    pub(crate) fn leaves_put_to_others(&self, key: &Key, quorum: Quorum) -> bool {
        self.has_safer_coordinator(key, quorum, |owner| !self.suspects.contains(&owner))
    }

    /// Whether the change may end only after this node has answered an open put of `key`. The answer
    /// ignores suspicions, because the checker's abstraction assumes that no stage depends on them.
    pub(crate) fn must_finish_put(&self, key: &Key, quorum: Quorum) -> bool {
        self.rings.view.phase == Phase::Reading && self.has_safer_coordinator(key, quorum, |_| true)
    }

    fn has_safer_coordinator(
        &self,
        key: &Key,
        quorum: Quorum,
        is_up: impl Fn(NodeId) -> bool,
    ) -> bool {
        if !self.restricts_coordinators(quorum) || !self.owns(key) {
            return false;
        }
        let list = self.rings.read().preference_list(key);
        let is_usable = |owner: &NodeId| is_up(*owner) && self.may_forward_to(*owner, quorum);
        !list.contains_primary(self.id)
            && (!prefers_availability(quorum) || list.primaries().iter().any(is_usable))
    }

    /// Whether the change is in its last stage, and this node must leave a put of `key` to the new
    /// owners.
    pub(crate) fn gives_up(&self, key: &Key, quorum: Quorum) -> bool {
        self.rings.view.phase == Phase::Reading && self.leaves_put_to_others(key, quorum)
    }
}

/// Whether a put with `quorum` may use an unsafe coordinator if no safe one is reachable. Sloppy
/// puts and puts with a local level may, because they never guarantee that a later get sees them.
pub(crate) fn prefers_availability(quorum: Quorum) -> bool {
    quorum.is_sloppy() || quorum.level().is_some_and(Level::is_local)
}
