//! Tests of the core through its public interface.

mod cart;
mod common;
mod membership;
mod merkle;
mod node;
mod quorum;
mod ring;
mod ring_examples;
mod ring_support;
mod versions;

use dynamo_allocator as _;

/// The cases of a slow property test: a quarter of `all`, unless `WHOLE` is set.
fn sample(all: u32) -> u32 {
    if std::env::var_os("WHOLE").is_some() { all } else { all / 4 }
}
