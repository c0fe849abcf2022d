//! Decides which datagrams may leave in batches, many with one system call.
//!
//! A queue, a filter or an address translation may take a batch for one long packet, and drop it
//! without an error. So every repetition must leave alone.
//!
//! - The pieces of a large frame are acknowledged. If a batch of them is lost, and their repetitions
//!   arrive, batches of pieces pause ([`BatchPause`]).
//! - Small frames are not acknowledged. But whoever misses an answer sends a ping before it repeats the
//!   request. So after a ping, the small frames of both sides leave alone for a while ([`RecentPings`]).
//! - No ping follows a lost acknowledgement, so acknowledgements always leave alone.

use super::codec::Frame;
use crate::leg::Leg;
use crate::moment::Moment;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// The first pause is short, because the loss may have had another cause.
const FIRST_PAUSE: Duration = Duration::from_millis(100);

/// Each further pause is four times as long as the one before, up to this time.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// After a ping or a pong, small frames leave alone for this time. A waiting client pings more often.
const AFTER_PING: Duration = Duration::from_millis(200);

/// How a socket may send a datagram.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Batching {
    /// The datagram leaves alone, because it may repeat a datagram that was lost with its batch.
    #[default]
    Never,
    /// The datagram may join a batch.
    Allowed,
    /// The datagram leaves alone, because batches to its receiver have stayed unanswered.
    Paused,
}

/// What a sender knows about the fate of its batches of pieces to one receiver.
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

    /// Returns how the first sending of a piece may leave at `now`.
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

    /// Records an acknowledgement. `batched` is the number of its pieces that may have come in a batch.
    pub(super) fn acknowledged(&mut self, batched: usize, now: T) {
        if std::mem::take(&mut self.is_in_doubt) && batched == 0 {
            self.until = Some(now + self.next_length);
            self.next_length = LONGEST_PAUSE.min(4 * self.next_length);
        } else if batched > 1 {
            self.next_length = FIRST_PAUSE;
        }
    }
}

/// The side of a link that waits for an answer, and so sends a ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Pinger {
    We,
    They,
}

/// The time of the last ping between this endpoint and each address, in each direction.
#[derive(Debug, Default)]
pub(super) struct RecentPings(BTreeMap<(SocketAddr, Pinger), Duration>);

impl RecentPings {
    #[inline]
    pub(super) fn sent(&mut self, to: SocketAddr, frame: &Frame, now: Duration) {
        if let Frame::Ping { .. } = frame {
            self.0.insert((to, Pinger::We), now);
        }
    }

    /// A pong counts like its ping, because the repetition follows the pong.
    #[inline]
    pub(super) fn received(&mut self, from: SocketAddr, frame: &Frame, now: Duration) {
        match frame {
            Frame::Ping { .. } => self.0.insert((from, Pinger::They), now),
            Frame::Pong { .. } => self.0.insert((from, Pinger::We), now),
            _ => None,
        };
    }

    /// Returns how a datagram of whole frames may leave. A replica that only gets requests keeps sending
    /// heartbeats, so its pings must not stop the batches of these requests.
    pub(super) fn batching(&self, to: SocketAddr, leg: Leg, now: Duration) -> Batching {
        let has_pinged = |side| self.0.get(&(to, side)).is_some_and(|at| now < *at + AFTER_PING);
        let may_repeat = match leg {
            Leg::Write | Leg::Read => has_pinged(Pinger::We),
            Leg::Answer => has_pinged(Pinger::They),
            // This leg has all other frames, requests as well as answers.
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
    use crate::wire::endpoint::{Endpoint, QUEUE_BYTES};
    use dynamo_protocol::ids::{ClientId, RequestId, Value};
    use dynamo_protocol::message::{Operation, Request};

    const MILLISECOND: Duration = Duration::from_millis(1);

    /// Two endpoints, and a path that drops each batch of more than `longest_batch` datagrams.
    struct Path {
        ends: [Endpoint; 2],
        longest_batch: usize,
        now: Duration,
        /// How each datagram of the sender has left.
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

        /// Sends `count` puts of `bytes` at once, and returns how long they take to arrive.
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

        /// Carries what the end `from` has to send, and returns the number of frames that arrive.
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
