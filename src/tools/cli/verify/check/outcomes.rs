//! Prints outcomes, which are the combinations of answers that the clients can get in one run. It
//! prints the verdicts on a scenario's table `[outcomes]`, and the full list for `--outcomes`.

use super::progress::Meters;
use super::{CheckArgs, Interim, advice, json, limits, status};
use crate::report::suite::Named;
use crate::verify::columns::{paragraph, wrap_all};
use crate::verify::{judged, say};
use dynamo_models::check::{Check, Finding, Outcome, with_delays};
use dynamo_models::cluster_model::numbers::counted;
use dynamo_models::cluster_model::waits_for_a_change;
use dynamo_models::scenario::{Ending, Fault, Scenario};
use dynamo_models::scenario::{MAX_OUTCOMES, NodeNumbers, Task, lack_of_nodes, remarks};
use serde_json::json;
use std::process::ExitCode;

const UNNOTICED: &str = "This includes the time before a crash is noticed. `down` in [faults] asks about the time after.";

pub(super) fn list(args: &CheckArgs) -> anyhow::Result<ExitCode> {
    let [named @ Named { name, scenario, .. }] = &args.scenarios()?[..] else {
        anyhow::bail!("--outcomes needs one scenario: name it, or add --n, as in --n 3")
    };
    let meters = Meters::new(1);
    let meter = meters.start(name);
    let check = args.configure(args.with_effort(Check::new(scenario)));
    let check = check.progress(|it| meter.show(it));
    let list =
        status::during(check, Check::outcomes, args, (named, 1), &meters, &Interim::default())?;
    meter.finish();
    drop(meters);
    let (report, all) =
        (&list.report, Vec::from_iter(list.outcomes.iter().map(ToString::to_string)));
    let conclusion = report.conclusion(list.finding());
    if args.json {
        let mut object = json!({ "scenario": name, "title": scenario.title, "outcomes": all });
        object["complete"] = list.is_complete.into();
        object["limited-by"] = report.limited_by().into();
        object["bounds"] = report.bounds().into();
        object["never-happens"] = report.never_happens().into();
        json::add_search(&mut object, list.finding(), &conclusion);
        say(format_args!("{object}\n"))?;
        return Ok(judged(false, list.is_complete));
    }
    let bound =
        scenario.search.delays.map_or(String::new(), |it| format!(" for runs {}", with_delays(it)));
    let bound = bound
        + if waits_for_a_change(scenario) {
            ", without runs in which a step never starts"
        } else {
            ""
        };
    let lack = lack_of_nodes(scenario);
    let bound = bound + &lack.map(|lack| format!(", but {lack}")).unwrap_or_default();
    let end = match (list.is_complete, report.limited_by(), &conclusion.placement) {
        (true, _, Some(only)) => format!("The list is complete{bound}.\n{}", paragraph("", only)),
        (true, ..) => format!("The list is complete{bound}."),
        (_, None, Some(some)) => format!("The list may be INCOMPLETE. {some}"),
        _ => format!(
            "The list may be INCOMPLETE, {} came first.",
            report.limited_by().unwrap_or("a limit")
        ),
    };
    let lines = String::from_iter(all.iter().map(|it| format!("\n\"{it}\" = \"possible\"")));
    let mut parts = vec![format!("{}\n{}. {end}", scenario.title, counted(all.len(), "outcome"))];
    parts.extend([format!("[outcomes]{lines}"), requests(scenario)]);
    parts.extend(
        (all.len() > MAX_OUTCOMES)
            .then(|| format!("A file can have {MAX_OUTCOMES} of these lines.")),
    );
    parts.extend(conclusion.searched.iter().map(|it| paragraph("", &format!("So far: {it}."))));
    let idle = wrap_all(args.printer(report).never_happens());
    parts.extend((!idle.is_empty()).then(|| idle.join("\n")));
    parts.extend(remarks(scenario));
    let mut endings = list.outcomes.iter().flat_map(|it| it.endings.values());
    if scenario.faults[Fault::Crash] > 0 && endings.any(|it| *it == Ending::Failed) {
        parts.push(UNNOTICED.into());
    }
    parts.extend(advice::text(args, report, false));
    parts.push(limits::text(args, report));
    parts.retain(|it| !it.is_empty());
    say(parts.join("\n\n") + "\n")?;
    Ok(judged(false, list.is_complete))
}

/// Returns a legend for the names in outcomes, such as `c0.1`. It says which request or operator
/// command each name stands for, and which value each put writes.
pub(super) fn requests(scenario: &Scenario) -> String {
    let puts = scenario.puts();
    let numbers = NodeNumbers::of(scenario);
    // Write `@2` as `@n2`, as traces do, so that the reader sees that the number is a node.
    let written = |task| numbers.task(scenario, task, "n");
    let scripts = scenario.clients.iter().enumerate().map(|(client, steps)| {
        let steps = steps.iter().enumerate().map(|(index, step)| {
            let put = puts
                .iter()
                .find(|put| (put.client, put.index) == (client, index) && !step.op.is_delete());
            let value = put.map_or(String::new(), |put| format!(" (v{})", put.value));
            let task = Task::Request(client, index);
            format!("{task} is {}{value}", written(task))
        });
        Vec::from_iter(steps).join(", ")
    });
    let mut all = Vec::from_iter(scripts);
    for (operator, orders) in scenario.membership.iter().flat_map(|it| &it.operators).enumerate() {
        for task in (0..orders.len()).map(|index| Task::Command(operator, index)) {
            all.push(format!("{task} is {}", written(task)));
        }
    }
    paragraph("Requests: ", &all.join("; "))
}

/// Returns a sentence that says how many of the verdicts on outcomes are unexpected, inconclusive
/// or as expected. It counts only the worst kind that occurs. Returns `None` if there are no
/// verdicts.
pub(super) fn headline<'a>(verdicts: impl Iterator<Item = &'a Finding> + Clone) -> Option<String> {
    let worst = verdicts.clone().map(Finding::outcome).max()?;
    let (count, all) =
        (verdicts.clone().filter(|it| it.outcome() == worst).count(), verdicts.count());
    let (all, are) = (counted(all, "outcome"), if count == 1 { "is" } else { "are" });
    Some(match worst {
        Outcome::AsExpected => format!("{all} {are} as expected."),
        Outcome::Inconclusive => format!("{count} of {all} {are} inconclusive."),
        Outcome::Different => format!("{count} of {all} {are} NOT as expected."),
    })
}
