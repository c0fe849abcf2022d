//! Points in time, real or simulated.

use std::ops::{Add, Sub};
use std::time::Duration;

/// A point in time. The server measures it as the time since its driver started.
pub trait Moment: Copy + Ord + Add<Duration, Output = Self> + Sub<Output = Duration> {
    /// Returns the time since `earlier`, or zero if `earlier` is after `self`.
    fn since(self, earlier: Self) -> Duration {
        if self > earlier { self - earlier } else { Duration::ZERO }
    }
}

impl<T: Copy + Ord + Add<Duration, Output = T> + Sub<Output = Duration>> Moment for T {}
