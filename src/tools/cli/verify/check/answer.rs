//! Formats the result of checking one scenario: first the verdicts with their causes, and then what
//! the check did not cover.

use super::{CheckArgs, advice, commands, delays, details, limits, outcomes, saved_runs};
use crate::report::suite::{Checked, Named, names};
use crate::report::tally::Tally;
use crate::verify::columns::{hanging, paragraph};
use dynamo_models::check::{Conclusion, method_line, placements, remarks};
use dynamo_models::check::{Outcome, Report, Variation, with_delays};
use dynamo_models::cluster_model::uncompared;
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::scenario::{UNTITLED, is_calm};
use dynamo_models::search::Stopped;
use dynamo_models::trace::text;
use std::time::Duration;

pub(super) fn text(args: &CheckArgs, checked: &Checked, elapsed: Duration) -> String {
    let (named, report) = checked;
    let scenario = report.model.scenario();
    let mut all = report.conclusions();
    all.sort_by_key(|it| {
        (it.outcome != Outcome::Different, it.property().is_some() && it.run.is_none())
    });
    // Omit the title of a scenario that was built from flags, unless `--verbose` is given. That
    // title only repeats the settings and the clients.
    let has_title = scenario.title != UNTITLED && (named.file.is_some() || args.verbose);
    let mut lines = Vec::from_iter(has_title.then(|| scenario.title.clone()));
    lines.extend(headline(args, report));
    lines.extend(verdicts(args, scenario, &all));
    lines.extend(unreached(report));
    lines.extend(reservations(report, &all));
    lines.extend(delays::legend(&all));
    lines.extend(details::unjudged(args, scenario));
    lines.extend((!report.outcomes().is_empty()).then(|| outcomes::requests(scenario)));
    lines.extend(report.properties().is_empty().then(|| paragraph("", &method_line(report))));
    lines.push(limits::text(args, report));
    let run = all.iter().find_map(|it| way_to_see(args, named, it));
    let next = advice::text(args, report, run.is_some());
    lines.extend(run.into_iter().chain(next));
    let mut parts = vec![lines.join("\n")];
    parts.extend(details::paragraphs(args, checked, &all, elapsed));
    parts.join("\n\n") + "\n"
}

/// Returns the caveats to print with the verdicts `shown`: the parts of the scenario that never
/// happen, the settings that are easy to misunderstand, and which owners of the keys were tried.
pub(super) fn reservations(report: &Report, shown: &[Conclusion]) -> Vec<String> {
    let mut lines = Vec::from_iter(limits::never_happens(report));
    for sentence in remarks(shown).iter().chain(&placements(shown)) {
        lines.push(paragraph("", sentence));
    }
    lines
}

/// Returns the first paragraph of the result. It counts the verdicts on properties, names the limit
/// that stopped the search if one did, and says which search method was used.
fn headline(args: &CheckArgs, report: &Report) -> Option<String> {
    let tally = report.properties().iter().fold(Tally::default(), Tally::with);
    let mut sentences = Vec::new();
    if tally.all() > 0 {
        sentences.push(match (tally.different, tally.inconclusive) {
            (0, 0) if !args.question.with.adds() => format!("{}.", tally.sentence()),
            (0, open) if open > 0 => {
                format!("{open} of {} properties are open.", tally.all())
            }
            _ if args.question.with.adds() => args.question.with.effect(report, tally),
            (different, _) => {
                format!("{different} of {} properties are NOT as expected.", tally.all())
            }
        });
    }
    if tally.holding > 0 && is_calm(&report.model.scenario().faults) {
        sentences.push("This is without faults.".into());
    }
    if let Some(limit) = report.limited_by() {
        // `--fail-fast` stops the search by the same means as Ctrl-C. So after an unexpected
        // verdict, do not report the stop as an interruption.
        if limit == Stopped::Interrupted.reason() && report.outcome() == Outcome::Different {
            sentences.push("The search has stopped after an unexpected verdict.".into());
        } else {
            sentences.push(format!("The search has stopped, {limit} came first."));
        }
    }
    sentences.extend((tally.all() > 0).then(|| method_line(report)));
    (!sentences.is_empty()).then(|| paragraph("", &sentences.join(" ")))
}

