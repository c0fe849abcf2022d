//! A node's view of the cluster's health: whether it reaches a quorum, and whether its copies equal
//! those of the other owners. This is only reported; the protocol does not use it.

use super::Health;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::{PreferenceList, Ring};
use dynamo_protocol::settings::{Quorum, Settings};
use std::collections::BTreeSet;

impl Health<'_> {
    /// Counts the ranges whose data is not known to be equal on this node and on another owner. A
    /// range counts once for each such owner. Only owners with a lower id are considered, because
    /// in each pair the node with the higher id compares the Merkle roots.
    pub(crate) fn unconfirmed_ranges(&self) -> usize {
        let me = self.base.node.id();
        let owners = own_lists(self.base.node.ring(), me).flat_map(PreferenceList::primaries);
        let shared = owners.filter(|owner| **owner < me).count();
        shared.saturating_sub(self.monitor.confirmations.count(self.base.node.view()))
    }

    pub(crate) fn is_cut_off(&self) -> bool {
        if self.reception.is_ignored(self.base) {
            return true;
        }
        let suspects: BTreeSet<NodeId> =
            self.base.node.suspects().chain(self.base.detector.unanswering()).collect();
        !suspects.is_empty()
            && is_cut_off(
                self.base.node.ring(),
                &self.base.node.settings(),
                self.base.node.id(),
                &suspects,
            )
    }

    /// Why the node is not ready; `None` if it is.
    pub(crate) fn unready(&self) -> Option<&'static str> {
        let reasons = [
            (self.is_closing, "stopping"),
            (self.base.node.is_verifying(), "starting"),
            (!self.base.node.is_member(), "no member"),
            (self.is_cut_off(), "cut off"),
            (self.base.node.is_unconfirmed(), "unconfirmed"),
            // A node that is fetching its data (refilling) is not ready. The exception is a node
            // that fetches only for the next layout. When N, R or W change, all members do that at
            // the same time. If none of them were ready, a load balancer would drop them all.
            (self.base.node.is_refilling() && !self.base.node.only_gains(), "refilling"),
            (self.base.node.store().is_full(), "disk full"),
        ];
        reasons.into_iter().find(|(is, _)| *is).map(|(_, why)| why)
    }

    /// Whether the cluster is fully healthy as far as this node knows. The node must be ready, and
    /// must have no suspects and no hints. No layout change or Merkle tree rebuild may be in
    /// progress, and its ranges must be known to be equal on all other owners with a lower id.
    pub(crate) fn is_whole(&self) -> bool {
        let is_changing = self.base.node.membership().is_some_and(|known| known.change().is_some());
        self.unready().is_none()
            && self.base.node.suspects().next().is_none()
            && !(is_changing || self.base.node.is_settling() || self.base.has_hints())
            && !self.base.node.is_sweeping()
            && self.monitor.rivals.recent(self.base).next().is_none()
            && self.base.dropped_senders().next().is_none()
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
