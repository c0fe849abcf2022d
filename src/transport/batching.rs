//! Decides which datagrams may be sent in a *batch*: many datagrams with one system call.
//!
//! A queue, a firewall or a NAT may treat a batch as one oversized packet, and drop it without an
//! error. So a retransmission must always be sent individually, or it could be lost in the same
//! way.
//! - The pieces of a large frame are acknowledged. If a batch of pieces is lost but their
//!   individual retransmissions arrive, the sender stops batching pieces for a while
//!   (`BatchPause`).
//! - Small frames are not acknowledged. But a sender that misses an answer sends a ping before it
//!   repeats the request. So after a ping, both sides send small frames individually for a while
//!   (`RecentPings`).
//! - No ping follows a lost acknowledgement, so acknowledgements are always sent individually.

use super::codec::Frame;
use crate::leg::Leg;
use crate::moment::Moment;
use foldhash::HashMap;
use std::net::SocketAddr;
use std::time::Duration;

/// How long batching is turned off after the first lost batch. The time is short, because the loss
/// may have had another cause.
const FIRST_PAUSE: Duration = Duration::from_millis(100);

/// The longest time for which batching is turned off. Up to this limit, each pause is four times as
/// long as the previous one.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// For this long after a ping or a pong, small frames are sent individually, because they may be
/// retransmissions. A client that waits for an answer pings at shorter intervals than this.
const AFTER_PING: Duration = Duration::from_millis(200);

/// Whether the socket may send a datagram in a batch, that is, in one system call with other
/// datagrams.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Batching {
    /// The datagram must be sent individually, because it may be the retransmission of a datagram
    /// that was lost with its batch.
    #[default]
    Never,
    /// The datagram may be sent in a batch.
    Allowed,
    /// The datagram must be sent individually, because recent batches to its receiver were lost.
    Paused,
}

/// Tracks whether batches of pieces (the datagrams of large frames) reach one receiver. Turns
/// batching off for a while if they do not.
#[derive(Debug)]
pub(super) struct BatchPause<T> {
    /// Whether a batch has timed out, and the receiver has not answered since.
    is_in_doubt: bool,
    until: Option<T>,
    next_length: Duration,
}

impl<T: Moment> BatchPause<T> {
    pub(super) fn new() -> BatchPause<T> {
        BatchPause { is_in_doubt: false, until: None, next_length: FIRST_PAUSE }
    }

    /// Returns whether a piece that is sent for the first time at `now` may be part of a batch.
    pub(super) fn batching(&self, now: T) -> Batching {
        if self.until.is_some_and(|until| now < until) {
            Batching::Paused
        } else if self.is_in_doubt {
            Batching::Never
        } else {
            Batching::Allowed
        }
    }

    /// Records that the pieces of a batch were not acknowledged in time.
    pub(super) fn timed_out(&mut self) {
        self.is_in_doubt = true;
    }

    /// Records an acknowledgement. `batched` is the number of acknowledged pieces that may have
    /// been sent in a batch. If a batch has timed out and only individually sent pieces have
    /// arrived since, the path probably drops batches, so a pause begins.
    pub(super) fn acknowledged(&mut self, batched: usize, now: T) {
        if std::mem::take(&mut self.is_in_doubt) && batched == 0 {
            self.until = Some(now + self.next_length);
            self.next_length = LONGEST_PAUSE.min(4 * self.next_length);
        } else if batched > 1 {
            self.next_length = FIRST_PAUSE;
        }
    }
}

/// Which side of a link has sent a ping: this endpoint (`We`) or the remote one (`They`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Pinger {
    We,
    They,
}

/// The time of the last ping between this endpoint and each address, in each direction.
#[derive(Debug, Default)]
pub(super) struct RecentPings(HashMap<(SocketAddr, Pinger), Duration>);

impl RecentPings {
    #[inline]
    pub(super) fn sent(&mut self, to: SocketAddr, frame: &Frame, now: Duration) {
        if let Frame::Ping { .. } = frame {
            self.0.insert((to, Pinger::We), now);
        }
    }

    /// Records a received ping or pong. A pong counts like a new ping from this endpoint, because
    /// this endpoint retransmits its request just after the pong.
    #[inline]
    pub(super) fn received(&mut self, from: SocketAddr, frame: &Frame, now: Duration) {
        match frame {
            Frame::Ping { .. } => self.0.insert((from, Pinger::They), now),
            Frame::Pong { .. } => self.0.insert((from, Pinger::We), now),
            _ => None,
        };
    }

    /// Returns whether a datagram of small frames for `to` may be part of a batch. It may not if it
    /// could be a retransmission: a request after our own ping, or an answer after the other side's
    /// ping.
    ///
    /// The direction matters. A replica that only receives requests sends heartbeat pings all the
    /// time, and these pings must not turn off the batching of the requests.
    pub(super) fn batching(&self, to: SocketAddr, leg: Leg, now: Duration) -> Batching {
        let has_pinged = |side| self.0.get(&(to, side)).is_some_and(|at| now < *at + AFTER_PING);
        let may_repeat = match leg {
            Leg::Write | Leg::Read => has_pinged(Pinger::We),
            Leg::Answer => has_pinged(Pinger::They),
            // `Leg::Acknowledgement` is also used for all other frames, which may be requests or
            // answers. So a ping from either side counts.
            Leg::Acknowledgement => has_pinged(Pinger::We) || has_pinged(Pinger::They),
        };
        if may_repeat { Batching::Never } else { Batching::Allowed }
    }

