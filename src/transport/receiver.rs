//! Sends large frames to one receiver, in pieces of one datagram each. Decides which piece to send
//! next, which pieces are lost, and when to abandon a transfer.
//!
//! Frames wait in three queues, called lanes: short frames, long frames, and background work. A
//! lane starts its next transfer only when its started transfers have no piece to send. Started
//! transfers share the congestion window, and send their pieces round-robin. So no lane blocks
//! another, and a slow link finishes frames one by one instead of finishing all of them late.

use super::batching::{BatchPause, Batching};
use super::codec::{ACKNOWLEDGED_AHEAD, Acknowledgement, MAX_PIECE_BYTES, Packed, Refused};
use super::traffic::{Fingerprint, SHORT_PIECES, Traffic};
use super::window::MAX_AGE;
use super::window::Window;
use crate::counters::Counters;
use crate::leg::Leg;
use crate::moment::Moment;
use crate::recent::RecentBytes;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// The maximum number of concurrent transfers to one receiver. Further transfers wait.
pub(crate) const MAX_OPEN: usize = 64;

/// How long a receiver's congestion window is remembered after its last transfer.
const REMEMBERED: Duration = Duration::from_secs(5);

/// After a frame of background work is delivered, identical frames are dropped for this long. The
/// receiver needs this time to commit and answer.
const NOT_REPEATED: Duration = Duration::from_millis(500);

/// The period over which the link's throughput is measured. The send queue of background work may
/// contain as many bytes as the link has carried in one such period.
const BACKGROUND_QUEUE: Duration = Duration::from_secs(1);

/// Background work may always queue this many bytes, even if the link has been idle.
const MIN_BACKGROUND_BYTES: usize = 512 * 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lane {
    Short,
    Long,
    Background,
}

const LANES: [Lane; 3] = [Lane::Short, Lane::Long, Lane::Background];

#[derive(Debug)]
pub(super) struct Receiver<T> {
    /// All transfers, by frame id. Ids increase, so the first transfer is the oldest.
    pub(super) transfers: BTreeMap<u64, Transfer<T>>,
    /// The transfers that have not started yet, in three queues: short frames, long frames, and
    /// background work.
    waiting: [BTreeSet<u64>; 3],
    /// The transfers that have started sending, each with the time of its last progress.
    open: BTreeMap<u64, T>,
    pub(super) bytes: usize,
    pub(super) background_bytes: usize,
    /// Fingerprints of background frames, used to drop duplicates. The value is the time of
    /// delivery, or `None` while the frame is queued.
    fingerprints: BTreeMap<Fingerprint, Option<T>>,
    delivered: VecDeque<(T, Fingerprint)>,
    carried: RecentBytes<T>,
    /// Pieces in flight: sent, but neither acknowledged nor declared lost. The key is the sequence
    /// number of the transmission.
    flights: BTreeMap<u64, Flight<T>>,
    next_flight: u64,
    /// The highest sequence number of an acknowledged piece that was sent only once.
    last_arrived: u64,
    /// A deadline and a sequence number, set when a later piece is acknowledged before an earlier
    /// one. Pieces below that sequence number count as lost if they are still in flight at the
    /// deadline.
    overtaken: Option<(T, u64)>,
    pub(super) window: Window,
    batch_pause: BatchPause<T>,
    /// The congestion window grows only when a datagram with a sequence number below this one is
    /// acknowledged. Those datagrams were in flight while the window was full.
    filled: u64,
    /// The id of the transfer that sent the most recent datagram.
    served: u64,
    /// When a piece was last sent to this receiver or acknowledged by it.
    active: T,
    /// When any transfer last made progress.
    progressed: T,
    pub(super) turn: Option<T>,
}

#[derive(Debug)]
pub(super) struct Transfer<T> {
    frame: Packed,
    traffic: Traffic,
    queued: T,
    /// The earliest time at which sending may start; `None` while the frame waits for the commit.
    pub(super) begins: Option<T>,
    /// When the transfer is given up, even if it still makes progress.
    ends: T,
    /// The index of the next new piece to send. All earlier pieces were sent at least once.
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
    may_be_batched: bool,
}

impl<T: Moment> Receiver<T> {
    pub(super) fn new(now: T) -> Receiver<T> {
        Receiver {
            transfers: BTreeMap::new(),
            waiting: Default::default(),
            open: BTreeMap::new(),
            bytes: 0,
            background_bytes: 0,
            fingerprints: BTreeMap::new(),
            delivered: VecDeque::new(),
            carried: RecentBytes::new(BACKGROUND_QUEUE, now),
            flights: BTreeMap::new(),
            next_flight: 0,
            last_arrived: 0,
            overtaken: None,
            window: Window::new(),
            batch_pause: BatchPause::new(),
            filled: 0,
            served: 0,
            active: now,
            progressed: now,
            turn: None,
        }
    }

