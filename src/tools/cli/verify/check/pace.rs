//! Estimates the remaining time of a check. A check searches several placements (choices of the
//! keys' owners), so the estimate extrapolates from the times at which earlier placements finished.

use dynamo_models::cluster_model::numbers::counted;
use std::time::Duration;

/// No estimate is given once the current placement has taken more than this many times the average
/// of the earlier ones.
const OVERDUE: u32 = 3;

/// The progress of the search for one property or outcome. Each entry has a number of finished
/// placements, and the elapsed time at which that number was first seen.
#[derive(Default)]
pub(super) struct Pace(Vec<(usize, Duration)>);

impl Pace {
    pub(super) fn note(&mut self, done: usize, now: Duration) {
        self.0.retain(|(earlier, _)| *earlier <= done);
        if done > self.0.last().map_or(0, |last| last.0) {
            self.0.push((done, now));
        }
    }

    /// Estimates the time until `all` placements are finished. Returns `None` if progress was seen
    /// fewer than three times, or if the current placement takes far longer than the earlier ones.
    pub(super) fn left(&self, all: usize, now: Duration) -> Option<Duration> {
        // Ignore the first entry, because the first placement can finish long before the others
        // begin.
        let [_, (first, began), .., (done, ended)] = self.0[..] else { return None };
        let (each, waited) = ((ended - began) / (done - first) as u32, now - ended);
        let left = (each * all.saturating_sub(done) as u32).saturating_sub(waited).max(each / 2);
        (waited <= each * OVERDUE).then_some(left)
    }
}

/// Formats `time` as a rounded number of seconds, minutes or hours, such as `2 minutes`.
pub(super) fn roughly(time: Duration) -> String {
    match time.as_secs() as usize + 1 {
        seconds @ ..=10 => counted(seconds, "second"),
        seconds @ ..=90 => counted((seconds + 2) / 5 * 5, "second"),
        seconds @ ..=5400 => counted((seconds + 30) / 60, "minute"),
        seconds => counted((seconds + 1800) / 3600, "hour"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_estimate_needs_placements_that_end_one_by_one() {
        let (mut pace, at) = (Pace::default(), Duration::from_secs);
        for (done, seconds) in [(0, 0), (1, 1), (2, 50), (2, 55), (4, 66)] {
            assert_eq!(pace.left(18, at(seconds)), None);
            pace.note(done, at(seconds));
        }
        assert_eq!(pace.left(18, at(68)), Some(at(110)));
        assert_eq!(roughly(at(110)), "2 minutes");
        assert_eq!(pace.left(18, at(91)), None);
    }
}
