//! Replays the model checker's traces in the simulator and on real processes. Also tests that a
//! replay detects bugs.

#![cfg(feature = "verify")]

use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::Scenario;
use dynamo_models::trace::json::CORE_VERSION;
use dynamo_models::trace::{Trace, TraceFile, replay_on_core};
use dynamo_protocol::ids::NodeId;
use dynamo_testbed::replay::stage::follow;
use dynamo_testbed::replay::udp::UdpCluster;
use dynamo_testbed::replay::{Venue, replay};
use dynamo_udp::disk::Sabotage;
use std::path::Path;
use std::process::Command;

const BINARY: &str = env!("CARGO_BIN_EXE_dynamo");

fn everywhere(trace: &Trace, name: &str) {
    for venue in [Venue::Model, Venue::Sim, Venue::Udp] {
        let mut steps = 0;
        let result = replay(trace, venue, Path::new(BINARY), &mut |step| steps = step);
        result.unwrap_or_else(|error| panic!("{name} on {}: {error:#}", venue.name()));
        assert_eq!(steps, trace.steps.len());
    }
}

/// Replays every trace in `tests/traces/` on the core, in the simulator and on real nodes. To add a
/// trace, run `dynamo trace SCENARIO --save tests/traces/NAME.json`.
#[test]
fn saved_traces_are_the_same_everywhere() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/traces");
    let mut count = 0;
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let file = TraceFile::from_json(&std::fs::read_to_string(&path).unwrap()).unwrap();
        let name = path.display().to_string();
        let trace = replay_on_core(&file).unwrap_or_else(|error| panic!("{name}: {error}"));
        everywhere(&trace, &name);
        count += 1;
    }
    assert!(count >= 4, "{count}");
}

#[test]
fn random_runs_are_the_same_everywhere() {
    for (folder, name) in [
        ("disks", "restored-replica"),
        ("disks", "one-durable-w2"),
        ("disks", "unnoticed-twice"),
        ("hints", "full-disk-hint"),
        ("hints", "sloppy-322-crash"),
        ("membership", "join-disk-lost-at-the-end"),
        ("deletes", "reap-partition"),
        ("forwarding", "forward-duplicate-disk"),
    ] {
        let path = format!("{}/models/scenarios/{folder}/{name}.toml", env!("CARGO_MANIFEST_DIR"));
        let model = ClusterModel::new(&Scenario::load(path).unwrap()).unwrap();
        let mut random = 1_usize;
        let trace = Trace::random(&model, 40, |count| {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (random >> 33) % count
        });
        everywhere(&trace, name);
    }
}

/// Injects a disk bug into a real node. The replay must report a difference at the step where the
/// bug takes effect.
#[test]
fn planted_mistakes_are_found_at_their_step() {
    let scenario = "format = 1\ntitle = 'Two puts, then a crash'\n[cluster]\nnodes = 2\nn = 2\nr = 1\nw = 2\n\
                    read-repair = 'off'\nanti-entropy = 'off'\n[[client]]\nsteps = ['put k@0', 'put k@0']\n\
                    [faults]\ncrashes = 1\n[expect]\nno-lost-write = 'holds'\n";
    let model = ClusterModel::new(&Scenario::parse(scenario, "text").unwrap()).unwrap();
    let mut trace = Trace::new(&model, None, &[]);
    for text in [
        "c0 asks n0: put",
        "n0 -> n1 replicate",
        "n1 -> n0 replicated",
        "c0 asks n0: put",
        "n0 -> n1 replicate",
        "FAULT n1 crashes",
    ] {
        let mut actions = model.actions(trace.last()).into_iter();
        trace.push(actions.find(|action| action.to_string().starts_with(text)).expect(text));
    }
    for (mistake, found_at) in [
        (None, None),
        // Each of the three bugs must show at a certain step: n1's first merge, n1's second merge,
        // and n1's crash. The crash reveals that a write was not yet on disk.
        (Some(Sabotage::ForgetObject), Some("step 2, ")),
        (Some(Sabotage::SkipMerge), Some("step 5, ")),
        (Some(Sabotage::LateCommit), Some("step 6, ")),
    ] {
        let mut cluster = UdpCluster::new(&trace, Path::new(BINARY)).unwrap();
        if let Some(mistake) = mistake {
            cluster = cluster.with_sabotage(NodeId(1), mistake);
        }
        let result = follow(&trace, &mut cluster, &mut |_| {});
        let said = result.err().map(|error| format!("{error:#}"));
        let is_found = match (&said, found_at) {
            (Some(said), Some(step)) => said.starts_with(step) && said.contains("state of n1"),
            (said, found_at) => said.is_none() && found_at.is_none(),
        };
        assert!(is_found, "{mistake:?}: {said:?}");
    }
}

