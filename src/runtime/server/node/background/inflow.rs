//! Keeps the link to a recovering replica busy, and avoids sending the same object twice.
//!
//! Every other owner has the objects that the replica lacks. If the replica compared Merkle trees
//! with two owners at once, both would send the same objects. So while one member, the *source*,
//! sends large objects, the replica delays its comparisons with other members. Small objects never
//! delay a comparison.
//!
//! When the source has emptied its queue, the next anti-entropy exchange begins immediately. Both
//! nodes watch for that moment, because only the node with the lower id can begin an exchange.
//!
//! This module only delays messages and fires timers early. The checked model allows both.

use crate::admission::large::is_large;
use crate::node::base::Base;
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_transport::traffic::{is_repair, large_background};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// While one member, the *source*, sends large objects, tree comparisons with other members wait. A
/// member stays the source for this long after its last tree comparison, object or fragment.
const LINGER: Duration = Duration::from_millis(300);

/// A fragment from the member that sends repairs may belong to a repair or to a put. It counts as a
/// repair for this long after that member's last Merkle tree comparison or complete large object.
/// Objects of puts do not restart this time.
const MAX_PIECES_ONLY: Duration = Duration::from_secs(4);

/// After receiving a large object, the node expects more large objects for this long. During this
/// time it compares Merkle trees with only one member at a time. It does not first wait to see
/// whether that member really sends large objects.
const REMEMBERED: Duration = Duration::from_secs(10);

/// If the member that sends repairs sends no fragment for this long, its queue is assumed to be
/// empty.
const DRAINED: Duration = Duration::from_millis(5);

/// For this long after a large put, the node does not start an anti-entropy exchange ahead of
/// schedule. The exchange would mostly find puts that are still being replicated.
const AFTER_PUT: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Inflow {
    /// When this node last sent or received a large object as part of a put.
    last_put: Option<Duration>,
    source: Option<Source>,
    /// When this node last received a large object from a repair, a hinted handoff, or a refill
    /// (the fetch of its missing data).
    last_object: Option<Duration>,
    /// The member that is sending repairs to this node: its id, its address, and when to check
    /// whether it has finished. Once it has finished, the next anti-entropy exchange starts early.
    next_exchange: Option<(NodeId, SocketAddr, Duration)>,
    /// The members to which this node is still sending large objects as repairs.
    repaired: BTreeMap<NodeId, SocketAddr>,
}

#[derive(Clone, Copy, Debug)]
struct Source {
    address: SocketAddr,
    /// When this member last took part in a tree comparison or sent a large object.
    active: Duration,
    /// Whether this member sends hints, or pages of data that this node lacks (a refill). If so,
    /// Merkle tree comparisons are delayed even with this member. A comparison would find the
    /// objects that are already being sent.
    sends_batches: bool,
}

/// The members with which this node may compare Merkle trees now. Comparisons with other members
/// are delayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Partners {
    All,
    Only(SocketAddr),
    Nobody,
}

impl Partners {
    pub(crate) fn include(self, member: SocketAddr) -> bool {
        self == Partners::All || self == Partners::Only(member)
    }
}

impl Inflow {
    pub(crate) fn deadline(&self) -> Option<Duration> {
        self.next_exchange.map(|(_, _, due)| due)
    }

    pub(crate) fn partners(&self, base: &Base) -> Partners {
        let Some(source) = self.source else { return Partners::All };
        let now = base.now.at;
        let piece = base.endpoint.last_piece_from(source.address);
        let piece = piece.filter(|at| *at < source.active + MAX_PIECES_ONLY);
        let is_large = piece.is_some() || self.last_object.is_some_and(|at| now < at + REMEMBERED);
        match is_large && now < source.active.max(piece.unwrap_or_default()) + LINGER {
            false => Partners::All,
            true if source.sends_batches => Partners::Nobody,
            true => Partners::Only(source.address),
        }
    }

    /// Records that the member at `address` may send objects soon, as the result of a Merkle tree
    /// comparison. That member becomes the current source of objects.
    pub(crate) fn expect_objects(&mut self, base: &Base, address: SocketAddr) {
        self.source = Some(Source { address, active: base.now.at, sends_batches: false });
    }

    /// Tracks which member is sending large objects. Called for each member's message before the
    /// core handles it.
    pub(crate) fn watch_received(
        &mut self,
        base: &Base,
        from: NodeId,
        address: SocketAddr,
        message: &Message,
    ) {
        self.watch_puts(base, message);
        if large_background(message).is_none() {
            return;
        }
        // If this node's disk is full, set `sends_batches` for repairs too. The flag prevents an
        // early anti-entropy exchange, which would only fetch objects that the full node drops.
        let (now, sends_batches) =
            (base.now.at, !is_repair(message) || base.node.store().is_full());
        if sends_batches || self.partners(base).include(address) {
            self.source = Some(Source { address, active: now, sends_batches });
        }
        self.last_object = Some(now);
        if !sends_batches && self.is_quiet(base) {
            self.next_exchange = Some((from, address, now + DRAINED));
        }
    }

    /// Tracks the members to which this node sends large repairs. Called for each message that the
    /// core sends.
    pub(crate) fn watch_sent(&mut self, base: &Base, to: NodeId, message: &Message) {
        self.watch_puts(base, message);
        if is_repair(message) && large_background(message).is_some() && self.is_quiet(base) {
            let address = base.book.of(to).first().copied();
            self.repaired.extend(address.map(|address| (to, address)));
        }
    }

    fn watch_puts(&mut self, base: &Base, message: &Message) {
        if let Message::SameLayout(SameLayout::Replicate { object, .. }) = message
            && is_large(object.value_bytes())
        {
            self.last_put = Some(base.now.at);
        }
    }

    fn is_quiet(&self, base: &Base) -> bool {
        !base.admission.has_clients && self.last_put.is_none_or(|at| at + AFTER_PUT <= base.now.at)
    }

    /// Finds the members that have finished sending or receiving large repairs, and starts the next
    /// anti-entropy exchange with each of them early.
    pub(crate) fn exchange_again(&mut self, base: &mut Base) {
        let now = base.now.at;
        self.repaired.retain(|member, address| {
            let is_sending = base.endpoint.sends_background(*address);
            if !is_sending {
                base.timers.bring_forward(Timer::Exchange(*member), now);
            }
            is_sending
        });
        let due = self.next_exchange.take_if(|(_, _, due)| *due <= now);
        let Some((member, address, _)) = due else { return };
        // Do not start the anti-entropy exchange while an object is still arriving. This check runs
        // again when that object is complete.
        if base.endpoint.last_piece_from(address).is_none_or(|at| at + LINGER < now) {
            base.timers.bring_forward(Timer::Exchange(member), now);
        }
    }

    /// Decides whether to compare Merkle trees with the member at `address` now, and if so makes that
    /// member the source of objects. A saturated link prevents the comparison, because the core would
    /// read objects that cannot be sent.
    pub(crate) fn begins_comparison(&mut self, base: &Base, address: SocketAddr) -> bool {
        let has_room = !base.endpoint.is_saturated(address, base.now.at);
        if has_room {
            self.expect_objects(base, address);
        }
        has_room
    }
}
