//! Computes retransmission timeouts from measured round-trip times, similarly to RFC 6298. Nodes
//! and clients use the same estimator.

use std::time::Duration;

/// An estimate of the time from a request to its answer, including queueing delays and disk
/// commits.
#[derive(Clone, Copy, Debug)]
pub struct RoundTrip {
    /// A fixed margin that is added to the timeout. It covers the short pauses of a healthy
    /// process.
    slack: Duration,
    mean: Option<Duration>,
    deviation: Duration,
}

impl RoundTrip {
    /// Creates an estimate without samples. Until the first sample, an answer is late after
    /// `slack`.
    pub fn new(slack: Duration) -> RoundTrip {
        RoundTrip { slack, mean: None, deviation: Duration::ZERO }
    }

    /// Updates the estimate with a measured round trip. A very long sample is capped, so that one
    /// stall or loss does not inflate the timeout and delay later retransmissions.
    pub fn measured(&mut self, sample: Duration) {
        let Some(mean) = self.mean else {
            self.mean = Some(sample.min(10 * self.slack));
            return;
        };
        let sample = sample.min(2 * self.patience());
        self.deviation = (7 * self.deviation + sample.abs_diff(mean)) / 8;
        self.mean = Some((7 * mean + sample) / 8);
    }

    /// Returns the smoothed round-trip time, or `None` before the first sample.
    pub fn mean(&self) -> Option<Duration> {
        self.mean
    }

    /// Returns the retransmission timeout: the time after which an answer counts as late.
    pub fn patience(&self) -> Duration {
        let mean = self.mean.unwrap_or_default();
        self.slack + mean + mean.max(4 * self.deviation)
    }

    /// Returns the timeout after `attempts` unanswered attempts. Each attempt multiplies it by 1.5.
    pub fn backoff(&self, attempts: u32) -> Duration {
        (0..attempts.min(16)).fold(self.patience(), |wait, _| wait * 3 / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_patience_follows_a_lasting_change_but_not_one_stall() {
        let mut round_trip = RoundTrip::new(Duration::from_millis(10));
        let mut after = |samples, ms| {
            (0..samples).for_each(|_| round_trip.measured(Duration::from_millis(ms)));
            [0, 2].map(|attempts| round_trip.backoff(attempts).as_millis())
        };
        assert_eq!(after(1, 3), [16, 36]);
        assert!(after(1, 5_000)[0] < 40);
        assert!(after(6, 500)[0] > 500);
        assert_eq!(after(200, 3), [16, 36]);
    }
}
