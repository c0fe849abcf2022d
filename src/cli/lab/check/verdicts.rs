//! Prints verdicts as sentences: what each property means, whether it holds, and the command that
//! shows what breaks it.

use super::engine::{Engine, name};
use super::{CheckArgs, advice, commands, limits, outcomes};
use crate::lab::columns::paragraph;
use dynamo_lab::report::suite::{Checked, Named, names};
use dynamo_lab::report::tally::{Tally, effort};
use dynamo_models::check::internal::placement_caveat;
use dynamo_models::check::{Judgement, Method, Outcome, Report, Verdict, with_delays};
use dynamo_models::cluster_model::{Action, internal::uncompared};
use dynamo_models::scenario::{Expectation, Property, Scenario};
use dynamo_models::trace::text;
use std::time::Duration;

/// Formats the report on one scenario: the overall result, each property's verdict, and a
/// description of the scenario.
pub(super) fn text(args: &CheckArgs, checked: &Checked, elapsed: Duration) -> String {
    let (named, report) = checked;
    let scenario = report.model.scenario();
    let mut parts = vec![format!("{}\n{}", scenario.title, headline(report))];
    parts.extend(unreached(report));
    parts.extend(limits::never_happens(report));
    if !report.outcomes().is_empty() {
        let blocks = report.outcomes().iter().map(|one| outcomes::block(args, named, one));
        parts.push(format!("Outcomes:\n{}", Vec::from_iter(blocks).join("\n")));
        parts.push(outcomes::requests(scenario));
    }
    let refuted = match args.search.engine() {
        Engine::Dynamo => "Refuted, each after the shortest run that breaks it:",
        _ => "Refuted:",
    };
    let bound = scenario.delays().map(with_delays).unwrap_or_default();
    let bounded = format!("Each of these holds {bound}; runs with more were not searched:");
    let groups = [
        ("Not as expected:", Group::Different),
        ("Inconclusive:", Group::Inconclusive),
        (refuted, Group::Refuted),
        ("Refuted in a part of the model; a shorter run may exist:", Group::RefutedInPart),
        ("Holds, in every run within the bounds:", Group::Holding),
        (
            "Holds, in an abstraction that covers every run within the bounds:",
            Group::HoldingInAbstraction,
        ),
        (&bounded, Group::HoldingInBound),
        ("Empty, because nothing in this scenario can break it:", Group::Empty),
    ];
    for (heading, group) in groups {
        let judgements = report.judgements.iter().filter(|one| Group::of(report, one) == group);
        let blocks: Vec<String> = judgements
            .map(|one| match group {
                // Print just the property. The headline already says which limit stopped the
                // search.
                Group::Inconclusive => promise(one.property),
                _ => block(args, named, report, one),
            })
            .collect();
        if !blocks.is_empty() {
            parts.push(format!("{heading}\n{}", blocks.join("\n")));
        }
    }
    parts.extend(super::delays::text(report));
    parts.extend(counterexample(args, report));
    parts.extend(advice::text(args, report));
    parts.extend(unjudged(args, scenario));
    parts.push(limits::text(args, report));
    parts
        .extend((args.verbose && !args.is_for_another_verb).then(|| super::searches::text(report)));
    parts.extend(methods(args, checked, elapsed));
    parts.join("\n\n") + "\n"
}

/// Paragraphs on how the verdicts were reached. Most need `--verbose`.
fn methods(args: &CheckArgs, checked @ (_, report): &Checked, elapsed: Duration) -> Vec<String> {
    let (scenario, mut parts) = (report.model.scenario(), Vec::new());
    let why =
        report.no_abstraction.as_ref().filter(|_| args.verbose || report.limited_by().is_some());
    parts.extend(why.map(|why| format!("The abstraction could not decide everything: {why}.")));
    let asked = Vec::from_iter(report.judgements.iter().map(|one| one.property));
    parts.extend(args.search.of(scenario).about_actors(&asked));
    if args.verbose {
        parts.push(effort(std::slice::from_ref(checked), Some(elapsed)));
        parts.extend(
            super::refinement::text(std::slice::from_ref(checked)).map(|it| it.replace('\n', " ")),
        );
    }
    parts.iter().map(|text| paragraph("", text)).collect()
}

