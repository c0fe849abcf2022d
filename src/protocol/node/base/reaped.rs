//! Remembers that the cluster has removed tombstones.
//!
//! Old copies can bring deleted values back even after `reap` is turned off. So a node sets
//! [`Flag::Reaped`] when it starts without the setting on a disk that had it. Joiners and nodes with
//! a new disk learn the flag from their peers ([`Extension::HasReaped`]).

use super::{Base, Flag, Recovery};
use crate::ids::NodeId;
use crate::message::{AnyLayout, Extension, Message, SameLayout};
use crate::store::{Record, RecordKey};

impl Base {
    /// Whether tombstones may have been removed, now or at any earlier time.
    pub(crate) fn may_have_reaped(&self) -> bool {
        self.config.settings().reap || self.is(Flag::Reaped)
    }

    /// Sets the flag if the disk's last run removed tombstones, and this run does not. Call it at a
    /// start, before the identity record is rewritten.
    pub(crate) fn remember_reaping(&mut self) {
        if !self.config.settings().reap
            && let Some(Record::Identity { indexes, .. }) = self.store.get(&RecordKey::Identity)
            && indexes.tombstones
        {
            self.set_flag(Flag::Reaped, true);
        }
    }

    pub(crate) fn learn_of_reaping(&mut self) {
        if self.may_have_reaped() {
            return;
        }
        self.undergo(Recovery::HeardOfReaping);
        self.set_flag(Flag::Reaped, true);
    }

    /// Tells a peer with the same view of the flag, in reply to its first or periodic questions.
    pub(crate) fn share_reaping(&mut self, peer: NodeId, message: &Message) {
        match message {
            // This node may be a removed one, whose file alone still has the setting. A peer with a
            // new disk asks for its rollback counter first.
            Message::AnyLayout(AnyLayout::AskMark { .. })
                if self.config.gossips() && self.may_have_reaped() =>
            {
                self.send(peer, Extension::HasReaped);
            }
            Message::AnyLayout(AnyLayout::News(_) | AnyLayout::Gossip { asks: true, .. })
            | Message::SameLayout(SameLayout::RefillAsk { .. }) => self.tell_of_reaping(peer),
            _ => {}
        }
    }

    pub(crate) fn tell_of_reaping(&mut self, peer: NodeId) {
        if !self.config.settings().reap && self.is(Flag::Reaped) {
            self.send(peer, Extension::HasReaped);
        }
    }
}