    pub(super) fn queue(
        &mut self,
        (message, frame): (u64, Packed),
        traffic: Traffic,
        now: T,
        lifetime: Duration,
    ) {
        while let Some(&(at, fingerprint)) = self.delivered.front()
            && at + NOT_REPEATED <= now
        {
            self.delivered.pop_front();
            self.fingerprints.remove(&fingerprint);
        }
        self.bytes += frame.bytes();
        if let Some(fingerprint) = traffic.fingerprint() {
            self.background_bytes += frame.bytes();
            self.fingerprints.insert(fingerprint, None);
        }
        let (queued, ends, again) = (now, now + lifetime, BTreeSet::new());
        let transfer =
            Transfer { frame, traffic, queued, begins: None, ends, next: 0, again, missing: 0 };
        self.waiting[transfer.lane() as usize].insert(message);
        self.transfers.insert(message, transfer);
    }

    /// Whether a frame with this fingerprint is queued, or was delivered a moment ago.
    pub(super) fn has(&self, fingerprint: Fingerprint, now: T) -> bool {
        let found = self.fingerprints.get(&fingerprint);
        found.is_some_and(|delivered| delivered.is_none_or(|at| now < at + NOT_REPEATED))
    }

    /// Whether the queue of background work is full: it holds at least as many bytes as the link
    /// has recently carried, and at least `MIN_BACKGROUND_BYTES`.
    pub(super) fn is_saturated(&self, now: T) -> bool {
        self.background_bytes >= self.carried.get(now).max(MIN_BACKGROUND_BYTES)
    }

    /// Estimates how long `frame` would wait in its send queue, if it is not background work. The
    /// estimate is the time that the oldest frame in that queue has waited so far.
    pub(super) fn delay_of(&self, frame: &Packed, now: T) -> Duration {
        let first = self.waiting[Lane::of(frame, Traffic::Foreground) as usize].first();
        let first = first.and_then(|message| self.transfers.get(message));
        first.map_or(Duration::ZERO, |transfer| now.since(transfer.queued))
    }

    /// Returns when a datagram must next be sent to this receiver, or a timeout must be handled.
    /// `None` if the receiver has been idle so long that its state can be dropped.
    pub(super) fn next_turn(&self, now: T) -> Option<T> {
        let Some((ends, _)) = self.next_end() else {
            let forgotten = self.active + REMEMBERED;
            return (now < forgotten).then_some(forgotten);
        };
        let is_free = self.flights.len() < self.window.pieces();
        let ready = || self.senders().chain(self.next_in_lanes()).filter_map(|(_, it)| it.begins);
        let begins = is_free.then(|| ready().min()).flatten();
        let overtaken = self.overtaken.map(|(due, _)| due);
        [begins, self.overdue(), overtaken, Some(ends)].into_iter().flatten().min()
    }

    /// Returns the started transfers that have a datagram to send.
    fn senders(&self) -> impl Iterator<Item = (u64, &Transfer<T>)> {
        let open = self.open.keys().filter_map(|name| Some((*name, self.transfers.get(name)?)));
        open.filter(|(_, transfer)| transfer.has_piece())
    }

    /// Returns the transfers that may start now. The first transfer of a queue (lane) may start
    /// once that queue's started transfers have nothing to send.
    fn next_in_lanes(&self) -> impl Iterator<Item = (u64, &Transfer<T>)> {
        LANES.into_iter().filter(|_| self.open.len() < MAX_OPEN).filter_map(|lane| {
            let message = *self.waiting[lane as usize].first()?;
            let is_idle = self.senders().all(|(_, transfer)| transfer.lane() != lane);
            Some((message, self.transfers.get(&message).filter(|_| is_idle)?))
        })
    }

