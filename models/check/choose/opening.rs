//! The rows of the opening. It gives each goal a short look in each placement, before any search takes long.

use super::budgets::{BOUND_SHARE, FIRST_BUDGET, FIRST_STATES, cost};
use super::question::{Question, Task};
use super::record::{Plan, Search};
use super::rows::{self, Turn};
use super::storage::Storage;
use crate::cluster_model::Class;
use crate::cluster_model::internal::kind_of_placement;

/// The placements share the steps of the walks, but each gets about ten runs.
const LEAST_STEPS: u64 = 500;
/// Most alarms of the coarse form come within this many states.
const COARSE_STATES: u64 = 4_000;

impl Question<'_> {
    /// In a change, one placement of each kind is enough.
    pub(crate) fn has_opening(&self, task: &Task) -> bool {
        let is_usual = self.takes_shortcuts && matches!(self.storage, Storage::Memory(_));
        if !is_usual || !self.wants_early_verdicts() {
            return false;
        }
        let Some(kind) = kind_of_placement(&task.model) else { return true };
        let first = self.tasks_in(task.pass).find(|it| kind_of_placement(&it.model) == Some(kind));
        first.is_some_and(|it| std::ptr::eq(it, task))
    }
}

/// The first placement shows whether the scenario is small, and has the shortest counterexamples.
pub(crate) fn full(turn: &Turn<'_>) -> Option<Plan> {
    if !is_first(turn) {
        return None;
    }
    rows::first_in_half_the_limit(turn).or_else(|| rows::rest_of_first(turn))
}

pub(crate) fn no_delay(turn: &Turn<'_>) -> Option<Plan> {
    // Most of a limit on states is kept for the searches that can decide.
    let share =
        turn.half_the_limit() / BOUND_SHARE / turn.question.tasks_for(turn.goal).count() as u64;
    turn.plan(Search::Delays(0), turn.round.min(share)).filter(|_| !is_small(turn))
}

pub(crate) fn walks(turn: &Turn<'_>) -> Option<Plan> {
    if turn.goal.class() != Class::Safety || !turn.goal.has_flag() || is_small(turn) {
        return None;
    }
    let placements = turn.question.tasks_for(turn.goal).count() as u64;
    turn.task.untried(Search::Walks, turn.goal, (turn.round / placements).max(LEAST_STEPS))
}

pub(crate) fn coarse(turn: &Turn<'_>) -> Option<Plan> {
    rows::coarse_up_to(turn, COARSE_STATES).filter(|_| is_first(turn))
}

/// A run with few delays can lie deep in the coarse form. Without that form, the first round soon has one delay.
pub(crate) fn one_delay(turn: &Turn<'_>) -> Option<Plan> {
    rows::coarse(turn).filter(|_| turn.goal.class() == Class::Safety && is_first(turn))?;
    let budget = FIRST_BUDGET.min(turn.half_the_limit() / BOUND_SHARE);
    turn.plan_if_it_fits(turn.task.next_bound(Search::Delays, turn.goal, 1)?, budget)
        .filter(|it| it.search == Search::Delays(1))
}

/// The first placement gets the share of all, because one alarm is enough.
pub(crate) fn coarse_for_all(turn: &Turn<'_>) -> Option<Plan> {
    let placements = turn.question.tasks_for(turn.goal).count() as u64;
    rows::coarse_up_to(turn, FIRST_BUDGET.min(COARSE_STATES * placements))
        .filter(|_| is_first(turn))
}

fn is_first(turn: &Turn<'_>) -> bool {
    turn.question.tasks_for(turn.goal).next().is_some_and(|it| std::ptr::eq(it, turn.task))
}

/// Whether the search that has decided the first placement should soon decide them all.
fn is_small(turn: &Turn<'_>) -> bool {
    let mut tasks = turn.question.tasks_for(turn.goal);
    let placements = tasks.clone().count() as u64;
    let mut records = tasks.next().into_iter().flat_map(|it| &it.records);
    records.any(|it| {
        matches!(it.plan.search, Search::Full | Search::Coarse(_))
            && it.cleared.contains(&turn.goal)
            && cost(it) * placements <= FIRST_STATES
    })
}
