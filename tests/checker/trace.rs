//! Runs `dynamo trace` as a user does.

#![cfg(feature = "verify")]

use crate::support::{command, file, finish};
use dynamo_models::scenario::{Mechanism, Scenario};
use std::path::PathBuf;
use std::process::Output;

const SCENARIO: &str = r#"format = 1
title = "Reads of one replica go backwards"
cluster = { nodes = 2, n = 2, r = 1, w = 1, quorum = "strict", read-repair = "off", anti-entropy = "off" }
client = [{ steps = ["put k@0"] }, { steps = ["get k@0", "get k@1"] }]
"#;

fn trace(name: &str, arguments: &[&str]) -> Output {
    command("trace").arg(file(name, SCENARIO)).args(arguments).output().expect("dynamo runs")
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).expect("UTF-8")
}

#[test]
fn every_format_is_printed() {
    let beginnings = [
        ("text", "Reads of one replica go backwards\n"),
        ("json", "{\n  \"format\": 3,"),
        ("mermaid", "sequenceDiagram\n"),
        ("svg", "<svg "),
        ("shiviz", "c0 asks n0: put k=v1 blind\nc0 {\"c0\":1}\n"),
    ];
    for (format, beginning) in beginnings {
        let arguments = ["--property", "monotonic-reads", "--format", format];
        let output = trace(&format!("{format}.toml"), &arguments);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
        assert!(text(&output.stdout).starts_with(beginning), "{}", text(&output.stdout));
    }
}

#[test]
fn without_a_property_the_first_refuted_one_is_shown() {
    let output = trace("first.toml", &[]);
    assert_eq!(output.status.code(), Some(0));
    assert!(
        text(&output.stdout).contains("\nproperty  monotonic-reads: "),
        "{}",
        text(&output.stdout)
    );
}

#[test]
fn what_holds_has_no_counterexample() {
    let output = trace("holds.toml", &["--property", "unique-dots"]);
    assert_eq!(output.status.code(), Some(1));
    let said = "unique-dots: holds, but no key is written twice\n\
                This is within the scenario's bounds, which `dynamo check` lists.\n";
    assert_eq!((text(&output.stdout), text(&output.stderr)), ("", said));
}

