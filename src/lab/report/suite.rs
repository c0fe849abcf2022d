//! Named scenarios, and their verdicts as table cells.

use dynamo_models::check::{Outcome, Report, Verdict};
use dynamo_models::scenario::{Mechanism, Property, Scenario};
use std::path::PathBuf;

pub struct Named {
    /// The name of the scenario's file, or the scenario's title if it has no file.
    pub name: String,
    pub file: Option<PathBuf>,
    pub scenario: Scenario,
}

/// The folder of the default scenarios, relative to the root of the repository.
pub const FOLDER: &str = "models/scenarios";

impl Named {
    /// Returns the shortest command-line argument that selects this scenario: its name if it is in
    /// the default suite, otherwise its path. Returns `None` if it has no file.
    pub fn argument(&self) -> Option<String> {
        let file = self.file.as_ref()?;
        Some(match file.starts_with(FOLDER) {
            // If the scenario has the same name as its folder, write `folder/name`. The name alone
            // would select all scenarios in the folder.
            true if self.folder() == Some(&self.name) => format!("{0}/{0}", self.name),
            true => self.name.clone(),
            false => file.display().to_string(),
        })
    }

    /// The name of the folder that contains the scenario's file. In the default suite this is the
    /// topic.
    pub fn folder(&self) -> Option<&str> {
        self.file.as_ref()?.parent()?.file_name()?.to_str()
    }
}

pub type Checked<'a> = (&'a Named, Report);

/// Returns a warning for each reason to doubt a scenario's verdicts. Either a limit stopped the
/// search, or no run reached a protocol event (mechanism) that the scenario requires.
pub(super) fn reservations(reports: &[Checked]) -> impl Iterator<Item = String> {
    reports.iter().flat_map(|(Named { name, .. }, report)| {
        let limited = report.limited_by();
        let limited = limited.map(|limit| format!("{name}: inconclusive, {limit} came first"));
        let unreached = names(report.unreached());
        let empty = (!unreached.is_empty())
            .then(|| format!("{name}: NOT REACHED: {unreached}; what holds may be empty"));
        limited.into_iter().chain(empty)
    })
}

/// The names of mechanisms, separated by commas.
pub fn names(mechanisms: impl Iterator<Item = Mechanism>) -> String {
    mechanisms.map(Mechanism::name).collect::<Vec<_>>().join(", ")
}

/// The verdict on a property in a few characters: `holds`, the length of the counterexample, `?` if
/// inconclusive, or `-` if the property was not checked. An unexpected verdict gets a `!`.
/// `holds/2` is a `holds` with up to two delays.
pub fn cell(report: &Report, property: Property) -> String {
    let Some(judgement) = report.judgements.iter().find(|j| j.property == property) else {
        return "-".into();
    };
    let surprise = if judgement.outcome() == Outcome::Different { "!" } else { "" };
    match &judgement.verdict {
        Verdict::Holds => match report.delays(property) {
            Some(delays) => format!("holds/{delays}{surprise}"),
            None => format!("holds{surprise}"),
        },
        Verdict::Refuted(trace) => format!("{}{surprise}", trace.len()),
        Verdict::Inconclusive => "?".into(),
    }
}
