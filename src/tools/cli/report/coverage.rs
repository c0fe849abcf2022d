//! The report's section on action coverage: how often each kind of action occurred in the checked
//! runs, and which kinds never occurred.

use super::suite::{Checked, reservations};
use super::{Sheet, fill};
use dynamo_models::check::Report;
use dynamo_models::cluster_model::Kind;
use dynamo_models::scenario::Mechanism;
use dynamo_models::search::{Coverage, Taken};
use serde_json::{Value, json};

/// Builds the report's page about the action coverage of all scenarios. The caller replaces the
/// placeholder `{made}` with the footer.
pub fn page(reports: &[Checked]) -> String {
    let (sheet, sentences) = total(reports);
    let all = whole(reports);
    let lesson = match Kind::SHIPPED.iter().filter(|&&kind| all.of(kind as u8).steps == 0).count() {
        0 => "Every kind of step that a cluster can take was taken, so no mechanism is left out."
            .into(),
        count => format!("{count} kinds of steps that a cluster can take were never taken."),
    };
    let notes = sentences.into_iter().chain(idle(reports)).chain(reservations(reports));
    let values = [
        ("lesson", lesson),
        ("about", ABOUT.into()),
        ("count", reports.len().to_string()),
        ("table", sheet.markdown()),
        ("notes", notes.collect::<Vec<_>>().join("\n\n")),
    ];
    fill(include_str!("pages/coverage.md"), values)
}

fn whole(reports: &[Checked]) -> Coverage {
    reports.iter().fold(Coverage::default(), |sum, (_, report)| sum.with(report.coverage()))
}

const ABOUT: &str = "Steps of each kind of action, how many of them found a new \
    state, and which kinds that the scenario leaves room for were never taken.";

/// Formats an action coverage table for each scenario, and a total if there are several scenarios.
pub fn text(reports: &[Checked]) -> String {
    let mut text = format!("\n{ABOUT}\n");
    for (named, report) in reports {
        let allowed: Vec<Kind> = report.allowed().collect();
        let table = sheet(report.coverage(), |kind| allowed.contains(&kind)).text();
        let never = sentence("never taken", report.never_taken().map(Kind::name));
        text += &format!("\n{}\n{table}\n{never}\n", named.name);
    }
    if reports.len() > 1 {
        let (sheet, sentences) = total(reports);
        let (count, table) = (reports.len(), sheet.text());
        text += &format!("\nall {count} scenarios\n{table}\n{}\n", sentences.join("\n"));
    }
    text
}

/// Sums over all scenarios how often each kind of action occurred. Returns that table and three
/// sentences. The first lists the actions that never occurred, even if no scenario allows them. The
/// other two list the protocol events (mechanisms) that were reached, and those that were not.
fn total(reports: &[Checked]) -> (Sheet, Vec<String>) {
    let all = whole(reports);
    let idle = Kind::SHIPPED.iter().copied().filter(|&kind| all.of(kind as u8).steps == 0);
    let reaches = |&mechanism: &Mechanism| {
        reports.iter().any(|(_, report)| report.reached().any(|reached| reached == mechanism))
    };
    let (reached, unreached): (Vec<_>, Vec<_>) =
        Mechanism::ALL.iter().copied().partition(|mechanism| reaches(mechanism));
    let sentences = vec![
        sentence("never taken in any of them", idle.map(Kind::name)),
        sentence("mechanisms reached", reached.into_iter().map(Mechanism::name)),
        sentence("mechanisms never reached", unreached.into_iter().map(Mechanism::name)),
    ];
    (sheet(all, |_| true), sentences)
}

/// For each kind of action, lists the scenarios in which that action is allowed but never occurred.
fn idle(reports: &[Checked]) -> Vec<String> {
    let idle = |kind: Kind| {
        let never = |(_, report): &&Checked| report.never_taken().any(|never| never == kind);
        let names: Vec<&str> =
            reports.iter().filter(never).map(|(named, _)| named.name.as_str()).collect();
        let what = format!(
            "{} is allowed but never taken in {} of the scenarios",
            kind.name(),
            names.len()
        );
        (!names.is_empty()).then(|| sentence(&what, names.into_iter()))
    };
    Kind::ALL.iter().copied().filter_map(idle).collect()
}

fn sentence<'a>(what: &str, names: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<&str> = names.collect();
    format!("{what}: {}", if names.is_empty() { "none".into() } else { names.join(", ") })
}

fn sheet(coverage: Coverage, is_shown: impl Fn(Kind) -> bool) -> Sheet {
    let kinds = Kind::SHIPPED.iter().map(|&kind| (kind, coverage.of(kind as u8)));
    let shown = kinds.filter(|&(kind, taken)| is_shown(kind) || taken.steps > 0);
    let rows = shown.map(|(kind, taken)| (kind.name(), taken)).chain([("all", coverage.all())]);
    let row = |(name, Taken { steps, new }): (&str, Taken)| {
        vec![name.to_string(), steps.to_string(), new.to_string()]
    };
    let head = vec!["action", "steps", "new states"];
    Sheet { head, rows: rows.map(row).collect(), numbers: 1..3 }
}

/// Returns the action coverage of one scenario, for its line of `--json` output.
pub fn json(report: &Report) -> Value {
    let coverage = report.coverage();
    let kinds = Kind::ALL.iter().filter_map(|&kind| {
        let Taken { steps, new } = coverage.of(kind as u8);
        let is_shown = steps > 0 || report.allowed().any(|it| it == kind);
        is_shown.then(|| (kind.to_string(), json!({ "steps": steps, "new": new })))
    });
    let never: Vec<&str> = report.never_taken().map(Kind::name).collect();
    json!({ "taken": kinds.collect::<serde_json::Map<_, _>>(), "never-taken": never })
}