    /// Returns the next piece to send, choosing among the transfers round-robin.
    pub(super) fn next(
        &mut self,
        now: T,
        tally: &mut Counters,
    ) -> Option<(Leg, Vec<u8>, Batching)> {
        if self.flights.len() >= self.window.pieces() {
            return None;
        }
        let ready = self.senders().chain(self.next_in_lanes());
        let ready = ready.filter(|(_, it)| it.begins.is_some_and(|begins| begins <= now));
        let message =
            ready.map(|(name, _)| name).min_by_key(|name| (*name <= self.served, *name))?;
        let transfer = self.transfers.get_mut(&message)?;
        if transfer.next == 0 {
            self.waiting[transfer.lane() as usize].remove(&message);
            self.open.insert(message, now);
        }
        let lost = transfer.again.pop_first();
        let index = lost.unwrap_or(transfer.next);
        match lost {
            Some(_) => tally.count("pieces-repeated"),
            None => transfer.next += 1,
        }
        let is_first = lost.is_none();
        let batching = if is_first { self.batch_pause.batching(now) } else { Batching::Never };
        let may_be_batched = batching == Batching::Allowed;
        let flight = Flight { message, index, sent: now, is_first, may_be_batched };
        self.flights.insert(self.next_flight, flight);
        self.next_flight += 1;
        if self.flights.len() >= self.window.pieces() {
            self.filled = self.next_flight;
        }
        (self.served, self.active) = (message, now);
        Some((transfer.frame.leg(), transfer.frame.datagram(message, index), batching))
    }

    pub(super) fn acknowledged(
        &mut self,
        acknowledgement: &Acknowledgement,
        now: T,
        tally: &mut Counters,
    ) -> Result<(), Refused> {
        let message = acknowledgement.message;
        let transfer = self.transfers.get_mut(&message).ok_or(Refused::UnknownTransfer)?;
        if acknowledgement.is_refusal() {
            tally.count("transfers-refused");
            self.remove(message, None);
            return Ok(());
        }
        if acknowledgement.before > transfer.next {
            return Err(Refused::BadFragment);
        }
        transfer.missing = transfer.missing.max(acknowledgement.before);
        let thought_lost = transfer.again.len();
        transfer.again.retain(|index| !acknowledgement.names(*index));
        let late = thought_lost - transfer.again.len();
        let waited = self.open.get(&message).map_or(Duration::ZERO, |at| now.since(*at));
        self.window.heard(late > 0, waited);
        let is_complete = transfer.missing == transfer.frame.count();
        let (landed, batched) = self.land(acknowledgement, now);
        let pieces = late + landed;
        if pieces > 0 {
            self.batch_pause.acknowledged(late + batched, now);
            self.carried.add(pieces * MAX_PIECE_BYTES, now);
            self.open.insert(message, now);
            (self.progressed, self.active) = (now, now);
        }
        if is_complete {
            self.remove(message, Some(now));
        }
        Ok(())
    }

    /// Removes the acknowledged pieces from `flights`, and updates the congestion window. Returns
    /// the number of these pieces, and how many of them may have been sent in a batch
    /// (`batching.rs`).
    fn land(&mut self, acknowledgement: &Acknowledgement, now: T) -> (usize, usize) {
        let has_come = |flight: &Flight<T>| {
            flight.message == acknowledgement.message && acknowledgement.names(flight.index)
        };
        let landed = self.flights.iter().filter(|(_, flight)| has_come(flight));
        let landed: Vec<(u64, Flight<T>)> =
            landed.map(|(number, flight)| (*number, *flight)).collect();
        let Some((last, flight)) = landed.last() else { return (0, 0) };
        // Use only a piece that was sent once to measure the round trip and to detect reordering.
        // For a retransmitted piece, it is unknown which transmission is acknowledged.
        if flight.is_first {
            self.window.measured(now.since(flight.sent));
            self.last_arrived = self.last_arrived.max(*last);
        }
        for (number, _) in &landed {
            self.flights.remove(number);
        }
        self.window.arrived(landed.partition_point(|(number, _)| *number < self.filled));
        self.watch_overtaken(now);
        (landed.len(), landed.iter().filter(|(_, flight)| flight.may_be_batched).count())
    }

    /// Starts a short timer if a piece is still in flight although a later piece is acknowledged.
    /// Such an *overtaken* piece counts as lost when the timer ends.
    ///
    /// It is not lost at once, because each acknowledgement covers only one frame, and those for
    /// other frames may follow immediately. The timer starts now, and not when the piece was sent.
    /// Otherwise a long commit at the receiver would use up the time.
    fn watch_overtaken(&mut self, now: T) {
        let oldest = self.flights.keys().next().copied().unwrap_or(self.next_flight);
        self.overtaken.take_if(|(_, below)| *below <= oldest);
        if self.overtaken.is_none() && oldest < self.last_arrived {
            self.overtaken = Some((now + self.window.reordering_time(), self.last_arrived));
        }
    }

    /// Returns when the datagrams in flight will count as lost. Any acknowledgement of new data
    /// restarts this timeout, because on a slow link the remaining datagrams may just be queued.
    fn overdue(&self) -> Option<T> {
        let oldest = self.flights.values().next()?;
        Some(oldest.sent.max(self.progressed) + self.window.timeout())
    }

