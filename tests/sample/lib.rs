//! Tells a slow test how many of its cases to try. Only tests depend on this crate.
//!
//! | environment | sample |
//! |---|---|
//! | neither variable is set | small, so that `cargo test` stays quick |
//! | `THOROUGH=1` | larger; `.ci/thorough` uses it |
//! | `WHOLE=1` | all cases; it implies `THOROUGH` |

#![warn(missing_docs)]

#[doc(hidden)]
pub mod internal;

/// Whether tests try all their cases.
pub fn is_whole() -> bool {
    std::env::var_os("WHOLE").is_some()
}

/// Whether tests try at least their larger sample.
pub fn is_thorough() -> bool {
    is_whole() || std::env::var_os("THOROUGH").is_some()
}

/// Returns the random seeds that a test should try. Their number is `quick`, or `thorough` in a
/// thorough run; the environment variable `RUNS` overrides both. The seeds count up from
/// `PROPTEST_RNG_SEED` (default 0), which the nightly run sets at random.
pub fn seeds(quick: u64, thorough: u64) -> impl Iterator<Item = u64> {
    let number = |name| std::env::var(name).ok()?.parse::<u64>().ok();
    let first = number("PROPTEST_RNG_SEED").unwrap_or(0);
    let count = number("RUNS").unwrap_or(if is_thorough() { thorough } else { quick });
    (0..count).map(move |step| first.wrapping_add(step))
}
