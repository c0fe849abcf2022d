//! Formats the part of the output that says what the check of a scenario covers, and what it does
//! not.

use super::CheckArgs;
use crate::report::suite::names;
use crate::verify::columns::{paragraph, wrap_all};
use dynamo_models::check::{Label, Report};
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::search::Progress;

pub(super) fn text(args: &CheckArgs, report: &Report) -> String {
    if args.verbose || args.coverage { whole(args, report) } else { brief(args, report) }
}

fn brief(args: &CheckArgs, report: &Report) -> String {
    let mut more = String::new();
    if args.paths.is_empty() {
        let clients = report.header_rows().into_iter().filter(|(label, _)| *label == Label::Client);
        more.extend(clients.map(|(_, steps)| format!(" {steps}.")));
        if args.question.property.is_empty() && args.question.names_a_cluster() {
            more += " For two writers, add --property no-lost-write.";
        }
    }
    wrap_all(args.printer(report).checked_only(&more, args.question.has_config())).join("\n")
}

fn whole(args: &CheckArgs, report: &Report) -> String {
    let (printer, mut lines) = (args.printer(report), vec!["The scenario:".to_string()]);
    lines.extend(wrap_all(printer.rows(|_| true)));
    lines.extend(tolerance(report));
    lines.extend(wrap_all(printer.waiting().into_iter().chain(printer.gaps())));
    if args.coverage {
        lines.push(paragraph("  reached   ", &names(report.reached())));
        lines.extend(agreement(report));
    }
    lines.join("\n")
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
