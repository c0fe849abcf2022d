//! Checks your own properties and goal. Each is a closure over a [`Snapshot`] of the cluster.
//!
//!     cargo run --release --example property

use dynamo::protocol::message::Answer;
use dynamo::{Check, Report, Scenario, Snapshot};
use std::error::Error;

const SCENARIO: &str = r#"
    format = 1
    title = "Two owners and a fallback, and any of them may crash"
    cluster = { nodes = 3, n = 2, r = 1, w = 2, anti-entropy = "off" }
    client = [{ steps = ["put cart@0"] }]
    faults = { crashes = 1 }
    expect = { no-lost-write = "holds" }
"#;

fn is_stored(state: &Snapshot) -> bool {
    state.answers().any(|(_client, answer)| matches!(answer, Answer::Stored { .. }))
}

fn check() -> Result<Report, Box<dyn Error>> {
    let scenario = Scenario::parse(SCENARIO, "property.rs")?;
    let report = Check::new(&scenario)
        .always("a stored put is on two disks", |state| {
            !is_stored(state) || state.copies().chain(state.hints()).count() >= 2
        })
        .always("a stored put is on two owners", |state| {
            !is_stored(state) || state.copies().count() >= 2
        })
        .sometimes("a hint waits in a quiet network", |state| {
            state.hints().any(|hint| hint.values() == ["v1"]) && state.messages().count() == 0
        })
        .run()?;
    Ok(report)
}

fn main() -> Result<(), Box<dyn Error>> {
    let report = check()?;
    println!("{report}");
    for finding in report.findings() {
        finding.trace.iter().for_each(|trace| println!("\n{finding}\n{trace}"));
    }
    Ok(())
}

#[test]
fn a_sloppy_quorum_counts_disks_and_not_owners() {
    use dynamo::Status::{Holds, Reached, Refuted};
    let report = check().unwrap();
    let statuses: Vec<_> = report.findings().map(|finding| finding.status).collect();
    assert_eq!(statuses, [Holds, Holds, Refuted, Reached], "{report}");
}
