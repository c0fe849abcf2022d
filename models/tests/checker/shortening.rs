//! Tests that a reported counterexample has no unnecessary fault: without any one of its faults,
//! the run no longer violates the property.

use dynamo_models::analyses::generator::draws::Draw;
use dynamo_models::analyses::generator::sample;
use dynamo_models::check::{Check, Report};
use dynamo_models::cluster_model::{Action, ClusterModel};
use dynamo_models::scenario::{Property, Scenario};
use dynamo_protocol::door::Timer;

/// The properties to check. Generated scenarios often violate them, because the generator includes
/// sloppy quorums and lost disks.
const ASKED: [Property; 3] = [Property::NoLostWrite, Property::ReadYourWrites, Property::Regular];

/// Replays `actions` in order, and skips each one that is not enabled. Returns whether any state of
/// that run violates `property`.
fn violates(model: &ClusterModel, property: Property, actions: &[Action]) -> bool {
    let mut state = model.initial();
    for action in actions {
        if model.actions(&state).contains(action) {
            state = model.step(&state, action);
            if state.violated.has(property) {
                return true;
            }
        }
    }
    false
}

/// Asserts that the first counterexample of `report` stops violating its property if any one fault,
/// or any one retry of a suspected node, is removed. Returns the number of faults in the counterexample.
fn needed_faults(report: &Report) -> usize {
    let model = report.model.clone().with_heartbeats();
    let finding = &report.properties()[0];
    let Some(run) = &finding.actions() else { panic!("{report}") };
    assert!(violates(&model, finding.property().unwrap(), run), "{run:#?}");
    let faults = Vec::from_iter((0..run.len()).filter(|index| run[*index].is_fault()));
    let is_retry =
        |index: &usize| matches!(run[*index], Action::Fire { timer: Timer::Retry(_), .. });
    for index in (0..run.len()).filter(is_retry).chain(faults.iter().copied()) {
        let rest = [&run[..index], &run[index + 1..]].concat();
        assert!(
            !violates(&model, finding.property().unwrap(), &rest),
            "{} in {run:#?}",
            run[index]
        );
    }
    faults.len()
}

#[test]
fn each_fault_in_the_counterexamples_of_drawn_scenarios_is_needed() {
    let refutations = (0..).filter_map(|seed| {
        let mut scenario = Draw::of_generator(seed).scenario();
        scenario.expect = ASKED.map(|property| (property, None)).into();
        scenario.membership.is_none().then(|| sample(&scenario, seed).refuted)?
    });
    let faults: usize = refutations.take(100).map(|report| needed_faults(&report)).sum();
    assert!(faults >= 30, "only {faults} faults were tried");
}

#[test]
fn a_planted_bug_that_needs_no_fault_is_shown_without_one() {
    for faults in ["crashes = 1", "partitions = 1"] {
        let text = format!(
            "format = 1
            cluster = {{ nodes = 5, n = 3, r = 2, w = 2 }}
            client = [{{ steps = ['put k'] }}, {{ steps = ['put k'] }}]
            faults = {{ {faults} }}
            policy.store = 'overwrite'
            expect.no-lost-write = 'refuted'"
        );
        let report = Check::new(&Scenario::parse(&text, "planted").unwrap()).run().unwrap();
        needed_faults(&report);
    }
}

#[test]
fn a_run_with_a_partition_has_no_idle_retry() {
    let mut scenario = crate::named("defaults-five-nodes-partition");
    assert!(scenario.cluster.policy.choose("store", "overwrite"));
    scenario.expect = vec![(Property::NoLostWrite, None)];
    needed_faults(&Check::new(&scenario).run().unwrap());
}