/// The groups of verdicts, in the order in which they are printed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Group {
    Different,
    Inconclusive,
    Refuted,
    RefutedInPart,
    Holding,
    HoldingInAbstraction,
    HoldingInBound,
    Empty,
}

impl Group {
    fn of(report: &Report, judgement: &Judgement) -> Group {
        let is_exhaustive = report.method(judgement.property) == Some(Method::Exhaustive);
        match (judgement.outcome(), &judgement.verdict) {
            (Outcome::Different, _) => Group::Different,
            (_, Verdict::Inconclusive) | (Outcome::Inconclusive, _) => Group::Inconclusive,
            (Outcome::AsExpected, Verdict::Refuted(_)) if is_exhaustive => Group::Refuted,
            (Outcome::AsExpected, Verdict::Refuted(_)) => Group::RefutedInPart,
            _ if report.missing_premise(judgement.property).is_some() => Group::Empty,
            _ if report.method(judgement.property) == Some(Method::Bounded) => {
                Group::HoldingInBound
            }
            (Outcome::AsExpected, Verdict::Holds) if is_exhaustive => Group::Holding,
            (Outcome::AsExpected, Verdict::Holds) => Group::HoldingInAbstraction,
        }
    }
}

fn headline(report: &Report) -> String {
    let tally = report.judgements.iter().fold(Tally::default(), Tally::with);
    let mut sentence = match (tally.different, tally.inconclusive) {
        (0, 0) => format!("{}.", tally.sentence()),
        (0, open) => format!("{open} of {} properties are inconclusive.", tally.all()),
        (different, _) => format!("{different} of {} properties are NOT as expected.", tally.all()),
    };
    if let Some(outcomes) = outcomes::headline(report.outcomes().iter()) {
        sentence = if tally.all() == 0 { outcomes } else { format!("{outcomes} {sentence}") };
    }
    if tally.holding > 0 && report.model.scenario().faults.left(Default::default()).is_none() {
        sentence += " This is without faults.";
    }
    if let Some(delays) = report.model.scenario().delays() {
        sentence += &format!(" Only runs {} count.", with_delays(delays));
    }
    if let Some(limit) = report.limited_by() {
        sentence += &format!(" The search is inconclusive, {limit} came first.");
    }
    sentence.extend(placement_caveat(report).map(|it| format!("\n{}", paragraph("", &it))));
    sentence
}

