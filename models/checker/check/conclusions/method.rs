//! Says in a few words how a check has reached its verdicts.

use crate::check::{Finding, Method, Report};
use crate::cluster_model::numbers::{counted, grouped};
use std::collections::{BTreeMap, BTreeSet};

/// Returns one sentence for each search method behind the verdicts that have no counterexample or
/// example, such as `Searched 28 states: an abstraction of the runs.`
///
/// The number counts the states of the searches that decided these verdicts. For inconclusive
/// verdicts, it counts the states of all searches. If every verdict has a counterexample or an
/// example, one sentence gives only that total.
pub fn method_line(report: &Report) -> String {
    let findings = report.properties().iter().chain(report.outcomes());
    let without_run = Vec::from_iter(findings.filter(|finding| finding.trace.is_none()));
    let mut sentences = Vec::new();
    for (method, words) in [
        (Some(Method::Exhaustive), "every run"),
        (Some(Method::Bounded), "every run within the delays"),
        (Some(Method::Abstraction), "an abstraction of the runs"),
        (Some(Method::Repeating), "every run, also with background messages that repeat"),
        (None, "some runs"),
    ] {
        let own = Vec::from_iter(without_run.iter().filter(|finding| finding.method == method));
        if own.is_empty() {
            continue;
        }
        // One search can decide several goals, so count each search once.
        let searches = BTreeMap::from_iter(own.iter().flat_map(|finding| finding.deciding.clone()));
        let states = if method.is_some() { searches.values().sum() } else { report.unique() };
        let mut sentence = format!("{}: {words}", searched(states));
        if own.len() < without_run.len() {
            sentence += &format!(" for {}", counted(own.len(), "verdict"));
        }
        sentences.push(sentence + ".");
    }
    if sentences.is_empty() {
        sentences.push(searched(report.unique()) + ".");
    }

    // The check can also show that an outcome never happens by checking a property that rules the
    // outcome out. Name each such property once.
    let ruling_properties = report.outcomes().iter().filter_map(Finding::lemma);
    for property in BTreeSet::from_iter(ruling_properties) {
        sentences.push(format!("A \"never\" follows from {property}, which holds."));
    }
    sentences.join(" ")
}

fn searched(states: u64) -> String {
    format!("Searched {} {}", grouped(states), if states == 1 { "state" } else { "states" })
}
