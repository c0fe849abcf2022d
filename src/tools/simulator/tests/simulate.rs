//! Tests the simulator. Equal seeds must give identical results, the default faults must violate no
//! property, and the check of each property must be able to fail.

use crate::sample;
use dynamo_simulator::pbs::{Delay, Legs, Quorum, Study};
use dynamo_simulator::{Faults, Outcome, Property, Refine, Seeds, Shard, Simulation, Sum};
use rand::{RngExt as _, SeedableRng as _};
use rand_xoshiro::Xoshiro256PlusPlus;
use std::num::NonZeroUsize;

/// Returns the default setup, edited by `change`.
fn usual(change: impl Fn(&mut Simulation)) -> Simulation {
    let mut setup = Simulation::usual();
    change(&mut setup);
    setup.check().unwrap();
    setup
}

/// Returns the setup of a cluster without faults. The arguments are extra lines for the table
/// `[cluster]`, for the table `[load]`, and for the rest of the file.
fn calm(cluster: &str, load: &str, others: &str) -> Simulation {
    let text = format!("nodes = 6\n[cluster]\n{cluster}\n[load]\n{load}\n{others}");
    let setup: Simulation = toml::from_str(&text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    setup.check().unwrap();
    setup
}

fn all(setup: &Simulation, runs: u64) -> Outcome {
    let seeds = Seeds { seed: 0, runs, shard: Shard::WHOLE };
    let (outcome, _, is_complete) = setup.sweep(seeds, Refine::Off, two(), &|_| true).unwrap();
    assert!(is_complete && outcome.runs == runs);
    outcome
}

fn two() -> NonZeroUsize {
    NonZeroUsize::new(2).unwrap()
}

fn violations(outcome: &Outcome, property: Property) -> u64 {
    outcome.violations.get(&property).map_or(0, |violation| violation.runs)
}

/// This test runs at most 150 seeds. `reports/simulation.md` has the results of thousands.
#[test]
fn the_default_faults_violate_no_property() {
    let setup = Simulation::usual();
    let runs = sample(24, 150);
    let outcome = all(&setup, runs);
    for property in Property::ALL.iter().copied().filter(|property| setup.must_hold(*property)) {
        assert_eq!(outcome.violations.get(&property), None);
    }
    // Every fault and every mechanism must have occurred.
    for name in [
        "faults-crashes",
        "faults-lost-disks",
        "faults-partitions",
        "faults-one-way-partitions",
        "faults-clogs",
        "faults-slow-nodes",
        "packets-to-nowhere",
        "requests-to-the-dead",
        "puts-stored",
        "gets-found",
        "gets-not-found",
        "quorum-unavailable",
        "timed-out",
        "given-up",
        "siblings",
        "fallback-puts",
        "kept-hints",
        "released-hints",
        "repaired",
        "exchanged",
        "refilled",
        "fresh-epoch",
        "suspects",
        "trusts",
        "ignored-duplicate",
    ] {
        assert!(outcome.counts.get(name).copied().unwrap_or(0) > runs / 3, "{name}: {outcome:?}");
    }
    assert!(
        outcome.settled_ms.count() == runs && outcome.siblings.0[2..].iter().sum::<u64>() > 100
    );
    // Sloppy quorums sometimes return stale values. The simulator must have detected such reads.
    assert!(violations(&outcome, Property::Regular) > runs * 2 / 3);
    assert!(violations(&outcome, Property::ReadYourWrites) > runs / 3);
    assert!(violations(&outcome, Property::MonotonicReads) > runs / 3);
}

/// Tests the code around the protocol core (the server) with large objects, full queues and slow
/// disks.
#[test]
fn large_values_and_slow_disks_break_no_promise() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../models/simulations");
    let [outcome, _] = [("large.toml", 30), ("lossy.toml", 10)].map(|(name, runs)| {
        let setup = Simulation::read(&folder.join(name)).unwrap();
        let outcome = all(&setup, runs);
        for property in Property::ALL.iter().filter(|property| setup.must_hold(**property)) {
            assert_eq!(outcome.violations.get(property), None, "{name}");
        }
        outcome
    });
    for name in
        ["pieces-repeated", "transfers-given-up", "refused-busy", "released-hints", "torn-pages"]
    {
        assert!(
            outcome.counts.get(name).copied().unwrap_or(0) > 10,
            "{name}: {:?}",
            outcome.counts
        );
    }
}

