//! When the marks of the disk rise, and what the node says if another node finds the disk old.

use super::Shell;
use dynamo_protocol::door::Input;
use std::time::Duration;

/// How often the marks of a disk rise that changes all the time, for each member of the cluster:
/// all of them may have to write them down. The first change after a pause raises them at once, so
/// a backup is recognised unless it was made within this time before the node ended.
const MARK_EVERY: Duration = Duration::from_millis(50);

/// How often the marks of a disk rise that does not change. A neighbour may have missed one.
const REPEAT_EVERY: Duration = Duration::from_secs(60);

/// When the marks of the disk rise.
#[derive(Debug)]
pub(super) struct Marks {
    /// The next time if the disk changes before that.
    if_changed: Duration,
    /// The next time if the disk does not change.
    repeat: Duration,
    /// Whether the disk has changed since the last time.
    pub(super) is_behind: bool,
}

impl Marks {
    /// Marks that have risen now, in a cluster with so many members.
    pub(super) fn new(now: Duration, members: usize) -> Marks {
        let if_changed = now + MARK_EVERY * members as u32;
        Marks { if_changed, repeat: now + REPEAT_EVERY, is_behind: false }
    }

    /// When the node has to wake up for them.
    pub(super) fn deadline(&self) -> Duration {
        if self.is_behind { self.if_changed } else { self.repeat }
    }
}

impl Shell {
    /// Raises the marks of the disk if it is time. Comes before the commit, so that a mark is on
    /// disk with the changes that it stands for.
    pub(super) fn mark(&mut self) {
        let now = self.now.at;
        if !self.node.is_verifying() && (now >= self.marks.deadline() || self.closes.is_some()) {
            let members = self.node.membership().map_or(1, |known| known.members().count());
            self.step(Input::Mark);
            self.marks = Marks::new(now, members);
        }
    }

    /// Another node knows that the disk is old. With `reap = "on"` the node ends instead, and says
    /// so then.
    pub(super) fn tell_old_disk(&mut self) {
        // The core has dropped their requests, as in a crash.
        self.admission.end_all();
        if !self.config.settings().reap {
            tracing::warn!(
                "the data of {} is a restored copy, or new in place of a lost one: another node knows that {0} has answered for more. It keeps its \
                 objects and takes writes, but its copies count for reads only when it has merged those of the \
                 other nodes",
                self.me.name
            );
        }
    }
}
