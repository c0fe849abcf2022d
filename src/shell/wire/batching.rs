//! Decides whether the pieces for one receiver may leave in batches, many with one system call.
//!
//! A queue, a filter or an address translation may take a batch for one long packet, and drop it
//! without an error. Only missing acknowledgements show that. So only the pieces of large frames
//! join a batch, and only at their first sending. If their repetitions arrive where they did not,
//! batches pause, and are tried again later.

use crate::moment::Moment;
use std::time::Duration;

/// The first pause is short, because the loss may have had another cause.
const FIRST_PAUSE: Duration = Duration::from_millis(100);

/// Each further pause is four times as long as the one before, up to this time.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// How a socket may send a datagram.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Batching {
    /// The datagram leaves alone, because no acknowledgement would show the loss of its batch.
    #[default]
    Never,
    /// The datagram may join a batch.
    Allowed,
    /// The datagram leaves alone, because batches to its receiver have stayed unanswered.
    Paused,
}

/// What a sender knows about the fate of its batches to one receiver.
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::codec::Frame;
    use crate::wire::endpoint::{Endpoint, QUEUE_BYTES};
    use dynamo_protocol::ids::{ClientId, RequestId, Value};
    use dynamo_protocol::message::{Operation, Request};
    use std::net::SocketAddr;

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
    fn all_frames_arrive_on_a_path_that_drops_batches() {
        for longest_batch in [1, 2, 12] {
            for (count, bytes) in [(30, 1000), (1, 2000), (30, 2000), (1, 10_000), (2, 1_000_000)] {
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
