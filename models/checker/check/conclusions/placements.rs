//! Says which placements of the keys a check has covered. A *placement* is one way in which the
//! ring can assign the keys to nodes.

use crate::check::space::SearchSpace;
use crate::cluster_model::has_placements;
use crate::cluster_model::numbers::counted;
use crate::cluster_model::placements::has_changes;
use crate::scenario::Down;

impl SearchSpace {
    /// Returns a sentence that says which placements (assignments of the keys to nodes) were
    /// searched. The sentence limits a verdict such as "holds". Returns `None` if the check has
    /// covered all placements.
    pub(crate) fn placement_caveat(&self) -> Option<String> {
        // A check that continues a saved run keeps the owners and the clocks of that run.
        if self.has_past {
            return self.model().placement_of_run();
        }
        // The scenario may have too many placements to search them all.
        if self.placed.missed > 0
            && let Some(covered) = self.placements()
        {
            return Some(format!("The search covers {covered}."));
        }
        // The check may have tried only one placement, for example because the keys are pinned.
        self.model().only_placement()
    }

    /// Returns a phrase with the number of placements (assignments of the keys to nodes) that were
    /// checked. Returns `None` if the scenario has only one.
    pub(crate) fn placements(&self) -> Option<String> {
        let scenario = self.scenario();
        if !has_placements(scenario) {
            return None;
        }
        if scenario.pins_keys() {
            return Some("keys pinned to one placement".into());
        }
        // There is one model for each combination of a placement, a clock skew, and a choice of the
        // nodes that are down. So divide the number of models by the other two factors. Each factor
        // counts the scenario's own setting and its alternatives.
        let clock_skews = 1 + scenario.with_other_clocks().count();
        let down_choices = 1 + Down::other_choices(scenario).len();
        let checked = self.placed.models.len() / clock_skews / down_choices;

        let order = if has_changes(scenario) { " (the owners of each in one order)" } else { "" };
        if self.placed.missed > 0 {
            let at_least = checked + self.placed.missed;
            return Some(format!("only {checked} of {at_least} or more placements{order}"));
        }
        let keys = if scenario.keys().len() > 1 { "keys" } else { "key" };
        Some(format!("{} of the {keys} on the ring{order}", counted(checked, "placement")))
    }
}
