//! The sending half of a transfer: sends the pieces of large frames within a window, and repeats lost ones.
//!
//! This is a state machine without a socket or a clock. Its caller passes in the time and the
//! acknowledgements, and sends what [`Transfers::next`] returns. [`super::fragments`] is the receiving half.
//! All transfers to one receiver share its window and take turns, piece by piece.
//!
//! A transfer ends [`MAX_AGE`] after its frame was queued, complete or not. Do not let it live longer: the
//! removal of tombstones relies on no message arriving later than `reap-ms` after it was sent.

use super::codec::{ACKNOWLEDGED_AHEAD, Acknowledgement, Datagram, Packed, Refused};
use super::window::Window;
use crate::counters::Counters;
use crate::leg::Leg;
use crate::moment::Moment;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

/// No piece of a frame leaves later than this after the frame was queued.
pub const MAX_AGE: Duration = Duration::from_secs(2);

/// Transfers to one receiver that run at the same time. Others wait.
pub const MAX_OPEN: usize = 64;

/// A piece counts as lost when a piece sent this many transmissions later has arrived.
const OVERTAKEN: u64 = 3;

/// How long the window of a receiver is remembered after its last transfer.
const REMEMBERED: Duration = Duration::from_secs(5);

/// How many bytes may wait to be sent.
#[derive(Clone, Copy, Debug, Default)]
pub struct Room {
    /// To one receiver. A single frame may be larger.
    pub to_one: usize,
    /// To all receivers.
    pub in_all: usize,
}

#[derive(Debug)]
pub struct Transfers<T = Duration> {
    room: Room,
    receivers: BTreeMap<SocketAddr, Receiver<T>>,
    /// When [`Transfers::next`] must look at each receiver again.
    turns: BTreeSet<(T, SocketAddr)>,
    /// Frames queued since the last release: receiver, name, injected latency.
    held: Vec<(SocketAddr, u64, Duration)>,
    bytes: usize,
    /// Counts of events since the last [`Transfers::take_tally`].
    tally: Counters,
}

#[derive(Debug)]
struct Receiver<T> {
    /// By name. Names grow, so the first transfer is the oldest.
    transfers: BTreeMap<u64, Transfer<T>>,
    bytes: usize,
    /// Pieces that are neither acknowledged nor lost, by the number of their transmission.
    flights: BTreeMap<u64, Flight<T>>,
    next_flight: u64,
    /// The last transmission that was acknowledged.
    last_arrived: u64,
    window: Window,
    /// The transmissions before this number were in flight while the window was full.
    filled: u64,
    /// The transfer that sent the last piece.
    served: u64,
    /// When a piece was last sent to this receiver or acknowledged by it.
    active: T,
    turn: Option<T>,
}

#[derive(Debug)]
struct Transfer<T> {
    frame: Packed,
    /// When the first piece may leave; `None` until the frame is released.
    begins: Option<T>,
    ends: T,
    /// The first piece that was never sent.
    next: u16,
    /// Lost pieces that must be sent again.
    again: BTreeSet<u16>,
    /// The first piece that the receiver has not acknowledged.
    missing: u16,
}

#[derive(Clone, Copy, Debug)]
struct Flight<T> {
    message: u64,
    index: u16,
    sent: T,
    is_first: bool,
}

impl<T: Moment> Transfers<T> {
    pub fn new(room: Room) -> Transfers<T> {
        let (receivers, turns, held) = Default::default();
        Transfers { room, receivers, turns, held, bytes: 0, tally: Counters::default() }
    }

    /// Queues a frame. Its name must be higher than all before. It is sent `latency` after the next
    /// [`Transfers::release`]. Returns false if there is no room.
    #[must_use]
    pub fn queue(
        &mut self,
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
        let (ends, again) = (now + MAX_AGE, BTreeSet::new());
        let transfer = Transfer { frame, begins: None, ends, next: 0, again, missing: 0 };
        receiver.transfers.insert(message, transfer);
        receiver.bytes += bytes;
        self.bytes += bytes;
        self.held.push((to, message, latency));
        true
    }

    /// Releases the queued frames. The caller must have committed first.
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

