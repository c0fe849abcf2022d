//! A node's view of the cluster's health: whether it reaches a quorum, and whether its copies equal
//! those of the other owners. This is only reported; the protocol does not use it.
//!
//! In anti-entropy, a node receives the Merkle roots of each neighbour with a lower id. So in each
//! pair only the node with the higher id compares, and the cluster's health needs the results of
//! all nodes. An equal root *confirms* a range: both nodes held the same data at that moment. Under
//! load, puts in flight make some roots differ in every comparison. So a range stays confirmed
//! until its roots have differed [`MAX_DIFFERENCES`] times in a row. The confirmation also ends
//! when either node may have missed writes, after a restart, a stall or a suspicion.

use super::Server;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::View;
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::message::{AnyLayout, Message, SameLayout};
use dynamo_protocol::ring::{PreferenceList, RangeId, Ring};
use dynamo_protocol::settings::{Quorum, Settings};
use dynamo_protocol::store::{RecordKey, first_from};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A range no longer counts as equal on two nodes after its Merkle roots differ in this many
/// anti-entropy exchanges in a row. That takes about half a minute with the default `exchange-ms`.
const MAX_DIFFERENCES: u8 = 16;

/// A node that misses a deadline by more than this has stalled: its process was paused, or its disk
/// hung.
const STALL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Confirmations {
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
    pub(super) fn take_back(&mut self, neighbour: NodeId) {
        self.ranges.retain(|(peer, _), _| *peer != neighbour);
    }
}

impl Server {
    /// If this node has stalled, stops counting any range as equal, because the node may have
    /// missed writes. `at` is the start of the new event-loop iteration.
    pub(super) fn notice_stall(&mut self, at: Duration) {
        self.note_delay(self.detector.deadline, at);
        if at > self.began + STALL && self.next_deadline().is_some_and(|due| at > due + STALL) {
            self.confirmations.ranges.clear();
        }
    }

    /// If `message` carries a peer's Merkle roots, compares them with this node's, and records
    /// which ranges are equal.
    pub(super) fn confirm(&mut self, peer: NodeId, view: View, message: &Message) {
        // A peer sends `AskMark` after a restart, to check whether its disk is an old backup. The
        // peer may have missed writes, so the ranges shared with it no longer count as equal.
        if matches!(message, Message::AnyLayout(AnyLayout::AskMark { .. })) {
            self.confirmations.take_back(peer);
        }
        let Message::SameLayout(SameLayout::Roots { from, to, roots }) = message else { return };
        let node = &self.node;
        if peer > node.id() || view != node.view() || !self.has_trees() {
            return;
        }
        if self.confirmations.view != view {
            self.confirmations = Confirmations { view, ranges: BTreeMap::new() };
        }
        let owners = |range| Some((range, node.ring().preference_list_of(range)?));
        for (range, list) in (from.0..=to.0).map(RangeId).map_while(owners) {
            if list.contains_primary(node.id()) && list.contains_primary(peer) {
                let index = roots.binary_search_by_key(&range, |(range, _)| *range);
                let theirs = index.map_or(Hash::EMPTY, |index| roots[index].1);
                self.confirmations.compared(peer, range, node.store().root(range) == theirs);
            }
        }
    }

    /// Whether the Merkle trees include all objects. False while the node rebuilds them after a
    /// start.
    pub(super) fn has_trees(&self) -> bool {
        self.config.settings().anti_entropy && !self.node.is_sweeping()
    }

    /// Counts the ranges whose data is not known to be equal on this node and on another owner. A
    /// range counts once for each such owner. Only owners with a lower id are considered, because
    /// in each pair the node with the higher id compares the Merkle roots.
    pub(super) fn unconfirmed_ranges(&self) -> usize {
        let me = self.node.id();
        let owners = own_lists(self.node.ring(), me).flat_map(PreferenceList::primaries);
        let shared = owners.filter(|owner| **owner < me).count();
        let is_current = self.confirmations.view == self.node.view();
        shared.saturating_sub(if is_current { self.confirmations.ranges.len() } else { 0 })
    }

    pub(super) fn is_cut_off(&self) -> bool {
        if self.is_ignored() {
            return true;
        }
        let suspects: BTreeSet<NodeId> =
            self.node.suspects().chain(self.detector.unanswering()).collect();
        !suspects.is_empty()
            && is_cut_off(self.node.ring(), &self.node.settings(), self.node.id(), &suspects)
    }

