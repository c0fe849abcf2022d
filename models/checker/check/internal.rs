//! Items for the other crates of this project. They are not an API, and may change in any version.
//!
//! The file re-exports private items, reads private parts of a `Report`, and sets private options
//! of a `Check`.

use super::{Check, Gap, Report};
use crate::scenario::{Fault, Faults};

pub use super::ahead::Ahead;
pub use super::assumptions::Assumption;
pub use super::conclusions::caption::{Caption, settings_line};
pub use super::conclusions::conclusion::{
    Conclusion, caveats, conclusion_of_line, conclusion_of_list, conclusion_on, placements, remarks,
};
pub use super::conclusions::empty::has_sought_all_witnesses;
pub use super::conclusions::header::Label;
pub use super::conclusions::known::{Known, Theorem};
pub use super::conclusions::method::method_line;
pub use super::finder::Finder;
pub use super::monitor::outcomes_of;
pub use super::planning::lemmas::{needs_stale_read, ruling_out};
pub use super::planning::schedule::schedule;
pub use super::searching::decide::decide_with_searches;
pub use super::searching::summary::Searched;
pub use crate::guarantees::proved::theorems_for;

/// Returns each verdict of `report` with its limits, in the form that every front end shows.
pub fn conclusions(report: &Report) -> Vec<Conclusion> {
    report.conclusions()
}

/// Describes what limits the checked runs: the keys, the clients and the faults. This is
/// [`Report::bounds`] without the number of nodes.
pub fn bounds_of_runs(report: &Report) -> String {
    let is_brief = false;
    report.bounds_of_runs(is_brief)
}

/// Like [`bounds_of_runs`], but without the state-space reductions and the steps of the setup.
pub fn brief_bounds(report: &Report) -> String {
    let is_brief = true;
    report.bounds_of_runs(is_brief)
}

/// The rows of [`Report::header`], without the title.
pub fn header_rows(report: &Report) -> Vec<(Label, String)> {
    report.header_rows()
}

/// Makes `check` also find an example run for each protocol mechanism, such as read repair, that
/// the scenario lists in `reaches`.
pub fn with_examples(mut check: Check<'_>) -> Check<'_> {
    check.examples = super::searching::reach::each_example(check.scenario);
    check
}

/// Sets whether `check` afterwards tests its verdicts in variants of the scenario: with other
/// owners of the key, with skewed clocks, and with late puts. A caller that checks many scenarios
/// turns that off, to save time.
pub fn with_other_owners(mut check: Check<'_>, is_on: bool) -> Check<'_> {
    check.keeps_placement = !is_on;
    check
}

/// Whether the scenario has a bound on delays, and `can-converge` is its only inconclusive
/// property. The replicas may need more delays to agree than the bound allows.
pub fn is_stuck_within_bound(report: &Report) -> bool {
    report.is_stuck_within_bound()
}

/// Returns the behaviours of real nodes, such as missed heartbeats, that at least one `holds`
/// verdict of `report` does not fully cover.
pub fn open_gaps(report: &Report) -> impl Iterator<Item = Gap> {
    report.open_gaps()
}

/// Returns the behaviours of real nodes, such as missed heartbeats, that a `holds` verdict on
/// `property` does not fully cover.
pub fn gaps_of(report: &Report, property: crate::scenario::Property) -> impl Iterator<Item = Gap> {
    Gap::of(report.model.scenario()).filter(move |gap| report.leaves_open(*gap, property))
}

/// Returns the assumptions on which a `holds` verdict on `property` rests, such as that clocks
/// agree.
pub fn assumptions_of(report: &Report, property: crate::scenario::Property) -> Vec<Assumption> {
    report.assumptions_of(property)
}

/// Returns one short sentence that lists what the `holds` verdicts of `report` do not fully cover:
/// behaviours of real nodes, and runs that an assumption excludes. `None` if the list is empty.
pub fn brief_gaps(report: &Report) -> Option<String> {
    let faults = &report.model.scenario().faults;
    let mut names = Vec::from_iter(report.open_gaps().filter_map(|gap| short_name(gap, faults)));
    names.extend(report.assumptions().iter().map(|assumption| assumption.short_name.into()));
    if names.is_empty() {
        return None;
    }
    Some(format!("Not fully checked: {}.", names.join(", ")))
}

/// Returns a short name for `gap`, a behaviour of real nodes that the scenario leaves out. Returns
/// `None` if no setting can add that behaviour. If `faults` already allow it a few times, the name
/// says what lies beyond that, in the form "more than 2 …".
fn short_name(gap: Gap, faults: &Faults) -> Option<String> {
    // `fault` is the kind of fault with which a scenario can imitate the behaviour, if there is
    // one.
    let (name, fault) = match gap {
        Gap::Heartbeats => ("heartbeats", Some(Fault::Suspicion)),
        Gap::LateMessages => ("early timeouts", Some(Fault::Timeout)),
        Gap::DiskCheck => ("disk checks", None),
        Gap::Repeats => ("resends", Some(Fault::Duplicate)),
        Gap::Confirmation => ("the wait after a lost disk", None),
        Gap::OtherInputs => return None,
    };
    let Some(fault) = fault else { return Some(name.into()) };
    let words = fault.words();
    Some(match faults[fault] {
        0 => name.into(),
        1 => format!("more than one {}", words.one),
        allowed => format!("more than {allowed} {}", words.many),
    })
}

/// Makes `check` call `on_status` often, also during a search. The argument of `on_status` is a
/// function that computes what is known so far about each property and outcome. So that computation
/// costs nothing unless the caller wants to print the status.
pub fn with_status<'a>(
    mut check: Check<'a>,
    mut on_status: impl FnMut(&dyn Fn() -> Vec<Known>) + 'a,
) -> Check<'a> {
    check.early.status = Some(Box::new(move |query| on_status(&|| query.known())));
    check
}

/// Makes `check` a test of the protocol code. The check then searches more states of the full model
/// before it turns to an abstraction, because an abstraction does not execute the code of repair.
/// The check also skips the variants of the scenario, such as other owners of the key.
pub fn as_test(mut check: Check<'_>) -> Check<'_> {
    check.is_test = true;
    let tries_other_owners = false;
    with_other_owners(check, tries_other_owners)
}

/// Returns a summary of each search of the check, in the order in which they were executed.
pub fn searches(report: &Report) -> &[Searched] {
    &report.details.searches
}

/// Returns the limits of the check, with the time limit reduced by the time that the check has
/// used.
pub fn limits_left(report: &Report) -> crate::search::Limits {
    report.details.limits_left
}

/// Returns the property (the *lemma*) from which the check has concluded that the outcome `line`
/// never happens. Returns `None` if the verdict on `line` rests on no such property.
pub fn lemma_of(line: &super::OutcomeVerdict) -> Option<crate::scenario::Property> {
    line.search.report.details.lemma
}
