//! Formats the summary of a check of many scenarios. It lists the verdicts that scenario files ask
//! for with `"?"` instead of an expected verdict. Then it has one line for each topic (folder of
//! scenarios), and suggests the next commands. Unexpected verdicts were printed earlier, by
//! `surprises.rs`.

use super::answer::way_to_see;
use super::details::unjudged;
use super::generated::Tried;
use super::reservations::{self, Unlisted};
use super::{CheckArgs, commands, outcomes};
use crate::program;
use crate::report::suite::Checked;
use crate::report::tally::{effort, verdicts_of};
use crate::report::topics::{TOPICS, Topic};
use crate::verify::columns::{self, paragraph, wrap_all};
use comfy_table::presets;
use dynamo_models::check::Conclusion;
use dynamo_models::check::{Outcome, Status, VerdictCounts, with_delays};
use dynamo_models::cluster_model::numbers::grouped;
use std::collections::BTreeSet;
use std::time::Duration;

const GOOD_NEWS: &str = "A property that is refuted on purpose is good news. Its scenario leaves out a \
    technique or has too few replicas, so the property must break, and the check finds the run that \
    breaks it. A check that finds nothing there would find nothing anywhere.";

const FAIRNESS: &str = "converges is about fair runs: faults end, scripts finish, messages arrive, and \
    timers that stay set fire.";

/// The maximum width of the column of suggested commands. A longer command overflows the column,
/// instead of widening it for all lines.
const COMMAND_CHARS: usize = 70;

/// Formats the summary of `reports`. `asked` is the number of scenarios that the user requested.
pub(super) fn text(
    args: &CheckArgs,
    reports: &[Checked],
    asked: usize,
    elapsed: Duration,
    tried: Option<&Tried>,
) -> String {
    if reports.is_empty() {
        return "Interrupted before the first scenario.\n".into();
    }
    let tally = verdicts_of(reports);
    let mut parts = vec![headline(&tally, reports, asked)];
    let mut unlisted = Vec::new();
    for checked in reports {
        let (listed, others): (Vec<_>, _) =
            checked.1.conclusions().into_iter().partition(|it| is_listed(args, checked, it));
        parts.extend(answers(args, checked, &listed));
        unlisted.push(Unlisted { named: checked.0, listed, others });
    }
    let open: Vec<String> = reports.iter().filter_map(open).collect();
    if !open.is_empty() {
        parts.push(open.join("\n"));
    }
    if parts.len() > 1 && tally.all() > 0 {
        parts.push(format!("In all, {}.", tally.sentence()));
    }
    if !reports.iter().any(asks) {
        parts.extend(outcomes::headline(reports.iter().flat_map(|(_, it)| it.outcomes())));
    }
    let is_brief =
        !args.verbose && reports.iter().any(|(_, report)| report.outcome() == Outcome::Different);
    parts.splice(..0, tried.filter(|_| !is_brief).and_then(Tried::surprise));
    let unjudged = reports.iter().filter_map(|(named, _)| unjudged(args, &named.scenario));
    parts.extend(unjudged.collect::<BTreeSet<String>>());
    parts.extend(reservations::text(&unlisted));
    if is_brief {
        parts.extend(tried.filter(|tried| tried.is_refuted()).map(Tried::sentence));
        return format!("\n{}\n", parts.join("\n\n"));
    }
    parts.extend((tally.all() > 0).then(|| topics(reports)));
    if args.verbose {
        parts.extend(caveats(reports, &tally, elapsed))
    } else {
        parts.push(main_caveats(reports, &tally, elapsed))
    }
    parts.extend(reservations::placements_of_the_suite(&unlisted));
    parts.extend(tried.map(Tried::sentence));
    parts.push(next(args, reports));
    parts.join("\n\n") + "\n"
}

fn main_caveats(reports: &[Checked], tally: &VerdictCounts, elapsed: Duration) -> String {
    let (states, seconds) = (reports.iter().map(|it| it.1.unique()).sum(), elapsed.as_secs_f64());
    let lines = [
        Some(format!("{} scenarios, {} states, {seconds:.1} s.", reports.len(), grouped(states))),
        (tally.on_purpose > 0).then(|| "A property that is refuted on purpose shows that the check can fail.".into()),
        bounded(reports),
        Some("A verdict covers only its scenario, and real nodes do more. --verbose says what is left out.".into()),
    ];
    Vec::from_iter(lines.into_iter().flatten()).join("\n")
}

