//! The timers that the core has set, in the order of their deadlines.

use dynamo_protocol::door::Timer;
use foldhash::HashMap;
use std::collections::BTreeSet;

/// The running timers. `T` is a point in real or simulated time. Each timer has at most one
/// deadline.
#[derive(Debug)]
pub struct Timers<T> {
    deadlines: HashMap<Timer, T>,
    queue: BTreeSet<(T, Timer)>,
}

impl<T> Default for Timers<T> {
    fn default() -> Timers<T> {
        Timers { deadlines: HashMap::default(), queue: BTreeSet::new() }
    }
}

impl<T: Copy + Ord> Timers<T> {
    /// Sets `timer` to fire at `deadline`. This replaces its previous deadline, if it had one.
    pub fn set(&mut self, timer: Timer, deadline: T) {
        if let Some(replaced) = self.deadlines.insert(timer, deadline) {
            self.queue.remove(&(replaced, timer));
        }
        self.queue.insert((deadline, timer));
    }

    /// Stops `timer`. Returns whether it was running.
    pub(crate) fn cancel(&mut self, timer: Timer) -> bool {
        let deadline = self.deadlines.remove(&timer);
        deadline.is_some_and(|deadline| self.queue.remove(&(deadline, timer)))
    }

    /// Makes `timer` fire sooner, at `deadline`. Does nothing if the timer is not set, or is
    /// already due by then.
    pub(crate) fn bring_forward(&mut self, timer: Timer, deadline: T) {
        if self.deadlines.get(&timer).is_some_and(|set| *set > deadline) {
            self.set(timer, deadline);
        }
    }

    pub fn next_deadline(&self) -> Option<T> {
        self.queue.first().map(|(deadline, _)| *deadline)
    }

    /// Removes and returns a timer that is due at `now`.
    pub fn pop_due(&mut self, now: T) -> Option<Timer> {
        let &(deadline, timer) = self.queue.first()?;
        if deadline > now {
            return None;
        }
        self.cancel(timer);
        Some(timer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::{ClientId, RequestId};
    use std::time::Duration;

    fn timer(sequence: u64) -> Timer {
        Timer::Request(RequestId { client: ClientId(1), sequence })
    }

    #[test]
    fn fires_in_order_of_deadlines_and_once() {
        let (mut timers, start) = (Timers::default(), Duration::ZERO);
        let at = |ms| start + Duration::from_millis(ms);
        timers.set(timer(1), at(30));
        timers.set(timer(2), at(10));
        timers.set(timer(3), at(20));
        timers.cancel(timer(3));
        timers.set(timer(1), at(5));
        assert_eq!(timers.next_deadline(), Some(at(5)));
        assert_eq!(timers.pop_due(at(4)), None);
        let fired: Vec<_> = std::iter::from_fn(|| timers.pop_due(at(60))).collect();
        assert_eq!(fired, [timer(1), timer(2)]);
        assert_eq!(timers.next_deadline(), None);
    }

    #[test]
    fn bring_forward_never_delays_a_timer() {
        let (mut timers, start) = (Timers::default(), Duration::ZERO);
        let at = |ms| start + Duration::from_millis(ms);
        timers.bring_forward(timer(1), at(1));
        assert_eq!(timers.next_deadline(), None, "it does not run");
        timers.set(timer(1), at(20));
        timers.bring_forward(timer(1), at(30));
        assert_eq!(timers.next_deadline(), Some(at(20)));
        timers.bring_forward(timer(1), at(10));
        assert_eq!(timers.next_deadline(), Some(at(10)));
    }
}