#[test]
fn sealed_nodes_break_no_promise() {
    let setup = usual(|setup| setup.sealed = true);
    let outcome = all(&setup, sample(8, 20));
    for property in Property::ALL.iter().copied().filter(|property| setup.must_hold(*property)) {
        assert_eq!(outcome.violations.get(&property), None);
    }
    for name in ["refused-replayed", "refused-old-channel"] {
        assert!(outcome.counts.get(name) > Some(&10), "{name}: {:?}", outcome.counts);
    }
}

/// Tombstones are removed while faults happen, and no deleted value returns.
#[test]
fn no_deleted_value_returns_while_tombstones_are_removed() {
    let setup = usual(|setup| {
        setup.cluster.reap = true;
        setup.timers.reap_ms = 1_000;
        setup.load.mix.delete = 40.0;
        // Use many keys, so that each is written rarely. A tombstone is removed only if its key
        // gets no write during several rounds of the removal protocol.
        setup.load.keys = 50;
    });
    let outcome = all(&setup, sample(20, 60));
    assert!(outcome.counts["reaped"] > sample(15, 50), "{:?}", outcome.counts);
    for property in Property::ALL.iter().copied().filter(|property| setup.must_hold(*property)) {
        assert_eq!(outcome.violations.get(&property), None);
    }
}

/// With a random memory limit, more puts must fail than without one, but no guarantee may break.
#[test]
fn full_memories_refuse_puts_and_lose_none() {
    let failed_puts = |outcome: &Outcome| -> u64 {
        outcome.service.phases.iter().map(|phase| phase.total().puts.failed).sum()
    };
    for seed in 0..sample(6, 24) {
        let run = |memory_kib| {
            let setup = usual(|setup| {
                (setup.cluster.reap, setup.timers.reap_ms) = (seed % 2 == 0, 1_000);
                (setup.load.keys, setup.machines.memory_kib) = (200, memory_kib);
            });
            let seeds = Seeds { seed, runs: 1, shard: Shard::WHOLE };
            let (outcome, ..) = setup.sweep(seeds, Refine::Off, two(), &|_| true).unwrap();
            for property in outcome.violations.keys() {
                assert!(!setup.must_hold(*property), "seed {seed}: {:?}", outcome.violations);
            }
            outcome
        };
        let limit = Xoshiro256PlusPlus::seed_from_u64(seed).random_range(2..12);
        assert!(failed_puts(&run(Some(limit))) > failed_puts(&run(None)), "seed {seed}");
    }
}

/// For twenty minutes, a node fails every six seconds while clients keep writing two keys. The
/// keys' contexts (version vectors) grow, because a node that has crashed cannot tell whether its
/// disk is a snapshot, and starts a new incarnation (`rollback.rs` in the core).
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn contexts_grow_by_at_most_one_entry_for_each_crash() {
    let setup = usual(|setup| {
        setup.load.duration_ms = 20 * 60_000;
        setup.load.keys = 2;
        setup.network.loss = 0.0;
        let Faults { partitions, clogs, slowness, .. } = &mut setup.faults;
        (*partitions, *clogs, *slowness) = (None, None, None);
    });
    let outcome = all(&setup, 1);
    assert!(outcome.counts["faults-crashes"] > 100, "{:?}", outcome.counts);
    assert!(outcome.counts["fallback-puts"] > 30, "{:?}", outcome.counts);
    // A context's version vector may have one entry for each node, and one more for each crash.
    let most = setup.nodes as usize + outcome.counts["faults-crashes"] as usize;
    assert!(outcome.actors.0.len() <= most + 1, "{:?}", outcome.actors);
    assert_eq!(outcome.actors.0.iter().sum::<u64>(), 2, "both keys are there in the end");
    // Refusals must be rare. A node refuses requests only just after a start, while it asks its
    // neighbours whether its disk is an old backup.
    assert!(outcome.counts.get("refused").is_none_or(|refused| *refused < 10));
}

