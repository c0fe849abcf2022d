//! Records which ranges are known to be equal on this node and on the other owners.
//!
//! In anti-entropy, a node receives the Merkle roots of each neighbour with a lower id. So in each
//! pair only the node with the higher id compares, and the cluster's health needs the results of
//! all nodes. An equal root *confirms* a range: both nodes held the same data at that moment. Under
//! load, puts in flight make some roots differ in every comparison. So a range stays confirmed
//! until its roots have differed [`MAX_DIFFERENCES`] times in a row. The confirmation also ends
//! when either node may have missed writes, after a restart, a stall or a suspicion.

use crate::node::base::Base;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::View;
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::message::{AnyLayout, Message, SameLayout};
use dynamo_protocol::ring::RangeId;
use std::collections::BTreeMap;

/// A range no longer counts as equal on two nodes after its Merkle roots differ in this many
/// anti-entropy exchanges in a row. That takes about half a minute with the default `exchange-ms`.
const MAX_DIFFERENCES: u8 = 16;

#[derive(Debug, Default)]
pub(crate) struct Confirmations {
    /// The layouts that were in use when `ranges` was filled. Its range ids refer to these layouts.
    view: View,
    /// The ranges for which this node and a neighbour were seen to have equal Merkle roots. The
    /// value counts the later comparisons in which the roots differed.
    ranges: BTreeMap<(NodeId, RangeId), u8>,
}

impl Confirmations {
    fn compared(&mut self, peer: NodeId, range: RangeId, is_equal: bool) {
        if is_equal {
            self.ranges.insert((peer, range), 0);
        } else if let Some(differences) = self.ranges.get_mut(&(peer, range)) {
            *differences += 1;
            if *differences == MAX_DIFFERENCES {
                self.ranges.remove(&(peer, range));
            }
        }
    }

    /// Stops counting the ranges shared with `neighbour` as equal, because the neighbour may have
    /// missed writes.
    pub(crate) fn take_back(&mut self, neighbour: NodeId) {
        self.ranges.retain(|(peer, _), _| *peer != neighbour);
    }

    /// Stops counting any range as equal.
    pub(crate) fn take_back_all(&mut self) {
        self.ranges.clear();
    }

    /// Counts the (neighbour, range) pairs that are known to be equal. 0 if `view` has changed.
    pub(crate) fn count(&self, view: View) -> usize {
        if self.view == view { self.ranges.len() } else { 0 }
    }

    /// If `message` carries a peer's Merkle roots, compares them with this node's, and records
    /// which ranges are equal.
    pub(crate) fn compare_roots(
        &mut self,
        base: &Base,
        peer: NodeId,
        view: View,
        message: &Message,
    ) {
        // A peer sends `AskMark` after a restart, to check whether its disk is an old backup. The
        // peer may have missed writes, so the ranges shared with it no longer count as equal.
        if matches!(message, Message::AnyLayout(AnyLayout::AskMark { .. })) {
            self.take_back(peer);
        }
        let Message::SameLayout(SameLayout::Roots { from, to, roots }) = message else { return };
        let node = &base.node;
        if peer > node.id() || view != node.view() || !base.has_trees() {
            return;
        }
        if self.view != view {
            *self = Confirmations { view, ranges: BTreeMap::new() };
        }
        let owners = |range| Some((range, node.ring().preference_list_of(range)?));
        for (range, list) in (from.0..=to.0).map(RangeId).map_while(owners) {
            if list.contains_primary(node.id()) && list.contains_primary(peer) {
                let index = roots.binary_search_by_key(&range, |(range, _)| *range);
                let theirs = index.map_or(Hash::EMPTY, |index| roots[index].1);
                self.compared(peer, range, node.store().root(range) == theirs);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_stays_confirmed_until_it_has_differed_16_times_in_a_row() {
        let (mut all, peer) = (Confirmations::default(), NodeId(1));
        let mut after = |is_equal, times| {
            (0..times).for_each(|_| all.compared(peer, RangeId(0), is_equal));
            all.ranges.len()
        };
        assert_eq!([after(false, 1), after(true, 1), after(false, 15)], [0, 1, 1]);
        assert_eq!([after(true, 1), after(false, 15), after(false, 1)], [1, 1, 0]);
        after(true, 1);
        all.take_back(peer);
        assert!(all.ranges.is_empty());
    }
}
