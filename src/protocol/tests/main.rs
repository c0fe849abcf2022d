//! Tests of the core through its public interface.

mod cart;
mod membership;
mod merkle;
mod node;
mod quorum;
mod ring;
mod ring_examples;
mod ring_support;
mod versions;

use dynamo_allocator as _;
use proptest::prelude::ProptestConfig;

/// Returns how many cases a slow property test runs: `all` if the environment variable `WHOLE` is
/// set, otherwise a quarter of `all`.
fn sample(all: u32) -> u32 {
    if dynamo_fixtures::sample::is_whole() { all } else { all / 4 }
}

/// The configuration of the property tests. Failing inputs are printed but not saved to a file,
/// because each should become a separate regression test.
fn cases(cases: u32) -> ProptestConfig {
    ProptestConfig { cases, failure_persistence: None, ..ProptestConfig::default() }
}
