//! The limits of a whole check. All its searches share one clock.

use crate::clock::Instant;
use crate::search::{Limits, Progress, Stopped};

/// The user's limits, and the time at which the check began.
#[derive(Clone, Copy)]
pub(crate) struct Deadline {
    pub(crate) limits: Limits,
    began: Instant,
}

impl Deadline {
    pub(crate) fn start(limits: Limits) -> Deadline {
        Deadline { limits, began: Instant::now() }
    }

    /// Returns a deadline with the same start and half of the limits.
    pub(super) fn halved(self) -> Deadline {
        Deadline { limits: self.limits.halved(), ..self }
    }

    /// The limits for a search that starts now.
    pub(crate) fn left(&self) -> Limits {
        let time = self.limits.time.map(|all| all.saturating_sub(self.began.elapsed()));
        Limits { time, ..self.limits }
    }

    /// Returns the reason to stop now, if the time is up or the user has interrupted.
    pub(crate) fn met(&self) -> Option<Stopped> {
        let Limits { time, stop, .. } = self.limits;
        let clock = Limits { time, stop, ..Limits::default() };
        clock.met(&Progress::default(), 0, self.began.elapsed())
    }
}
