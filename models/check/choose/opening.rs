//! The rows of the opening. It gives each goal a short look in each placement, before any search takes long.

use super::budgets::FIRST_STATES;
use super::question::{Aim, Question, Task};
use super::record::{Plan, Search};
use super::rows::{self, Turn};
use super::storage::Storage;
use crate::cluster_model::Class;
use crate::cluster_model::internal::kind_of_placement;

/// The placements share the steps of the walks, but each gets about ten runs.
const LEAST_STEPS: u64 = 500;

impl Question<'_> {
    /// In a change, one placement of each kind is enough.
    pub(crate) fn has_opening(&self, task: &Task) -> bool {
        let is_usual = self.takes_shortcuts && matches!(self.storage, Storage::Memory(_));
        if !is_usual || self.is_test || self.aim == Aim::EveryWay {
            return false;
        }
        let Some(kind) = kind_of_placement(&task.model) else { return true };
        let first = self.tasks_in(task.pass).find(|it| kind_of_placement(&it.model) == Some(kind));
        first.is_some_and(|it| std::ptr::eq(it, task))
    }
}

/// The first placement shows whether the scenario is small, and has the shortest counterexamples.
pub(crate) fn full(turn: &Turn<'_>) -> Option<Plan> {
    let first = turn.question.tasks_for(turn.goal).next()?;
    if !std::ptr::eq(first, turn.task) {
        return None;
    }
    rows::first_in_half_the_limit(turn).or_else(|| rows::rest_of_first(turn))
}

pub(crate) fn no_delay(turn: &Turn<'_>) -> Option<Plan> {
    turn.plan(Search::Delays(0), turn.round).filter(|_| !is_small(turn))
}

pub(crate) fn walks(turn: &Turn<'_>) -> Option<Plan> {
    if turn.goal.class() != Class::Safety || !turn.goal.has_flag() || is_small(turn) {
        return None;
    }
    let placements = turn.question.tasks_for(turn.goal).count() as u64;
    turn.task.untried(Search::Walks, turn.goal, (turn.round / placements).max(LEAST_STEPS))
}

/// Whether the full model should soon end in all placements.
fn is_small(turn: &Turn<'_>) -> bool {
    let mut tasks = turn.question.tasks_for(turn.goal);
    let placements = tasks.clone().count() as u64;
    let first = tasks.next().and_then(|it| it.complete(Search::Full));
    first.is_some_and(|it| it.states() * placements <= FIRST_STATES)
}
