//! Tests that an unfinished check reports its partial results: in status lines while it runs, after
//! Ctrl-C, and in each front end.
#![cfg(feature = "verify")]

use crate::support::{command, dynamo_with, file, out};
use dynamo::Limits;
use dynamo_web::{Query, Work, cluster::Clusters};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

/// A full check of this would take days, because `duplicates` rules out the coarse abstraction.
const LARGE: &str = r#"format = 1
cluster = { nodes = 3, n = 2, r = 1, w = 2, partitions = 16, quorum = "strict" }
client = [{ steps = ["put k", "get k"] }, { steps = ["put k", "get k"] }]
faults = { crashes = 3, drops = 3, duplicates = 1, timeouts = 3, down = 1 }
search = { delays = 8 }
expect = { regular = "?", bounded-siblings = "?" }
outcomes = { "c0.1 = stored, c0.2 = none" = "?" }
"#;

const PROVED: &str = "Proved of the model for any size (regular); the code followed it in";

/// Starts `dynamo check` on `LARGE`, and sends Ctrl-C after its second progress report. Returns the
/// progress reports (from standard error) and the standard output.
fn interrupted(name: &str, flags: &[&str]) -> (String, String) {
    let mut command = command("check");
    command.arg(file(name, LARGE)).args(["--threads", "1", "--timeout", "3m"]).args(flags);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut status = String::new();
    for line in BufReader::new(child.stderr.as_mut().unwrap()).lines().map(Result::unwrap) {
        status += &format!("{line}\n");
        if status.matches("verdicts open").count() == 2 {
            break;
        }
    }
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(2), "{status}");
    (status, out(&output))
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_pipe_and_ctrl_c_get_a_short_status_and_a_command_that_ends() {
    let (status, answer) = interrupted("status.toml", &[]);
    assert!(status.split("Ctrl-C").all(|block| block.matches('\n').count() <= 3), "{status}");
    assert!(
        status.contains(" placements\n") && status.contains("--threads 1 --quick\n"),
        "{status}"
    );
    assert!(answer.contains("--threads 1 --quick\n"), "{answer}");
    assert_eq!(answer.matches(PROVED).count(), 1, "{answer}");
}

/// Returns a command that checks a variant of `LARGE`. The check soon refutes `linearizable`, which
/// the scenario expects to hold. The other verdicts would take days.
fn failing(name: &str) -> Command {
    let text =
        LARGE.replace("regular = \"?\"", "linearizable = \"holds\"").replace("w = 2", "w = 1");
    let mut command = command("check --threads 1 --timeout 3m");
    command.arg(file(name, &text));
    command
}

#[test]
fn a_long_check_explains_an_unexpected_verdict_while_it_runs() {
    let child = failing("status-failing.toml").stdout(Stdio::null()).stderr(Stdio::piped()).spawn();
    let mut child = crate::support::Running(child.unwrap());
    let mut lines = BufReader::new(child.0.stderr.take().unwrap()).lines().map(Result::unwrap);
    for words in ["linearizable: refuted", "NOT AS EXPECTED", "dynamo trace", "dynamo explore"] {
        assert!(lines.any(|line| line.contains(words)), "{words}");
    }
}

#[test]
fn fail_fast_stops_a_long_check() {
    let text = failing("status-fast-text.toml")
        .arg("--fail-fast")
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let output = failing("status-fast.toml").args(["--fail-fast", "--json"]).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((output.status.code(), &report["limited-by"]), (Some(1), &"an interruption".into()));
    let text = out(&text.wait_with_output().unwrap());
    assert!(text.contains("refuted") && !text.contains("interrupt"), "{text}");
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_status_leaves_json_alone_which_has_the_theorem() {
    let (_, json) = interrupted("status-json.toml", &["--json"]);
    let properties = &serde_json::from_str::<Value>(&json).unwrap()["properties"];
    let (siblings, regular) = (&properties[0], &properties[1]);
    assert_eq!(regular["verdict"], "inconclusive");
    assert_eq!(regular["theorem"]["names"][0], "regular");
    assert!(regular["theorem"]["steps"].as_u64() > Some(0) && siblings["theorem"].is_null());
}

#[test]
fn a_summary_a_trace_and_the_page_name_the_theorem() {
    let path = file("status-limited.toml", LARGE);
    let path = path.to_str().unwrap();
    let summary = out(&dynamo_with(&["check", path, "hint", "--max-states", "200"]));
    let trace = dynamo_with(&["trace", path, "--property", "regular", "--max-states", "200"]);
    let limits = Limits { states: Some(200), ..Limits::default() };
    let work = &mut Work { limits, report: &mut |_| true, clusters: &Clusters::default() };
    let page = dynamo_web::answer(&Query::new("verdicts").with("text", LARGE).to_string(), work);
    for text in [summary, String::from_utf8(trace.stderr).unwrap(), page] {
        assert!(text.contains(PROVED), "{text}");
    }
}