    pub(super) fn has_hints(&self) -> bool {
        let first = RecordKey::Hint { home: NodeId(0), key: Key::default() };
        matches!(first_from(self.node.store(), first), Some((RecordKey::Hint { .. }, _)))
    }

    /// Why the node is not ready; `None` if it is.
    pub(super) fn unready(&self) -> Option<&'static str> {
        let reasons = [
            (self.closing.has_begun(), "stopping"),
            (self.node.is_verifying(), "starting"),
            (!self.node.is_member(), "no member"),
            (self.is_cut_off(), "cut off"),
            (self.node.is_unconfirmed(), "unconfirmed"),
            // A node that is fetching its data (refilling) is not ready. The exception is a node
            // that fetches only for the next layout. When N, R or W change, all members do that at
            // the same time. If none of them were ready, a load balancer would drop them all.
            (self.node.is_refilling() && !self.node.only_gains(), "refilling"),
            (self.node.store().is_full(), "disk full"),
        ];
        reasons.into_iter().find(|(is, _)| *is).map(|(_, why)| why)
    }

    /// Whether the cluster is fully healthy as far as this node knows. The node must be ready, and
    /// must have no suspects and no hints. No layout change or Merkle tree rebuild may be in
    /// progress, and its ranges must be known to be equal on all other owners with a lower id.
    pub(super) fn is_whole(&self) -> bool {
        let is_changing = self.node.membership().is_some_and(|known| known.change().is_some());
        self.unready().is_none()
            && self.node.suspects().next().is_none()
            && !(is_changing || self.node.is_settling() || self.has_hints())
            && !self.node.is_sweeping()
            && self.rivals().next().is_none()
            && self.dropped_senders().next().is_none()
            && self.unconfirmed_ranges() == 0
    }
}

fn own_lists(ring: &Ring, me: NodeId) -> impl Iterator<Item = PreferenceList<'_>> {
    ring.ranges().map(|(_, list)| list).filter(move |list| list.contains_primary(me))
}

/// Whether the node `me` is cut off: in each range that it owns, it reaches fewer nodes than the
/// larger of R and W.
///
/// A node that lacks a quorum in only some of its ranges is not cut off. Otherwise two dead nodes
/// could make all healthy nodes report "not ready", and a load balancer would drop them.
fn is_cut_off(ring: &Ring, settings: &Settings, me: NodeId, suspects: &BTreeSet<NodeId>) -> bool {
    let reached = |nodes: &[NodeId]| nodes.iter().filter(|node| !suspects.contains(node)).count();
    let most = match settings.quorum {
        Quorum::Strict | Quorum::Level(_) => {
            own_lists(ring, me).map(|it| reached(it.primaries())).max().unwrap_or(0)
        }
        // With a sloppy quorum any node can be a fallback, so count all reachable nodes.
        Quorum::Sloppy => reached(ring.nodes()),
    };
    // `most` is the number of nodes that this node reaches in its best range. It is 0 only if the
    // node owns no range, and such a node is not cut off.
    (1..usize::from(settings.r.max(settings.w))).contains(&most)
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ring::Position;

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

    #[test]
    fn a_node_is_cut_off_if_none_of_its_ranges_has_a_quorum() {
        let tokens = [0, 1, 2, 3, 4, 5].map(|id| (Position(id.into()), NodeId(id)));
        let ring = Ring::from_tokens(3, &tokens).unwrap();
        let without = |suspects: &[usize], quorum, w| {
            let settings = Settings { quorum, ..Settings::new(3, 1, w) };
            let suspects = suspects.iter().map(|index| tokens[*index].1).collect();
            is_cut_off(&ring, &settings, NodeId(0), &suspects)
        };
        assert!(!without(&[1, 2, 4], Quorum::Strict, 2));
        assert!(without(&[1, 5], Quorum::Strict, 3) && !without(&[1, 5], Quorum::Sloppy, 3));
        assert!(without(&[1, 2, 3, 4, 5], Quorum::Sloppy, 2));
        assert!(!without(&[1, 2, 3, 4, 5], Quorum::Sloppy, 1));
    }
}
