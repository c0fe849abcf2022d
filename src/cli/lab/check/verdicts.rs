//! Prints verdicts as sentences: what each property means, whether it holds, and the command that
//! shows what breaks it.

use super::engine::{Engine, name};
use super::{CheckArgs, commands};
use crate::lab::columns::paragraph;
use dynamo_lab::report::suite::{Checked, Named, names};
use dynamo_lab::report::tally::{Tally, effort};
use dynamo_models::check::{Judgement, Method, Outcome, Report, Verdict, with_delays};
use dynamo_models::cluster_model::Action;
use dynamo_models::scenario::{Expectation, Property, Scenario};
use dynamo_models::search::Progress;
use dynamo_models::trace::{Trace, text};
use std::time::Duration;

/// Formats the report on one scenario: the overall result, each property's verdict, and a
/// description of the scenario.
pub(super) fn text(args: &CheckArgs, checked: &Checked, elapsed: Duration) -> String {
    let (named, report) = checked;
    let scenario = report.model.scenario();
    let mut parts = vec![format!("{}\n{}", scenario.title, headline(report))];
    parts.extend(unreached(report));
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
    parts.extend(not_covered(report));
    let without = |why: &String| {
        paragraph("", &format!("The abstraction could not decide everything: {why}."))
    };
    parts.extend(report.no_abstraction.as_ref().map(without));
    parts.extend(unjudged(args, scenario));
    let is_replaced = scenario.delays().is_some() && !args.search.is_usual();
    parts.extend(
        is_replaced
            .then(|| "The default engine ran, because the scenario bounds its delays.".into()),
    );
    let asked = Vec::from_iter(report.judgements.iter().map(|one| one.property));
    parts.extend(args.search.of(scenario).about_actors(&asked).map(|text| paragraph("", &text)));
    parts.push(question(args, report));
    parts.push(paragraph("", &effort(std::slice::from_ref(checked), Some(elapsed))));
    parts.extend(super::refinement::text(std::slice::from_ref(checked)));
    parts.extend(counterexample(report));
    parts.extend(next(args, named, report));
    parts.join("\n\n") + "\n"
}

fn not_covered(report: &Report) -> Option<String> {
    let gaps = Vec::from_iter(report.not_covered().iter().map(|gap| paragraph("  - ", gap)));
    let heading = "Real nodes do more under these faults. \"Holds\" does not cover:";
    (!gaps.is_empty()).then(|| format!("{heading}\n{}", gaps.join("\n")))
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
            _ if report.why_empty(judgement.property).is_some() => Group::Empty,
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
    if let Some(delays) = report.model.scenario().delays() {
        sentence += &format!(" Only runs {} count.", with_delays(delays));
    }
    if let Some(limit) = report.limited_by() {
        sentence += &format!(" The search is inconclusive, {limit} came first.");
    }
    sentence
}

/// Formats one verdict, such as `regular is refuted after 9 actions`. Adds the property's meaning,
/// and the command that shows the counterexample.
pub(super) fn block(args: &CheckArgs, named: &Named, report: &Report, one: &Judgement) -> String {
    let Judgement { property, verdict, expected } = one;
    let verdict_text = match verdict {
        Verdict::Holds => {
            report.why_empty(*property).map_or("holds".into(), |why| format!("holds, but {why}"))
        }
        Verdict::Refuted(actions) => {
            let after = match actions.len() {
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
        let placement = report.model_of(*property).placement();
        lines.extend(placement.map(|placement| paragraph("    Placement: ", &placement)));
    }
    let is_shown_here = report.judgements.len() == 1;
    if matches!(verdict, Verdict::Refuted(_)) && !is_shown_here {
        lines.push(format!("    {}", commands::steps(args, named, *property)));
    }
    lines.join("\n")
}

/// Formats a progress line for a verdict that is known before the whole check ends.
pub(super) fn early(one: &Judgement, method: Method, elapsed: Duration) -> String {
    let verdict = if one.verdict == Verdict::Holds { "holds" } else { "is refuted" };
    format!("{:6.1} s  {} {verdict}, {}", elapsed.as_secs_f64(), one.property, place(method))
}

fn place(method: Method) -> &'static str {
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

fn question(args: &CheckArgs, report: &Report) -> String {
    let header = report.header();
    let mut lines = vec!["The scenario:".to_string()];
    for line in header.lines().skip(1) {
        // Split off the line's label, if it has one. In a note of several lines, only the first
        // line has a label.
        let is_label = |label: &str| label.ends_with(' ') && !label.trim_end().contains(' ');
        let labelled = line.split_at_checked(10).filter(|(label, _)| is_label(label));
        let (label, text) = labelled.unwrap_or(("", line));
        lines.push(paragraph(&format!("  {label:10}"), text));
    }
    if is_f_asked(report) {
        let Scenario { f, placement, .. } = report.model.scenario();
        let (disks, nodes) =
            if placement.zones.is_empty() { ("disks", "nodes") } else { ("zones", "zones") };
        lines.push(format!(
            "  f         {f}: {disks} lost under durable-f, {nodes} down under available-*"
        ));
    }
    if args.coverage {
        lines.push(paragraph("  reached   ", &names(report.reached())));
        lines.extend(agreement(report));
    }
    lines.join("\n")
}

fn is_f_asked(report: &Report) -> bool {
    let counted = [Property::DurableF, Property::AvailableWrites, Property::AvailableReads];
    report.judgements.iter().any(|judgement| counted.contains(&judgement.property))
}

/// Returns a line with two counts: the states in which all replicas agree, and how many of those
/// states have a stored write. If none has, replicas agree only when empty, and `converges` holds
/// trivially.
fn agreement(report: &Report) -> Option<String> {
    let is_asked = report.judgements.iter().any(|one| one.property.is_about_convergence());
    let Progress { agreed, agreed_on_something, .. } =
        report.main.as_ref().filter(|_| is_asked)?.progress;
    Some(format!(
        "  replicas  all agree in {agreed} states, in {agreed_on_something} of them on a write"
    ))
}

fn counterexample(report: &Report) -> Option<String> {
    let [judgement] = &report.judgements[..] else { return None };
    let Verdict::Refuted(actions) = &judgement.verdict else { return None };
    let model = report.model_of(judgement.property);
    Some(text::text(&Trace::new(&model, Some(judgement.property), actions)).trim_end().into())
}

fn next(args: &CheckArgs, named: &Named, report: &Report) -> Option<String> {
    let is_done = named.file.is_none() && report.limited_by().is_none() && args.without.is_empty();
    let faults = match report.model.scenario().faults.budgets.is_none() {
        true => ["crashes=1", "timeouts=1", "disk-losses=1"]
            .map(|fault| format!("  {}\n", commands::this_and(&format!("--faults {fault}"))))
            .concat(),
        false => String::new(),
    };
    let file = commands::this_and("--print > my.toml");
    is_done.then(|| format!("Next:\n{faults}  {file}"))
}
