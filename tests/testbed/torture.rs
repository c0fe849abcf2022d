//! Tests that a cluster loses no acknowledged write when messages are lost, nodes crash and a disk
//! fails. Also tests that this check can detect a loss.
#![cfg(feature = "verify")]

use dynamo_protocol::settings::ReadRepair;
use dynamo_testbed::torture::plan::Options;
use dynamo_testbed::torture::{Report, run};
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// The maximum duration of the client load, when a test is retried with a longer load.
const LONGEST: Duration = Duration::from_secs(60);

const BINARY: &str = env!("CARGO_BIN_EXE_dynamo");

/// Runs one fault-injection test with real nodes. A slow disk can delay the nodes' starts, so that
/// the client load ends too early. The function then retries with a longer load.
fn torture(seed: u64, change: impl Fn(&mut Options)) -> Report {
    let mut more = Duration::ZERO;
    loop {
        let folder = tempfile::tempdir().unwrap();
        let mut options = Options::new(BINARY.into(), folder.path().into(), seed);
        options.load = Duration::from_secs(9);
        change(&mut options);
        options.load += more;
        match run(&options, false, &AtomicBool::new(false), &|line| println!("{line}")) {
            Err(error) if error.to_string().contains("load for longer") && more < LONGEST => {
                more += Duration::from_secs(20);
            }
            done => return done.unwrap(),
        }
    }
}

#[test]
fn five_nodes_two_kills_and_a_lost_disk_lose_no_acknowledged_write() {
    let report = torture(20_071_014, |_| {});
    println!("at rest {:?} ms after load and faults: {report:?}", report.rest_after_ms);
    assert!(report.wrongs.is_empty(), "{:?}", report.wrongs);
    assert_eq!(report.unrest, None, "hints are left, or copies differ");
    assert!(report.rest_after_ms.is_some());
    assert!(report.differing.is_empty(), "{:?}", report.differing);
    assert!(report.is_good());
    // All kinds of faults must have occurred.
    assert_eq!(report.outages.len(), 2);
    assert_eq!(report.outages.iter().filter(|outage| outage.contains("erased")).count(), 1);
    assert_eq!((report.reads, report.unread), (5 * 20, 0));
    assert!(report.acknowledged > 50, "only {} writes", report.acknowledged);
    for name in [
        "faults-lost",
        "faults-duplicated",
        "faults-held-back",
        "suspects",
        "kept-hints",
        "released-hints",
        "exchanged",
        "refilled",
    ] {
        assert!(report.counters.get(name).is_some_and(|count| *count > 0), "{name}: {report:?}");
    }
}

#[test]
fn without_handoff_anti_entropy_and_read_repair_the_copies_do_not_agree() {
    let report = torture(20_071_015, |options| {
        // The copies differ only if a node misses a write while it is down, and an outage lasts a
        // fixed share of the load. With this load it lasts three seconds, which is longer than the
        // clients stall on a busy machine.
        options.load = Duration::from_secs(20);
        // Use many keys. With only a few, later puts could overwrite every write that a node has
        // missed, and the copies would agree without any repair.
        options.keys = 1_000;
        options.cluster.handoff = false;
        options.cluster.anti_entropy = false;
        options.cluster.read_repair = ReadRepair::Off;
        // Wait only briefly for convergence, because the cluster cannot converge with all repair
        // turned off.
        options.settle = Duration::from_secs(3);
    });
    let unrest = report.unrest.as_ref().expect("the copies differ");
    println!("left: {unrest}");
    assert!(unrest.hints > 0 && !unrest.ranges.is_empty(), "{unrest:?}");
    assert!(!report.is_good());
}

#[test]
fn an_interrupted_run_prints_its_results_and_leaves_no_process() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let mut torture = Command::new(BINARY)
        .args(["torture", "--seconds", "600", "--seed", "1", "--json", "--data"])
        .arg(&data)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut said = BufReader::new(torture.stderr.take().unwrap()).lines();
    assert!(said.next().unwrap().unwrap().contains("5 nodes are up, seed 1"));
    let id = torture.id().to_string();
    assert!(Command::new("kill").args(["-INT", &id]).status().unwrap().success());
    let output = torture.wait_with_output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("\"seed\":1") && text.contains("\"interrupted\":true"), "{text}");
    assert_eq!(output.status.code(), Some(2), "{text}");
    for node in 0..5 {
        let log = std::fs::read_to_string(data.join(format!("n{node}.log"))).unwrap();
        assert!(log.contains("makes faults on purpose"), "{log}");
        assert!(log.contains(&format!("n{node} stops")), "it has ended in order: {log}");
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_cluster_that_keeps_changing_loses_no_acknowledged_write() {
    let words = "torture --changes --seconds 20 --loss 0.02 --seed 3 --json";
    let output = Command::new(BINARY).args(words.split(' ')).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(report["outages"].to_string().contains("admin "), "{report}");
    let steps = &report["journals"]["refinement"];
    assert!(steps["followed"].as_u64() > Some(0) && steps["deviated"] == 0, "{steps}");
    assert_eq!(steps["outside"], serde_json::json!({}));
    assert!(report["acknowledged"].as_u64() > Some(0) && report["reads"].as_u64() >= Some(3 * 20));
}
