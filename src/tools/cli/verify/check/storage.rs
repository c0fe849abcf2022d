//! Determines the memory limit of a check. Also tells the user when a search reached that limit,
//! and where an unfinished search was saved.

use super::CheckArgs;
use crate::report::suite::Checked;
use dynamo_models::search::{ProcessMemory, Stopped};
use indicatif::HumanBytes;

impl CheckArgs {
    pub(super) fn memory(&self) -> Option<ProcessMemory> {
        let share = |all: ProcessMemory| all.limit_bytes / self.large.processes_here();
        let bytes = self.max_memory.or_else(|| ProcessMemory::by_default().map(share));
        bytes.map(ProcessMemory::limited_to)
    }

    /// Returns a note that states the memory limit and how to raise it. Returns `None` if no search
    /// reached that limit.
    pub(super) fn about_memory(&self, reports: &[Checked]) -> Option<String> {
        let is_full = |(_, report): &Checked| report.limited_by() == Some(Stopped::Memory.reason());
        let memory = self.memory().filter(|_| reports.iter().any(is_full))?;
        let origin = match self.max_memory {
            Some(_) => "",
            None => ", three quarters of what was available",
        };
        let failures = reports.iter().filter_map(|(_, report)| report.unkept());
        let disk =
            match (self.large.is_asked(), self.checkpoint.is_some() || !self.search.is_usual()) {
                (true, _) => String::new(),
                (false, true) => "--spill FOLDER searches on disk.\n".into(),
                (false, false) => {
                    failures.map(|why| format!("{why}; --spill names another folder.\n")).collect()
                }
            };
        let limit = HumanBytes(memory.limit_bytes);
        Some(format!("The limit of memory is {limit}{origin}; --max-memory sets another.\n{disk}"))
    }

    /// For each unfinished search, prints where its progress was saved, or why saving failed.
    pub(super) fn tell_what_is_kept(&self, reports: &[Checked]) {
        let folder = self.checkpoint.as_ref().or(self.large.spill.as_ref());
        let Some(folder) = folder.filter(|_| !self.large.is_silent()) else { return };
        for (named, report) in reports {
            match (report.unkept(), report.limited_by()) {
                (Some(why), _) => eprintln!("{}: it is not kept: {why}", named.name),
                (None, Some(_)) if named.scenario.search.delays.is_some() => {
                    eprintln!("{}: it is not kept: its delays are bounded", named.name);
                }
                (None, Some(_)) if self.quick => eprintln!(
                    "{}: kept in {}; without --quick, the command goes on from there",
                    named.name,
                    folder.display()
                ),
                (None, Some(_)) => eprintln!(
                    "{}: kept in {}; the same command goes on from there, with a higher limit if it \
                     gets no further",
                    named.name,
                    folder.display()
                ),
                (None, None) => {}
            }
        }
    }
}
