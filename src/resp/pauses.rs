//! Detects that the gateway's process was paused. A command that arrived during the pause may be so
//! old that its client has given up.

use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Interval at which a thread reads the clock.
const BEAT: Duration = Duration::from_millis(100);

/// A gap longer than this between two clock readings counts as a pause.
const PAUSE: Duration = Duration::from_millis(300);

/// How long a pause of the process counts as recent after the process has resumed. Within this
/// time, the gateway should have read all commands that arrived during the pause.
const CATCH_UP: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Pauses(Arc<Mutex<Beats>>);

struct Beats {
    last: Instant,
    /// The last pause. Pauses that follow each other within [`CATCH_UP`] count as one.
    pause: Option<Range<Instant>>,
}

impl Pauses {
    /// Starts the thread that watches the clock. The thread stops after the last clone of `Pauses`
    /// is dropped.
    pub(crate) fn watch() -> std::io::Result<Pauses> {
        let beats = Arc::new(Mutex::new(Beats { last: Instant::now(), pause: None }));
        let watched = Arc::downgrade(&beats);
        std::thread::Builder::new().spawn(move || {
            while let Some(beats) = watched.upgrade() {
                Pauses(beats).recent();
                std::thread::sleep(BEAT);
            }
        })?;
        Ok(Pauses(beats))
    }

    /// If the process has just resumed after a pause, returns when that pause began.
    pub(crate) fn recent(&self) -> Option<Instant> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).beat(Instant::now())
    }
}

impl Beats {
    fn beat(&mut self, now: Instant) -> Option<Instant> {
        let last = std::mem::replace(&mut self.last, now);
        if now > last + PAUSE {
            self.pause = Some(self.recent_at(last).unwrap_or(last)..now);
        }
        self.recent_at(now)
    }

    fn recent_at(&self, now: Instant) -> Option<Instant> {
        self.pause.as_ref().filter(|pause| now < pause.end + CATCH_UP).map(|pause| pause.start)
    }
}
