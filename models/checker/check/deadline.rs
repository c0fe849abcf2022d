//! The limits of a whole check. All searches of the check share one time limit.

use crate::clock::Instant;
use crate::search::{Limits, Progress, Stopped};

/// The user's limits, and the time at which the check began.
#[derive(Clone, Copy)]
pub(crate) struct Deadline {
    pub(crate) limits: Limits,
    began: Instant,
}

impl Deadline {
    /// Starts the clock for the time limit in `limits`.
    pub(crate) fn start(limits: Limits) -> Deadline {
        Deadline { limits, began: Instant::now() }
    }

    /// Returns a deadline with the same start and half of the time limit. The other limits stay.
    pub(super) fn halved(self) -> Deadline {
        Deadline { limits: self.limits.halved(), ..self }
    }

    /// Returns the limits for a search that starts now. Its time limit is the time that remains.
    pub(crate) fn left(&self) -> Limits {
        let time = self.limits.time.map(|total| total.saturating_sub(self.began.elapsed()));
        Limits { time, ..self.limits }
    }

    /// Returns the reason to stop now, if the time is up or the user has interrupted.
    pub(crate) fn met(&self) -> Option<Stopped> {
        let Limits { time, stop, .. } = self.limits;
        let time_and_interrupt = Limits { time, stop, ..Limits::default() };
        // These two limits do not depend on states or memory, so pass zero for both.
        let no_progress = Progress::default();
        let growth_bytes = 0;
        time_and_interrupt.met(&no_progress, growth_bytes, self.began.elapsed())
    }
}