/// Formats one verdict, such as `regular is refuted after 9 actions`. Adds the property's meaning,
/// and the command that shows the counterexample.
pub(super) fn block(args: &CheckArgs, named: &Named, report: &Report, one: &Judgement) -> String {
    let Judgement { property, verdict, expected } = one;
    let verdict_text = match verdict {
        Verdict::Holds => report
            .missing_premise(*property)
            .map_or("holds".into(), |why| format!("holds, but {why}")),
        Verdict::Refuted(actions) => {
            let after = match report.model_of(*property).setup().len() + actions.len() {
                0 => "before any action".into(),
                1 => "after 1 action".into(),
                count => format!("after {count} actions"),
            };
            let may_fail = report.model.scenario().faults.budgets.total() > 0;
            let mut run = report.model.setup().iter().chain(actions);
            let needs_none = may_fail && !run.any(Action::is_fault);
            format!("is refuted {after}{}", if needs_none { ", without any fault" } else { "" })
        }
        Verdict::Inconclusive => {
            format!("is inconclusive, {} came first", report.limited_by().unwrap_or("a limit"))
        }
    };
    let expected = match (one.outcome(), expected) {
        (Outcome::AsExpected | Outcome::Inconclusive, _) | (_, None) => "",
        (Outcome::Different, Some(Expectation::Holds)) => "; expected: it holds",
        (Outcome::Different, Some(Expectation::Refuted)) => "; expected: it is refuted",
    };
    // Print the search method only if the verdict is unexpected. For expected verdicts, the heading
    // above them already states the method.
    let method =
        report.method(*property).filter(|it| *it != Method::Exhaustive && !expected.is_empty());
    let how = method.map_or(String::new(), |method| format!(" ({})", place(method)));
    let mut lines = match Group::of(report, one) {
        Group::Holding | Group::HoldingInAbstraction | Group::HoldingInBound => {
            return promise(*property);
        }
        Group::Empty => return paragraph("  ", &format!("{property} {verdict_text}")),
        _ => vec![
            format!("  {property} {verdict_text}{expected}{how}"),
            paragraph("    ", property.meaning()),
        ],
    };
    if matches!(verdict, Verdict::Refuted(_)) {
        // Finding the reason takes a search of its own if the property is about the future.
        let is_wanted = report.judgements.len() == 1 || !property.is_about_continuations();
        let why = is_wanted.then(|| report.finding(property.name())?.trace?.why()).flatten();
        lines.extend(
            why.map(|why| paragraph("    ", &format!("Here, {}.", report.model.readable(&why)))),
        );
        let placement = report.model_of(*property).placement();
        lines.extend(placement.map(|placement| paragraph("    Placement: ", &placement)));
    }
    let is_shown_here =
        report.judgements.len() == 1 && (named.file.is_none() || !args.without.is_empty());
    if *property == Property::Refines && uncompared(report.model.scenario()).is_some() {
        // `dynamo trace` cannot be asked for it.
        lines.extend(
            report.finding(property.name()).and_then(|it| it.trace).as_ref().map(text::brief),
        );
    } else if matches!(verdict, Verdict::Refuted(_)) && !is_shown_here {
        lines.push(format!("    {}", commands::steps(args, named, *property)));
    }
    lines.join("\n")
}

pub(super) fn place(method: Method) -> &'static str {
    match method {
        Method::Abstraction => "in the abstraction",
        Method::Narrowed => "in a part of the model",
        Method::Bounded => "within the bound on delays",
        _ => "in the whole model",
    }
}

fn promise(property: Property) -> String {
    paragraph(&format!("  {property:22}"), property.meaning())
}

/// Returns a warning that lists the required protocol events (mechanisms) that no run reached, or
/// `None` if all were reached. A `holds` verdict proves little if those events never happened.
pub(super) fn unreached(report: &Report) -> Option<String> {
    let unreached = names(report.unreached());
    let bound = report.model.scenario().delays().map(|it| format!(", {}", with_delays(it)));
    let bound = bound.unwrap_or_default();
    let text =
        format!("{unreached}{bound}. The scenario demands it; without it, what holds says little.");
    (!unreached.is_empty()).then(|| paragraph("  NOT REACHED: ", &text))
}

pub(super) fn unjudged(args: &CheckArgs, scenario: &Scenario) -> Option<String> {
    let asked = scenario.expect.iter().map(|(property, _)| property);
    let beyond = asked.filter(|&&property| !args.search.of(scenario).can_judge(property));
    let beyond: Vec<&str> = beyond.map(|property| property.name()).collect();
    let engine = name(args.search.engine());
    (!beyond.is_empty()).then(|| format!("Engine {engine} does not check: {}", beyond.join(", ")))
}

/// The run that refutes the only property of the check.
fn counterexample(args: &CheckArgs, report: &Report) -> Option<String> {
    let [judgement] = &report.judgements[..] else { return None };
    let trace = report.finding(judgement.property.name())?.trace?;
    Some(if args.verbose { text::text(&trace) } else { text::brief(&trace) }.trim_end().into())
}
