//! Keeps the link to a replica that catches up full, and free of duplicates.
//!
//! Every other owner holds what the replica lacks. If the replica compared trees with two of them
//! at once, both would send the same objects. So while large objects come from one member, the
//! *source*, comparisons with other members wait. When the source has sent all that it had queued,
//! the next exchange begins at once. Both ends watch for that, because only the node with the lower
//! id begins exchanges.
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

/// A source stays one for this time after its last comparison, object or piece.
const LINGER: Duration = Duration::from_millis(300);

/// Pieces count for this time after the last comparison or object. Later ones probably belong to
/// puts.
const MAX_PIECES_ONLY: Duration = Duration::from_secs(4);

/// After a large object, comparisons take turns for this time even before their first piece has
/// come.
const REMEMBERED: Duration = Duration::from_secs(10);

/// A source that sends no piece for this time has emptied its queue.
const DRAINED: Duration = Duration::from_millis(5);

/// For this time after a large put no exchange begins early: it would mostly find the puts that are
/// under way.
const AFTER_PUT: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Inflow {
    /// When a large object of a put last came or left.
    last_put: Option<Duration>,
    source: Option<Source>,
    /// When the last large object of background work came.
    last_object: Option<Duration>,
    /// The member that has sent repairs, and when to look whether it has sent all.
    next_exchange: Option<(NodeId, SocketAddr, Duration)>,
    /// The members for which this node has queued large repairs.
    repaired: BTreeMap<NodeId, SocketAddr>,
}

#[derive(Clone, Copy, Debug)]
struct Source {
    address: SocketAddr,
    /// The time of its last comparison or object.
    active: Duration,
    /// Whether it sends hints or pages. Then a comparison with the source itself would find them
    /// too.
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

    /// The node compares trees with this member, so objects may follow.
    pub(super) fn expect_objects(&mut self, address: SocketAddr) {
        self.inflow.source = Some(Source { address, active: self.now.at, sends_batches: false });
    }

    /// Looks at a member's message before the core handles it.
    pub(super) fn watch_inflow(&mut self, from: NodeId, address: SocketAddr, message: &Message) {
        self.watch_puts(message);
        if large_background(message).is_none() {
            return;
        }
        // A full disk drops the objects, so the next exchange would bring them again.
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

    /// Looks at a message that the core sends.
    pub(super) fn watch_outflow(&mut self, to: NodeId, message: &Message) {
        self.watch_puts(message);
        if is_repair(message) && large_background(message).is_some() && self.is_quiet() {
            // A node of an earlier release with a full disk would drop the objects, and ask for
            // them again at once.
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

    /// Begins the next exchange with each member that has sent all its repairs, or has received
    /// all.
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
        // Otherwise the end of the next object sets the time again.
        if self.endpoint.last_piece_from(address).is_none_or(|at| at + LINGER < now) {
            self.timers.bring_forward(Timer::Exchange(member), now);
        }
    }
}
