//! The clock. The engine and the models read the time only through this module.

/// [`std::time::Instant`]. On WebAssembly, where that is unavailable, it is a clock that never
/// advances.
#[cfg(not(target_family = "wasm"))]
#[expect(clippy::disallowed_types, reason = "everything else names the clock by this alias")]
pub type Instant = std::time::Instant;

#[cfg(target_family = "wasm")]
pub use still::Instant;

/// A stopped clock for WebAssembly. With this clock, a search never reaches its time limit, so set
/// a state limit instead.
#[cfg(target_family = "wasm")]
mod still {
    use std::time::Duration;

    /// A point in time. All points are equal, because this clock never advances.
    #[derive(Clone, Copy, Debug)]
    pub struct Instant;

    impl Instant {
        /// Returns the current time, which never changes.
        pub fn now() -> Instant {
            Instant
        }

        /// Returns the time since this instant, which is always zero.
        pub fn elapsed(&self) -> Duration {
            Duration::ZERO
        }
    }
}