#[test]
fn a_changed_trace_is_refused_with_its_step() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/traces/two-disks-lost.json");
    let mut file = TraceFile::from_json(&std::fs::read_to_string(path).unwrap()).unwrap();
    file.core_version = CORE_VERSION.into();
    let digest = file.steps[1].digests.values_mut().next().unwrap();
    *digest = "00".repeat(32);
    let changed = Path::new(env!("CARGO_TARGET_TMPDIR")).join("changed.json");
    std::fs::write(&changed, file.to_json()).unwrap();
    let run = |path: &Path| Command::new(BINARY).arg("replay").arg(path).output().unwrap();
    let output = run(&changed);
    assert_eq!(output.status.code(), Some(1));
    let said = String::from_utf8(output.stdout).unwrap();
    assert!(said.contains("differs: step 2: n0 has the digest"), "{said}");
    std::fs::write(&changed, "{}").unwrap();
    assert_eq!(run(&changed).status.code(), Some(64));
    // A trace file in an older format must be refused. The replay must not report it as a
    // difference in behaviour.
    file.format = 1;
    std::fs::write(&changed, file.to_json()).unwrap();
    let output = run(&changed);
    assert_eq!(output.status.code(), Some(64));
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(said.contains("has a trace of format 1"), "{said}");
}

/// Digests in trace format 2 omit a part of each node's state, so a replay does not compare them.
#[test]
fn an_old_trace_replays_and_says_that_its_digests_were_not_compared() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/traces/old-numbering.json");
    for verb in ["replay --on model", "trace"] {
        let output = Command::new(BINARY).args(verb.split(' ')).arg(&path).output().unwrap();
        assert_eq!(output.status.code(), Some(0), "{verb}: {output:?}");
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(said.contains("digests were not compared"), "{verb}: {said}");
    }
}

#[test]
fn an_old_trace_that_is_saved_over_itself_still_replays() {
    let old = include_str!("../../models/tests/traces/golden/format-2-cut-off.json");
    let file = tempfile::NamedTempFile::with_suffix(".json").unwrap();
    std::fs::write(&file, old).unwrap();
    let path = file.path().to_str().unwrap();
    let output = Command::new(BINARY).args(["trace", path, "--save", path]).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let again = Command::new(BINARY).args(["trace", path]).output().unwrap();
    assert_eq!((again.status.code(), again.stdout), (Some(0), output.stdout));
}

/// This trace from release 0.1.0 shows a split cluster. The current protocol core heals that split,
/// so the trace can no longer be replayed.
#[test]
fn a_trace_of_another_version_shows_its_steps_and_is_inconclusive() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/testbed/trace-of-0.1.0.json");
    let file = TraceFile::from_json(&std::fs::read_to_string(&path).unwrap()).unwrap();
    for verb in ["replay", "replay --json", "trace", "trace --from 1", "explore --port 0"] {
        let output = Command::new(BINARY).args(verb.split(' ')).arg(&path).output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{verb}: {output:?}");
        let printed = String::from_utf8(output.stdout).unwrap();
        for (number, step) in (1..).zip(&file.steps) {
            assert!(printed.contains(&format!("{number}  {}", step.text)), "{verb}: {printed}");
        }
        let said = printed + &String::from_utf8(output.stderr).unwrap();
        assert!(said.contains("another version (0.1.0)"), "{verb}: {said}");
    }
}

#[test]
fn a_trace_that_differs_outweighs_one_of_another_version() {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let text = std::fs::read_to_string(tests.join("traces/two-disks-lost.json")).unwrap();
    let mut file = TraceFile::from_json(&text).unwrap();
    file.core_version = CORE_VERSION.into();
    file.steps.swap(0, 1);
    let changed = tempfile::NamedTempFile::with_suffix(".json").unwrap();
    std::fs::write(&changed, file.to_json()).unwrap();
    let mut replay = Command::new(BINARY);
    replay.args(["replay", "--on", "model"]).arg(tests.join("testbed/trace-of-0.1.0.json"));
    let output = replay.arg(changed.path()).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    // The summary counts 0 traces as equal, 1 as differing, 0 as unsupported, and 1 as of another
    // version.
    let said = String::from_utf8(output.stdout).unwrap();
    assert!(said.replace(' ', "").contains("┆0┆1┆0┆1┆"), "{said}");
}

#[test]
fn a_run_that_a_replay_cannot_follow_is_unsupported_and_does_not_differ() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("run.json").display().to_string();
    let dynamo = |arguments: &[&str]| {
        let output = Command::new(BINARY).args(arguments).output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    for (scenario, venue, reason) in [
        ("grace-period-missed", "sim", "nothing expires"),
        ("hint-small-batches", "sim", "other sizes"),
        ("reap-unnoticed", "udp", "refuses a backup"),
        ("G2", "udp", "rebuilds its Merkle trees"),
    ] {
        dynamo(&["trace", scenario, "--save", &file]);
        let (code, said) = dynamo(&["replay", &file, &file, "--on", venue]);
        assert!(code == Some(1) && said.contains(reason), "{said}");
        assert!(said.contains("  unsupported: ") && !said.contains("differs"), "{said}");
        // The summary table must count 0 traces as `equal`, 0 as `differ` and 2 as `unsupported`.
        assert!(said.replace(' ', "").contains("┆0┆0┆2┆"), "{said}");
        let (_, said) = dynamo(&["replay", &file, "--on", venue, "--json"]);
        let result = &serde_json::from_str::<serde_json::Value>(&said).unwrap()["results"][0];
        assert!(result["equal"] == false && result["difference"].is_string(), "{said}");
        assert!(result["unsupported"].as_str().is_some_and(|why| why.contains(reason)), "{said}");
    }
}
