//! Formats the result of checking one scenario: first the verdicts with their causes, and then what
//! the check did not cover.

use super::{CheckArgs, advice, commands, details, limits, outcomes, saved_runs};
use crate::report::suite::{Checked, Named};
use crate::verify::columns::{paragraph, wrap_all};
use dynamo_models::check::{Conclusion, Outcome, Variation, method_line};
use dynamo_models::cluster_model::uncompared;
use dynamo_models::scenario::{Property, UNTITLED};
use dynamo_models::trace::text;
use std::time::Duration;

pub(super) fn text(args: &CheckArgs, checked: &Checked, elapsed: Duration) -> String {
    let (named, report) = checked;
    let (scenario, printer) = (report.model.scenario(), args.printer(report));
    let all = printer.conclusions();
    // Omit the title of a scenario that was built from flags, unless `--verbose` is given. That
    // title only repeats the settings and the clients.
    let has_title = scenario.title != UNTITLED && (named.file.is_some() || args.verbose);
    let mut lines = Vec::from_iter(has_title.then(|| scenario.title.clone()));
    lines.extend(wrap_all(printer.result(&all)));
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
