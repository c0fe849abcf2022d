//! Formats the part of the output that says what the check of a scenario covers, and what it does
//! not.

use super::CheckArgs;
use crate::report::suite::names;
use crate::verify::columns::{hanging, paragraph};
use dynamo_models::check::Report;
use dynamo_models::check::{Label, settings_line};
use dynamo_models::cluster_model::waits_for_a_change;
use dynamo_models::scenario::has_lasting_faults;
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::search::Progress;

pub(super) fn text(args: &CheckArgs, report: &Report) -> String {
    if args.verbose || args.coverage { whole(args, report) } else { brief(args, report) }
}

fn brief(args: &CheckArgs, report: &Report) -> String {
    let scenario = report.model.scenario();
    let mut text = format!("Checked only: {}; {}.", settings_line(scenario), report.brief_bounds());
    if args.paths.is_empty() {
        let clients = report.header_rows().into_iter().filter(|(label, _)| *label == Label::Client);
        text.extend(clients.map(|(_, steps)| format!(" {steps}.")));
        if args.question.property.is_empty() {
            text += " For two writers, add --property no-lost-write.";
        }
    }
    if scenario.levels().next().is_some() && report.outcomes().is_empty() {
        text += " Requests set their own R or W.";
    }
    if scenario.search.delays.is_some() {
        text += " A delay is a late message or timer.";
    }
    if let Some(sentence) = report.bounded_parts() {
        text += &format!(" {sentence}");
    }
    let mut lines = vec![hanging("", &text)];
    lines.extend(rows(report, |label| match label {
        Label::Clocks | Label::Stamps => true,
        Label::Note | Label::More => args.question.has_config(),
        _ => false,
    }));
    lines.extend(waiting(scenario));
    lines.join("\n")
}

/// Formats the rows of the report's header, which describes the scenario. Returns only the rows
/// whose label `is_shown` accepts.
fn rows(report: &Report, is_shown: impl Fn(Label) -> bool) -> Vec<String> {
    let shown = report.header_rows().into_iter().filter(|(label, _)| is_shown(*label));
    shown.map(|(label, text)| paragraph(&format!("  {:10}", label.name()), &text)).collect()
}

fn whole(args: &CheckArgs, report: &Report) -> String {
    let mut lines = vec!["The scenario:".to_string()];
    lines.extend(rows(report, |_| true));
    lines.extend(tolerance(report));
    lines.extend(waiting(report.model.scenario()));
    let gaps = report.not_covered();
    if !gaps.is_empty() {
        let text = format!("real nodes do more under these faults: {}", gaps.join("; "));
        lines.push(paragraph("  gaps      ", &text));
    }
    if args.coverage {
        lines.push(paragraph("  reached   ", &names(report.reached())));
        lines.extend(agreement(report));
    }
    lines.join("\n")
}

pub(super) fn never_happens(report: &Report) -> Option<String> {
    let lines = Vec::from_iter(report.never_happens().iter().map(|it| paragraph("  ", it)));
    let holds =
        report.findings().any(|finding| finding.line().is_none() && finding.status.has_no_run());
    let what = match (report.has_sought_all_witnesses(), holds) {
        (true, true) => "NEVER HAPPENS, so what holds is empty",
        (true, false) => "NEVER HAPPENS",
        (false, true) => "MAY NEVER HAPPEN, so what holds may be empty",
        (false, false) => "MAY NEVER HAPPEN",
    };
    (!lines.is_empty()).then(|| format!("A part of the scenario {what}:\n{}", lines.join("\n")))
}

fn waiting(scenario: &Scenario) -> Option<String> {
    let mut text = "If a change never ends, a step that waits for it has no answer".to_string();
    if has_lasting_faults(&scenario.faults)
        && scenario.expect.iter().any(|it| it.0.is_about_convergence())
    {
        text += "; if a fault lasts meanwhile, convergence is not checked in that run";
    }
    waits_for_a_change(scenario).then(|| paragraph("", &(text + ".")))
}

/// Returns a line that shows and explains `f`, the number of failures that the cluster must
/// tolerate. Returns `None` if no checked property depends on `f`.
fn tolerance(report: &Report) -> Option<String> {
    let counted = [Property::DurableF, Property::AvailableWrites, Property::AvailableReads];
    counted.iter().find_map(|property| report.property(*property))?;
    let Scenario { f, placement, .. } = report.model.scenario();
    let (disks, nodes) =
        if placement.zones.is_empty() { ("disks", "nodes") } else { ("zones", "zones") };
    Some(format!("  f         {f}: {disks} lost under durable-f, {nodes} down under available-*"))
}

/// Returns a line with two counts: the states in which all replicas agree, and how many of those
/// states have a stored write. If none has, replicas agree only when empty, and `converges` holds
/// trivially.
fn agreement(report: &Report) -> Option<String> {
    let is_asked = report
        .properties()
        .iter()
        .any(|one| one.property().is_some_and(Property::is_about_convergence));
    let Progress { agreed, agreed_on_something, .. } = report.main().filter(|_| is_asked)?.progress;
    Some(format!(
        "  replicas  all agree in {agreed} states, in {agreed_on_something} of them on a write"
    ))
}