fn caveats(
    reports: &[Checked],
    tally: &VerdictCounts,
    elapsed: Duration,
) -> impl Iterator<Item = String> {
    let all = [
        (tally.on_purpose > 0).then(|| paragraph("", GOOD_NEWS)),
        Some(paragraph("", &effort(reports, Some(elapsed)))),
        reports.iter().find_map(|(_, report)| report.fairness()).map(|_| paragraph("", FAIRNESS)),
        never_happens(reports),
        bounded(reports),
        gaps(reports),
        super::refinement::text(reports),
    ];
    all.into_iter().flatten()
}

fn headline(tally: &VerdictCounts, reports: &[Checked], asked: usize) -> String {
    let count = |outcome| reports.iter().filter(|(_, report)| report.outcome() == outcome).count();
    let all = reports.len();
    let result = match (count(Outcome::Different), count(Outcome::Inconclusive)) {
        (0, 0) if reports.iter().any(asks) => "No verdict is unexpected.".into(),
        (0, 0) if tally.all() == 0 && reports.iter().any(|(_, it)| !it.outcomes().is_empty()) => {
            "As expected.".into()
        }
        (0, 0) => format!("As expected: {}.", tally.sentence()),
        (0, open) => {
            format!("INCONCLUSIVE in {open} of {all} scenarios: the search stopped early.")
        }
        (different, _) => format!("NOT AS EXPECTED in {different} of {all} scenarios."),
    };
    match asked - all {
        0 => result,
        left => format!("INTERRUPTED: {left} of {asked} scenarios were not begun. {result}"),
    }
}

fn asks((named, _): &Checked) -> bool {
    named.scenario.has_questions()
}

/// Whether the summary prints the verdict `one` in full, instead of only counting it. It prints the
/// verdicts of scenarios that ask a question with `"?"`, and inconclusive verdicts with a partial
/// result. It repeats unexpected verdicts only with `--verbose`.
fn is_listed(args: &CheckArgs, checked: &Checked, one: &Conclusion) -> bool {
    match one.outcome {
        Outcome::Different => args.verbose,
        Outcome::AsExpected => asks(checked),
        // An inconclusive property without a partial result is only named, by the function `open`.
        Outcome::Inconclusive => {
            one.property().is_none() || one.searched.is_some() || one.theorem.is_some()
        }
    }
}

/// Formats the `listed` verdicts of one scenario under its name and title, with their caveats and
/// the commands that show their runs. Returns `None` if there are none.
fn answers(args: &CheckArgs, (named, report): &Checked, listed: &[Conclusion]) -> Option<String> {
    let mut lines = Vec::new();
    for one in listed {
        lines.extend(wrap_all(args.printer(report).verdicts(std::slice::from_ref(one))));
        let way = way_to_see(args, named, one).unwrap_or_default();
        lines.extend(way.lines().map(|line| format!("    {line}")));
    }
    if !listed.is_empty() {
        lines.extend(wrap_all(args.printer(report).reservations(listed)));
    }
    let title = &report.model.scenario().title;
    let file = named.file.as_ref().map_or(String::new(), |file| format!("\n  {}", file.display()));
    (!lines.is_empty()).then(|| format!("{}: {title}{file}\n{}", named.name, lines.join("\n")))
}

/// Lists the scenario's properties that are undecided because a limit or Ctrl-C stopped the search.
/// Returns `None` if the search finished.
fn open((named, report): &Checked) -> Option<String> {
    let limit = report.limited_by()?;
    let inconclusive = report.properties().iter().filter(|one| one.status == Status::Inconclusive);
    let properties = Vec::from_iter(inconclusive.map(|one| one.name.as_str()));
    let mut text = format!("{limit} came first.");
    if !properties.is_empty() {
        text += &format!(" Open: {}", properties.join(", "));
    }
    Some(paragraph(&format!("{}: ", named.name), &text))
}

