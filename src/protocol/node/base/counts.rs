//! Which of this node's copies count for reads. While a node is refilling, after a lost disk or a
//! change of the layout, some of them do not: an answer from them could hide an acknowledged put.

use super::Base;
use crate::door::{Delay, Timer};
use crate::ids::{Key, NodeId};
use crate::policy::Wrong;
use crate::ring::Position;
use crate::store::{Missing, Record, RecordKey, Refill};

impl Base {
    /// The progress of this node's refill; `None` if all of its copies count for reads.
    pub(crate) fn refill(&self) -> Option<Refill> {
        let Some(Record::Refill(refill)) = self.store.get(&RecordKey::Refill) else { return None };
        Some(refill)
    }

    /// Whether the node's own copy of `key` counts. A fallback's hints always do: they count as
    /// hints, not as an owner's copy.
    pub(crate) fn copy_counts(&self, key: &Key) -> bool {
        let Some(refill) = self.refill() else { return true };
        // Until gets move, the old owners answer with the old R.
        let is_of_old_layout = || {
            let list = self.rings.current.preference_list(key);
            !self.rings.reads_next && list.contains_primary(self.id)
        };
        self.policy().has(Wrong::AnswersWhileRefilling)
            || !self.owns(key)
            || (self.rings.resizes && refill.missing == Missing::Gained && is_of_old_layout())
            || self.has_merged_enough(&refill, Position::of(&key.0))
    }

    /// Whether this node's copies at a position that it owns count: the missing ones were gained
    /// only in the next layout, or all other owners' copies are merged. If N, R or W change, an
    /// owner in the next layout must merge even where it is an owner already.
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

    /// Whether `peer`'s copies are still to be merged.
    pub(crate) fn must_fetch_from(&self, peer: NodeId) -> bool {
        !self.rings.down.contains(&peer)
            && self.refill().is_some_and(|refill| !refill.merged.contains(&peer))
    }

    /// Whether this node is refilling all of its copies, as after a lost disk. Its layout may be
    /// out of date too.
    pub(crate) fn has_lost_its_disk(&self) -> bool {
        self.refill().is_some_and(|refill| refill.missing == Missing::All)
    }

    /// Whether this node starts exchanges with `peer`: it has the lower id of the two, or must
    /// refill from `peer`.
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
