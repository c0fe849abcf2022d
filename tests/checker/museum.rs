//! Runs `dynamo museum` as a user does.
#![cfg(feature = "verify")]

use crate::support::{complaint, dynamo_with, out};

#[test]
fn a_bug_is_shown_with_its_counterexample() {
    let shown = dynamo_with(&["museum", "d2", "E12"]);
    assert_eq!(shown.status.code(), Some(0), "{}", out(&shown));
    assert!(out(&shown).contains("2 exhibits, 2 as expected"), "{}", out(&shown));
    let told = out(&dynamo_with(&["museum", "D2", "--trace"]));
    assert!(told.contains("UNSAFE hint-release by-key"), "{told}");
    assert!(told.contains("n1 releases k of n0"), "{told}");
    assert!(out(&dynamo_with(&["museum", "E12", "--trace"])).contains("partition"));
}

#[test]
fn the_exhibit_can_be_printed_as_a_scenario() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("d2.toml");
    std::fs::write(&file, out(&dynamo_with(&["museum", "D2", "--print"]))).unwrap();
    let checked = dynamo_with(&["check", file.to_str().unwrap()]);
    assert_eq!(checked.status.code(), Some(0), "{}", out(&checked));
    assert!(out(&checked).contains("no-lost-write is refuted:"), "{}", out(&checked));
}

#[test]
fn what_was_found_is_kept() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("kept.jsonl");
    let arguments = ["museum", "D1", "A1", "--json", "--resume", file.to_str().unwrap()];
    let first = out(&dynamo_with(&arguments));
    assert_eq!(first.matches("\"outcome\":\"as-catalogued\"").count(), 2, "{first}");
    // The second run reuses the saved results, so even the timings in its output are equal.
    assert_eq!(out(&dynamo_with(&arguments)), first);
}

#[test]
fn unknown_bugs_are_refused() {
    let left_out = complaint(&dynamo_with(&["museum", "B10"]));
    let why = "B10 (TTL object resurrected by AAE) is not in the museum: values here do not expire";
    assert!(left_out.contains(why), "{left_out}");
    let unknown = complaint(&dynamo_with(&["museum", "Z1"]));
    assert!(unknown.contains("there is no bug \"Z1\""), "{unknown}");
    let file = "models/museum/d1-hint-forgotten-on-send.toml";
    let belongs = complaint(&dynamo_with(&["check", file]));
    assert!(belongs.contains("it belongs in a file of models/museum/"), "{belongs}");
}

#[test]
fn every_choice_of_a_policy_is_listed() {
    let text = out(&dynamo_with(&["museum", "--policy"]));
    for (decision, choices) in dynamo_protocol::policy::Policy::DECISIONS {
        assert!(
            choices.iter().all(|it| text.contains(&format!("\n{decision} = {it:?}"))),
            "{text}"
        );
    }
}