#[test]
fn the_run_depends_on_the_seed() {
    let setup = Simulation::usual();
    let bytes = |seed| serde_json::to_string(&setup.run(seed).unwrap()).unwrap();
    assert_eq!(bytes(7), bytes(7));
    assert_ne!(bytes(7), bytes(8));
}

/// Compares a run with fixed values, because a seed must give the same run on every machine and in
/// every version. If you must change these numbers, say so in CHANGELOG: seeds that users have
/// saved will then give different runs.
#[test]
fn outcomes_are_the_same_everywhere() {
    let outcome = Simulation::usual().run(1).unwrap();
    let found = (outcome.events, outcome.packets, outcome.requests, outcome.load_ns);
    assert_eq!(found, (30_359, 10_052, 767, 30_000_000_000));
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn neither_threads_nor_shards_change_anything() {
    let setup = usual(|setup| setup.load.duration_ms = 5_000);
    let seeds = |shard: &str| Seeds { seed: 3, runs: 20, shard: shard.parse().unwrap() };
    let sum = |shard: &str, threads| {
        let threads = NonZeroUsize::new(threads).unwrap();
        let (outcome, _, is_complete) =
            setup.sweep(seeds(shard), Refine::Off, threads, &|_| true).unwrap();
        Sum::new(setup.clone(), seeds(shard), outcome, is_complete)
    };
    let whole = sum("0/1", 1);
    assert_eq!(whole, sum("0/1", 5));
    let mut shards = sum("2/3", 1);
    assert!(!shards.is_whole() && shards.missing().eq([0, 1]));
    for shard in ["0/3", "1/3"] {
        // Serialise the shard's results and parse them again, as if they went through a file.
        let text = serde_json::to_string(&sum(shard, 1)).unwrap();
        shards.merge(&serde_json::from_str(&text).unwrap()).unwrap();
    }
    assert!(shards.is_whole());
    // Result files do not store the timeline, which only the plot needs. So the merged shards lack
    // it. Copy it from the unsharded run, so that the comparison covers the other fields.
    shards.outcome.service.timeline.clone_from(&whole.outcome.service.timeline);
    assert_eq!(shards.outcome, whole.outcome);
    let twice = shards.merge(&sum("1/3", 1)).unwrap_err().to_string();
    assert!(twice.contains("shard 1/3 is there twice"), "{twice}");
    let mut other = sum("0/3", 1);
    other.setup.load.keys += 1;
    assert!(sum("1/3", 1).merge(&other).unwrap_err().to_string().contains("another setup"));
    assert!(sum("1/4", 1).merge(&sum("0/3", 1)).is_err());
}

#[test]
fn a_stopped_sweep_is_reported_as_incomplete() {
    let seeds = Seeds { seed: 0, runs: 1_000, shard: Shard::WHOLE };
    let (outcome, _, is_complete) =
        Simulation::usual().sweep(seeds, Refine::Off, two(), &|done| done < 3).unwrap();
    assert!(!is_complete && (3..=4).contains(&outcome.runs), "{}", outcome.runs);
}

const BUSY: &str =
    "clients = 20\nkeys = 5\nduration-ms = 20000\nthink = { exponential = { rate = 0.1 } }
mix = { get = 60, put = 15, blind = 10, update = 10, delete = 5 }";

/// With R + W > N, strict quorums and no failures every read is regular, at any time after a write.
#[test]
fn overlapping_quorums_are_never_stale_without_failures() {
    for (n, r, w, repair) in [
        (4, 2, 3, "off"),
        (3, 2, 2, "async"),
        (3, 2, 2, "blocking"),
        (3, 1, 3, "blocking"),
        (3, 3, 1, "off"),
        (5, 3, 3, "async"),
        (1, 1, 1, "async"),
    ] {
        let quorums = format!("n = {n}\nr = {r}\nw = {w}\nquorum = \"strict\"");
        let cluster = format!("{quorums}\nread-repair = \"{repair}\"");
        let load = BUSY.replace("20000", sample("4000", "20000"));
        let outcome = all(&calm(&cluster, &load, ""), 1);
        // Without blocking read repair, `monotonic-reads` may fail (museum bug C3): one get returns
        // the value of a concurrent put, and the next get misses it.
        let mut violated = outcome
            .violations
            .keys()
            .filter(|property| **property != Property::MonotonicReads || repair == "blocking");
        assert_eq!(violated.next(), None, "{cluster}");
        assert_eq!(outcome.staleness.stale.iter().sum::<u64>(), 0);
        assert!(outcome.staleness.gets.iter().sum::<u64>() > sample(2_000, 10_000));
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn quorums_that_do_not_overlap_are_sometimes_stale() {
    for (n, r, w) in [(4, 1, 1), (4, 1, 2), (4, 2, 1), (3, 1, 1), (5, 2, 2)] {
        let cluster = format!("n = {n}\nr = {r}\nw = {w}\nquorum = \"strict\"");
        let outcome = all(&calm(&cluster, &BUSY.replace("20000", "4000"), ""), 1);
        assert_eq!(violations(&outcome, Property::Regular), 1, "{cluster}");
    }
}

/// Computes the probability that a read `t` ms after a put's acknowledgement is consistent, and
/// compares three methods: the simulator, the PBS model, and (for R=W=1) a formula. All
/// coordinators are owners.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_simulator_and_pbs_agree_on_how_stale_reads_are() {
    let times = [0.0, 1.0, 2.0, 5.0, 10.0, 20.0, 50.0];
    for &(r, w) in sample(&[(1, 1)][..], &[(1, 1), (1, 2)]) {
        let quorums = format!("n = 3\nr = {r}\nw = {w}\nquorum = \"strict\"");
        let cluster = format!("{quorums}\nread-repair = \"off\"\nanti-entropy = \"off\"");
        let load = "clients = 50\nkeys = 100000\ncontact = \"owner\"\nduration-ms = 20000
think = { constant = 1 }\nprobes-ms = [0, 1, 2, 5, 10, 20, 50]";
        let network = "[network]\nlatency = \"exponential:0.1:1\"";
        let probes = all(&calm(&cluster, load, network), sample(1, 3)).probes;
        let legs =
            Legs::of(Delay::Exponential { rate: 0.1 }, Delay::Exponential { rate: 1.0 }).unwrap();
        let (legs, quorum) = (legs.with_local_coordinators(), Quorum::new(3, r, w).unwrap());
        let study = Study::new(legs, quorum, times.into(), 1 << 20, 0).unwrap();
        let pbs = study.run(two(), &|_| true).unwrap();
        assert_eq!(probes.len(), times.len());
        for (probe, (t, pbs)) in probes.iter().zip(pbs.consistent()) {
            assert_eq!(probe.after_ms, t);
            let (p, n) = (probe.fresh as f64 / probe.gets as f64, probe.gets as f64);
            // Allow an error of four standard deviations, because the test makes 14 comparisons.
            // The seed is fixed, so the result does not vary.
            let most = 4.0 * (pbs.p * (1.0 - pbs.p) / n).sqrt() + (pbs.high - pbs.low);
            assert!(n > sample(3_000.0, 10_000.0));
            assert!((p - pbs.p).abs() <= most, "R={r} W={w} t={t}: {p} {pbs:?}");
            if (r, w) == (1, 1) {
                // With R=1, a get reads only its coordinator's copy. In one case of three, the same
                // node coordinated the put, so the copy is fresh. Otherwise the copy is fresh only
                // if the write has reached that node within `t` ms.
                let exact = 1.0 - 2.0 / 3.0 * (-0.1 * t).exp();
                assert!((p - exact).abs() <= most, "t={t}: {p} {exact}");
            }
        }
    }
}

/// Checks that the simulator can detect a violation of each property that must hold. Each case has
/// a property, and a setup that should violate it.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn each_property_can_be_violated() {
    let lost = usual(|setup| setup.cluster.w = 1);
    let apart = usual(|setup| {
        setup.cluster.handoff = false;
        setup.cluster.anti_entropy = false;
    });
    let busy = BUSY.replace("duration-ms = 20000", "duration-ms = 2000");
    let clocks = "n = 3\nr = 2\nw = 2\nversioning = \"vector-clock\"";
    let truncated = "n = 3\nr = 1\nw = 1\nversioning = \"vector-clock\"\nclock-limit = 1";
    let cases: [(Property, u64, &str, &Simulation); 5] = [
        (Property::NoLostWrite, 500, "W = 1, and a disk is lost", &lost),
        (Property::NoResurrection, 500, "a late copy outlives what replaced it", &lost),
        (Property::Converges, 0, "nothing brings replicas together", &apart),
        (
            Property::NoLostWrite,
            0,
            "plain vector clocks, without any fault",
            &calm(clocks, &busy, ""),
        ),
        (
            Property::NoFalseConcurrency,
            0,
            "truncated vector clocks, without any fault",
            &calm(truncated, &busy, ""),
        ),
    ];
    for (property, last_seed, why, setup) in cases {
        let violation =
            (0..=last_seed).find_map(|seed| setup.run(seed).unwrap().violations.remove(&property));
        assert!(violation.is_some_and(|v| v.times >= v.runs && !v.what.is_empty()), "{why}");
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_failing_run_is_shrunk_to_a_smaller_one_that_fails_alike() {
    let setup = usual(|setup| {
        setup.cluster.w = 1;
        setup.load.duration_ms = sample(3_000, 8_000);
        let crashes = setup.faults.crashes.as_mut().unwrap();
        (crashes.erase, crashes.every_ms) = (1.0, 2_000.0);
    });
    let loses = |seed: &u64| violations(&setup.run(*seed).unwrap(), Property::NoLostWrite) > 0;
    let seed = (0..150).find(loses).expect("W = 1 loses a write");
    let shrink =
        |setup: &Simulation, seed| setup.shrink(seed, Property::NoLostWrite, &|| true).unwrap();
    let (smaller, found) = shrink(&setup, seed).unwrap();
    // The shrunk setup stays the same when it is written and read again.
    let text = toml::to_string(&smaller).unwrap();
    assert_eq!(toml::from_str::<Simulation>(&text).unwrap(), smaller);
    let (before, after) = (setup.run(seed).unwrap(), smaller.run(found).unwrap());
    assert!(after.violations.contains_key(&Property::NoLostWrite));
    assert!(after.requests * 2 < before.requests, "{} of {}", after.requests, before.requests);
    assert!(smaller.faults.events.len() <= 2 && smaller.faults.crashes.is_none(), "{text}");
    assert_eq!(shrink(&Simulation::usual(), 0), None);
}

#[test]
fn invalid_setups_are_refused() {
    let refused = |change: fn(&mut Simulation)| {
        let mut setup = Simulation::usual();
        change(&mut setup);
        let error = setup.check().and_then(|()| setup.run(0).map(drop)).unwrap_err();
        format!("{error:#}")
    };
    type Spoil = fn(&mut Simulation);
    let cases: [(Spoil, &str); 8] = [
        (|s| s.nodes = 0, "nodes is 0; use 1 to 1024"),
        (|s| s.nodes = 2, "n is 3 but nodes is 2"),
        (|s| s.cluster.r = 4, "r is 4 but n is 3"),
        (|s| s.network.loss = 1.5, "network.loss is 1.5; use 0 to 1"),
        (|s| s.load.keys = 0, "load.keys is 0"),
        (|s| s.load.mix.get = f64::NAN, "load.mix has no valid weights"),
        (|s| s.load.rate = Some(-1.0), "load.rate is -1"),
        (
            |s| s.network.latency = dynamo_simulator::Latency::Legs("lnkd".into()),
            "\"lnkd\" is unknown; use lnkd-ssd",
        ),
    ];
    for (change, complaint) in cases {
        let error = refused(change);
        assert!(error.contains(complaint), "{error}");
    }
}

#[test]
fn the_operator_founds_the_cluster_again_only_after_the_loss_of_all_disks() {
    let founded_again = |lost: u32| {
        let mut text = "nodes = 2\ncluster = { n = 2, r = 1, w = 2 }\n".to_owned();
        for node in 0..lost {
            text += &format!("[[faults.events]]\nat-ms = 500\nfor-ms = 500\nerase = {node}\n");
        }
        let outcome = toml::from_str::<Simulation>(&text).unwrap().run(0).unwrap();
        assert_eq!(violations(&outcome, Property::Converges), 0, "{outcome:?}");
        outcome.counts.get("founded-again").copied()
    };
    assert_eq!([founded_again(1), founded_again(2)], [None, Some(1)]);
}
