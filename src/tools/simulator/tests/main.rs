//! Tests of the simulator, and of the staleness estimates (PBS).

mod changes;
mod copies;
mod library;
mod links;
mod mutation;
mod outages;
mod pbs;
mod refinement;
mod restores;
mod service;
mod simulate;
mod steady;
mod variants;

use dynamo_allocator as _;
use dynamo_simulator::{Outcome, Simulation};
use std::path::Path;

/// Chooses how many cases a slow test tries. Returns `thorough` if the environment variable
/// `THOROUGH` is set, as in `.ci/thorough`, and otherwise `quick`.
fn sample<T>(quick: T, thorough: T) -> T {
    if dynamo_fixtures::sample::is_thorough() { thorough } else { quick }
}

/// Reads the simulation file `name` from `models/simulations/`.
fn read(name: &str) -> Simulation {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../models/simulations");
    Simulation::read(&folder.join(name)).unwrap()
}

/// Simulates one run for each seed, and returns the merged results. Asserts that no run violates a
/// property that must hold in this setup.
#[track_caller]
fn safe_runs(simulation: &Simulation, seeds: std::ops::Range<u64>) -> Outcome {
    let mut all = Outcome::default();
    seeds.for_each(|seed| all.merge(&simulation.run(seed).unwrap()));
    assert!(!all.violations.keys().any(|it| simulation.must_hold(*it)), "{:?}", all.violations);
    all
}
