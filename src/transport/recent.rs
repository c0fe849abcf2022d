//! Counts the bytes handled in the most recent period, to estimate the capacity of a link or a
//! node.

use crate::moment::Moment;
use std::time::Duration;

#[derive(Debug)]
pub struct RecentBytes<T = Duration> {
    period: Duration,
    began: T,
    current: usize,
    previous: usize,
}

impl<T: Moment> RecentBytes<T> {
    pub fn new(period: Duration, now: T) -> RecentBytes<T> {
        RecentBytes { period, began: now, current: 0, previous: 0 }
    }

    pub fn add(&mut self, bytes: usize, now: T) {
        match self.periods_since(now) {
            0 => {}
            1 => {
                self.previous = std::mem::take(&mut self.current);
                self.began = self.began + self.period;
            }
            _ => *self = RecentBytes::new(self.period, now),
        }
        self.current = self.current.saturating_add(bytes);
    }

    /// Returns the byte count of the last complete period or of the current period, whichever is
    /// larger.
    pub fn get(&self, now: T) -> usize {
        match self.periods_since(now) {
            0 => self.current.max(self.previous),
            1 => self.current,
            _ => 0,
        }
    }

    fn periods_since(&self, now: T) -> u128 {
        now.since(self.began).as_micros() / self.period.as_micros().max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_count_until_the_end_of_the_next_period() {
        let at = Duration::from_millis;
        let mut recent = RecentBytes::new(at(100), at(0));
        recent.add(5, at(10));
        recent.add(5, at(99));
        recent.add(3, at(100));
        assert_eq!([199, 200, 300].map(|ms| recent.get(at(ms))), [10, 3, 0]);
    }
}
