//! Runs simulations that exercise the whole node, with one seed after the other. Stops at the first
//! violated property.
//!
//! This program is compiled in the copy of the workspace that contains the mistakes, as an example
//! of `dynamo-sim`. The variable `DYNAMO_MISTAKE` selects the mistake.

use dynamo_sim::{Setup, run};
use std::path::Path;
use std::process::ExitCode;

/// The number of seeds that are simulated for each setup.
const SEEDS: u64 = 333;

fn main() -> ExitCode {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../models/simulations");
    let read = |name| Setup::read(&folder.join(name)).expect("it is one of ours");
    let setups = ["large.toml", "lossy.toml", "faults.toml"].map(read);
    for seed in 0..SEEDS {
        for setup in &setups {
            let outcome = run(setup, seed).expect("it can be simulated");
            let broken = outcome.violations.iter().find(|(property, _)| setup.must_hold(**property));
            if let Some((property, violation)) = broken {
                println!("{}, seed {seed}: {property}, {}", setup.title, violation.what);
                return ExitCode::FAILURE;
            }
        }
    }
    ExitCode::SUCCESS
}
