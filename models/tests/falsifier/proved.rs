//! Tries to refute the proved answers of `dynamo promises` on the protocol code. The scenarios use
//! everything that the theorems allow: every kind of fault, and the maximum number of lost disks.

use super::draw::{self, Claim, Rng, one_of};
use super::{Outcome, outcome, seeds};
use dynamo_models::analyses::promises::{Promise, Terms, proved};
use dynamo_models::check::theorems_for;
use dynamo_models::scenario::{
    Cluster, Durability, Fault, FaultCounts, Faults, Quorum, Settings, Versioning,
};
use dynamo_protocol::policy::Policy;
use rand::{RngExt as _, SeedableRng as _};
use std::collections::{BTreeMap, BTreeSet};

fn claim(cluster: Cluster, promise: Promise, faults: Faults) -> Claim {
    let mut terms = Terms::default();
    terms.faults = faults;
    Claim { cluster, property: promise.property(), terms, f: 1 }
}

/// Draws a claim that a theorem proves. The claim allows as many lost disks as the theorem does,
/// and one other fault.
fn proved_claim(promise: Promise, rng: &mut Rng) -> Claim {
    loop {
        let cluster = draw::cluster(rng);
        let Some(proved) = proved(&cluster, promise, 0).filter(|_| cluster.n <= 3) else {
            continue;
        };
        let other = one_of(rng, Fault::ALL);
        let mut budgets = FaultCounts::from_iter([(other, 1)]);
        budgets[Fault::DiskLoss] = proved.lost_disks.unwrap_or(1);
        if cluster.nodes > 1 || ![Fault::Partition, Fault::OneWayPartition].contains(&other) {
            return claim(cluster, promise, Faults::at_most(budgets));
        }
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn no_proved_answer_is_refuted() {
    use Promise::{ConcurrentWrites, DurableF, NoLostWrite, ReadYourWrites, Regular};
    let promises = [NoLostWrite, DurableF, ConcurrentWrites, ReadYourWrites, Regular];
    let (mut held, mut decided) = (BTreeSet::new(), 0);
    for (seed, promise) in seeds().step_by(2).zip(promises.into_iter().cycle()) {
        let rng = &mut Rng::seed_from_u64(seed);
        let claim = proved_claim(promise, rng);
        let scenario = draw::scenario(&claim, rng);
        match outcome(&claim, &scenario) {
            Outcome::Holds => (_, decided) = (held.insert(promise), decided + 1),
            Outcome::Inconclusive => {}
            _ => panic!("seed {seed} refutes {promise}:\n{}", scenario.to_bare_toml()),
        }
    }
    println!("{decided} of {} scenarios are decided", seeds().step_by(2).count());
    assert_eq!(held, promises.into(), "each guarantee holds in a scenario that is decided");
}

/// Generates random scenarios, some that meet the assumptions of the convergence theorems and some
/// that do not. No scenario that meets them may refute `converges`.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn no_scenario_that_diverges_has_a_theorem() {
    let mut counts = BTreeMap::<_, usize>::new();
    for seed in seeds().take(if crate::is_thorough() { usize::MAX } else { 12 }) {
        let rng = &mut Rng::seed_from_u64(seed);
        let mut clusters = std::iter::repeat_with(|| draw::cluster(rng));
        let mut cluster = clusters.find(|cluster| (2..=3).contains(&cluster.nodes)).unwrap();
        (cluster.versioning, cluster.durability) = (Versioning::Dotted, Durability::Durable);
        cluster.anti_entropy = seed % 3 > 0;
        let first = one_of(rng, &[Fault::Crash, Fault::Drop, Fault::DiskLoss]);
        let mut faults = Faults::of([(first, 1), (one_of(rng, Fault::ALL), 1)]);
        if rng.random_bool(0.2) {
            faults.disk_check = true;
        } else {
            faults.restored_disks = rng.random_bool(0.2);
        }
        let claim = claim(cluster, Promise::Converges, faults);
        let scenario = draw::scenario(&claim, rng);
        let found = (theorems_for(&scenario, claim.property).is_some(), outcome(&claim, &scenario));
        assert_ne!(found, (true, Outcome::Refuted), "seed {seed}:\n{}", scenario.to_bare_toml());
        *counts.entry(found).or_default() += 1;
    }
    println!("(has a theorem, outcome): {counts:?}");
    assert!(counts.contains_key(&(true, Outcome::Holds)));
    assert!(counts.contains_key(&(false, Outcome::Refuted)));
}

#[test]
fn one_more_lost_disk_than_the_theorems_allow_is_refuted() {
    for (promise, w) in [(Promise::NoLostWrite, 2), (Promise::DurableF, 2), (Promise::Regular, 1)] {
        let settings =
            Settings { quorum: Quorum::Strict, anti_entropy: false, ..Settings::new(2, 2, w) };
        let cluster = Cluster { nodes: 2, settings, policy: Policy::default() };
        let more = proved(&cluster, promise, 0).unwrap().lost_disks.unwrap() + 1;
        assert_eq!(proved(&cluster, promise, more), None);
        let claim = claim(cluster, promise, Faults::of([(Fault::DiskLoss, more)]));
        let refutes = |seed| {
            outcome(&claim, &draw::scenario(&claim, &mut Rng::seed_from_u64(seed)))
                == Outcome::Refuted
        };
        assert!((0..20).any(refutes), "{promise}");
    }
}
