//! Decides which of this node's copies count towards a read quorum. After a disk loss or a layout
//! change, a node refills: it fetches its data from other nodes. Until the refill is complete, some
//! copies do not count, because they may lack an acknowledged put.

use super::Base;
use crate::door::{Delay, Timer};
use crate::ids::{Key, NodeId};
use crate::policy::Wrong;
use crate::ring::Position;
use crate::store::{Missing, Record, RecordKey, Refill};

impl Base {
    /// Returns the node's progress in fetching its data from other owners. Returns `None` if the
    /// node lacks no data, so that all its copies count towards read quorums.
    pub(crate) fn refill(&self) -> Option<Refill> {
        let Some(Record::Refill(refill)) = self.store.get(&RecordKey::Refill) else { return None };
        Some(refill)
    }

    /// Whether this node's copy of `key` counts towards a read quorum. Always true if this node
    /// does not own `key`: it then answers as a fallback, from its hints.
    pub(crate) fn copy_counts(&self, key: &Key) -> bool {
        let Some(refill) = self.refill() else { return true };
        // A layout change that alters N, R or W makes the old owners fetch their keys again. Their
        // copies still count for gets that read from the old layout, because these gets also use
        // the old R.
        let is_of_old_layout = || {
            let list = self.rings.current.preference_list(key);
            !self.rings.reads_next && list.contains_primary(self.id)
        };
        self.policy().has(Wrong::AnswersWhileRefilling)
            || !self.owns(key)
            || (self.rings.resizes && refill.missing == Missing::Gained && is_of_old_layout())
            || self.has_merged_enough(&refill, Position::of(&key.0))
    }

    /// Whether this node has fetched all the data that it needs for its keys at `position`.
    ///
    /// Normally the node must have merged the copies of all other owners. But it need not fetch
    /// keys that it owned before the layout change, with two exceptions:
    ///
    /// 1. The node is fetching everything, as after a disk loss.
    ///
    /// 2. N, R or W change, and the node also owns the keys in the next layout.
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

    /// Whether this node is fetching its data from other owners and still needs the copies of
    /// `peer`.
    pub(crate) fn must_fetch_from(&self, peer: NodeId) -> bool {
        !self.rings.down.contains(&peer)
            && self.refill().is_some_and(|refill| !refill.merged.contains(&peer))
    }

    /// Whether this node initiates anti-entropy or data fetching with `peer`. In anti-entropy, the
    /// node with the lower id initiates. A node that must fetch its data from `peer` always
    /// initiates.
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
