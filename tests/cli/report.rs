//! Runs `dynamo report` as a user does.
#![cfg(feature = "verify")]

use crate::support::{complaint, dynamo_with};
use dynamo_models::scenario::Scenario;
use std::fs;
use std::path::PathBuf;
use std::process::Output;
use tempfile::TempDir;

/// A temporary folder to which reports are written. It contains two small scenarios, one of which
/// has a refuted property.
struct ReportFolder(TempDir);

impl ReportFolder {
    fn new() -> ReportFolder {
        let reports = ReportFolder(tempfile::tempdir().expect("a folder"));
        fs::create_dir(reports.scenarios()).unwrap();
        for name in ["read-repair-blocking", "read-repair-off"] {
            let from = Scenario::find("models/scenarios", name).unwrap();
            fs::copy(from, reports.scenarios().join(name).with_extension("toml")).unwrap();
        }
        reports
    }

    fn scenarios(&self) -> PathBuf {
        self.0.path().join("scenarios")
    }

    fn report(&self, arguments: &[&str]) -> Output {
        let (out, scenarios) = (self.0.path().join("out"), self.scenarios());
        let folders = ["--out", out.to_str().unwrap(), "--scenarios", scenarios.to_str().unwrap()];
        dynamo_with(&[&["report"], &folders[..], arguments].concat())
    }

    fn written(&self, file: &str) -> String {
        fs::read_to_string(self.0.path().join("out").join(file)).expect("it is written")
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_museum_is_a_table() {
    let reports = ReportFolder::new();
    let kept = reports.0.path().join("kept");
    // With a short timeout, some searches for known bugs do not finish. The report must mark them.
    let report =
        reports.report(&["museum", "--resume", kept.to_str().unwrap(), "--timeout", "100ms"]);
    assert!(matches!(report.status.code(), Some(0 | 2)), "{report:?}");
    let table = reports.written("museum.md");
    assert!(table.contains("| D4  | What comes in takes the place"), "{table}");
    let nowhere = complaint(&dynamo_with(&["report", "--out", "/dev/null/x"]));
    assert!(nowhere.contains("cannot make /dev/null/x"), "{nowhere}");
}

#[test]
fn the_suite_and_its_coverage_are_tables() {
    let reports = ReportFolder::new();
    let report = reports.report(&["suite", "coverage"]);
    assert_eq!(report.status.code(), Some(0), "{report:?}");
    let (suite, coverage) = (reports.written("suite.md"), reports.written("coverage.md"));
    assert!(suite.contains("2 scenarios, 3,638 states."), "{suite}");
    assert!(suite.contains("monotonic-reads (10 actions)"), "{suite}");
    assert!(suite.contains("3 nodes, 1 key, "), "{suite}");
    assert!(coverage.contains("| deliver"), "{coverage}");
    assert!(coverage.contains("never taken in any of them: give-up, "), "{coverage}");
}

#[test]
fn a_limit_never_counts_as_holds() {
    let reports = ReportFolder::new();
    let report = reports.report(&["suite", "coverage", "--max-states", "10"]);
    assert_eq!(report.status.code(), Some(2), "{report:?}");
    let suite = reports.written("suite.md");
    let rows: Vec<&str> = suite.lines().filter(|line| line.starts_with("| read-")).collect();
    assert_eq!(rows.len(), 2, "{suite}");
    for row in rows {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        let (kept, open) = (cells[3], cells[5]);
        assert!(kept.is_empty() && open.starts_with("? "), "{row}");
    }
    for text in [suite, reports.written("coverage.md")] {
        assert!(text.contains("read-repair-off: inconclusive, "), "{text}");
    }
}
