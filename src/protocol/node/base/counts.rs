//! Decides which of this node's copies count towards a read quorum. After a lost disk or a layout
//! change, a node refills: it fetches its data from other nodes. Until then some copies do not
//! count, because an answer from them could hide an acknowledged put.

use super::Base;
use crate::door::{Delay, Timer};
use crate::ids::{Key, NodeId};
use crate::policy::Wrong;
use crate::ring::Position;
use crate::store::{Missing, Record, RecordKey, Refill};

impl Base {
    /// The progress of this node's refill; `None` if all of its copies count towards read quorums.
    pub(crate) fn refill(&self) -> Option<Refill> {
        let Some(Record::Refill(refill)) = self.store.get(&RecordKey::Refill) else { return None };
        Some(refill)
    }

    /// Whether this node's copy of `key` counts towards a read quorum. If this node is only a
    /// fallback for `key`, the result is always true, and its hints count as a fallback's answer.
    pub(crate) fn copy_counts(&self, key: &Key) -> bool {
        let Some(refill) = self.refill() else { return true };
        // While gets still use the old layout, they also use the old R. So an old owner's copy
        // still counts, even if the change alters N, R or W.
        let is_of_old_layout = || {
            let list = self.rings.current.preference_list(key);
            !self.rings.reads_next && list.contains_primary(self.id)
        };
        self.policy().has(Wrong::AnswersWhileRefilling)
            || !self.owns(key)
            || (self.rings.resizes && refill.missing == Missing::Gained && is_of_old_layout())
            || self.has_merged_enough(&refill, Position::of(&key.0))
    }

    /// Whether the refill is complete for the keys at `position`, which this node owns.
    ///
    /// The refill is complete when the node has merged the copies of all other owners. Keys that
    /// the node already owns in the current layout need no refill, unless the node is refilling
    /// everything. They do need one if N, R or W change and the node also owns them in the next
    /// layout.
    pub(crate) fn has_merged_enough(&self, refill: &Refill, position: Position) -> bool {
        let current = self.rings.current.preference_list_at(position);
        let fetches_again = self.rings.resizes
            && self.rings.target().preference_list_at(position).contains_primary(self.id);
        if refill.missing == Missing::Gained && current.contains_primary(self.id) && !fetches_again
        {
            return true;
        }
        let is_merged = |node: &NodeId| refill.merged.contains(node);
        let has_it =
            |node: &NodeId| *node == self.id || is_merged(node) || self.rings.down.contains(node);
        if self.policy().has(Wrong::FetchesFromOne) {
            return current.primaries().iter().any(is_merged);
        }
        let mut lists = self.rings.lists_at(position);
        lists.all(|list| list.primaries().iter().all(has_it))
    }

    /// Whether this node is refilling and still has to merge `peer`'s copies.
    pub(crate) fn must_fetch_from(&self, peer: NodeId) -> bool {
        !self.rings.down.contains(&peer)
            && self.refill().is_some_and(|refill| !refill.merged.contains(&peer))
    }

    /// Whether this node is refilling all of its copies, as after a lost disk. Its layout may be
    /// out of date too.
    pub(crate) fn has_lost_its_disk(&self) -> bool {
        self.refill().is_some_and(|refill| refill.missing == Missing::All)
    }

    /// Whether this node starts exchanges with `peer`. For anti-entropy, the node with the lower id
    /// starts. A node that must refill from `peer` starts regardless of the ids.
    pub(crate) fn exchanges_with(&self, peer: NodeId) -> bool {
        let begins = self.config.settings().anti_entropy && self.id < peer;
        self.rings.contains(peer) && (begins || self.must_fetch_from(peer))
    }

    pub(crate) fn set_exchange_timers(&mut self) {
        for &peer in self.rings.neighbours.clone().iter() {
            if self.exchanges_with(peer) {
                self.set(Timer::Exchange(peer), Delay::Exchange);
            }
        }
    }
}
