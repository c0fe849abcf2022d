//! Ends a check whose open verdicts are probably too large to prove.
//!
//! The full model of a layout change, or of a cluster with anti-entropy, is almost always too large
//! to search. If no abstraction applies either, a goal is *beyond proof*: a longer check could only
//! raise its bound on delays, or find a run. Such goals get a fixed effort, unless the user has set
//! a limit on time or states. After that effort, the full model is still tried if it seems to fit the
//! budget of a round.

use super::budgets::{QUICK_BUDGET, QUICK_EFFORT, cost, effort};
use super::goal::Goal;
use super::query::{Query, Task};
use super::record::{Plan, Search};
use super::row_input::Mode;
use super::schedule::Round;
use crate::cluster_model::Abstraction;
use crate::cluster_model::placements::has_changes;
use crate::scenario::{Property, Sought};

impl Query<'_> {
    /// Whether `goal` gets only the fixed effort in `task`, because it is probably too large to prove.
    pub(crate) fn is_beyond_proof(&self, task: &Task, goal: Goal) -> bool {
        let (scenario, limits) = (task.model.scenario(), self.deadline.limits);
        let has_abstraction =
            Abstraction::refusal(scenario).is_none() || task.coarse_form(goal).is_some();
        // A lemma is a property from which it follows that an outcome never happens.
        let may_have_lemma = |line: Sought| {
            let is_alive = |&(other, property): &(Sought, Property)| {
                let lemma = Goal::Lemma(property);
                let has_proof = |task: &Task| !self.is_beyond_proof(task, lemma);
                other == line && !self.is_found(lemma) && self.tasks_for(lemma).all(has_proof)
            };
            self.lemma_placements.is_some() || self.lemmas.iter().any(is_alive)
        };
        self.mode(task) == Mode::Usual
            && !self.is_quick
            && (limits.states, limits.time) == (None, None)
            && goal.has_flag()
            && (scenario.cluster.anti_entropy || has_changes(scenario))
            && !has_abstraction
            && !matches!(goal, Goal::Outcome(line) if may_have_lemma(line))
            && self.covering_search(task, goal).is_none()
    }

    /// Whether `plan` may still run after the fixed effort is used up. Only a search of the full
    /// model may, and not for a layout change with anti-entropy, whose model is always too large.
    pub(super) fn may_still_prove(&self, plan: Plan) -> bool {
        let never_fits = self.scenario.cluster.anti_entropy && has_changes(self.scenario);
        plan.search == Search::Full && !never_fits
    }

    /// Whether all open goals are beyond proof, and their fixed effort is used up. It is used up
    /// after a certain amount of work, or once a round has a larger budget than any quick check.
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
            // No abstraction applies to these goals, so the states of abstractions do not count.
            let real = task.records.iter().filter(|record| !record.plan.search.is_abstract());
            total_effort += effort(real.map(cost).sum());
        }
        has_open_goal && (total_effort >= QUICK_EFFORT || budget > QUICK_BUDGET)
    }
}
