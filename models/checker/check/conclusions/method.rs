//! Says in one sentence how a check has reached its verdicts.

use crate::check::{Finding, Method, Report};
use crate::cluster_model::numbers::{counted, grouped};
use std::collections::BTreeSet;

/// Returns a sentence on the number of states and the kinds of search, such as `Searched 385
/// states: an abstraction of the runs.`
pub fn method_line(report: &Report) -> String {
    let methods = methods_of_verdicts_without_run(report);
    // Name each kind of search that was used. Add its number of verdicts, unless it gave them all.
    let mut clauses = Vec::new();
    for (method, words) in [
        (Some(Method::Exhaustive), "every run"),
        (Some(Method::Bounded), "every run within the delays"),
        (Some(Method::Abstraction), "an abstraction of the runs"),
        (None, "some runs"),
    ] {
        let count = methods.iter().filter(|used| **used == method).count();
        if count == 0 {
            // No verdict comes from this kind of search.
            continue;
        }
        if count == methods.len() {
            clauses.push(words.to_string());
        } else {
            clauses.push(format!("{words} for {}", counted(count, "verdict")));
        }
    }
    let states = report.unique();
    let unit = if states == 1 { "state" } else { "states" };
    let colon = if clauses.is_empty() { "" } else { ": " };
    let mut text = format!("Searched {} {unit}{colon}{}.", grouped(states), clauses.join(", "));

    // The check can also show that an outcome never happens by checking a property that rules the
    // outcome out. Name each such property once.
    let ruling_properties = report.outcomes().iter().filter_map(Finding::lemma);
    for property in BTreeSet::from_iter(ruling_properties) {
        text += &format!(" A \"never\" follows from {property}, which holds.");
    }
    text
}

/// Returns the kind of search behind each verdict on a property or an outcome for which no run was
/// found. The entry for an inconclusive verdict is `None`. Verdicts with a run are left out,
/// because the run is their evidence, whichever search found it.
fn methods_of_verdicts_without_run(report: &Report) -> Vec<Option<Method>> {
    let findings = report.properties().iter().chain(report.outcomes());
    findings.filter(|finding| finding.trace.is_none()).map(Finding::method).collect()
}
