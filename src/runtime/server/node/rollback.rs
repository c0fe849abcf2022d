//! Decides when to increment the disk's rollback counters, and logs a warning if a peer
//! finds that the disk is an old backup.

use super::Server;
use dynamo_protocol::door::Input;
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

impl Server {
    /// Increments the disk's rollback counters if they are due. Call this before the commit, so
    /// that the new values reach the disk together with the changes that caused them.
    pub(super) fn raise_counters(&mut self) {
        let now = self.now.at;
        let may_be_last = self.closing.has_begun() && self.rollback.is_behind;
        if !self.node.is_verifying() && (now >= self.rollback.deadline() || may_be_last) {
            let members = self.node.membership().map_or(1, |known| known.members().count());
            self.step(Input::Mark);
            self.rollback = CounterSchedule::new(now, members);
        }
    }

    /// Handles a peer's report that this node's disk is an old backup, and logs a warning. With
    /// `reap = "on"` there is no warning here, because the node stops with an error instead.
    pub(super) fn tell_old_disk(&mut self) {
        // The core has dropped all pending client requests, as in a crash, so stop counting them.
        self.admission.end_all();
        self.has_lost_disk = true;
        if !self.config.settings().reap {
            tracing::warn!(
                "the data of {} is a restored copy, or new in place of a lost one: another node knows that {0} has answered for more. It keeps its \
                 objects, but its copies count for reads only when it has merged those of the \
                 other nodes",
                self.me.name
            );
        }
    }
}