    pub(super) fn forget_old(&mut self, now: Duration) {
        self.0.retain(|_, at| now < *at + AFTER_PING);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::endpoint::{Endpoint, QUEUE_BYTES};
    use dynamo_protocol::ids::{ClientId, RequestId, Value};
    use dynamo_protocol::message::{Operation, Request};

    const MILLISECOND: Duration = Duration::from_millis(1);

    /// Two endpoints, and a path that drops each batch of more than `longest_batch` datagrams.
    struct Path {
        ends: [Endpoint; 2],
        longest_batch: usize,
        now: Duration,
        /// For each datagram that endpoint 0 has sent, whether batching was allowed.
        sent: Vec<Batching>,
    }

    fn address(end: usize) -> SocketAddr {
        ([10, 0, 0, 1], 7000 + end as u16).into()
    }

    impl Path {
        fn new(longest_batch: usize) -> Path {
            let ends = [1, 2].map(|seed| Endpoint::new(seed, QUEUE_BYTES));
            Path { ends, longest_batch, now: Duration::ZERO, sent: Vec::new() }
        }

        /// Sends `count` puts at once, each with a value of `bytes` bytes. Returns the time until
        /// all of them have arrived.
        fn deliver(&mut self, count: usize, bytes: usize) -> Duration {
            let (began, mut arrived) = (self.now, 0);
            let operation = Operation::Put { context: None, value: Some(Value(vec![7; bytes])) };
            let id = RequestId { client: ClientId(1), sequence: 1 };
            let put = Frame::Request(Request { id, key: "k".into(), operation, quorum: None });
            for _ in 0..count {
                assert_eq!(self.ends[0].queue(address(1), &put, self.now), None);
            }
            while arrived < count {
                assert!(self.now < began + 2000 * MILLISECOND, "{count} puts of {bytes} bytes");
                arrived += self.carry(0);
                self.now += MILLISECOND;
                self.carry(1);
            }
            self.now - began
        }

        /// Delivers the pending datagrams of endpoint `from` to the other endpoint, but drops the
        /// batches that are too long. Returns the number of frames that arrive.
        fn carry(&mut self, from: usize) -> usize {
            self.ends[from].release(self.now);
            let mut all = Vec::new();
            while let Some(datagram) = self.ends[from].next(self.now) {
                all.push((datagram.bytes, self.ends[from].batching));
            }
            self.sent.extend(all.iter().filter(|_| from == 0).map(|(_, batching)| *batching));
            let mut frames = 0;
            let batches = all.chunk_by(|a, b| [a.1, b.1] == [Batching::Allowed; 2]);
            for (bytes, _) in batches.filter(|batch| batch.len() <= self.longest_batch).flatten() {
                frames += self.ends[1 - from].receive(address(from), bytes, self.now).len();
            }
            frames
        }

        fn share_of(&self, batching: Batching) -> f64 {
            self.sent.iter().filter(|it| **it == batching).count() as f64 / self.sent.len() as f64
        }
    }

    #[test]
    fn after_a_ping_the_small_frames_of_both_sides_leave_alone_for_a_while() {
        for pinger in [0, 1] {
            let mut path = Path::new(1);
            path.ends[pinger].queue(address(1 - pinger), &Frame::Ping { nonce: 1 }, path.now);
            assert_eq!(path.carry(pinger), 1);
            path.deliver(30, 1000);
            path.now += AFTER_PING;
            (path.longest_batch, path.sent) = (usize::MAX, Vec::new());
            path.deliver(30, 1000);
            assert_eq!(path.share_of(Batching::Allowed), 1.0);
        }
    }

    #[test]
    fn a_ping_stops_the_batches_of_the_requests_of_its_sender_and_of_their_answers() {
        let (mut pinger, mut pinged) = (RecentPings::default(), RecentPings::default());
        let (ping, now) = (Frame::Ping { nonce: 1 }, Duration::ZERO);
        pinger.sent(address(0), &ping, now);
        pinged.received(address(0), &ping, now);
        let alone = |side: &RecentPings| {
            [Leg::Write, Leg::Read, Leg::Answer]
                .map(|leg| side.batching(address(0), leg, now) == Batching::Never)
        };
        assert_eq!([alone(&pinger), alone(&pinged)], [[true, true, false], [false, false, true]]);
    }

    #[test]
    fn large_frames_arrive_on_a_path_that_drops_batches() {
        for longest_batch in [1, 2, 12] {
            for (count, bytes) in [(1, 2000), (30, 2000), (1, 10_000), (2, 1_000_000)] {
                Path::new(longest_batch).deliver(count, bytes);
            }
        }
    }

    #[test]
    fn batches_pause_while_they_are_dropped_and_return_afterwards() {
        let mut path = Path::new(1);
        let slow = (0..5000).filter(|_| path.deliver(1, 10_000) > 10 * MILLISECOND).count();
        assert!((2..=5).contains(&slow), "{slow}");
        assert!(path.share_of(Batching::Paused) > 0.99);
        path.longest_batch = usize::MAX;
        path.now += LONGEST_PAUSE;
        path.sent.clear();
        path.deliver(10, 100_000);
        assert_eq!(path.share_of(Batching::Allowed), 1.0);
    }
}
