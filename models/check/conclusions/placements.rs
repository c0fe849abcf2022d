//! Says which placements of the keys a check has covered.

use crate::check::Report;
use crate::cluster_model::internal::{has_placements, only_placement, placement_of_run};
use crate::cluster_model::numbers::counted;
use crate::cluster_model::placements::has_changes;
use crate::scenario::internal::Down;

impl Report {
    /// Returns a sentence that says which placements of the keys a verdict without a run covers.
    /// Returns `None` if it covers all.
    pub(crate) fn placement_caveat(&self) -> Option<String> {
        if self.details.has_past {
            return placement_of_run(&self.model);
        }
        let some = self.placements().filter(|_| self.placed.missed > 0);
        some.map(|it| format!("The search covers {it}.")).or_else(|| only_placement(&self.model))
    }

    /// The number of checked placements, as a phrase. `None` if the scenario has only one.
    pub(crate) fn placements(&self) -> Option<String> {
        let scenario = self.model.scenario();
        let count = self.placed.models.len()
            / (1 + scenario.with_other_clocks().count())
            / (1 + Down::other_choices(scenario).len());
        let keys = if scenario.keys().len() > 1 { "keys" } else { "key" };
        let order = if has_changes(scenario) { " (the owners of each in one order)" } else { "" };
        Some(match self.placed.missed {
            _ if !has_placements(scenario) => return None,
            _ if scenario.pins_keys() => "keys pinned to one placement".into(),
            0 => format!("{} of the {keys} on the ring{order}", counted(count, "placement")),
            more => format!("only {count} of {} or more placements{order}", count + more),
        })
    }
}
