//! Keeps the link to a recovering replica busy, and avoids sending the same object twice.
//!
//! Every other owner holds the objects that the replica lacks. If the replica compared trees with
//! two owners at once, both would send the same objects. So while one member, the *source*, sends
//! large objects, comparisons with other members wait. When the source has sent everything that it
//! had queued, the next exchange begins at once. Both nodes watch for that moment, because only the
//! node with the lower id can begin an exchange.
//!
//! Small objects never make a comparison wait. All this only delays messages and fires timers
//! early, as the model allows.

use super::Shell;
use crate::admission::large::is_large;
use crate::wire::traffic::{is_repair, large_background};
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Message, SameLayout};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// A member remains the source of objects for this long after its last comparison, object or
/// fragment.
const LINGER: Duration = Duration::from_millis(300);

/// Fragments from the source count as repair traffic for this long after its last comparison or
/// complete object. Later fragments probably belong to puts.
const MAX_PIECES_ONLY: Duration = Duration::from_secs(4);

/// For this long after receiving a large object, the node expects more. It then compares with one
/// member at a time, even before that member has sent a fragment.
const REMEMBERED: Duration = Duration::from_secs(10);

/// A source that sends no fragment for this long is assumed to have emptied its queue.
const DRAINED: Duration = Duration::from_millis(5);

/// For this long after a large put, no anti-entropy exchange starts early. The exchange would
/// mostly find puts that are still being replicated.
const AFTER_PUT: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Inflow {
    /// When this node last sent or received a large object as part of a put.
    last_put: Option<Duration>,
    source: Option<Source>,
    /// When this node last received a large object from a repair, handoff or refill.
    last_object: Option<Duration>,
    /// The member that is sending repairs to this node, as `(id, address, time of the next check)`.
    /// When a check finds that it has finished, the next anti-entropy exchange starts early.
    next_exchange: Option<(NodeId, SocketAddr, Duration)>,
    /// The members for which this node has queued large repairs.
    repaired: BTreeMap<NodeId, SocketAddr>,
}

#[derive(Clone, Copy, Debug)]
struct Source {
    address: SocketAddr,
    /// When this member last took part in a tree comparison or sent a large object.
    active: Duration,
    /// Whether the source sends hints or refill pages. If so, even comparisons with the source
    /// wait, because they would find the same objects again.
    sends_batches: bool,
}

/// The members whose comparisons need not wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Partners {
    All,
    Only(SocketAddr),
    Nobody,
}

impl Partners {
    pub(super) fn include(self, member: SocketAddr) -> bool {
        self == Partners::All || self == Partners::Only(member)
    }
}

impl Inflow {
    pub(super) fn deadline(&self) -> Option<Duration> {
        self.next_exchange.map(|(_, _, due)| due)
    }
}

impl Shell {
    pub(super) fn partners(&self) -> Partners {
        let Some(source) = self.inflow.source else { return Partners::All };
        let now = self.now.at;
        let piece = self.endpoint.last_piece_from(source.address);
        let piece = piece.filter(|at| *at < source.active + MAX_PIECES_ONLY);
        let is_large =
            piece.is_some() || self.inflow.last_object.is_some_and(|at| now < at + REMEMBERED);
        match is_large && now < source.active.max(piece.unwrap_or_default()) + LINGER {
            false => Partners::All,
            true if source.sends_batches => Partners::Nobody,
            true => Partners::Only(source.address),
        }
    }

    /// Makes the member at `address` the current source of objects, because a tree comparison with
    /// it may cause it to send some.
    pub(super) fn expect_objects(&mut self, address: SocketAddr) {
        self.inflow.source = Some(Source { address, active: self.now.at, sends_batches: false });
    }

    /// Tracks which member is sending large objects. Called for each member's message before the
    /// core handles it.
    pub(super) fn watch_inflow(&mut self, from: NodeId, address: SocketAddr, message: &Message) {
        self.watch_puts(message);
        if large_background(message).is_none() {
            return;
        }
        // If the disk is full, set `sends_batches` even for a repair, so that no anti-entropy
        // exchange starts early. A full node drops the objects, so the exchange would only fetch
        // them again.
        let (now, sends_batches) =
            (self.now.at, !is_repair(message) || self.node.store().is_full());
        if sends_batches || self.partners().include(address) {
            self.inflow.source = Some(Source { address, active: now, sends_batches });
        }
        self.inflow.last_object = Some(now);
        if !sends_batches && self.is_quiet() {
            self.inflow.next_exchange = Some((from, address, now + DRAINED));
        }
    }

    /// Tracks the members to which this node sends large repairs. Called for each message that the
    /// core sends.
    pub(super) fn watch_outflow(&mut self, to: NodeId, message: &Message) {
        self.watch_puts(message);
        if is_repair(message) && large_background(message).is_some() && self.is_quiet() {
            // Start no early exchange with a node that runs an earlier release. If its disk were
            // full, it would drop the objects and immediately ask for them again. Such a node is
            // recognised because it does not support outlines.
            let address =
                self.book.of(to).first().copied().filter(|it| self.endpoint.reads_outlines(*it));
            self.inflow.repaired.extend(address.map(|address| (to, address)));
        }
    }

    fn watch_puts(&mut self, message: &Message) {
        if let Message::SameLayout(SameLayout::Replicate { object, .. }) = message
            && is_large(object.value_bytes())
        {
            self.inflow.last_put = Some(self.now.at);
        }
    }

    fn is_quiet(&self) -> bool {
        !self.admission.has_clients
            && self.inflow.last_put.is_none_or(|at| at + AFTER_PUT <= self.now.at)
    }

    /// Starts the next anti-entropy exchange early with each member whose transfer of repairs, in
    /// either direction, has finished.
    pub(super) fn exchange_again(&mut self) {
        let now = self.now.at;
        self.inflow.repaired.retain(|member, address| {
            let is_sending = self.endpoint.sends_background(*address);
            if !is_sending {
                self.timers.bring_forward(Timer::Exchange(*member), now);
            }
            is_sending
        });
        let due = self.inflow.next_exchange.take_if(|(_, _, due)| *due <= now);
        let Some((member, address, _)) = due else { return };
        // Start the exchange only if no object is still arriving. If one is, its completion
        // schedules this check again.
        if self.endpoint.last_piece_from(address).is_none_or(|at| at + LINGER < now) {
            self.timers.bring_forward(Timer::Exchange(member), now);
        }
    }
}