fn topics(reports: &[Checked]) -> String {
    let mut folders: Vec<&str> = TOPICS.iter().map(|topic| topic.folder).collect();
    for folder in reports.iter().map(|(named, _)| named.folder().unwrap_or_default()) {
        if !folders.contains(&folder) {
            folders.push(folder);
        }
    }
    let rows = folders.into_iter().filter_map(|folder| {
        let is_there = |(named, _): &&Checked| named.folder().unwrap_or_default() == folder;
        let findings = reports.iter().filter(is_there).flat_map(|(_, report)| report.properties());
        let tally = findings.fold(VerdictCounts::default(), VerdictCounts::with);
        let topic = topic(folder);
        let title = topic.map_or(folder, |topic| topic.title);
        // Each topic (folder of scenarios) has a one-sentence lesson, and a counterexample that
        // demonstrates it. Print the lesson only if this check found that counterexample.
        let is_shown = |topic: &&Topic| {
            let example = reports.iter().filter(|(named, _)| named.name == topic.example.0);
            example.flat_map(|(_, report)| report.properties()).any(|one| {
                one.property() == Some(topic.example.1)
                    && one.status == Status::Refuted
                    && one.outcome() == Outcome::AsExpected
            })
        };
        let lesson = topic.filter(is_shown).map_or("", |topic| topic.lesson);
        let refuted = tally.on_purpose + tally.refuted;
        let cells = [title, &tally.holding.to_string(), &refuted.to_string(), lesson];
        (tally.all() > 0).then(|| cells.map(String::from).to_vec())
    });
    let head = ["topic", "hold", "refuted", "what a refuted property shows, for example"];
    columns::print(presets::NOTHING, &head, 1..3, rows)
}

fn topic(folder: &str) -> Option<&'static Topic> {
    TOPICS.iter().find(|topic| topic.folder == folder)
}

fn next(args: &CheckArgs, reports: &[Checked]) -> String {
    let folders = || reports.iter().filter_map(|(named, _)| named.folder());
    // Suggest the example of the scenario folder `hints` if that folder was checked. It shows most
    // quickly what a refuted property looks like.
    let preferred = folders().find(|folder| *folder == "hints").or_else(|| folders().next());
    let example = preferred.and_then(topic).map(|topic| {
        let (scenario, property) = topic.example;
        format!(
            "{} trace {} --property {property}",
            program::name(),
            dynamo_text_files::quoted(scenario)
        )
    });
    let refuted = |(named, report): &Checked| {
        let mut findings = report.properties().iter();
        let one = findings.find(|one| one.status == Status::Refuted)?;
        Some(commands::run(args, named, &report.conclusion(one)))
    };
    let is_open = reports.iter().any(|(_, report)| report.limited_by().is_some());
    let lines = [
        (commands::quick(args).filter(|_| is_open), "at most 30 s for each scenario"),
        (example.or_else(|| reports.iter().find_map(refuted)), "why a property breaks"),
        (Some("dynamo promises --n 3 --r 2 --w 2".into()), "what a configuration guarantees"),
        ((!args.table).then(|| commands::this_and("--table")), "every verdict"),
    ];
    let lines: Vec<(String, &str)> =
        lines.into_iter().filter_map(|(command, about)| Some((command?, about))).collect();
    let width = lines
        .iter()
        .map(|(command, _)| command.len())
        .filter(|it| *it <= COMMAND_CHARS)
        .max()
        .unwrap_or(0);
    let columns = crate::terminal::columns().map_or(usize::MAX, usize::from);
    let is_narrow = lines.iter().any(|(_, about)| width + about.len() + 4 > columns);
    let (width, gap) = if is_narrow { (0, "\n      ") } else { (width, "  ") };
    let lines = lines.iter().map(|(command, about)| format!("\n  {command:width$}{gap}{about}"));
    format!("Next:{}", lines.collect::<String>())
}

fn never_happens(reports: &[Checked]) -> Option<String> {
    let idle = reports.iter().filter(|(_, report)| !report.never_happens().is_empty());
    let names = Vec::from_iter(idle.map(|(named, _)| crate::visible(&named.name))).join(", ");
    let text = format!(
        "A command, fault or switch never happens in {names}. The check of one scenario says which, and why."
    );
    (!names.is_empty()).then(|| paragraph("", &text))
}

/// For each bound on delays, says how many scenarios were searched only within it.
fn bounded(reports: &[Checked]) -> Option<String> {
    let bounds = || reports.iter().filter_map(|(named, _)| named.scenario.search.delays);
    let sentence = |delays| {
        let count = bounds().filter(|it| *it == delays).count();
        format!("In {count} of the scenarios, only the runs {} were searched.", with_delays(delays))
    };
    let text = Vec::from_iter(BTreeSet::from_iter(bounds()).into_iter().map(sentence)).join(" ");
    (!text.is_empty()).then(|| paragraph("", &text))
}

fn gaps(reports: &[Checked]) -> Option<String> {
    let count = reports.iter().filter(|(_, report)| !report.not_covered().is_empty()).count();
    let text = format!(
        "Under the faults of {count} of the scenarios, real nodes do more than was searched, such as \
         noticing a dead peer by heartbeats. The check of one scenario names what, and the setting that adds it."
    );
    (count > 0).then(|| paragraph("", &text))
}
