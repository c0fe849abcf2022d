//! Runs `dynamo theorems` as a user does.
#![cfg(feature = "verify")]

use crate::support::{dynamo_with, out};
use std::path::Path;
use std::process::Output;

fn theorems(arguments: &[&str]) -> Output {
    dynamo_with(&[&["theorems"], arguments].concat())
}

#[test]
fn results_are_kept_and_not_computed_again() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("known.jsonl");
    let path = file.to_str().unwrap();
    let arguments = ["211-strict-off", "--json", "--resume", path];
    let first = theorems(&arguments);
    assert_eq!(first.status.code(), Some(0));
    let found = out(&first);
    assert!(found.contains("\"property\":\"no-lost-write\",\"verdict\":\"refuted\""), "{found}");
    // The second run reuses the saved results, so even the timings in its output are equal.
    assert_eq!(out(&theorems(&arguments)), found);
    assert_eq!(lines(&file), 1);
    // Cut the file of saved results in the middle of a line. The command must compute that line
    // again, and leave a complete file.
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, &text[..text.len() / 2]).unwrap();
    assert_eq!(theorems(&arguments).status.code(), Some(0));
    assert_eq!(lines(&file), 2);
    let kept = std::fs::read_to_string(&file).unwrap();
    assert_eq!(out(&theorems(&arguments)).trim(), kept.lines().last().unwrap());
    // The saved results are for a different number of faults. The command must search again, and
    // add a line to the file.
    assert_eq!(
        theorems(&["211-strict-off", "--faults", "0", "--resume", path]).status.code(),
        Some(0)
    );
    assert_eq!(lines(&file), 3);
}

fn lines(file: &Path) -> usize {
    let text = std::fs::read_to_string(file).unwrap();
    text.lines().filter(|line| !line.is_empty()).count()
}

#[test]
fn a_limit_is_no_verdict() {
    let limited = theorems(&["322-sloppy-off", "--timeout", "0s"]);
    assert_eq!(limited.status.code(), Some(2));
    let text = out(&limited);
    let row = text.lines().find(|line| line.contains("322-sloppy-off")).expect("a row");
    assert!(row.contains(" ? ") && !row.contains("holds"), "{row}");
}

#[test]
fn counterexamples_are_printed_step_by_step() {
    let told = |arguments: &[&str]| {
        let output = theorems(arguments);
        assert_eq!(output.status.code(), Some(0), "{output:?}");
        out(&output)
    };
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("known.jsonl");
    let kept = ["212-strict-off", "--trace", "converges", "--resume", file.to_str().unwrap()];
    let all = told(&kept);
    // The command prints one counterexample for each minimal set of faults that violates a
    // property.
    let table = told(&["212-strict-off"]);
    assert!(table.contains("d:4 c:6 p:6 l:9"), "{table}");
    for (faults, steps) in [("lost message", 4), ("crash", 6), ("partition", 6), ("lost disk", 9)] {
        let heading = format!("212-strict-off with one {faults} breaks converges\n");
        let (_, story) = all.split_once(&heading).unwrap_or_else(|| panic!("{heading}{all}"));
        let end = story.lines().find(|line| line.ends_with("converges is false."));
        assert_eq!(end, Some(format!("After {steps} actions converges is false.").as_str()));
    }
    assert_eq!(told(&kept), all, "what is kept is run again");
    assert!(all.starts_with("212-strict-off converges: d:4 c:6 p:6 l:9\n\n"), "{all}");
    let none = told(&["212-strict-off", "--trace", "no-lost-write"]);
    assert_eq!(none, "212-strict-off no-lost-write: holds\n\n");
    // The same run also violates `regular`, but only the requested property is reported.
    let shared = told(&["311-strict-off", "--trace", "linearizable"]);
    assert!(shared.contains("After 2 actions linearizable is false."), "{shared}");
    assert!(!shared.contains("regular is false."), "{shared}");
    let limited = theorems(&["322-sloppy-off", "--trace", "regular", "--timeout", "0s"]);
    assert_eq!(limited.status.code(), Some(2));
    assert_eq!(out(&limited), "322-sloppy-off regular: ?\n\n", "nothing was found, nothing holds");
    let wrong = theorems(&["212-strict-off", "--trace", "available-writes"]);
    assert_eq!(wrong.status.code(), Some(64));
    let said = String::from_utf8(wrong.stderr).unwrap();
    assert!(said.contains("the table does not speak of available-writes; it has no-lost-write, "));
}

#[test]
fn the_configuration_can_be_printed_as_a_scenario() {
    let printed = theorems(&["322-sloppy-async", "--faults", "2", "--print"]);
    assert_eq!(printed.status.code(), Some(0));
    let text = out(&printed);
    assert!(text.contains("nodes = 4") && text.contains("total = 2"), "{text}");
    let wrong = theorems(&["322-sloppy"]);
    assert_eq!(wrong.status.code(), Some(64));
    let said = String::from_utf8(wrong.stderr).unwrap();
    assert!(said.contains("write NRW-QUORUM-REPAIR, as in 322-sloppy-async"), "{said}");
}
