//! The only clock of the engine and of the models.

/// [`std::time::Instant`]. In a web page, where that does not work, it is a clock that stands still.
#[cfg(not(target_family = "wasm"))]
#[expect(clippy::disallowed_types, reason = "everything else names the clock by this alias")]
pub type Instant = std::time::Instant;

#[cfg(target_family = "wasm")]
pub use still::Instant;

/// In a web page explorations take no time. So limits of time never end them: limit the states instead.
#[cfg(target_family = "wasm")]
mod still {
    use std::time::Duration;

    /// A moment, the same as all others.
    #[derive(Clone, Copy, Debug)]
    pub struct Instant;

    impl Instant {
        /// This moment.
        pub fn now() -> Instant {
            Instant
        }

        /// Nothing.
        pub fn elapsed(&self) -> Duration {
            Duration::ZERO
        }
    }
}
