//! Tests simulated clusters whose members and quorums change.

use crate::{read, safe_runs, sample};
use dynamo_protocol::policy::Policy;
use dynamo_simulator::{
    Faults, Mix, Outcome, Procedure, Property, ScheduledFault, Simulation, Target,
};

fn changing() -> Simulation {
    read("changes.toml")
}

fn loses(simulation: &Simulation, seed: u64, choices: &[(&str, &str)]) -> bool {
    let mut policy = Policy::default();
    assert!(choices.iter().all(|(rule, choice)| policy.choose(rule, choice)));
    let outcome = simulation.run_with_policy(seed, policy);
    outcome.unwrap().violations.contains_key(&Property::NoLostWrite)
}

const DROPS: (&str, &str) = ("unfetched-copy", "dropped");
const SERVES: (&str, &str) = ("unconfirmed-layout", "serves");

#[test]
fn changes_and_faults_lose_nothing_and_every_change_ends() {
    let all = safe_runs(&changing(), 0..sample(12, 2_000));
    for name in ["joins", "leaves", "replacements", "replications", "declared-down"] {
        assert!(all.counts[name] > 0, "{name}");
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn every_procedure_happens_and_ends_with_a_whole_cluster() {
    // Only a few runs remove tombstones (reaping) for long enough to pass the last assertion. The
    // short seed ranges of the quick test are chosen to contain such runs.
    for (file, seeds) in [("procedures.toml", 120..132), ("reaping.toml", 60..72)] {
        // Raise the load to get enough tombstones: a delete of an unwritten key leaves none.
        let mut simulation = read(file);
        (simulation.load.clients, simulation.load.keys) = (8, 120);
        let all = safe_runs(&simulation, sample(seeds, 0..1_000));
        let has_own_test = |name: &&str| {
            ["pair", "restart", "restore-snapshot", "restore-all", "late-mount"].contains(name)
        };
        let procedures = Procedure::ALL.iter().map(|it| it.name()).filter(|it| !has_own_test(it));
        for name in procedures.chain(["old-disks", "full-disks-named", "messages-for-other-nodes"])
        {
            assert!(all.counts[name] > 0, "{file}: {name}");
        }
        assert!(all.counts["reaped"] > 5 * all.runs, "{file}: {:?}", all.counts);
    }
}

#[test]
fn one_routine_after_another_loses_no_write() {
    let all = safe_runs(&read("pairs.toml"), 0..sample(20, 2_000));
    for name in ["pair", "old-disks", "changes-ended"] {
        assert!(all.counts[name] > all.runs / 2, "{name}: {:?}", all.counts);
    }
}

#[test]
fn a_pair_finds_the_new_disk_that_vouches_for_a_backup() {
    let mut simulation = read("pairs.toml");
    (simulation.nodes, simulation.changes.as_mut().unwrap().spares) = (2, 0);
    let vouches = [("forgotten-counter", "vouches"), ("unclean-stop", "trusted")];
    let seed = (0..500).find(|seed| loses(&simulation, *seed, &vouches)).unwrap();
    println!("seed {seed}");
    safe_runs(&simulation, seed..seed + 1);
}

#[test]
fn a_clean_stop_leaves_no_forwarded_put_in_doubt() {
    let mut simulation = read("pairs.toml");
    let setup = &mut simulation;
    (setup.nodes, setup.load.clients, setup.load.keys) = (6, 20, 100);
    setup.load.duration_ms = 15_000;
    for (procedure, is_felt) in [(Procedure::Restart, false), (Procedure::WipeDisk, true)] {
        let changes = simulation.changes.as_mut().unwrap();
        (changes.spares, changes.procedures) = (0, vec![procedure]);
        let counts = safe_runs(&simulation, 0..sample(2, 50)).counts;
        assert!(counts[procedure.name()] > 2);
        assert_eq!(counts.contains_key("timed-out"), is_felt, "{counts:?}");
    }
}

/// A removed node starts again, and then the only member that its configuration file lists moves to
/// a new address. The node can now reach no member, so it never learns that it was removed. The
/// simulator counts such a node as `stranded`.
#[test]
fn a_removed_node_is_stranded_by_the_file_that_it_has_read() {
    // This situation is rare. It needs the three procedures below in quick succession, and the seed
    // 11.
    let mut simulation = read("reaping.toml");
    simulation.faults = Faults::default();
    (simulation.load.clients, simulation.load.duration_ms) = (1, 40_000);
    let changes = simulation.changes.as_mut().unwrap();
    (changes.every_ms, changes.replications) = (Some(1), Vec::new());
    changes.procedures =
        vec![Procedure::ReuseAddress, Procedure::BootRemoved, Procedure::MoveFounder];
    let Outcome { violations, counts, .. } = simulation.run(11).unwrap();
    assert!(!violations.keys().any(|broken| simulation.must_hold(*broken)), "{violations:?}");
    assert_eq!(counts["stranded"], 1);
}

#[test]
fn addresses_change_hands_in_an_encrypted_cluster() {
    let mut simulation = read("procedures.toml");
    simulation.sealed = true;
    let procedures = vec![Procedure::SwapAddresses, Procedure::ReuseAddress];
    simulation.changes.as_mut().unwrap().procedures = procedures;
    safe_runs(&simulation, 0..sample(4, 50));
}

#[test]
fn nodes_move_before_and_after_the_first_change() {
    for (procedure, is_sealed) in [(Procedure::MoveFounder, false), (Procedure::MoveAll, true)] {
        let mut simulation = read("procedures.toml");
        (simulation.sealed, simulation.load.duration_ms) = (is_sealed, 20_000);
        let changes = simulation.changes.as_mut().unwrap();
        (changes.spares, changes.procedures) = (4, vec![procedure]);
        assert!(safe_runs(&simulation, 0..sample(4, 100)).counts[procedure.name()] > 4);
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn no_step_reads_all_keys_of_a_member_that_returns() {
    let all = safe_runs(&read("many-keys.toml"), 0..sample(2, 20));
    assert!(
        all.counts["declared-down"] > 0 && !all.violations.contains_key(&Property::NoFalseFailure)
    );
}

/// All replicas agree in this run, but the run ends while the other nodes still suspect the crashed
/// node n1. The simulator must report that the cluster is not fully healthy ("whole").
#[test]
fn a_cluster_that_is_not_whole_is_reported() {
    let mut simulation = changing();
    simulation.changes = None;
    let setup = &mut simulation;
    let crash =
        ScheduledFault { crash: Some(Target::Node(1)), ..ScheduledFault::at(1_000.0, 10_000.0) };
    setup.faults = Faults { events: vec![crash], ..Faults::default() };
    setup.load.mix = Mix { get: 1.0, put: 0.0, update: 0.0, blind: 0.0, delete: 0.0 };
    (setup.load.duration_ms, setup.load.rate, setup.settle_ms) = (5_000, Some(1e-6), 0);
    let what = &simulation.run(0).unwrap().violations[&Property::Converges].what;
    assert!(what.starts_with("the cluster is not whole") && what.contains("suspects n1"), "{what}");
}

#[test]
fn without_the_rules_for_old_layouts_the_same_mix_loses_writes() {
    let mut simulation = changing();
    if !dynamo_fixtures::sample::is_thorough() {
        // In the quick test, make the founding node n0 lose its disk at a fixed time. With random
        // faults alone, it takes hundreds of seeds to find a run that loses a write.
        let faults = &mut simulation.faults;
        faults.crashes.as_mut().unwrap().disk_losses = 0;
        faults.events.push(ScheduledFault {
            erase: Some(Target::Node(0)),
            ..ScheduledFault::at(2_000.0, 100.0)
        });
        simulation.load.duration_ms = 5_000;
    }
    let seed = (0..5_000).find(|seed| loses(&simulation, *seed, &[DROPS, SERVES])).unwrap();
    println!("seed {seed}");
    safe_runs(&simulation, seed..seed + 1);
}

#[test]
fn a_wiped_founder_that_is_cut_off_hands_its_puts_to_the_owners() {
    let mut simulation = changing();
    let wipe =
        ScheduledFault { erase: Some(Target::Node(0)), ..ScheduledFault::at(1_000.0, 100.0) };
    let split = ScheduledFault {
        split: Some(vec![Target::Node(0)]),
        ..ScheduledFault::at(1_000.0, 29_000.0)
    };
    simulation.faults = Faults { events: vec![wipe, split], ..Faults::default() };
    // Node 0, a founding member, loses its disk and is cut off. Normally it then refuses requests.
    // `SERVES` and `DROPS` each switch on a deliberate bug. With `SERVES`, the node accepts puts,
    // as it would after a mistaken `admin up`. With `DROPS`, a node that has missed a layout change
    // drops its old copies instead of handing them to the owners. A write is lost only with both
    // bugs.
    assert!((0..5).any(|seed| loses(&simulation, seed, &[SERVES, DROPS])));
    assert!(!(0..5).any(|seed| loses(&simulation, seed, &[SERVES])));
    assert!(!(0..5).any(|seed| loses(&simulation, seed, &[DROPS])));
    safe_runs(&simulation, 0..5);
}

#[test]
fn a_change_that_cannot_end_is_reported() {
    let mut simulation = changing();
    simulation.network.loss = 1.0;
    let what = &simulation.run(0).unwrap().violations[&Property::Converges].what;
    assert!(what.contains("does not grow") && what.contains("n0 is in layout 0"), "{what}");
}

#[test]
fn no_step_of_a_change_reads_many_large_values() {
    let mut simulation = changing();
    simulation.faults = Faults::default();
    let load = &mut simulation.load;
    (load.keys, load.requests, load.value_bytes, load.rate) = (1_000, None, 300_000, Some(20.0));
    (load.duration_ms, load.mix) =
        (8_000, Mix { get: 0.0, put: 0.0, update: 0.0, blind: 1.0, delete: 0.0 });
    let all = safe_runs(&simulation, 0..1);
    assert!(all.counts["pages-not-fetched"] > 0, "{:?}", all.counts);
    assert!(!all.violations.contains_key(&Property::NoFalseFailure), "{:?}", all.violations);
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_closing_test_has_room_for_more_members_than_siblings() {
    let mut simulation = changing();
    simulation.changes = None;
    let setup = &mut simulation;
    (setup.nodes, setup.faults, setup.load.duration_ms) = (65, Faults::default(), 100);
    setup.cluster = dynamo_protocol::settings::Settings::new(3, 2, 2).into();
    assert!(!safe_runs(&simulation, 0..1).violations.contains_key(&Property::NoFalseFailure));
}

#[test]
fn a_former_member_hands_off_its_hints_once_its_stale_file_is_corrected() {
    let simulation = read("procedures.toml");
    let is_corrected =
        |seed| safe_runs(&simulation, seed..seed + 1).counts.contains_key("stale-files");
    // Only one run in several hundred has a former member with an outdated configuration file. To
    // save time, the range starts at a seed that is known to have produced such a run.
    assert!((798..2_500).any(is_corrected));
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_change_of_sixty_nodes_ends_within_seconds_of_simulated_time() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let text = "nodes = 60\nsettle-ms = 3000\ncluster = { n = 3, r = 2, w = 2 }\nload.duration-ms = 500\nchanges = { founders = 59, every-ms = 50 }";
    std::fs::write(&file, text).unwrap();
    assert!(safe_runs(&Simulation::read(file.path()).unwrap(), 0..1).counts["changes-ended"] > 1);
}

/// At the end of a run, the simulator tests each member with a put and a get. It must first wait
/// for open requests: with this seed, a request sent during a partition times out after the
/// partition has healed, and its receiver is then suspected.
#[test]
fn the_closing_test_waits_for_open_requests() {
    safe_runs(&read("faults.toml"), 6_811..6_812);
}
