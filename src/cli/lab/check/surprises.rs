//! Prints the unexpected verdicts of several scenarios as they are found: the first with its cause and its
//! commands, and each further one in a line.

use super::answer::{reservations, unreached, verdicts, way_to_see};
use super::{CheckArgs, Interim};
use dynamo_lab::report::suite::{Named, names};
use dynamo_models::check::internal::conclusions;
use dynamo_models::check::{Outcome, Report};
use std::sync::atomic::Ordering;

#[derive(Default)]
pub(super) struct Surprises {
    first: Option<String>,
}

impl Surprises {
    /// The text on the unexpected verdicts of `report`.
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
        let mut all = conclusions(report);
        all.retain(|one| one.outcome == Outcome::Different);
        all.sort_by_key(|one| one.run.is_none());
        let (name, mut text) = (crate::visible(&named.name), String::new());
        let is_unreached = report.limited_by().is_none() && report.unreached().next().is_some();
        if self.first.is_none() {
            interim.has_told_a_cause.store(true, Ordering::Relaxed);
            let first = Vec::from_iter(all.drain(..all.len().min(1)));
            let mut lines = vec![format!("{name}: {}", named.scenario.title)];
            lines.extend(verdicts(args, &named.scenario, &first));
            lines.extend(unreached(report).filter(|_| is_unreached));
            lines.extend(reservations(report, &first));
            lines.extend(first.iter().filter_map(|one| way_to_see(args, named, one)));
            text = format!("NOT AS EXPECTED in {}\n", self.first.insert(lines.join("\n")));
        } else if is_unreached {
            text = format!("{name}: NOT REACHED: {}\n", names(report.unreached()));
        }
        text.extend(all.iter().map(|one| format!("{name}: {one}\n")));
        text
    }

    /// The end of the output, if a verdict was unexpected.
    pub(super) fn ending(&self, args: &CheckArgs) -> Option<String> {
        let first = self.first.as_ref()?;
        Some(if args.fail_fast {
            "--fail-fast has stopped the check.\n".into()
        } else {
            format!("\nThe first was in {first}\n")
        })
    }
}
