//! Detects that the gateway's process was paused. A command that arrived during the pause may be so
//! old that its client has given up.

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
    /// When the process resumed after its last pause.
    resumed: Option<Instant>,
}

impl Pauses {
    /// Starts the thread that watches the clock. The thread stops after the last clone of `Pauses`
    /// is dropped.
    pub(crate) fn watch() -> std::io::Result<Pauses> {
        let beats = Arc::new(Mutex::new(Beats { last: Instant::now(), resumed: None }));
        let watched = Arc::downgrade(&beats);
        std::thread::Builder::new().spawn(move || {
            while let Some(beats) = watched.upgrade() {
                Pauses(beats).is_recent();
                std::thread::sleep(BEAT);
            }
        })?;
        Ok(Pauses(beats))
    }

    /// Whether the process has just resumed after a pause.
    pub(crate) fn is_recent(&self) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).beat(Instant::now())
    }
}

impl Beats {
    fn beat(&mut self, now: Instant) -> bool {
        if now > std::mem::replace(&mut self.last, now) + PAUSE {
            self.resumed = Some(now);
        }
        self.resumed.is_some_and(|resumed| now < resumed + CATCH_UP)
    }
}
