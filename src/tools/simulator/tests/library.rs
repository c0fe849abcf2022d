//! Tests simulated runs in which the clients send their requests through the real client library.

use crate::{read, safe_runs, sample};
use dynamo_client::Client;
use dynamo_protocol::config::DurabilityMode;
use dynamo_simulator::{Library, MAX_SKEW_MS, Simulation};

fn with_library(name: &str) -> Simulation {
    let mut simulation = read(name);
    simulation.library = Some(Library::default());
    simulation
}

#[test]
fn the_library_loses_no_write_under_faults_changes_and_procedures() {
    for (file, happens) in [
        ("faults.toml", "faults-lost-disks"),
        ("changes.toml", "changes-ended"),
        ("procedures.toml", "wipe-disk"),
    ] {
        let all = safe_runs(&with_library(file), 0..sample(6, 300));
        for name in [happens, "puts-stored", "gets-found", "forwarded-puts"] {
            assert!(all.counts[name] > 0, "{file}: {name}");
        }
    }
}

#[test]
fn a_put_is_applied_at_most_once_whatever_the_clocks_show() {
    let mut simulation = read("library.toml");
    for skew_ms in [0, 5_000, MAX_SKEW_MS] {
        simulation.machines.clock_skew_ms = skew_ms;
        let all = safe_runs(&simulation, 0..sample(100, 1_000));
        for name in ["faults-lost-disks", "puts-for-other-nodes", "messages-for-other-nodes"] {
            assert!(all.counts[name] > 0, "{skew_ms} ms: {name}");
        }
    }
}

/// Each put names the node's *alias*, an id that changes whenever the node may have lost its record
/// of applied puts. With durable writes, the alias survives a restart, so that record alone must
/// stop a repeated put from being applied twice.
#[test]
fn a_node_with_durable_writes_applies_a_put_at_most_once() {
    let mut simulation = read("library.toml");
    simulation.cluster.settings.durability = DurabilityMode::Durable;
    simulation.may_fail.clear();
    // Use many seeds: if a node wrongly kept its alias after losing its disk, only about one run in
    // 70 would show it.
    safe_runs(&simulation, 0..sample(150, 1_000));
}

/// Regression test: with seed 223, a node forwards a put just before it begins to suspect the
/// coordinator. The coordinator is already running again, so the put must get its answer.
#[test]
fn a_put_that_is_forwarded_after_the_last_missed_ping_gets_its_answer() {
    let mut simulation = read("library.toml");
    simulation.machines.clock_skew_ms = 0;
    assert!(safe_runs(&simulation, 223..224).counts["forwarded-puts"] > 0);
}

/// The values are so large that each put needs several datagrams. If the history checker missed
/// such a put, it would report a violation of `unique-dots` when a get returns the value.
#[test]
fn the_history_checker_recognises_a_put_of_several_datagrams() {
    let mut simulation = with_library("faults.toml");
    (simulation.load.value_bytes, simulation.load.duration_ms) = (5_000, 5_000);
    assert!(safe_runs(&simulation, 0..sample(2, 100)).counts["gets-found"] > 0);
}

#[test]
fn a_seed_gives_the_same_run_again() {
    let simulation = with_library("changes.toml");
    assert_eq!(simulation.run(3).unwrap(), simulation.run(3).unwrap());
}

#[test]
fn a_thread_has_real_sockets_again_after_a_run() {
    let mut simulation = with_library("faults.toml");
    simulation.load.duration_ms = 1;
    simulation.run(0).unwrap();
    let node = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    node.set_read_timeout(Some(std::time::Duration::from_secs(60))).unwrap();
    assert_eq!(Client::connect(&[node.local_addr().unwrap()]).unwrap().ping().unwrap(), None);
    node.recv_from(&mut [0; 2048]).expect("the ping has arrived");
}
