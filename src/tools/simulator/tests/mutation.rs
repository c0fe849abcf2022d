//! Fuzzes simulated nodes with mutated datagrams and mutated write-ahead logs.
//!
//! No node may panic. The cluster must also recover from mutated client datagrams, and from log
//! damage that a node can detect. It need not recover from mutated datagrams of members, because
//! members trust each other. A mutated object must never stop a node from fetching its lost data
//! again (a refill).

use dynamo_fixtures::mutate::{LogPart, Mutator};
use dynamo_fixtures::sample::seeds;
use dynamo_protocol::versions::Versioning;
use dynamo_simulator::Property::{
    AvailableWrites, Converges, NoFalseFailure, NoLostWrite, UniqueDots,
};
use dynamo_simulator::{MutationTarget, run_mutated};
use dynamo_simulator::{Outcome, Simulation};

fn run(seed: u64, target: MutationTarget, mutate: impl Fn(&mut Mutator, &mut Vec<u8>)) -> Outcome {
    println!("seed {seed}, {target:?}");
    let (mut setup, mut mutator) = (Simulation::usual(), Mutator::new(seed));
    (setup.nodes, setup.faults, setup.machines.log) = (4, Default::default(), true);
    (setup.load.keys, setup.load.duration_ms, setup.load.value_bytes) = (8, 2000, 8);
    setup.cluster.versioning = match mutator.below(4) {
        0 => Versioning::VectorClock { limit: None },
        1 => Versioning::LastWriterWins,
        _ => Versioning::Dotted,
    };
    let mut outcome =
        run_mutated(&setup, seed, target, &mut |bytes| mutate(&mut mutator, bytes)).unwrap();
    if setup.cluster.versioning != Versioning::Dotted {
        outcome.violations.remove(&NoLostWrite);
    }
    outcome
}

fn some_datagrams(mutator: &mut Mutator, datagram: &mut Vec<u8>) {
    if mutator.below(8) == 0 {
        mutator.datagram(datagram);
    }
}

fn recovers_from(seed: u64, part: LogPart) {
    let outcome = run(seed, MutationTarget::Log, |mutator, file| mutator.log(file, part));
    let is_noticed = outcome.counts["damaged-records"] > 0;
    if is_noticed || part != LogPart::OtherRecord {
        assert_eq!(outcome.violations.get(&Converges), None, "seed {seed}, {part:?}");
    }
    if is_noticed || matches!(part, LogPart::Entry | LogPart::BatchHead) {
        for property in [NoLostWrite, UniqueDots, NoFalseFailure, AvailableWrites] {
            assert_eq!(outcome.violations.get(&property), None, "seed {seed}, {part:?}");
        }
    }
}

/// With seed 38, the mutation leaves an ill-formed object in a node's log. The peers refuse that
/// object, so the node that holds it must detect the damage too. Otherwise the replicas never
/// agree.
#[test]
fn an_ill_formed_object_does_not_keep_the_replicas_apart() {
    recovers_from(38, LogPart::Object);
}

#[test]
fn a_cluster_recovers_from_a_mutated_log() {
    for seed in seeds(15, 1000) {
        for part in [LogPart::Object, LogPart::OtherRecord, LogPart::Entry, LogPart::BatchHead] {
            recovers_from(seed, part);
        }
    }
}

#[test]
fn mutated_datagrams_of_clients_block_no_key() {
    for seed in seeds(15, 1000) {
        let outcome = run(seed, MutationTarget::ClientDatagrams, some_datagrams);
        for property in [Converges, AvailableWrites] {
            assert_eq!(outcome.violations.get(&property), None, "seed {seed}");
        }
    }
}

#[test]
fn mutated_datagrams_of_peers_pass_the_checksum_and_cause_no_panic() {
    for seed in seeds(15, 1000) {
        let counts = run(seed, MutationTarget::PeerDatagrams, some_datagrams).counts;
        assert!(counts.contains_key("refused-malformed"), "{counts:?}");
        assert!(!counts.contains_key("refused-damaged"), "{counts:?}");
    }
}
