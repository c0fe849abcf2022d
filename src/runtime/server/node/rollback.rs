//! Decides when to increment the disk's rollback counters.

use std::time::Duration;

/// The interval between increments of the rollback counters while the disk keeps changing. Peers
/// use these counters to detect that the disk was restored from a backup. The interval is
/// multiplied by the number of members, because every member may have to store the new value.
///
/// After a quiet period, the first change increments the counters immediately. Peers can detect any
/// restored backup that was made more than one interval before the node stopped.
const RAISE_EVERY: Duration = Duration::from_millis(50);

/// The interval between increments of the rollback counters while the disk does not change. These
/// increments are needed because a neighbour may have missed the last value.
const REPEAT_EVERY: Duration = Duration::from_secs(60);

/// The schedule for incrementing the disk's rollback counters.
#[derive(Debug)]
pub(super) struct CounterSchedule {
    /// When to increment the rollback counters next if the disk has changed.
    if_changed: Duration,
    /// When to increment the rollback counters next if the disk has not changed.
    repeat: Duration,
    /// Whether the disk has changed since the rollback counters were last incremented.
    pub(super) is_behind: bool,
}

impl CounterSchedule {
    /// Schedules the next increment of the rollback counters. The last increment was at `now`, and
    /// the cluster has `members` nodes.
    pub(super) fn new(now: Duration, members: usize) -> CounterSchedule {
        let if_changed = now + RAISE_EVERY * members as u32;
        CounterSchedule { if_changed, repeat: now + REPEAT_EVERY, is_behind: false }
    }

    /// Returns when the rollback counters must be incremented next.
    pub(super) fn deadline(&self) -> Duration {
        if self.is_behind { self.if_changed } else { self.repeat }
    }
}
