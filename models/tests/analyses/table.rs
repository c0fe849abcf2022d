//! The table of known theorems, `models/checker/guarantees/theorems.jsonl`, and the report that shows it.
//!
//! ```text
//! cargo test --test models table::measure -- --ignored    searches every row again and writes the table
//! UPDATE=1 cargo test --test models table::               writes the tables of reports/theorems.md
//! ```

use dynamo_models::analyses::promises::table::{Cell, Record, Row, Violation, row, rows};
use dynamo_models::analyses::theorems::{Broken, Configuration, Effort, Gets, PROPERTIES, Theorem};
use dynamo_models::scenario::{Fault, FaultCounts, Property, Quorum, Settings, Switch};
use dynamo_models::search::Limits;
use std::fs;
use std::iter::repeat_n;

const TABLE: &str = concat!(models!(), "/checker/guarantees/theorems.jsonl");
const REPORT: &str = concat!(models!(), "/../reports/theorems.md");

/// Runs the searches for `configuration` again, and returns the resulting table row.
fn searched(configuration: &Configuration) -> Record {
    let effort =
        Effort { most: 1, gets: Gets::Two, reductions: Switch::On, limits: Limits::default() };
    let found = configuration.theorems(&effort, &mut |_| true).unwrap();
    assert!(found.is_complete(), "{configuration}");
    let violation = |way: &Broken| Violation {
        faults: way.faults().iter().flat_map(|(it, times)| repeat_n(it, times.into())).collect(),
        steps: way.counterexample.steps.len(),
    };
    let cell = |theorem: &Theorem| Cell {
        property: theorem.property,
        broken_by: theorem.ways.iter().map(violation).collect(),
        is_example: theorem.is_example,
    };
    let cells = found.theorems.iter().map(cell).collect();
    let seconds = (found.seconds * 10.0).round() / 10.0;
    Record { configuration: found.configuration, states: found.states, seconds, cells }
}

fn line(record: &Record) -> String {
    serde_json::to_string(record).unwrap() + "\n"
}

#[test]
#[ignore = "takes minutes, and writes the table"]
fn measure() {
    let lines: String = rows().iter().map(|row| line(&searched(&row.configuration))).collect();
    fs::write(TABLE, lines).unwrap();
}

#[test]
fn the_table_says_what_a_search_finds() {
    assert_eq!(rows().len(), 84);
    assert_eq!(
        fs::read_to_string(TABLE).unwrap().lines().count(),
        84,
        "`measure` writes this file"
    );
    for name in ["211-strict-off", "212-strict-off", "311-strict-off", "111-sloppy-off"] {
        let known = row(&name.parse().unwrap()).unwrap();
        let found = Record { seconds: known.record.seconds, ..searched(&known.configuration) };
        assert_eq!(line(&found), line(&known.record));
    }
}

#[test]
fn a_row_with_a_mistake_is_refused() {
    let good = line(&row(&"311-strict-off".parse().unwrap()).unwrap().record);
    assert!(Row::parse(&good).is_ok());
    for (old, new) in [
        ("311-strict", "311-firm"),
        ("disk-loss", "disk-lost"),
        ("regular", "linearizable"),
        ("\"steps\"", "\"is-new\":true,\"steps\""),
        ("}]}", "}]"),
    ] {
        assert!(Row::parse(&good.replace(old, new)).is_err(), "{new}");
    }
}

/// Formats a cell of the table as `holds`, or as a list of violations. For example, `t:7 p:10`
/// means that a premature timeout violates the property in 7 steps, and a partition in 10.
fn cell_text(cell: &Cell) -> String {
    let violation = |it: &Violation| {
        let letters: String = it.faults.iter().map(|fault| fault.words().letter).collect();
        format!("{}:{}", if letters.is_empty() { "0" } else { &letters }, it.steps)
    };
    let words: Vec<String> = cell.broken_by.iter().map(violation).collect();
    match (words.is_empty(), cell.is_example) {
        (true, _) => "holds".into(),
        (false, true) => words.join(" ") + " …",
        (false, false) => words.join(" "),
    }
}

/// The rows of one section of the report, as Markdown.
fn markdown(section: usize) -> String {
    let section_of = |row: &Row| match (row.configuration.n, row.configuration.quorum) {
        (3, Quorum::Strict) => 0,
        (3, Quorum::Sloppy) => 1,
        _ => 2,
    };
    let names = PROPERTIES.map(Property::name).join(" | ");
    let rule = "|---".repeat(PROPERTIES.len() + 1);
    let mut text = format!("| configuration | {names} | states | seconds |\n{rule}|---:|---:|");
    for row in rows().iter().filter(|row| section_of(row) == section) {
        let Record { configuration, states, seconds, cells } = &row.record;
        let cells = cells.iter().map(cell_text).collect::<Vec<_>>().join(" | ");
        text += &format!("\n| {configuration} | {cells} | {states} | {seconds:.1} |");
    }
    text
}

#[test]
fn the_report_shows_the_table() {
    let (report, mut sections) = (fs::read_to_string(REPORT).unwrap(), 0..3);
    let render = |paragraph: &str| {
        if paragraph.starts_with("| configuration |") {
            markdown(sections.next().expect("the report has three such tables"))
        } else {
            paragraph.into()
        }
    };
    let rendered = report.split("\n\n").map(render).collect::<Vec<_>>().join("\n\n");
    assert!(sections.is_empty(), "the report lacks a table");
    if std::env::var_os("UPDATE").is_some() {
        return fs::write(REPORT, rendered).unwrap();
    }
    assert!(report == rendered, "reports/theorems.md is out of date: run this test with UPDATE=1");
}

/// A node prints the guarantees that its settings give. The precomputed table of search results
/// must not refute any of them.
#[test]
fn no_sentence_guarantees_what_was_refuted() {
    for row in rows() {
        let Configuration { n, r, w, quorum, read_repair } = row.configuration;
        let settings = Settings { quorum, read_repair, ..Settings::new(n, r, w) };
        let said = settings.promises(settings.least_nodes().into());
        let (says, name) = (|text: &str| said.contains(text), row.configuration);
        let sets = |property| row.broken_by(property).unwrap();
        let needs_no_fault = |property| sets(property).iter().any(|faults| faults.is_none());
        let loses_disk = |faults: &FaultCounts| faults[Fault::DiskLoss] > 0;

        let is_lost = sets(Property::NoLostWrite).iter().any(loses_disk);
        assert_eq!(says("One lost disk can"), is_lost, "{name}");
        assert_eq!(says("can miss"), needs_no_fault(Property::Regular), "{name}");
        if !says("can miss") && !says("suspected") {
            assert!(sets(Property::Regular).iter().all(loses_disk), "{name}");
        }
        if !says("older value") {
            assert!(!needs_no_fault(Property::MonotonicReads), "{name}");
        }
    }
}