    pub fn bytes_to(&self, to: SocketAddr) -> usize {
        self.receivers.get(&to).map_or(0, |receiver| receiver.bytes)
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
    pub fn next_piece(&mut self, now: T) -> Option<Datagram> {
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
            if let Some((leg, bytes)) = datagram.flatten() {
                return Some(Datagram { to, leg, bytes });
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

    /// Changes a receiver's state, and updates the byte count and the time of its next turn.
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

impl<T: Moment> Receiver<T> {
    fn new(now: T) -> Receiver<T> {
        Receiver {
            transfers: BTreeMap::new(),
            bytes: 0,
            flights: BTreeMap::new(),
            next_flight: 0,
            last_arrived: 0,
            window: Window::new(),
            filled: 0,
            served: 0,
            active: now,
            turn: None,
        }
    }

    /// When this receiver needs attention next; `None` if it can be forgotten.
    fn next_turn(&self, now: T) -> Option<T> {
        let Some(oldest) = self.transfers.values().next() else {
            let forgotten = self.active + REMEMBERED;
            return (now < forgotten).then_some(forgotten);
        };
        let is_free = self.flights.len() < self.window.pieces();
        let open =
            || self.transfers.values().take(MAX_OPEN).filter(|transfer| transfer.has_piece());
        let begins = open().filter_map(|transfer| transfer.begins).filter(|_| is_free).min();
        let overdue =
            self.flights.values().next().map(|flight| flight.sent + self.window.timeout());
        [begins, overdue].into_iter().flatten().chain([oldest.ends]).min()
    }

    /// The next piece to send. Transfers take turns.
    fn next(&mut self, now: T, tally: &mut Counters) -> Option<(Leg, Vec<u8>)> {
        if self.flights.len() >= self.window.pieces() {
            return None;
        }
        let is_ready = |transfer: &Transfer<T>| {
            transfer.begins.is_some_and(|begins| begins <= now) && transfer.has_piece()
        };
        let open = || self.transfers.iter().take(MAX_OPEN).filter(|(_, t)| is_ready(t));
        let after = open().find(|(message, _)| **message > self.served);
        let message = *after.or_else(|| open().next())?.0;
        let transfer = self.transfers.get_mut(&message)?;
        let lost = transfer.again.pop_first();
        let index = lost.unwrap_or(transfer.next);
        match lost {
            Some(_) => tally.count("pieces-repeated"),
            None => transfer.next += 1,
        }
        let flight = Flight { message, index, sent: now, is_first: lost.is_none() };
        self.flights.insert(self.next_flight, flight);
        self.next_flight += 1;
        if self.flights.len() >= self.window.pieces() {
            self.filled = self.next_flight;
        }
        (self.served, self.active) = (message, now);
        Some((transfer.frame.leg(), transfer.frame.datagram(message, index)))
    }

    fn acknowledged(
        &mut self,
        acknowledgement: &Acknowledgement,
        now: T,
        tally: &mut Counters,
    ) -> Result<(), Refused> {
        let message = acknowledgement.message;
        let transfer = self.transfers.get_mut(&message).ok_or(Refused::UnknownTransfer)?;
        if acknowledgement.is_refusal() {
            tally.count("transfers-refused");
            self.remove(message);
            return Ok(());
        }
        if acknowledgement.before > transfer.next {
            return Err(Refused::BadFragment);
        }
        self.window.heard();
        transfer.missing = transfer.missing.max(acknowledgement.before);
        transfer.again.retain(|index| !acknowledgement.names(*index));
        let is_complete = transfer.missing == transfer.frame.count();
        self.land(acknowledgement, now);
        if is_complete {
            self.remove(message);
        }
        Ok(())
    }

    /// Removes the acknowledged pieces from `flights`, and those that are lost because later ones have
    /// arrived.
    fn land(&mut self, acknowledgement: &Acknowledgement, now: T) {
        let has_come = |flight: &Flight<T>| {
            flight.message == acknowledgement.message && acknowledgement.names(flight.index)
        };
        let landed = self.flights.iter().filter(|(_, flight)| has_come(flight));
        let landed: Vec<(u64, Flight<T>)> =
            landed.map(|(number, flight)| (*number, *flight)).collect();
        let Some((last, flight)) = landed.last() else { return };
        if flight.is_first {
            self.window.measured(now.since(flight.sent));
        }
        for (number, _) in &landed {
            self.flights.remove(number);
        }
        self.window.arrived(landed.partition_point(|(number, _)| *number < self.filled));
        self.last_arrived = self.last_arrived.max(*last);
        self.active = now;
        while let Some((&number, flight)) = self.flights.first_key_value()
            && number + OVERTAKEN <= self.last_arrived
        {
            self.window.lost(number, self.next_flight);
            lose(&mut self.transfers, flight);
            self.flights.remove(&number);
        }
    }

    /// If the oldest piece was not acknowledged in time, counts all pieces in flight as lost.
    fn time_out(&mut self, now: T) {
        let timeout = self.window.timeout();
        let oldest = self.flights.values().next();
        if oldest.is_some_and(|flight| flight.sent + timeout <= now) {
            self.window.timed_out(self.next_flight);
            let flights = std::mem::take(&mut self.flights);
            flights.values().for_each(|flight| lose(&mut self.transfers, flight));
        }
    }

    /// Ends the transfers that are too old. The first one is the oldest.
    fn give_up(&mut self, now: T, tally: &mut Counters) {
        while let Some((&message, transfer)) = self.transfers.first_key_value()
            && transfer.ends <= now
        {
            self.remove(message);
            tally.count("transfers-given-up");
        }
    }

    fn remove(&mut self, message: u64) {
        if let Some(transfer) = self.transfers.remove(&message) {
            self.bytes -= transfer.frame.bytes();
            self.flights.retain(|_, flight| flight.message != message);
        }
    }
}

fn lose<T>(transfers: &mut BTreeMap<u64, Transfer<T>>, flight: &Flight<T>) {
    if let Some(transfer) = transfers.get_mut(&flight.message) {
        transfer.again.insert(flight.index);
    }
}

impl<T> Transfer<T> {
    /// Whether the transfer has a piece to send. A piece more than [`ACKNOWLEDGED_AHEAD`] after the first
    /// missing one must wait, because no acknowledgement could name it.
    fn has_piece(&self) -> bool {
        let last = self.missing.saturating_add(ACKNOWLEDGED_AHEAD).min(self.frame.count());
        !self.again.is_empty() || self.next < last
    }
}
