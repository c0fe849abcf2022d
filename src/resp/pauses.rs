//! Detects that the gateway's process was paused. After a pause, a command may have been in its
//! socket for so long that its client has given up.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Interval at which a thread reads the clock.
const BEAT: Duration = Duration::from_millis(100);

/// A gap longer than this between two clock readings counts as a pause.
const PAUSE: Duration = Duration::from_millis(300);

/// A pause counts as recent for this long. The gateway is assumed to have read all waiting
/// connections by then.
const CATCH_UP: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Pauses(Arc<Mutex<Beats>>);

struct Beats {
    last: Instant,
    /// The end of the last pause.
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

    /// Whether a pause has just ended.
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