/// Formats the verdicts with their causes. Verdicts that have the same cause are listed together,
/// and the cause is printed once below them.
pub(super) fn verdicts(args: &CheckArgs, scenario: &Scenario, all: &[Conclusion]) -> Vec<String> {
    let mut groups: Vec<(Option<String>, Vec<&Conclusion>)> = Vec::new();
    for one in all {
        let cause = one.cause();
        match groups.iter_mut().find(|group| cause.is_some() && group.0 == cause) {
            Some((_, group)) => group.push(one),
            None => groups.push((cause, vec![one])),
        }
    }
    let mut lines = Vec::new();
    for (cause, group) in groups {
        let (own, shared) = if group.len() == 1 { (cause, None) } else { (None, cause) };
        for one in &group {
            let mut text = one.answer();
            text.extend(own.as_ref().map(|cause| format!(" {cause}")));
            text.extend(expectation(args, scenario, one));
            lines.push(hanging("  ", &text));
            lines.extend(one.theorem.map(|theorem| paragraph("    ", &theorem.to_string())));
            lines.extend(one.about_siblings().map(|sentence| paragraph("    ", &sentence)));
        }
        let shared = shared.map(|cause| format!("These {} share a cause. {cause}", group.len()));
        lines.extend(shared.map(|text| paragraph("    ", &text)));
    }
    lines
}

/// For an unexpected verdict, returns a sentence that says what was expected instead. The sentence
/// starts with a space, so that it can be appended to the verdict.
fn expectation(args: &CheckArgs, scenario: &Scenario, one: &Conclusion) -> Option<String> {
    if one.outcome != Outcome::Different {
        return None;
    }
    let Some(property) = one.property() else {
        return Some(format!(" The file expects `{}`.", one.opposite()));
    };
    if args.question.with.adds() {
        return None;
    }
    Some(match scenario.expect.iter().find(|(listed, _)| *listed == property) {
        None => " Each check demands this property.".into(),
        // Add no sentence if the user has named this property with `--property`, and there is a run
        // to show. The user already knows what was expected.
        Some(_) if one.run.is_some() && args.question.property.contains(&property) => return None,
        Some((_, None)) => " It is expected to hold by default.".into(),
        Some(_) => format!(" The file expects `{}`.", one.opposite()),
    })
}

/// Returns text that lets the user see the run behind the verdict `one`, or `None` if it has no
/// run. Usually the text is a command that prints the run. It is the run itself if the user asked
/// for exactly one property, or if no command could print the run.
pub(super) fn way_to_see(args: &CheckArgs, named: &Named, one: &Conclusion) -> Option<String> {
    let run = one.run.as_ref()?;
    let is_shown = match one.property() {
        Some(Property::Refines) if uncompared(&named.scenario).is_some() => true,
        Some(_) => args.question.property.len() == 1 || one.variation == Some(Variation::Delete),
        None => false,
    };
    Some(match is_shown {
        true if args.verbose => format!("\n{}", text::text(run).trim_end()),
        true => format!("\n{}", text::brief(run).trim_end()),
        false if one.outcome == Outcome::Different => {
            let saved = saved_runs::save_if_slow(named, one);
            commands::to_see(args, named, (one.property(), &one.name), saved).join("\n")
        }
        false => format!("See a run: {}", commands::run(args, named, one)),
    })
}

/// Returns a warning that lists the mechanisms, such as hinted handoff, which the scenario's
/// `reaches` requires but which occur in no run. Returns `None` if all occur.
pub(super) fn unreached(report: &Report) -> Option<String> {
    let unreached = names(report.unreached());
    let bound = report.model.scenario().search.delays.map(|it| format!(", {}", with_delays(it)));
    let bound = bound.unwrap_or_default();
    let text =
        format!("{unreached}{bound}. The scenario demands it; without it, what holds says little.");
    (!unreached.is_empty()).then(|| paragraph("  NOT REACHED: ", &text))
}
