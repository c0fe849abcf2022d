//! Checks that nodes follow the proved model (the property `refines`), and fails at the first step
//! that does not. It uses the scenarios in `scenarios/`, and those of the default suite that the
//! proved models describe. The smallest scenarios run first. The argument limits the
//! states of one scenario.
//!
//! This program is compiled in the copy of the workspace that contains the mistakes, as an example
//! of `dynamo-models`. The variable `DYNAMO_MISTAKE` selects the mistake.

use dynamo_models::check::{Check, Refinement};
use dynamo_models::cluster_model::uncompared;
use dynamo_models::search::Limits;
use dynamo_models::scenario::{Property, Scenario, Tier};
use std::num::NonZero;
use std::process::ExitCode;

fn main() -> ExitCode {
    let states = std::env::args().nth(1).map(|text| text.parse().expect("a number of states"));
    let limits = Limits { states, threads: NonZero::new(1), ..Limits::default() };
    let load = |folder| Scenario::load_all(format!("{}/{folder}", env!("CARGO_MANIFEST_DIR")));
    let mut scenarios = load("scenarios").expect("scenarios can be read");
    scenarios.extend(load("tests/mistakes/scenarios").expect("scenarios can be read"));
    scenarios.retain(|(_, it)| {
        let is_shipped = it.cluster.policy.unsafe_choices().next().is_none();
        it.tier == Tier::Default && is_shipped && uncompared(it).is_none()
    });
    scenarios.sort_by_cached_key(|(name, _)| size(name));
    for (name, mut scenario) in scenarios {
        (scenario.expect, scenario.reaches) = (vec![(Property::Refines, None)], Vec::new());
        // Skip the scenario if the planted bug prevents its setup steps. That error does not show
        // that a node deviates from the proved model.
        let check = Check::new(&scenario).with_variations(false);
        let Ok(report) = check.limits(limits).run() else { continue };
        if report.refinement() == Refinement::Refuted {
            let trace = report.finding("refines").and_then(|finding| finding.trace);
            let of_setup = || "a step of the setup is not one of models/proofs/*.ivy".into();
            println!("{name}: {}", trace.and_then(|trace| trace.why()).unwrap_or_else(of_setup));
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

/// The number of states of a scenario, from the golden file.
fn size(name: &str) -> Option<u64> {
    let mut lines = include_str!("../tests/golden/suite.txt").lines();
    let counts = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))?;
    counts.split('/').next()?.parse().ok()
}