#[test]
fn a_limit_never_counts_as_holds() {
    let output = trace("limit.toml", &["--property", "unique-dots", "--max-states", "1"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(text(&output.stderr).starts_with("unique-dots: inconclusive"));
}

#[test]
fn it_writes_to_a_file() {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("trace.svg");
    let name = path.to_str().expect("UTF-8");
    let arguments = ["--property", "regular", "--format", "svg", "--output", name];
    let output = trace("output.toml", &arguments);
    assert_eq!((output.status.code(), text(&output.stdout)), (Some(0), ""));
    assert!(std::fs::read_to_string(path).expect("it was written").ends_with("</svg>\n"));
}

#[test]
fn bad_input_is_refused() {
    for arguments in [["--property", "no-such"], ["--format", "pdf"], ["--output", "/no/where/x"]] {
        let output = trace("bad.toml", &arguments);
        assert_eq!(output.status.code(), Some(64), "{arguments:?}");
        assert!(output.stdout.is_empty() && !output.stderr.is_empty());
    }
    assert_eq!(dynamo("trace no-such.toml").0, Some(64));
}

/// `dynamo trace --from` searches for a violation, starting at a given step of a saved run. This
/// run has W=2, so one lost disk cannot lose a write. The search finds a lost write only if it may
/// inject further faults.
#[test]
fn a_trace_goes_on_from_a_step() {
    let run = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/traces/two-disks-lost.json");
    let from = |arguments: &[&str]| {
        let (code, shown, _) =
            finish(command("trace --property no-lost-write").arg(run).args(arguments));
        (code, shown)
    };
    let (code, _) = from(&["--from", "3", "--faults", "0"]);
    assert_eq!(code, Some(1), "without a further fault nothing is lost");
    let (code, said) = from(&["--from", "3", "--faults", "2"]);
    assert_eq!(code, Some(0));
    assert!(said.contains("no-lost-write is false."), "{said}");
}

/// Runs `dynamo` in a folder outside the repository. Returns its exit code, standard output and
/// standard error.
fn dynamo(words: &str) -> (Option<i32>, String, String) {
    finish(command(words).current_dir(env!("CARGO_TARGET_TMPDIR")))
}

#[test]
fn if_nothing_is_refuted_a_run_that_succeeds_is_shown_saved_and_replayed() {
    let (code, shown, said) = dynamo("trace hint --save life-of-a-hint.json");
    assert_eq!(code, Some(0), "{said}");
    assert!(said.starts_with("no-lost-write: holds\nunique-dots: holds"), "{said}");
    let place = |name: &str| shown.find(&format!("reached: hint-{name}\n")).expect(name);
    assert!(["kept", "delivered", "released"].map(place).is_sorted(), "{shown}");
    assert_eq!(dynamo("trace life-of-a-hint.json").1, shown);
    assert_eq!(dynamo("replay life-of-a-hint.json").0, Some(0));
}

#[test]
fn reaches_picks_the_mechanism() {
    let (code, shown, said) = dynamo("trace hint --reaches hint-kept");
    assert_eq!((code, said.as_str()), (Some(0), ""), "no property was checked");
    assert!(shown.contains("has reached hint-kept.") && !shown.contains("hint-delivered"));
}

#[test]
fn if_no_run_reaches_all_mechanisms_one_of_them_is_shown() {
    let mut scenario = of_suite("hints/hint");
    scenario.reaches = vec![Mechanism::DuplicateRefused, Mechanism::HintKept];
    file("apart.toml", &scenario.to_toml());
    let (code, shown, said) = dynamo("trace apart.toml");
    assert_eq!(code, Some(0), "{said}");
    assert!(said.contains("duplicate-refused: unreachable") && said.contains(" and "), "{said}");
    assert!(shown.contains("has reached hint-kept."), "{shown}");
}

#[test]
fn the_exit_code_says_why_no_run_is_shown() {
    for (words, code, reason) in [
        ("hint --property no-lost-write", 1, "no-lost-write: holds"),
        ("hint --reaches duplicate-refused", 1, "duplicate-refused: unreachable"),
        ("hint --reaches hint-released --max-states 1", 2, "hint-released: inconclusive"),
        ("hint --max-states 1", 2, "no-lost-write: inconclusive"),
        ("hint --reaches reaped", 64, "reap is `off`"),
        ("hint --reaches hint-eaten", 64, "hint-eaten"),
        ("hint --reaches hint-kept --property regular", 64, "cannot be used with"),
        ("run.json --reaches hint-kept", 64, "--reaches needs a scenario"),
    ] {
        let (found, shown, said) = dynamo(&format!("trace {words}"));
        assert_eq!((found, shown.as_str()), (Some(code), ""), "{words}: {said}");
        assert!(said.contains(reason), "{words}: {said}");
    }
}

#[test]
fn a_scenario_with_the_name_of_its_topic_can_be_named() {
    let title = of_suite("forwarding/forwarding").title;
    for name in ["forwarding", "forwarding/forwarding"] {
        let (code, shown, said) = dynamo(&format!("trace {name}"));
        assert_eq!((code, shown.lines().next()), (Some(0), Some(&*title)), "{said}");
    }
    let checked = |name| dynamo(&format!("check {name} --json --max-states 1")).1.lines().count();
    assert_eq!(checked("forwarding/forwarding"), 1);
    assert!(checked("forwarding") > 1, "the topic");
    assert!(dynamo("trace hints").2.contains("name one of them"));
}

fn of_suite(path: &str) -> Scenario {
    let file = format!("{}/models/scenarios/{path}.toml", env!("CARGO_MANIFEST_DIR"));
    Scenario::load(file).expect("a scenario")
}

#[test]
fn a_scenario_of_the_suite_is_printed_as_a_file_that_means_the_same() {
    for path in ["hints/hint", "versions/figure-3", "forwarding/forwarding"] {
        let (_, name) = path.split_once('/').expect("a topic and a name");
        let (code, printed, said) = dynamo(&format!("check {name} --print"));
        assert_eq!(code, Some(0), "{said}");
        assert_eq!(Scenario::parse(&printed, name).expect("a scenario"), of_suite(path));
    }
    for words in ["check --print", "check hints --print", "check hint reap --print"] {
        let (code, printed, _) = dynamo(words);
        assert_eq!((code, printed.as_str()), (Some(64), ""), "{words}");
    }
}

#[test]
fn a_continuation_tries_correct_suspicions_too() {
    assert_eq!(dynamo("trace dead-owner-empty-fallback --save suspicion.json").0, Some(0));
    let (code, said, _) = dynamo("trace suspicion.json --from 1 --property regular");
    assert!(code == Some(0) && said.contains("regular is false."), "{said}");
}
