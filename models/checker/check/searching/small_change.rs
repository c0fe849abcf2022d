//! Searches a small part of a scenario with a layout change, such as a node that joins. The whole
//! scenario may be too large to decide. This search lets the report say early what has been
//! covered.
//!
//! The part has at most one delay (such as a late message), one placement of the keys in which a
//! key moves, a fixed contact node for each client, and no faults. Each run of the part is also a
//! run of the whole scenario.

use super::searches::Searcher;
use super::shorten::{refutes, shortened};
use crate::check::planning::record::Run;
use crate::cluster_model::model_like;
use crate::cluster_model::{Bound, Bounded};
use crate::scenario::{FaultCounts, Feature, Part, Scenario};

/// The features of a scenario that the search `small-change` leaves out. That search also leaves
/// out the runs with more than one delay, and the other placements of the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Omitted {
    /// Whether the scenario lets a client choose the node to which it sends a request.
    pub(crate) contacts: bool,
    /// Whether the scenario allows at least one fault.
    pub(crate) faults: bool,
}

impl Omitted {
    /// Returns the features of `scenario` that the search `small-change` leaves out.
    pub(crate) fn of(scenario: &Scenario) -> Omitted {
        Omitted {
            contacts: scenario.parts().contains(&Part::Feature(Feature::AnyContact)),
            faults: !scenario.faults.budgets.is_none(),
        }
    }
}

/// Returns `whole` without faults, and with a fixed contact node for each client.
fn smallest_part(whole: &Scenario) -> Scenario {
    let mut part = whole.clone();
    if let Ok(with_fixed_contacts) = whole.without(&[Part::Feature(Feature::AnyContact)]) {
        part.clients = with_fixed_contacts.clients;
    }
    part.faults.budgets = FaultCounts::default();
    part
}

impl Searcher<'_> {
    /// Searches the task's scenario without faults, with fixed contact nodes, and with at most one
    /// delay. Records a counterexample only if it is also a counterexample of the whole scenario.
    pub(super) fn small_change(&mut self) {
        let whole = &self.task.model;
        let Ok(mut part) = model_like(whole, &smallest_part(whole.scenario())) else {
            // The scenario's `setup` or `[past]` can need the faults that were removed. The record
            // then keeps its initial `End::Refused`, which says that the search did not take place.
            return;
        };
        // `model_like` does not copy the setting that records the history of client operations.
        if whole.has_history() && !part.has_history() {
            part = part.with_history();
        }
        let packed = part.packed();
        let space = Bounded::new(&packed, Bound::Delays(1));
        // One counterexample for each property is enough, not one for each minimal set of faults.
        let every_way = false;
        let (found, fully_searched) =
            space.search_each(&self.flags(), every_way, self.limits(), self.progress);
        self.count(&found);
        for goal in self.record.asked.clone() {
            let property = goal.flag();
            match found.trace(property) {
                // No run of the small part violates the property.
                None if fully_searched.contains(&property) => self.record.cleared.push(goal),
                // The counterexample also replays in the whole scenario.
                Some(run) if refutes(whole, property, run) => {
                    let has_time = || self.deadline.met().is_none();
                    let actions = shortened(whole, property, run.into(), &has_time);
                    self.record.runs.push(Run::new(goal, whole, actions));
                }
                // The search has stopped early, or the whole scenario does not confirm the
                // counterexample. The goal stays undecided.
                _ => {}
            }
        }
    }
}
