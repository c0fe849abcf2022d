//! Named scenarios, and their verdicts as table cells.

use dynamo_models::check::{Outcome, Report, Verdict};
use dynamo_models::scenario::{Mechanism, Property, Scenario};
use std::path::PathBuf;

pub struct Named {
    /// The name of its file, or else its title.
    pub name: String,
    pub file: Option<PathBuf>,
    pub scenario: Scenario,
}

/// The folder of the default suite, from the root of the repository.
pub const FOLDER: &str = "models/scenarios";

impl Named {
    /// The shortest argument that names it on the command line: its name in the default suite, or
    /// else its file.
    pub fn argument(&self) -> Option<String> {
        let file = self.file.as_ref()?;
        Some(match file.starts_with(FOLDER) {
            // The name alone would stand for the whole topic.
            true if self.folder() == Some(&self.name) => format!("{0}/{0}", self.name),
            true => self.name.clone(),
            false => file.display().to_string(),
        })
    }

    /// The folder of its file. In the default suite this is the topic.
    pub fn folder(&self) -> Option<&str> {
        self.file.as_ref()?.parent()?.file_name()?.to_str()
    }
}

pub type Checked<'a> = (&'a Named, Report);

/// The reasons to doubt verdicts: a limit stopped the search, or a demanded mechanism was not
/// reached.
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
pub fn cell(report: &Report, property: Property) -> String {
    let Some(judgement) = report.judgements.iter().find(|j| j.property == property) else {
        return "-".into();
    };
    let surprise = if judgement.outcome() == Outcome::Different { "!" } else { "" };
    match &judgement.verdict {
        Verdict::Holds => format!("holds{surprise}"),
        Verdict::Refuted(trace) => format!("{}{surprise}", trace.len()),
        Verdict::Inconclusive => "?".into(),
    }
}
