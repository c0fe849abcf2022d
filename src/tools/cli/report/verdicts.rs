//! Builds a table that shows, for each scenario, which properties hold and which are refuted.

use super::suite::{Checked, reservations};
use super::tally::{effort, verdicts_of};
use super::{Sheet, fill};
use dynamo_models::check::{Finding, Outcome, Status};
use dynamo_models::cluster_model::numbers::counted;
use dynamo_models::scenario::Property;
use std::path::Path;

fn sheet(reports: &[Checked]) -> Sheet {
    let row = |(named, report): &Checked| {
        let cell = |is_in: fn(&Status) -> bool| {
            let mine = report.properties().iter().filter(|one| is_in(&one.status));
            mine.map(entry).collect::<Vec<_>>().join(", ")
        };
        vec![
            named.name.clone(),
            named.scenario.title.clone(),
            cell(|verdict| matches!(verdict, Status::Holds)),
            cell(|verdict| matches!(verdict, Status::Refuted)),
            cell(|verdict| matches!(verdict, Status::Inconclusive)),
            report.unique().to_string(),
            report.bounds(),
        ]
    };
    let head = vec!["scenario", "title", "kept", "broken", "open", "states", "bounds"];
    Sheet { head, rows: reports.iter().map(row).collect(), numbers: 5..6 }
}

/// Formats a property's verdict for a table cell, as in `monotonic-reads (10 actions)`.
fn entry(finding: &Finding) -> String {
    let surprise = if finding.outcome() == Outcome::Different { "UNEXPECTED: " } else { "" };
    let name = &finding.name;
    match finding.actions() {
        Some(actions) => format!("{surprise}{name} ({})", counted(actions.len(), "action")),
        None if finding.status == Status::Holds => format!("{surprise}{name}"),
        None => format!("? {name}"),
    }
}

/// Builds the report's page about the scenarios in `path`. The caller replaces the placeholder
/// `{made}` with the footer.
pub fn page(path: &Path, reports: &[Checked]) -> String {
    let tally = verdicts_of(reports).sentence();
    let promises =
        Property::ALL.iter().map(|property| format!("- **{property}**: {}", property.meaning()));
    let summary = [format!("{tally}."), effort(reports, None)];
    let notes = summary.into_iter().chain(reservations(reports)).collect::<Vec<_>>();
    let values = [
        ("count", reports.len().to_string()),
        ("tally", tally),
        ("path", path.display().to_string()),
        ("promises", promises.collect::<Vec<_>>().join("\n")),
        ("table", sheet(reports).markdown()),
        ("notes", notes.join("\n\n")),
    ];
    fill(include_str!("pages/suite.md"), values)
}
