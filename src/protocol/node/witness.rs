//! A neighbour's part in the rollback check (`rollback.rs`): it stores the rollback counters of its
//! peers, and tells a restarted peer whether its disk is current.
//!
//! A counter on this node's disk can show that a peer's disk is old. It cannot show that the disk is
//! current, because both disks may come from backups of the same moment. So this node *vouches*
//! only for a counter that it has received since its own start. If it does not vouch, it reports
//! one less than it has stored.

use super::base::Base;
use super::rollback::{number, witnesses};
use crate::door::Ignored;
use crate::ids::NodeId;
use crate::membership::View;
use crate::message::AnyLayout;
use crate::policy::Wrong;
use crate::store::{Durability, Record, RecordKey};
use crate::versions::Incarnation;
use alloc::collections::BTreeMap;
use serde::{Deserialize, Serialize};

/// The rollback counters that this node has received since its start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Witness {
    /// Has an entry for each peer that has sent a new counter. The value is `None` until the peer
    /// restarts and asks whether its disk is current. It then holds the random id of that rollback
    /// check (`life` in `AskMark`), because this node vouches for a counter in only one check.
    pub(super) vouched_in: BTreeMap<NodeId, Option<Incarnation>>,
}

impl Witness {
    /// Stores the new rollback counter of `from`.
    pub(super) fn learn(&mut self, base: &mut Base, from: NodeId, mark: u64) {
        let name = RecordKey::MarkOf(from);
        if mark > number(base, &name) {
            base.store.put(name, Record::Mark(mark), Durability::Durable);
            self.vouched_in.insert(from, None);
        } else {
            base.ignore(Ignored::Stale);
        }
    }

    /// Answers the peer `from`, which asks whether its disk is an old backup. `life` is the id of
    /// that rollback check. The answer has the highest rollback counter that this node has stored
    /// for the peer, or a lower number if this node cannot confirm that the disk is current.
    pub(super) fn answer(
        &mut self,
        base: &mut Base,
        (from, view): (NodeId, View),
        life: Incarnation,
    ) {
        // Report 0 if `from` has a newer layout and is not this node's neighbour yet. The stored
        // counter may be from a lost disk, and this node will reset it when it adopts that layout.
        let is_void =
            base.rings.view.is_before(&view) && !witnesses(&base.rings, base.id).contains(&from);
        let stored = if is_void { 0 } else { number(base, &RecordKey::MarkOf(from)) };
        let vouches = self.vouch(from, life) || base.policy().has(Wrong::RestoredCountersVouch);
        let mark = if vouches { stored } else { stored.saturating_sub(1) };
        base.send(from, AnyLayout::KnownMark { life, mark });
    }

    /// Returns whether this node vouches for the counter of `peer`, that is, confirms that a disk
    /// with this counter is current. `life` identifies the rollback check of one start of the peer.
    ///
    /// This node vouches for a counter at only one start. After that start the peer issues new
    /// write ids (dots), and the message with its next counter may be lost. A second start with the
    /// same counter can therefore be on a copy of the disk that lacks these dots.
    fn vouch(&mut self, peer: NodeId, life: Incarnation) -> bool {
        match self.vouched_in.get_mut(&peer) {
            Some(check) => *check.get_or_insert(life) == life,
            None => false,
        }
    }
}
