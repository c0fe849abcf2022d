//! Decides when a node gossips, and with which peer (paper §4.8: each second with a random one).
//!
//! The core sets a gossip timer for every member. The server replaces these timers with one clock,
//! and picks one random peer at each tick. With the adaptive pace, the interval halves at each tick
//! while the membership changes, down to `FASTEST`, and doubles again afterwards.

use dynamo_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};
use std::ops::Add;
use std::time::Duration;

pub(crate) const FASTEST: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Pace {
    /// The interval halves while the membership changes, and doubles when it does not.
    #[default]
    Adaptive,
    /// The interval never changes, as in the paper.
    Fixed,
}

/// The gossip clock of one node. `T` is a point in real or simulated time.
#[derive(Debug)]
pub(crate) struct GossipClock<T> {
    pace: Pace,
    /// The interval between gossip messages while the membership does not change.
    slow: Duration,
    interval: Duration,
    next: T,
    /// Peers that the core wants to gossip with, in ascending order.
    candidates: Vec<NodeId>,
    /// Whether the membership has changed since the last tick.
    is_stirred: bool,
}

impl<T: Copy + Ord + Add<Duration, Output = T>> GossipClock<T> {
    /// Creates a gossip clock that ticks first at `first`. `slow` is its interval while the
    /// membership does not change.
    pub(crate) fn new(pace: Pace, slow: Duration, first: T) -> GossipClock<T> {
        let (interval, candidates) = (slow, Vec::new());
        GossipClock { pace, slow, interval, next: first, candidates, is_stirred: false }
    }

    /// Adds `peer` to the candidates for gossip.
    pub(crate) fn add(&mut self, peer: NodeId) {
        if let Err(index) = self.candidates.binary_search(&peer) {
            self.candidates.insert(index, peer);
        }
    }

    /// Removes `peer` from the gossip candidates. Returns whether it was a candidate.
    pub(crate) fn remove(&mut self, peer: NodeId) -> bool {
        let index = self.candidates.binary_search(&peer);
        index.map(|index| self.candidates.remove(index)).is_ok()
    }

    /// When the clock ticks next; `None` if there is no peer to gossip with.
    pub(crate) fn next_deadline(&self) -> Option<T> {
        (!self.candidates.is_empty()).then_some(self.next)
    }

    /// Records that the membership has changed. With the adaptive pace, the next tick comes early.
    pub(crate) fn stir(&mut self, now: T) {
        self.is_stirred = true;
        if self.pace == Pace::Adaptive {
            self.next = self.next.min(now + self.fastest());
        }
    }

    /// Returns the peer to gossip with, or `None` if no gossip is due. `draw(n)` must return a
    /// random number below `n`. `is_changing` says whether a layout change is in progress.
    pub(crate) fn tick(
        &mut self,
        now: T,
        is_changing: bool,
        draw: impl FnOnce(usize) -> usize,
    ) -> Option<NodeId> {
        if self.candidates.is_empty() || self.next > now {
            return None;
        }
        if self.pace == Pace::Adaptive {
            self.interval = if is_changing || self.is_stirred {
                (self.interval / 2).max(self.fastest())
            } else {
                (self.interval * 2).min(self.slow)
            };
        }
        self.is_stirred = false;
        // Count from now and not from the missed tick, so that a node that was paused does not
        // gossip many times in a row.
        self.next = now + self.interval;
        Some(self.candidates.remove(draw(self.candidates.len())))
    }

    fn fastest(&self) -> Duration {
        FASTEST.min(self.slow)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// Returns the times between gossip ticks, in ms. `changing` says for each tick whether a
    /// layout change is in progress.
    fn waits(clock: &mut GossipClock<Duration>, start: Duration, changing: &[bool]) -> Vec<u128> {
        let mut now = start;
        let wait = |&is_changing: &bool| {
            let due = clock.next_deadline().unwrap();
            assert_eq!(clock.tick(due - Duration::from_millis(1), is_changing, |_| 0), None);
            let peer = clock.tick(due, is_changing, |_| 0).unwrap();
            clock.add(peer);
            let waited = due - std::mem::replace(&mut now, due);
            waited.as_millis()
        };
        changing.iter().map(wait).collect()
    }

    fn clock(pace: Pace, slow: Duration, start: Duration) -> GossipClock<Duration> {
        let mut clock = GossipClock::new(pace, slow, start + slow);
        assert_eq!(clock.next_deadline(), None, "there is nobody");
        (0..3).for_each(|id| clock.add(NodeId(id)));
        clock
    }

    #[test]
    fn the_adaptive_clock_ticks_faster_during_a_change() {
        let start = Duration::ZERO;
        let mut clock = clock(Pace::Adaptive, SECOND, start);
        let changing = [false, true, true, true, true, true, true, false, false, false, false];
        let expected = [1000, 1000, 500, 250, 125, 62, 50, 50, 100, 200, 400];
        assert_eq!(waits(&mut clock, start, &changing), expected);
        let later = waits(&mut clock, start, &[false; 4])[1..].to_vec();
        assert_eq!(later, [1000, 1000, 1000]);
    }

    #[test]
    fn only_the_adaptive_clock_passes_news_on_early() {
        let start = Duration::ZERO;
        for (pace, expected) in [(Pace::Adaptive, FASTEST), (Pace::Fixed, SECOND)] {
            let mut clock = clock(pace, SECOND, start);
            clock.stir(start);
            assert_eq!(clock.next_deadline(), Some(start + expected), "{pace:?}");
        }
        let mut clock = clock(Pace::Fixed, SECOND, start);
        assert_eq!(waits(&mut clock, start, &[true; 3]), [1000, 1000, 1000]);
    }

    #[test]
    fn each_tick_picks_one_candidate() {
        let start = Duration::ZERO;
        let mut clock = clock(Pace::Adaptive, Duration::from_millis(20), start);
        clock.remove(NodeId(1));
        let later = start + SECOND;
        assert_eq!(clock.tick(later, true, |count| count - 1), Some(NodeId(2)));
        assert_eq!(clock.tick(later, true, |_| 0), None, "one a tick, however late it is");
        let due = clock.next_deadline();
        assert_eq!(due, Some(later + Duration::from_millis(20)), "never slower than configured");
        assert_eq!(clock.tick(later + SECOND, true, |_| 0), Some(NodeId(0)));
        assert_eq!(clock.next_deadline(), None);
    }
}
