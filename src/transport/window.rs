//! Congestion control: limits how many pieces (datagrams of large frames) may be in flight to one
//! receiver.
//!
//! At first the window grows by one for each acknowledged piece (slow start), and later by one for
//! each full window. It shrinks by 30 % when a piece is lost. This is a simplified form of RFC 5681
//! and RFC 9002. The window starts small, because by default a Linux socket buffers only about 90
//! of our datagrams from all senders together.
//!
//! The retransmission timeout follows RFC 6298. If the real round trip is longer than the timeout,
//! every piece is retransmitted before its acknowledgement arrives, so no round trip can be
//! measured. The timeout therefore stays increased until a measurement succeeds.
//!
//! Use only the smoothed round-trip time here. A minimum would stay too low when the route becomes
//! longer.
//!
//! The congestion control follows these RFCs, and departs from them as follows:
//!
//! | rule | departure |
//! |---|---|
//! | Slow start and congestion avoidance: RFC 5681 | A loss shrinks the window by 30 %, not by half. Beyond a round trip of 10 ms, it grows by up to ten datagrams in each, not by one |
//! | Retransmission timeout: RFC 6298 | The margin is at least 20 ms, and there is no minimum of 1 s. Silence doubles the timeout only up to 400 ms |
//! | Loss detection by time: RFC 8985 | The quarter of a smoothed round trip counts from the acknowledgement that overtakes a piece. There are no tail loss probes |
//! | Pacing and ECN: RFC 9002 | There is neither. A peer gets at most 300 KB and 64 large messages in a round trip: 25 Mbit/s at 100 ms |

use std::time::Duration;

/// The initial congestion window, in datagrams.
const FIRST: f64 = 16.0;

/// The initial slow-start threshold, in datagrams.
const FIRST_THRESHOLD: f64 = 64.0;

/// The longest round trip of a link that counts as near. On a more distant link, growing the window
/// by one datagram per round trip would take seconds. So on such a link, slow start continues until
/// the first loss. After that, the window grows by one datagram per `NEAR` instead of per round
/// trip.
const NEAR: Duration = Duration::from_millis(10);

/// After slow start, the window grows by at most this many datagrams per round trip. The growth
/// rate rises with the round-trip time, but a full queue also lengthens that time. Without this
/// limit, the window would overflow that queue again and again.
const MOST_GROWTH: f64 = 10.0;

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

/// The minimum margin that the timeout adds to the round-trip time. A receiver answers only after
/// its current event-loop iteration, which may include a disk sync.
const LEAST_MARGIN: Duration = Duration::from_millis(20);

/// The minimum wait before a piece counts as lost because a later piece was acknowledged first. It
/// equals the resolution of a node's timers.
const LEAST_REORDERING_TIME: Duration = Duration::from_millis(1);

/// The limit for the exponential backoff of the timeout. It lets a transfer make several attempts
/// before the transfer is abandoned after [`MAX_AGE`].
const LONGEST_BACKOFF: Duration = Duration::from_millis(400);

#[derive(Debug)]
pub(super) struct Window {
    pieces: f64,
    /// The slow-start threshold; `None` before the first loss.
    threshold: Option<f64>,
    /// Smoothed round-trip time and its variation.
    round_trip: Option<(Duration, Duration)>,
    /// The longest time that a transfer has waited for an acknowledgement that came after a
    /// timeout. The real round trip may be this long, so the timeout stays above it. A new
    /// measurement resets it.
    longest_wait: Duration,
    /// Timeouts since the last acknowledgement. Each doubles the next timeout.
    timeouts: u32,
    /// The window size and the slow-start threshold before the current series of timeouts.
    before_timeouts: (f64, Option<f64>),
    /// The sequence number of the first datagram that was sent after the window last shrank. The
    /// loss of an earlier datagram does not shrink the window again.
    answered: u64,
}

impl Window {
    pub(super) fn new() -> Window {
        let (pieces, threshold) = (FIRST, None);
        let before_timeouts = (pieces, threshold);
        Window {
            pieces,
            threshold,
            round_trip: None,
            longest_wait: Duration::ZERO,
            timeouts: 0,
            before_timeouts,
            answered: 0,
        }
    }

    pub(super) fn pieces(&self) -> usize {
        self.pieces as usize
    }

    pub(super) fn timeout(&self) -> Duration {
        let usual = match self.round_trip {
            Some((mean, variation)) => mean + LEAST_MARGIN.max(4 * variation),
            None => FIRST_TIMEOUT,
        };
        let longer = match self.timeouts {
            0 => self.longest_wait * 5 / 4,
            timeouts => usual.saturating_mul(1 << timeouts.min(8)).min(LONGEST_BACKOFF),
        };
        usual.max(longer).min(MAX_AGE * 3 / 4)
    }

    /// Records an acknowledgement, for which its transfer has `waited` this long. If timeouts came
    /// before it, they may not have been caused by congestion. The window then returns to its
    /// former size. That is so if pieces that were thought lost have arrived (`names_lost_pieces`),
    /// or if no round trip was measured yet, so that the timeout was only a guess.
    pub(super) fn heard(&mut self, names_lost_pieces: bool, waited: Duration) {
        if std::mem::take(&mut self.timeouts) == 0 {
            return;
        }
        self.longest_wait = self.longest_wait.max(waited);
        if names_lost_pieces || self.round_trip.is_none() {
            (self.pieces, self.threshold) = self.before_timeouts;
        }
    }

    /// Grows the congestion window after `pieces` datagrams were acknowledged. The caller must
    /// count only datagrams that were in flight while the window was full. A window that was not
    /// full need not grow.
    pub(super) fn arrived(&mut self, pieces: usize) {
        let distance = self.round_trip().unwrap_or(self.longest_wait).div_duration_f64(NEAR);
        let threshold =
            self.threshold.unwrap_or(if distance > 1.0 { MOST } else { FIRST_THRESHOLD });
        let slowly = if self.pieces < threshold {
            1.0
        } else {
            self.pieces / distance.clamp(1.0, self.pieces.min(MOST_GROWTH))
        };
        self.pieces = (self.pieces + pieces as f64 / slowly).min(MOST);
    }

    pub(super) fn round_trip(&self) -> Option<Duration> {
        self.round_trip.map(|(mean, _)| mean)
    }

    /// Returns how long to wait before a piece counts as lost, once a later piece is acknowledged.
    /// This is a quarter of the round-trip time, as in RFC 8985.
    pub(super) fn reordering_time(&self) -> Duration {
        (self.round_trip().unwrap_or_default() / 4).max(LEAST_REORDERING_TIME)
    }

    /// Updates the round-trip estimate. Use only samples from pieces that were sent once, because
    /// the acknowledgement of a repeated piece could belong to either transmission.
    pub(super) fn measured(&mut self, sample: Duration) {
        self.longest_wait = Duration::ZERO;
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
            self.threshold = Some(self.pieces);
            self.answered = next;
        }
    }

    /// Resets the window to its minimum, because no acknowledgement came in time.
    pub(super) fn timed_out(&mut self, next: u64) {
        if self.timeouts == 0 {
            self.before_timeouts = (self.pieces, self.threshold);
            self.threshold = Some((self.pieces * AFTER_LOSS).max(LEAST));
        }
        self.pieces = AFTER_TIMEOUT;
        self.timeouts += 1;
        self.answered = next;
    }
}

/// The sender abandons a transfer that makes no progress for this long.
pub const MAX_AGE: Duration = Duration::from_secs(2);
