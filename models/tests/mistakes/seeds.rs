//! Runs simulations that exercise the whole node, with one seed after the other. Stops at the first
//! violated property. The simulations that reap tombstones also compare each node with the proved
//! model (`refines`). A deviation from that model is reported only if no other property fails.
//!
//! This program is compiled in the copy of the workspace that contains the mistakes, as an example
//! of `dynamo-simulator`. The variable `DYNAMO_MISTAKE` selects the mistake.

use dynamo_simulator::{Procedure, Refine, Seeds, Simulation, Shard, };
use std::num::NonZeroUsize;
use std::path::Path;
use std::process::ExitCode;

/// The number of seeds that are simulated for each setup.
const SEEDS: u64 = 333;
const SLOW_SEEDS: u64 = 10;

/// A simulation in which many tombstones wait for removal while the nodes vote on others. This
/// situation is rare in `reaping.toml`.
const BACKLOG: &str = r#"
title = "a backlog of tombstones"
nodes = 3
cluster = { n = 3, r = 2, w = 2, reap = "on" }
timers = { reap-ms = 1500 }
load = { clients = 3, keys = 2000, duration-ms = 20000, think = { constant = 50 }, mix = { get = 0, update = 0, blind = 1, delete = 3 } }
"#;

fn main() -> ExitCode {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../models/simulations");
    let read = |name| Simulation::read(&folder.join(name)).expect("it is one of ours");
    let mut moving = read("procedures.toml");
    let changes = moving.changes.as_mut().expect("it has changes");
    (changes.spares, changes.procedures) = (4, vec![Procedure::MoveFounder, Procedure::MoveAll]);
    let (quick, slow) = (["large.toml", "lossy.toml", "faults.toml"].map(read), [moving, read("many-keys.toml")]);
    let backlog: Simulation = toml::from_str(BACKLOG).expect("it is a setup");
    let reaping = [read("reaping.toml"), backlog.into()];
    let mut first_deviation = None;
    for seed in 0..SEEDS {
        for simulation in quick.iter().chain(slow.iter().chain(&reaping).filter(|_| seed < SLOW_SEEDS)) {
            let (setup, seeds) = (simulation, Seeds { seed, runs: 1, shard: Shard::WHOLE });
            let refine = if setup.cluster.reap { Refine::Sample } else { Refine::Off };
            let swept = simulation.sweep(seeds, refine, NonZeroUsize::MIN, &|_| true);
            let (outcome, refinement, _) = swept.expect("it can be simulated");
            let broken = outcome.violations.iter().find(|(property, _)| setup.must_hold(**property));
            if let Some((property, violation)) = broken {
                println!("{}, seed {seed}: {property}, {}", setup.title, violation.what);
                return ExitCode::FAILURE;
            }
            first_deviation = first_deviation.or(refinement.steps.first_deviation);
        }
    }
    let Some(deviation) = first_deviation else { return ExitCode::SUCCESS };
    println!("only `refines`, seed {}: {} {}", deviation.seed, deviation.node, deviation.what);
    ExitCode::FAILURE
}
