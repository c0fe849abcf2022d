//! Checks the *horizons* of a node that sends pages of its data to a refilling peer. A horizon is
//! the moment of the first page. Later pages may omit the keys that the node created after that
//! moment, so that the refill ends even while clients add keys.
//!
//! The check does not trust a node that says that a key is new. It treats this as a claim about the
//! model's state. Only the model's action `fix_horizon`, in the step that creates the key, can make
//! the claim true.

use super::sides::Side;
use super::{CoreStep, Deviation, Observed};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::inspect::Layouts;
use dynamo_protocol::inspect::{Heading, headings};
use dynamo_protocol::membership::View;
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Missing, Record, RecordKey, Store};
use std::collections::BTreeSet;

/// The horizon that a node keeps for the refill of `peer`, as it applies to one key.
#[derive(Clone, Copy)]
pub(super) struct Horizon {
    pub(super) peer: NodeId,
    pub(super) heading: Heading,
    /// Whether the node created the key after this horizon. Pages for `peer` may then omit the key.
    pub(super) is_new: bool,
}

/// The horizons before and after a step, for one key.
pub(super) type Horizons = [Vec<Horizon>; 2];

/// Like `CoreStep::check_from`, for a node whose store keeps horizons. The *horizon* for a refilling
/// peer is the moment at which the node sent that peer its first page of data.
/// `is_beyond(store, peer, name)` must say whether the store created the record `name` after the
/// horizon for `peer`.
pub fn check_with_horizons<S: Store>(
    step: &CoreStep<'_>,
    layouts: Option<Layouts>,
    before_and_after: [Option<&Node<S>>; 2],
    is_beyond: fn(&S, NodeId, &RecordKey) -> bool,
) -> Result<(), Deviation> {
    let of_node = |node: &Node<S>, key: &Key| {
        Vec::from_iter(headings(node).iter().map(|(&peer, &heading)| {
            let is_new = is_beyond(node.store(), peer, &RecordKey::Object(key.clone()));
            Horizon { peer, heading, is_new }
        }))
    };
    step.check_within(layouts, &|key| {
        before_and_after.map(|node| node.map_or(Vec::new(), |node| of_node(node, key)))
    })
}

impl CoreStep<'_> {
    /// Removes the horizons that are out of date, because the node's view, incarnation or refill
    /// status has changed since it fixed them. Also clears `is_new` if the node does not store
    /// `key`, because a page can omit a missing key without a horizon.
    pub(super) fn keep_valid(
        &self,
        horizons: &mut Vec<Horizon>,
        side: Side,
        view: View,
        key: &Key,
    ) {
        horizons.retain_mut(|Horizon { heading, is_new, .. }| {
            *is_new &= self.stored(side, self.node.id(), key).is_some();
            let refill = self.record(side, &RecordKey::Refill);
            let is_partial =
                matches!(refill, Some(Record::Refill(refill)) if refill.missing == Missing::All);
            (heading.view, Some(heading.incarnation), heading.is_partial)
                == (view, self.incarnation(side), is_partial)
        });
    }
}

/// Tracks, for each horizon of a running node, the keys that the node has created since that
/// horizon. It finds these keys by watching the node's disk writes.
#[derive(Debug, Default)]
pub(super) struct Creations(Vec<Watched>);

#[derive(Debug)]
struct Watched {
    peer: NodeId,
    heading: Heading,
    /// The keys that the node has created since the horizon. `None` if the node fixed the horizon
    /// before the watching began, as in a journal whose beginning was removed. Any key may then be
    /// new.
    keys: Option<BTreeSet<Key>>,
    /// Whether the node has this horizon before the current step (index 0), and after it (index 1).
    is_kept: [bool; 2],
}

impl Creations {
    pub(super) fn before(&mut self, node: &Node) {
        self.follow(node, Side::Before);
        self.0.retain(|watched| watched.is_kept[0]);
    }

    pub(super) fn after(&mut self, node: &Node, observed: &Observed<'_>) {
        for keys in self.0.iter_mut().filter_map(|watched| watched.keys.as_mut()) {
            for (name, _) in observed.writes {
                if let RecordKey::Object(key) = name
                    && (observed.records)(name).is_none()
                {
                    keys.insert(key.clone());
                }
            }
        }
        self.follow(node, Side::After);
    }

    fn follow(&mut self, node: &Node, side: Side) {
        for (&peer, &heading) in headings(node) {
            if !self.0.iter().any(|watched| (watched.peer, watched.heading) == (peer, heading)) {
                let keys = (side == Side::After).then(BTreeSet::new);
                self.0.push(Watched { peer, heading, keys, is_kept: [false; 2] });
            }
        }
        for Watched { peer, heading, is_kept, .. } in &mut self.0 {
            is_kept[side as usize] = headings(node).get(peer) == Some(heading);
        }
    }

    pub(super) fn horizons(&self, key: &Key) -> Horizons {
        let horizon = |Watched { peer, heading, keys, .. }: &Watched| {
            let is_new = keys.as_ref().is_none_or(|keys| keys.contains(key));
            Horizon { peer: *peer, heading: *heading, is_new }
        };
        [0, 1].map(|side| {
            self.0.iter().filter(|watched| watched.is_kept[side]).map(horizon).collect()
        })
    }
}
