//! Searches the smallest part of a large layout change, so that an open verdict says something early.
//!
//! The part has one delay, one placement in which a key moves, fixed contacts and no faults. Its runs
//! are runs of the whole scenario.

use super::searches::Searcher;
use super::shorten::{refutes, shortened};
use crate::check::planning::record::Run;
use crate::cluster_model::internal::{model_like, search_each};
use crate::cluster_model::{Bound, Bounded};
use crate::scenario::{FaultCounts, Feature, Part, Scenario};

/// What the small search leaves out of a scenario, besides further delays and placements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Omitted {
    /// Whether the scenario lets a client choose its node.
    pub(crate) contacts: bool,
    /// Whether the scenario has a budget of faults.
    pub(crate) faults: bool,
}

impl Omitted {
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
    if let Ok(fixed) = whole.without(&[Part::Feature(Feature::AnyContact)]) {
        part.clients = fixed.clients;
    }
    part.faults.budgets = FaultCounts::default();
    part
}

impl Searcher<'_> {
    /// Searches the smallest part of the task's scenario with one delay. A run counts only if it is
    /// also a counterexample of the whole scenario.
    pub(super) fn small_change(&mut self) {
        let whole = &self.task.model;
        // A `setup` or a `[past]` can need the faults. The record then says that the search was refused.
        let Ok(mut part) = model_like(whole, &smallest_part(whole.scenario())) else { return };
        if whole.has_history() && !part.has_history() {
            part = part.with_history();
        }
        let packed = part.packed();
        let space = Bounded::new(&packed, Bound::Delays(1));
        let (found, ended) = search_each(space, &self.flags(), false, self.limits(), self.progress);
        self.count(&found);
        for goal in self.record.asked.clone() {
            let flag = goal.flag();
            match found.trace(flag) {
                None if ended.contains(&flag) => self.record.cleared.push(goal),
                Some(run) if refutes(whole, flag, run) => {
                    let goes_on = || self.deadline.met().is_none();
                    let actions = shortened(whole, flag, run.into(), &goes_on);
                    self.record.runs.push(Run::new(goal, whole, actions));
                }
                _ => {}
            }
        }
    }
}
