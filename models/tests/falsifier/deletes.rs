//! Searches for counterexamples to this claim: without faults, deleted values stay deleted even if
//! tombstones expire.

use super::draw::{self, Rng, one_of};
use super::{MAX_STATES, limits, seeds};
use dynamo_models::analyses::promises::{Deletes, Removal, deletes};
use dynamo_models::scenario::{Fault, Faults, Op, Property, Scenario, Step};
use dynamo_models::trace::{Found, counterexample};
use rand::{RngExt as _, SeedableRng as _};

/// Draws a random cluster. If `dynamo promises` says that deleted values stay deleted there,
/// searches a random scenario for a counterexample. Otherwise returns `None`.
fn tried(seed: u64, faults: Faults) -> Option<Found> {
    let rng = &mut Rng::seed_from_u64(seed);
    let cluster = draw::cluster(rng);
    let answer = deletes(&cluster, Removal::GracePeriod, 0, limits(MAX_STATES), &mut |_| true);
    (answer.expect("a cluster") == Deletes::StayWithoutFaults).then_some(())?;
    let other = one_of(
        rng,
        &[&[][..], &[Op::Get], &[Op::Put], &[Op::Get, Op::Put], &[Op::Get, Op::Delete]],
    );
    let scripts = [&[Op::Put, Op::Get, Op::Delete], other].into_iter().filter(|it| !it.is_empty());
    let mut step = |op: &Op| Step::at(*op, Some(rng.random_range(0..cluster.nodes)));
    let clients = scripts.map(|script| script.iter().map(&mut step).collect()).collect();
    let mut scenario = Scenario::of("Drawn".into(), cluster, clients, faults);
    scenario.expiry.tombstones = true;
    counterexample(&scenario, Some(Property::NoResurrection), limits(MAX_STATES), &mut |_| true)
        .ok()
}

#[test]
fn no_yes_about_deletes_is_refuted() {
    let mut holding = 0;
    for seed in seeds().step_by(2) {
        match tried(seed, Faults::default()) {
            Some(Found::Trace(run)) => {
                panic!("seed {seed}:\n{}\n{run}", run.model.scenario().to_bare_toml())
            }
            Some(Found::Holds) => holding += 1,
            _ => {}
        }
    }
    println!("{holding} scenarios hold");
    assert!(holding > seeds().count() / 8, "only {holding} scenarios are decided");
}

#[test]
fn a_lost_message_refutes_it() {
    let faults = Faults::of([(Fault::Drop, 1)]);
    assert!((0..100).any(|seed| matches!(tried(seed, faults), Some(Found::Trace(_)))));
}
