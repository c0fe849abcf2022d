//! Says in one sentence how a check has reached its verdicts.

use crate::check::{Method, Report, Status, Verdict};
use crate::cluster_model::numbers::{counted, grouped};
use std::collections::BTreeSet;

/// Returns a sentence on the number of states and the kinds of search, such as `Searched 385
/// states: an abstraction of the runs.`
pub fn method_line(report: &Report) -> String {
    // Only the verdicts without a run depend on a method. For an inconclusive verdict, the method
    // is `None`.
    let properties =
        report.judgements.iter().filter(|one| !matches!(one.verdict, Verdict::Refuted(_)));
    let lines = report.outcomes().iter().filter(|line| line.finding.status != Status::Reached);
    let mut methods = Vec::from_iter(properties.map(|one| report.method(one.property)));
    methods.extend(lines.map(|line| line.search.method()));
    let mut parts = Vec::new();
    for (method, words) in [
        (Some(Method::Exhaustive), "every run"),
        (Some(Method::Bounded), "every run within the delays"),
        (Some(Method::Abstraction), "an abstraction of the runs"),
        (None, "some runs"),
    ] {
        match methods.iter().filter(|other| **other == method).count() {
            0 => {}
            count if count == methods.len() => parts.push(words.to_string()),
            count => parts.push(format!("{words} for {}", counted(count, "verdict"))),
        }
    }
    let unit = if report.unique() == 1 { "state" } else { "states" };
    let colon = if parts.is_empty() { "" } else { ": " };
    let mut text =
        format!("Searched {} {unit}{colon}{}.", grouped(report.unique()), parts.join(", "));
    let lemmas = report.outcomes().iter().filter_map(|line| line.search.report.details.lemma);
    for lemma in BTreeSet::from_iter(lemmas) {
        text += &format!(" A \"never\" follows from {lemma}, which holds.");
    }
    text
}
