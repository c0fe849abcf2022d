//! Formats the unexpected verdicts of a check of several scenarios, as soon as they are found. The
//! first one is shown with its cause and the commands that show its run. Each further one gets a
//! single line.

use super::answer::way_to_see;
use super::{CheckArgs, Interim};
use crate::report::suite::{Named, names};
use crate::verify::columns::wrap_all;
use dynamo_models::check::{Outcome, Report};
use std::sync::atomic::Ordering;

#[derive(Default)]
pub(super) struct Surprises {
    first: Option<String>,
}

impl Surprises {
    /// Returns the text to print for the unexpected verdicts of `report`; it is empty if there are
    /// none. Remembers the first such verdict of the command, so that `ending` can repeat it.
    pub(super) fn add(
        &mut self,
        args: &CheckArgs,
        named: &Named,
        report: &Report,
        interim: &Interim,
    ) -> String {
        if report.outcome() != Outcome::Different || (args.fail_fast && self.first.is_some()) {
            return String::new();
        }
        let mut all = report.conclusions();
        all.retain(|one| one.outcome == Outcome::Different);
        all.sort_by_key(|one| one.run.is_none());
        let (name, mut text) = (crate::visible(&named.name), String::new());
        let is_unreached = report.limited_by().is_none() && report.unreached().next().is_some();
        if self.first.is_none() {
            interim.has_told_a_cause.store(true, Ordering::Relaxed);
            let first = Vec::from_iter(all.drain(..all.len().min(1)));
            let mut lines = vec![format!("{name}: {}", named.scenario.title)];
            let printer = args.printer(report);
            lines.extend(wrap_all(printer.verdicts(&first)));
            if is_unreached {
                lines.extend(wrap_all(printer.unreached()));
            }
            lines.extend(wrap_all(printer.reservations(&first)));
            lines.extend(first.iter().filter_map(|one| way_to_see(args, named, one)));
            text = format!("NOT AS EXPECTED in {}\n", self.first.insert(lines.join("\n")));
        } else if is_unreached {
            text = format!("{name}: NOT REACHED: {}\n", names(report.unreached()));
        }
        text.extend(all.iter().map(|one| format!("{name}: {one}\n")));
        text
    }

    /// Returns the last lines of the output, or `None` if no verdict was unexpected. They repeat
    /// the first unexpected verdict, or say that `--fail-fast` stopped the check.
    pub(super) fn ending(&self, args: &CheckArgs) -> Option<String> {
        let first = self.first.as_ref()?;
        Some(if args.fail_fast {
            "--fail-fast has stopped the check.\n".into()
        } else {
            format!("\nThe first was in {first}\n")
        })
    }
}
