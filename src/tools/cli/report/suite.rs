//! Named scenarios, and their verdicts as table cells.

use dynamo_models::check::{Outcome, Report, Status};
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

/// Returns a warning for each reason to doubt a scenario's verdicts. A limit may have stopped the
/// search. No run may have reached a protocol event (mechanism) that the scenario requires. Or a
/// verdict may say less than it seems to, for example because it holds only vacuously.
pub(super) fn reservations(reports: &[Checked]) -> impl Iterator<Item = String> {
    reports.iter().flat_map(|(Named { name, .. }, report)| {
        let limited = report.limited_by();
        let limited = limited.map(|limit| format!("{name}: inconclusive, {limit} came first"));
        let unreached = names(report.unreached());
        let empty = (!unreached.is_empty())
            .then(|| format!("{name}: NOT REACHED: {unreached}; what holds may be empty"));
        let reserved = report.conclusions().into_iter().filter(|it| it.reservation().is_some());
        limited.into_iter().chain(empty).chain(reserved.map(move |it| format!("{name}: {it}")))
    })
}

/// The names of mechanisms, separated by commas.
pub fn names(mechanisms: impl Iterator<Item = Mechanism>) -> String {
    mechanisms.map(Mechanism::name).collect::<Vec<_>>().join(", ")
}

/// Formats the verdict on a property as a short table cell: `holds`, the length of the
/// counterexample, `?` if inconclusive, or `-` if the property was not checked.
///
/// Suffixes qualify the verdict. `!` marks an unexpected verdict. `holds/2` means that the search
/// was bounded to two delays. `holds*` has a reservation: for example, it holds only vacuously, or
/// is refuted when other nodes own the key. `holds~` was not checked for every choice of owners.
pub fn cell(report: &Report, property: Property) -> String {
    let Some(finding) = report.property(property) else { return "-".into() };
    let one = report.conclusion(finding);
    let surprise = if one.outcome == Outcome::Different { "!" } else { "" };
    if let Some(run) = &one.run {
        return format!("{}{surprise}", run.steps.len() - run.model.setup().len());
    }
    if one.status == Status::Inconclusive {
        return "?".into();
    }
    let delays = one.delays.map_or(String::new(), |it| format!("/{it}"));
    let mark = match (one.reservation(), &one.placement) {
        (Some(_), _) => "*",
        (None, Some(_)) => "~",
        (None, None) => "",
    };
    format!("holds{delays}{mark}{surprise}")
}