    /// Handles the two timers that detect losses. After the reordering timer, the pieces that later
    /// pieces have overtaken count as lost. After the retransmission timeout, all pieces in flight
    /// do.
    pub(super) fn time_out(&mut self, now: T) {
        if let Some((_, below)) = self.overtaken.take_if(|(due, _)| *due <= now) {
            let later = self.flights.split_off(&below);
            for (number, flight) in std::mem::replace(&mut self.flights, later) {
                self.window.lost(number, self.next_flight);
                lose(&mut self.transfers, &flight);
            }
            self.watch_overtaken(now);
        }
        if self.overdue().is_some_and(|overdue| overdue <= now) {
            self.window.timed_out(self.next_flight);
            if self.flights.values().filter(|flight| flight.may_be_batched).count() > 1 {
                self.batch_pause.timed_out();
            }
            let flights = std::mem::take(&mut self.flights);
            flights.values().for_each(|flight| lose(&mut self.transfers, flight));
        }
    }

    /// Returns the earliest time at which a transfer will be given up, and that transfer's id.
    ///
    /// Each started transfer has its own deadline for progress, because one transfer can stall
    /// while others go on. For example, a receiver that restarts loses the pieces that it has
    /// received. That transfer can never finish, but new ones can.
    fn next_end(&self) -> Option<(T, u64)> {
        // The oldest transfer expires first. But a lower id means an older transfer only among ids
        // with the same upper bits, which name the addressee (`endpoint/addressee.rs`). So check
        // the first transfer of each such group.
        let next_oldest = |(id, _): &(&u64, _)| {
            self.transfers.range((*id | u64::from(u32::MAX >> 1)).checked_add(1)?..).next()
        };
        let oldest = std::iter::successors(self.transfers.first_key_value(), next_oldest);
        let ends =
            oldest.map(|(id, it)| (it.ends.min(it.queued.max(self.progressed) + MAX_AGE), *id));
        let stalls = self.open.iter().map(|(message, at)| (*at + MAX_AGE, *message));
        stalls.chain(ends).min()
    }

    /// Abandons the transfers that are stalled or too old.
    pub(super) fn give_up(&mut self, now: T, tally: &mut Counters) {
        while let Some((_, message)) = self.next_end().filter(|(ends, _)| *ends <= now) {
            self.remove(message, None);
            tally.count("transfers-given-up");
        }
    }

    fn remove(&mut self, message: u64, delivered: Option<T>) {
        let Some(transfer) = self.transfers.remove(&message) else { return };
        self.bytes -= transfer.frame.bytes();
        self.waiting[transfer.lane() as usize].remove(&message);
        self.open.remove(&message);
        self.flights.retain(|_, flight| flight.message != message);
        let Some(fingerprint) = transfer.traffic.fingerprint() else { return };
        self.background_bytes -= transfer.frame.bytes();
        match delivered {
            Some(at) => {
                self.fingerprints.insert(fingerprint, Some(at));
                self.delivered.push_back((at, fingerprint));
            }
            None => _ = self.fingerprints.remove(&fingerprint),
        }
    }
}

fn lose<T>(transfers: &mut BTreeMap<u64, Transfer<T>>, flight: &Flight<T>) {
    if let Some(transfer) = transfers.get_mut(&flight.message) {
        transfer.again.insert(flight.index);
    }
}

impl Lane {
    fn of(frame: &Packed, traffic: Traffic) -> Lane {
        match traffic {
            Traffic::Batch(_) | Traffic::Repair(_) => Lane::Background,
            Traffic::Request | Traffic::Foreground if frame.count() <= SHORT_PIECES => Lane::Short,
            Traffic::Request | Traffic::Foreground => Lane::Long,
        }
    }
}

impl<T> Transfer<T> {
    fn lane(&self) -> Lane {
        Lane::of(&self.frame, self.traffic)
    }

    /// Whether the transfer has a piece to send. It may not send more than [`ACKNOWLEDGED_AHEAD`]
    /// pieces beyond the first missing one, because an acknowledgement's bitmap ends there.
    fn has_piece(&self) -> bool {
        let is_unheard = self.traffic == Traffic::Request && self.missing == 0;
        let ahead = if is_unheard { SHORT_PIECES } else { ACKNOWLEDGED_AHEAD };
        let last = self.missing.saturating_add(ahead).min(self.frame.count());
        !self.again.is_empty() || self.next < last
    }
}
