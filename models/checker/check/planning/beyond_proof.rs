//! Ends a check whose open verdicts no search can prove.
//!
//! The full model of a layout change, or of a cluster with anti-entropy, is almost always too large
//! to search. If no abstraction applies either, a goal is *beyond proof*: a longer check could only
//! raise its bound on delays, or find a run. Such goals get a fixed effort, unless the user has set
//! a limit on time or states.

use super::budgets::{QUICK_BUDGET, QUICK_EFFORT, cost, effort};
use super::goal::Goal;
use super::query::{Query, Task};
use super::row_input::Mode;
use super::schedule::Round;
use crate::cluster_model::Abstraction;
use crate::cluster_model::placements::has_changes;

impl Query<'_> {
    /// Whether `goal` gets only the fixed effort in `task`, because no search can prove it.
    pub(crate) fn is_beyond_proof(&self, task: &Task, goal: Goal) -> bool {
        let (scenario, limits) = (task.model.scenario(), self.deadline.limits);
        let has_abstraction =
            Abstraction::refusal(scenario).is_none() || task.coarse_form(goal).is_some();
        self.mode(task) == Mode::Usual
            && !self.is_quick
            && (limits.states, limits.time) == (None, None)
            && goal.has_flag()
            && (scenario.cluster.anti_entropy || has_changes(scenario))
            && !has_abstraction
            && self.covering_search(task, goal).is_none()
    }

    /// Whether all open goals are beyond proof, and have had their effort before a search of `round`.
    pub(crate) fn has_nothing_to_prove(&self, (_, budget): Round) -> bool {
        let (mut total_effort, mut has_open_goal) = (0, false);
        for task in &self.tasks {
            for &goal in &task.goals {
                if self.is_open(task, goal) && self.matters(goal) {
                    if !self.is_beyond_proof(task, goal) {
                        return false;
                    }
                    has_open_goal = true;
                }
            }
            // The abstractions have worked only for other goals.
            let real = task.records.iter().filter(|record| !record.plan.search.is_abstract());
            total_effort += effort(real.map(cost).sum());
        }
        has_open_goal && (total_effort >= QUICK_EFFORT || budget > QUICK_BUDGET)
    }
}
