//! The only clock of the engine and of the models.

/// [`std::time::Instant`]. On WebAssembly, where that is unavailable, it is a clock that never
/// advances.
#[cfg(not(target_family = "wasm"))]
#[expect(clippy::disallowed_types, reason = "everything else names the clock by this alias")]
pub type Instant = std::time::Instant;

#[cfg(target_family = "wasm")]
pub use still::Instant;

/// A stopped clock for WebAssembly. Time limits never trigger there: limit the states instead.
#[cfg(target_family = "wasm")]
mod still {
    use std::time::Duration;

    /// A point in time. All are equal.
    #[derive(Clone, Copy, Debug)]
    pub struct Instant;

    impl Instant {
        /// The current time.
        pub fn now() -> Instant {
            Instant
        }

        /// Always zero.
        pub fn elapsed(&self) -> Duration {
            Duration::ZERO
        }
    }
}
