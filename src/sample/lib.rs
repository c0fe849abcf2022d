//! Tells a slow test how many of its cases to try. Only tests depend on this crate.
//!
//! | environment | sample |
//! |---|---|
//! | neither variable is set | small, so that `cargo test` stays quick |
//! | `THOROUGH=1` | larger; `.ci/thorough` uses it |
//! | `WHOLE=1` | all cases; it implies `THOROUGH` |

#![warn(missing_docs)]

/// Whether tests try all their cases.
pub fn is_whole() -> bool {
    std::env::var_os("WHOLE").is_some()
}

/// Whether tests try at least their larger sample.
pub fn is_thorough() -> bool {
    is_whole() || std::env::var_os("THOROUGH").is_some()
}
