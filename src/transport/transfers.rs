//! The sending half of a transfer: queues large frames, and sends them in pieces of one datagram
//! each. The receivers are served round-robin.
//!
//! This is a state machine without a socket or a clock. Its caller passes in the time and the
//! acknowledgements, and sends what [`Transfers::next`] returns. `receiver.rs` has the queues and
//! the window of one receiver; [`super::fragments`] is the receiving half.
//!
//! A transfer goes on while it makes progress, but no longer than its lifetime. Keep the lifetime
//! below `reap-ms`: the removal of tombstones relies on no message arriving later than `reap-ms`
//! after it was sent.

pub(crate) use super::receiver::MAX_OPEN;

use super::batching::Batching;
use super::codec::{Acknowledgement, Datagram, Packed, Refused};
use super::receiver::Receiver;
use super::traffic::Traffic;
pub use super::window::MAX_AGE;
use crate::counters::Counters;
use crate::moment::Moment;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

/// The maximum duration of a transfer. For comparison, the largest object takes 34 s at 1 Mbit/s.
pub(crate) const MAX_LIFETIME: Duration = Duration::from_secs(60);

/// The limits on the bytes in the send queues.
#[derive(Clone, Copy, Debug, Default)]
pub struct Room {
    /// The limit for one receiver. A single frame may exceed it if nothing else is queued.
    pub to_one: usize,
    /// The limit for all receivers together.
    pub in_all: usize,
}

#[derive(Debug)]
pub struct Transfers<T = Duration> {
    room: Room,
    /// The maximum time from queueing a frame to sending its last datagram.
    pub(super) lifetime: Duration,
    receivers: BTreeMap<SocketAddr, Receiver<T>>,
    /// For each receiver, the next time at which [`Transfers::next`] must process its transfers.
    turns: BTreeSet<(T, SocketAddr)>,
    /// Frames that wait for the commit, as `(receiver, frame id, injected latency)`. `release` lets
    /// them be sent.
    held: Vec<(SocketAddr, u64, Duration)>,
    bytes: usize,
    /// Counts of events since the last [`Transfers::take_tally`].
    tally: Counters,
}

impl<T: Moment> Transfers<T> {
    pub fn new(room: Room) -> Transfers<T> {
        let (receivers, turns, held, tally) = Default::default();
        Transfers { room, lifetime: MAX_LIFETIME, receivers, turns, held, bytes: 0, tally }
    }

    /// Queues a frame, given with its id. The ids of frames that name the same receiving node must
    /// increase. Sending starts `latency` after the next [`Transfers::release`]. Returns false if
    /// the queue is full.
    #[must_use]
    pub fn queue(
        &mut self,
        to: SocketAddr,
        frame: (u64, Packed),
        latency: Duration,
        now: T,
    ) -> bool {
        self.queue_as(Traffic::Foreground, to, frame, latency, now)
    }

    pub(super) fn queue_as(
        &mut self,
        traffic: Traffic,
        to: SocketAddr,
        (message, frame): (u64, Packed),
        latency: Duration,
        now: T,
    ) -> bool {
        let (bytes, waiting) = (frame.bytes(), self.bytes_to(to));
        let is_full = waiting > 0 && waiting + bytes > self.room.to_one;
        if is_full || (self.bytes > 0 && self.bytes + bytes > self.room.in_all) {
            return false;
        }
        let receiver = self.receivers.entry(to).or_insert_with(|| Receiver::new(now));
        receiver.queue((message, frame), traffic, now, self.lifetime);
        self.bytes += bytes;
        self.held.push((to, message, latency));
        true
    }

    /// Allows the queued frames to be sent. The caller must commit its writes first.
    pub fn release(&mut self, now: T) {
        for (to, message, latency) in std::mem::take(&mut self.held) {
            if let Some(receiver) = self.receivers.get_mut(&to)
                && let Some(transfer) = receiver.transfers.get_mut(&message)
            {
                transfer.begins = Some(now + latency);
                self.schedule(to, now);
            }
        }
    }

    pub(crate) fn bytes_to(&self, to: SocketAddr) -> usize {
        self.receivers.get(&to).map_or(0, |receiver| receiver.bytes)
    }

    /// Returns the send state for the receiver `to`. `None` if no large frame was sent to it
    /// recently.
    pub(super) fn receiver(&self, to: SocketAddr) -> Option<&Receiver<T>> {
        self.receivers.get(&to)
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn next_deadline(&self) -> Option<T> {
        self.turns.first().map(|(at, _)| *at)
    }

    /// The next datagram to send now, and its receiver.
    pub fn next(&mut self, now: T) -> Option<(SocketAddr, Vec<u8>)> {
        self.next_piece(now).map(|piece| (piece.to, piece.bytes))
    }

    /// The next datagram to send now.
    pub(crate) fn next_piece(&mut self, now: T) -> Option<Datagram> {
        self.next_with_batching(now).map(|(piece, _)| piece)
    }

    /// Like [`Transfers::next_piece`], but also returns whether the datagram may be sent in one
    /// system call with other datagrams.
    pub(super) fn next_with_batching(&mut self, now: T) -> Option<(Datagram, Batching)> {
        loop {
            let &(at, to) = self.turns.first()?;
            if at > now {
                return None;
            }
            let datagram = self.with(to, now, |receiver, tally| {
                receiver.give_up(now, tally);
                receiver.time_out(now);
                receiver.next(now, tally)
            });
            if let Some((leg, bytes, batching)) = datagram.flatten() {
                return Some((Datagram { to, leg, bytes }, batching));
            }
        }
    }

    pub fn acknowledged(
        &mut self,
        from: SocketAddr,
        acknowledgement: &Acknowledgement,
        now: T,
    ) -> Result<(), Refused> {
        let told = self
            .with(from, now, |receiver, tally| receiver.acknowledged(acknowledgement, now, tally));
        told.unwrap_or(Err(Refused::UnknownTransfer))
    }

    pub fn take_tally(&mut self) -> Counters {
        std::mem::take(&mut self.tally)
    }

    /// Applies `change` to a receiver's state. Then updates the total of queued bytes, and the time
    /// at which that receiver needs attention next.
    fn with<R>(
        &mut self,
        address: SocketAddr,
        now: T,
        change: impl FnOnce(&mut Receiver<T>, &mut Counters) -> R,
    ) -> Option<R> {
        let receiver = self.receivers.get_mut(&address)?;
        let before = receiver.bytes;
        let changed = change(receiver, &mut self.tally);
        self.bytes -= before - receiver.bytes;
        self.schedule(address, now);
        Some(changed)
    }

    fn schedule(&mut self, address: SocketAddr, now: T) {
        let Some(receiver) = self.receivers.get_mut(&address) else { return };
        let turn = receiver.next_turn(now);
        if receiver.turn != turn {
            if let Some(old) = receiver.turn {
                self.turns.remove(&(old, address));
            }
            self.turns.extend(turn.map(|turn| (turn, address)));
            receiver.turn = turn;
        }
        if turn.is_none() {
            self.receivers.remove(&address);
        }
    }
}
