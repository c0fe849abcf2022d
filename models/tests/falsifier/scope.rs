//! Tries to refute the "Yes" answers of `dynamo promises` with three extra features: restored
//! backups, consistency levels and sloppy requests. A "Yes" must hold with a feature if the
//! conditions that it prints allow that feature.

use super::draw::{self, Claim, Rng, one_of};
use super::{Outcome, limits, outcome, seeds};
use dynamo_models::analyses::promises::words::Answer;
use dynamo_models::analyses::promises::{Promise, is_settled};
use dynamo_models::scenario::{Fault, Faults, Quorum, Scenario};
use dynamo_protocol::quorum::level::{Count, Level};
use rand::{RngExt as _, SeedableRng as _};
use std::collections::BTreeMap;

const FEATURES: [&str; 3] = ["backups", "levels", "sloppy requests"];

/// Adds `feature`, one of [`FEATURES`], to `scenario`. Returns false if the feature cannot have an
/// effect there, such as a backup when `allowed` has no crash.
fn add(feature: &str, scenario: &mut Scenario, allowed: Faults, rng: &mut Rng) -> bool {
    if feature == "backups" {
        // A restored backup does harm only if the restarted node cannot reach a neighbour that
        // knows that its disk is old. So also allow a fault that blocks messages.
        let silence = one_of(rng, &[Fault::Partition, Fault::Drop, Fault::Timeout]);
        scenario.faults.budgets =
            [Fault::Crash, silence].map(|it| (it, allowed[it].min(1))).into_iter().collect();
        (scenario.faults.restored_disks, scenario.faults.disk_check) = (true, rng.random_bool(0.5));
        return scenario.faults[Fault::Crash] > 0;
    }
    let cluster = scenario.cluster;
    let mut steps = Vec::from_iter(scenario.clients.iter_mut().flatten());
    for _ in 0..rng.random_range(1..=2) {
        let count = one_of(
            rng,
            &[Count::Number(1), Count::Quorum, Count::All, Count::LocalQuorum, Count::EachQuorum],
        );
        let level = one_of(
            rng,
            &[Level::from(count), Level::from(count), Level::default().with_owners(count)],
        );
        let step = rng.random_range(0..steps.len());
        steps[step].quorum =
            Some(if feature == "levels" { Quorum::Level(level) } else { Quorum::Sloppy });
    }
    feature == "levels" || (cluster.quorum == Quorum::Strict && cluster.nodes > cluster.n)
}

/// Generates a random "Yes" answer, and a scenario that uses `feature`. `is_covered` says whether
/// the answer's conditions must include that scenario, or exclude it. Returns the result of
/// checking the scenario, and the scenario.
fn tried(feature: &str, is_covered: bool, seed: u64) -> (Outcome, Scenario) {
    let rng = &mut Rng::seed_from_u64(seed);
    loop {
        let (cluster, promise, most) =
            (draw::cluster(rng), one_of(rng, Promise::ALL), one_of(rng, &[1, 1, 2]));
        let most = if feature == "backups" && seed % 2 == 1 { 2 } else { most };
        // When the test wants a counterexample, skip convergence with anti-entropy. Anti-entropy
        // also repairs the damage of these features, so a counterexample is unlikely.
        let is_repaired = promise == Promise::Converges && cluster.anti_entropy && most == 2;
        if cluster.n > 3 || (is_repaired && !is_covered) || !is_settled(&cluster, promise, most) {
            continue;
        }
        let answer = Answer::find(&cluster, promise, most, limits(0), &mut |_| true).unwrap();
        let claim =
            Claim { cluster, property: promise.property(), terms: answer.terms.clone(), f: 1 };
        let mut scenario = draw::scenario(&claim, rng);
        if answer.holds() == Some(true)
            && add(feature, &mut scenario, answer.terms.faults, rng)
            && answer.covers(&scenario) == is_covered
        {
            return (outcome(&claim, &scenario), scenario);
        }
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn no_yes_is_refuted_by_what_it_covers() {
    let mut counts = BTreeMap::<_, usize>::new();
    let most = if crate::is_thorough() { usize::MAX } else { 15 };
    for (seed, feature) in seeds().zip(FEATURES.into_iter().cycle()).take(most) {
        let (outcome, scenario) = tried(feature, true, seed);
        assert_ne!(outcome, Outcome::Refuted, "seed {seed}:\n{}", scenario.to_bare_toml());
        *counts.entry((feature, outcome)).or_default() += 1;
    }
    println!("{counts:?}");
    assert!(FEATURES.iter().all(|it| counts.contains_key(&(it, Outcome::Holds))));
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn what_a_yes_does_not_cover_refutes_it() {
    // `known` is the seed that is known to give a counterexample for this feature. Start there to
    // save time.
    for (feature, known) in FEATURES.into_iter().zip([11, 6, 1]) {
        let seed = (known..1_000).find(|seed| tried(feature, false, *seed).0 == Outcome::Refuted);
        println!("{feature}: seed {}", seed.expect(feature));
    }
}
