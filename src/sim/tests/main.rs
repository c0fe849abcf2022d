//! Tests of the simulator, and of the staleness estimates (PBS).

mod changes;
mod copies;
mod links;
mod mutation;
mod pbs;
mod refinement;
mod service;
mod simulate;
mod steady;

use dynamo_allocator as _;

/// Returns the size of a slow test's sample: `thorough` in `.ci/thorough`, which sets `THOROUGH`, and
/// otherwise `quick`.
fn sample<T>(quick: T, thorough: T) -> T {
    if dynamo_sample::is_thorough() { thorough } else { quick }
}
