//! Items for the other crates of this project. They are not an API, and may change in any version.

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
pub use super::monitor::broken_in;
pub use super::monitor::outcomes_of;
pub use super::planning::lemmas::{needs_stale_read, ruling_out};
pub use super::planning::schedule::schedule;
pub use super::searching::decide::decide_with_searches;
pub use super::searching::summary::Searched;
pub use crate::guarantees::proved::theorems_for;

pub fn conclusions(report: &Report) -> Vec<Conclusion> {
    report.conclusions()
}

/// [`Report::bounds`] without the number of nodes.
pub fn bounds_of_runs(report: &Report) -> String {
    report.bounds_of_runs(false)
}

/// Like [`bounds_of_runs`], but without the reductions and the steps of the setup.
pub fn brief_bounds(report: &Report) -> String {
    report.bounds_of_runs(true)
}

/// The rows of [`Report::header`], without the title.
pub fn header_rows(report: &Report) -> Vec<(Label, String)> {
    report.header_rows()
}

/// Makes `check` also find a run for each mechanism of `reaches`.
pub fn with_examples(mut check: Check<'_>) -> Check<'_> {
    check.examples = super::searching::reach::each_example(check.scenario);
    check
}

/// Sets whether `check` repeats its verdicts with other owners of the key and with skewed clocks. A
/// check of many scenarios turns that off, to save time.
pub fn with_other_owners(mut check: Check<'_>, is_on: bool) -> Check<'_> {
    check.keeps_placement = !is_on;
    check
}

/// Whether only `can-converge` is open, which may need more delays than the scenario allows.
pub fn is_stuck_within_bound(report: &Report) -> bool {
    report.is_stuck_within_bound()
}

/// The gaps that limit some `holds` of `report`.
pub fn open_gaps(report: &Report) -> impl Iterator<Item = Gap> {
    report.open_gaps()
}

/// The gaps that limit a `holds` for `property`.
pub fn gaps_of(report: &Report, property: crate::scenario::Property) -> impl Iterator<Item = Gap> {
    Gap::of(report.model.scenario()).filter(move |gap| report.leaves_open(*gap, property))
}

/// The assumptions of a `holds` for `property`.
pub fn assumptions_of(report: &Report, property: crate::scenario::Property) -> Vec<Assumption> {
    report.assumptions_of(property)
}

/// One short sentence on the gaps of `report`, if it has any.
pub fn brief_gaps(report: &Report) -> Option<String> {
    let faults = &report.model.scenario().faults;
    let mut names = Vec::from_iter(report.open_gaps().filter_map(|gap| short_name(gap, faults)));
    names.extend(report.assumptions().iter().map(|one| one.short_name.into()));
    (!names.is_empty()).then(|| format!("Not fully checked: {}.", names.join(", ")))
}

/// The name of `gap` in a list, if a setting can close it. If `faults` allow some of it, the name says how much.
fn short_name(gap: Gap, faults: &Faults) -> Option<String> {
    let (name, fault) = match gap {
        Gap::Heartbeats => ("heartbeats", Some(Fault::Suspicion)),
        Gap::LateMessages => ("early timeouts", Some(Fault::Timeout)),
        Gap::DiskCheck => ("disk checks", None),
        Gap::Repeats => ("resends", Some(Fault::Duplicate)),
        Gap::Confirmation => ("the wait after a lost disk", None),
        Gap::OtherInputs => return None,
    };
    Some(match fault.map(|fault| (fault.words(), faults[fault])) {
        None | Some((_, 0)) => name.into(),
        Some((words, 1)) => format!("more than one {}", words.one),
        Some((words, budget)) => format!("more than {budget} {}", words.many),
    })
}

/// Makes `check` call `tell` often, also during a search. The argument of `tell` is a function that
/// computes the status of each goal, so that this costs nothing unless it is printed.
pub fn with_status<'a>(
    mut check: Check<'a>,
    mut tell: impl FnMut(&dyn Fn() -> Vec<Known>) + 'a,
) -> Check<'a> {
    check.early.status = Some(Box::new(move |query| tell(&|| query.known())));
    check
}

/// Makes `check` a test of the protocol code. It then spends more on the full model before it turns to the
/// abstraction, which replaces the code of repair.
pub fn as_test(mut check: Check<'_>) -> Check<'_> {
    check.is_test = true;
    with_other_owners(check, false)
}

/// All searches of a check, in the order in which they ran.
pub fn searches(report: &Report) -> &[Searched] {
    &report.details.searches
}

/// The limits of the check, without the time that it has used.
pub fn limits_left(report: &Report) -> crate::search::Limits {
    report.details.limits_left
}

/// The property from which the "never" of `line` follows.
pub fn lemma_of(line: &super::OutcomeVerdict) -> Option<crate::scenario::Property> {
    line.search.report.details.lemma
}
