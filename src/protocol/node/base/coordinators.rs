//! Decides which owners may coordinate a put while a layout change moves data.
//!
//! A replica may acknowledge a put, lose its disk, and fetch its data again (a *refill*) while the
//! put is still open. The coordinator still counts that acknowledgement, so the refill must bring
//! the put back. That is certain only if the replica fetches from the coordinator. The replica
//! fetches from the key's owners in the layouts that it knows, and it may be one stage of the
//! change ahead of the coordinator or behind it:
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
    /// Whether only the owners in the layout that serves reads should coordinate a put with
    /// `quorum`. This restriction applies during a layout change, so that a put survives the loss
    /// of a replica's disk. It is not needed with W = 1, where one lost disk can lose the put
    /// anyway.
    pub(crate) fn restricts_coordinators(&self, quorum: Quorum) -> bool {
        let mut rings = self.rings.live();
        self.rings.next.is_some()
            && !self.policy().has(Wrong::AnyOwnerCoordinates)
            && (quorum.level().is_some()
                || rings.any(|ring| ring.replication(self.config.settings()).w > 1))
    }

    /// Whether this node must forward a put of `key` although it owns the key. That is so during a
    /// layout change, if this node is not an owner in the layout that serves reads. The exception
    /// is a sloppy or zone-local put (`prefers_availability`): this node coordinates such a put
    /// itself if it can forward the put to no unsuspected owner in that layout.
    pub(crate) fn leaves_put_to_others(&self, key: &Key, quorum: Quorum) -> bool {
        self.has_safer_coordinator(key, quorum, |owner| !self.suspects.contains(&owner))
    }

    /// Whether the layout change must wait until this node has answered its open put of `key`. That
    /// is so in the last stage, if this node loses the key and is therefore not a safe coordinator.
    ///
    /// The result does not depend on which nodes are suspected, because the model checker's
    /// abstraction assumes that suspicions never decide when a layout change advances.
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

/// Whether a put with `quorum` may be coordinated by a node that is not an owner in the layout that
/// serves reads, if no such owner is reachable. Sloppy puts and puts with a zone-local consistency
/// level may, because they never guarantee that a later get sees them.
pub(crate) fn prefers_availability(quorum: Quorum) -> bool {
    quorum.is_sloppy() || quorum.level().is_some_and(Level::is_local)
}
