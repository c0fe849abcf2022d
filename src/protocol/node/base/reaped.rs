//! Remembers that the cluster has removed (*reaped*) tombstones.
//!
//! Old copies can bring deleted values back even after `reap` is turned off. So a node sets
//! [`Flag::Reaped`] when it starts with `reap` off, on a disk that was last used with `reap` on.
//! Joining nodes and nodes with a new disk learn the flag from their peers, which send a `Reap`
//! without tombstones.

use super::{Base, Flag, Recovery};
use crate::ids::NodeId;
use crate::message::{AnyLayout, Message, SameLayout};
use crate::store::{Record, RecordKey};
use alloc::vec::Vec;

const HAS_REAPED: SameLayout = SameLayout::Reap { tombstones: Vec::new() };

impl Base {
    /// Whether tombstones may have been removed, now or at any earlier time.
    pub(crate) fn may_have_reaped(&self) -> bool {
        self.config.settings().reap || self.is(Flag::Reaped)
    }

    /// Sets `Flag::Reaped` if the previous run on this disk had `reap` turned on, and this run has
    /// it off. Call this at startup, before the identity record is rewritten: that record is the
    /// only evidence of the previous setting.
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

    /// Tells `peer` that the cluster has removed tombstones, if that is so. The node does this in
    /// reply to a `message` that peers send at startup or periodically. The caller has checked that
    /// `peer` uses the same layouts.
    pub(crate) fn share_reaping(&mut self, peer: NodeId, message: &Message) {
        match message {
            // `AskMark` is the first message of a peer with a new disk. Answer it even if `reap` is
            // still on here. This node may be a removed member, and the only node whose
            // configuration still has that setting, so the peer cannot know it from its own file.
            Message::AnyLayout(AnyLayout::AskMark { .. })
                if self.config.gossips() && self.may_have_reaped() =>
            {
                self.send(peer, HAS_REAPED);
            }
            Message::AnyLayout(AnyLayout::News(_) | AnyLayout::Gossip { asks: true, .. })
            | Message::SameLayout(SameLayout::RefillAsk { .. }) => self.tell_of_reaping(peer),
            _ => {}
        }
    }

    pub(crate) fn tell_of_reaping(&mut self, peer: NodeId) {
        if !self.config.settings().reap && self.is(Flag::Reaped) {
            self.send(peer, HAS_REAPED);
        }
    }
}
