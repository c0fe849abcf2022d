//! Tries to refute the proved answers of `dynamo promises` on the protocol code. The scenarios use
//! everything that the theorems allow: every kind of fault, and the maximum number of lost disks.

use super::draw::{self, Claim, Rng, one_of};
use super::{Outcome, outcome, seeds};
use dynamo_models::analyses::promises::{Promise, Terms, proved};
use dynamo_models::scenario::{Cluster, Fault, FaultCounts, Faults, Quorum, Settings};
use dynamo_protocol::policy::Policy;
use rand::SeedableRng as _;
use std::collections::BTreeSet;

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
