//! Congestion control: limits how many pieces (datagrams of large frames) may be in flight to one
//! receiver.
//!
//! At first the window grows by one for each acknowledged piece (slow start), and later by one for
//! each full window. It shrinks by 30 % when a piece is lost. This is a simplified form of RFC 5681
//! and RFC 9002. The window starts small, because by default a Linux socket buffers only about 90
//! of our datagrams from all senders together.

use std::time::Duration;

/// The initial congestion window, in datagrams.
const FIRST: f64 = 16.0;

/// The initial slow-start threshold, in datagrams.
const FIRST_THRESHOLD: f64 = 64.0;

/// The smallest congestion window after a loss, in datagrams. `MOST` is the largest window.
const LEAST: f64 = 4.0;
const MOST: f64 = 256.0;

/// The congestion window after a timeout, in datagrams. A client whose large request is waiting for
/// admission at a node also resends this many datagrams at each timeout.
const AFTER_TIMEOUT: f64 = 2.0;

/// The factor by which the window shrinks after a loss.
const AFTER_LOSS: f64 = 0.7;

/// The retransmission timeout that is used until the first round trip is measured.
const FIRST_TIMEOUT: Duration = Duration::from_millis(100);

/// Bounds on the retransmission timeout. It cannot be very short, because a receiver answers only
/// after its current event-loop iteration, which may include a disk sync.
const LEAST_TIMEOUT: Duration = Duration::from_millis(20);
const LONGEST_TIMEOUT: Duration = Duration::from_millis(400);

#[derive(Debug)]
pub(super) struct Window {
    pieces: f64,
    threshold: f64,
    /// Smoothed round-trip time and its variation.
    round_trip: Option<(Duration, Duration)>,
    pub(super) least_round_trip: Option<Duration>,
    /// Timeouts since the last acknowledgement. Each doubles the next timeout.
    timeouts: u32,
    /// The window size and the slow-start threshold before the current series of timeouts.
    before_timeouts: (f64, f64),
    /// The sequence number of the first datagram that was sent after the window last shrank. The
    /// loss of an earlier datagram does not shrink the window again.
    answered: u64,
}

impl Window {
    pub(super) fn new() -> Window {
        let (pieces, threshold) = (FIRST, FIRST_THRESHOLD);
        let before_timeouts = (pieces, threshold);
        Window {
            pieces,
            threshold,
            round_trip: None,
            least_round_trip: None,
            timeouts: 0,
            before_timeouts,
            answered: 0,
        }
    }

    pub(super) fn pieces(&self) -> usize {
        self.pieces as usize
    }

    pub(super) fn timeout(&self) -> Duration {
        let usual = self
            .round_trip
            .map_or(FIRST_TIMEOUT, |(mean, variation)| (mean + 4 * variation).max(LEAST_TIMEOUT));
        usual.saturating_mul(1 << self.timeouts.min(8)).min(LONGEST_TIMEOUT)
    }

    /// Records that an acknowledgement has arrived. If it acknowledges datagrams that had timed
    /// out, the receiver was only slow, so the window returns to its former size.
    pub(super) fn heard(&mut self, names_lost_pieces: bool) {
        if self.timeouts > 0 && names_lost_pieces {
            (self.pieces, self.threshold) = self.before_timeouts;
        }
        self.timeouts = 0;
    }

    /// Grows the congestion window after `pieces` datagrams were acknowledged. The caller must
    /// count only datagrams that were in flight while the window was full. A window that was not
    /// full need not grow.
    pub(super) fn arrived(&mut self, pieces: usize) {
        let slowly = if self.pieces < self.threshold { 1.0 } else { self.pieces };
        self.pieces = (self.pieces + pieces as f64 / slowly).min(MOST);
    }

    /// Updates the round-trip estimate. Use only samples from pieces that were sent once, because
    /// the acknowledgement of a repeated piece could belong to either transmission.
    pub(super) fn measured(&mut self, sample: Duration) {
        self.least_round_trip = Some(self.least_round_trip.unwrap_or(sample).min(sample));
        self.round_trip = Some(match self.round_trip {
            None => (sample, sample / 2),
            Some((mean, variation)) => {
                ((7 * mean + sample) / 8, (3 * variation + mean.abs_diff(sample)) / 4)
            }
        });
    }

    /// Shrinks the congestion window because the datagram with sequence number `lost` did not
    /// arrive. `next` is the sequence number of the next datagram to be sent.
    pub(super) fn lost(&mut self, lost: u64, next: u64) {
        if lost >= self.answered {
            self.pieces = (self.pieces * AFTER_LOSS).max(LEAST);
            self.threshold = self.pieces;
            self.answered = next;
        }
    }

    /// Resets the window to its minimum, because no acknowledgement came in time.
    pub(super) fn timed_out(&mut self, next: u64) {
        if self.timeouts == 0 {
            self.before_timeouts = (self.pieces, self.threshold);
            self.threshold = (self.pieces * AFTER_LOSS).max(LEAST);
        }
        self.pieces = AFTER_TIMEOUT;
        self.timeouts += 1;
        self.answered = next;
    }
}
