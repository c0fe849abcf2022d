//! The rows of the schedule for an open goal. Each function returns its search if that is due.

use super::budgets::{
    BOUND_SHARE, FIRST_BUDGET, FIRST_STATES, GROWTH, LARGE_BOUND_SHARE, LAST_BUDGET, QUICK_BUDGET,
    SAMPLE_SHARE, SHORTEST_LEVELS, SHORTEST_STATES, UNLIMITED, estimate,
};
use super::owed;
use super::question::{Goal, Question, Task};
use super::record::Plan;
use super::record::Search::{self, Delays, Heartbeats};
use crate::cluster_model::Class::{Availability, Convergence, Safety};
use crate::cluster_model::internal::coarse_form;
use crate::scenario::MAX_BUDGET;

/// One open goal of a task, in the round with the budget `round`.
pub(crate) struct Turn<'a> {
    pub(crate) question: &'a Question<'a>,
    pub(crate) task: &'a Task,
    pub(crate) goal: Goal,
    pub(crate) round: u64,
}

/// The full model comes first, because its counterexamples are the shortest.
pub(crate) fn first(turn: &Turn<'_>) -> Option<Plan> {
    turn.plan(Search::Full, turn.question.first_states)
}

pub(crate) fn first_in_half_the_limit(turn: &Turn<'_>) -> Option<Plan> {
    turn.plan(Search::Full, turn.question.first_states.min(turn.half_the_limit()))
}

/// A model that fits the caller's limit should get its verdict. Once half of a model is searched,
/// under a third of the known states wait in the queue.
pub(crate) fn rest_of_first(turn: &Turn<'_>) -> Option<Plan> {
    let mut tasks = turn.question.tasks_for(turn.goal);
    let last = tasks.find_map(|task| task.tries(Search::Full, turn.goal).last())?;
    if last.counts.progress.queue > last.states() / 3 {
        return None;
    }
    first(turn)
}

/// The coarse form decides most goals, so it is one round ahead of the other searches.
pub(crate) fn coarse(turn: &Turn<'_>) -> Option<Plan> {
    let budget = turn.round.saturating_mul(GROWTH);
    // A quick check keeps half of its effort for the bounded searches.
    let is_capped = turn.question.is_quick && turn.round != UNLIMITED;
    coarse_up_to(turn, if is_capped { budget.min(QUICK_BUDGET / GROWTH) } else { budget })
}

pub(super) fn coarse_up_to(turn: &Turn<'_>, budget: u64) -> Option<Plan> {
    let Turn { question, task, goal, .. } = *turn;
    let Goal::Violation(property) = goal else { return None };
    let is_usual = question.wants_early_verdicts() && !question.storage.is_saved();
    if !is_usual || !task.has_reached_all() {
        return None;
    }
    turn.plan(Search::Coarse(coarse_form(&task.model, property)?), budget)
}

/// After an alarm a real run is likely.
pub(crate) fn alarm(turn: &Turn<'_>) -> Option<Plan> {
    let Turn { task, goal, .. } = *turn;
    task.alarm(goal)?;
    let budget =
        turn.round.clamp(FIRST_BUDGET, FIRST_STATES).min(turn.half_the_limit() / BOUND_SHARE);
    let mut searches = vec![Search::Alarm(goal.flag())];
    if goal.class() != Availability {
        searches.push(Search::AlarmWalks(goal.flag()));
    }
    if goal.class() == Safety {
        searches.extend(
            task.next_bound(Heartbeats, goal, 1)
                .filter(|it| task.needs_heartbeats(goal) && turn.fits(*it, budget)),
        );
        searches.push(Search::Walks);
    }
    searches.into_iter().find_map(|search| task.untried(search, goal, budget))
}

pub(crate) fn abstraction(turn: &Turn<'_>) -> Option<Plan> {
    // The abstraction cannot show that a mechanism of `reaches` is unreachable.
    if !turn.goal.has_flag() || !turn.task.has_reached_all() || turn.has_more_of(coarse) {
        return None;
    }
    turn.plan(Search::Abstraction, turn.round)
}

/// A run that is little longer than the depth of the first search promises a shortest one soon after it.
pub(crate) fn shortest(turn: &Turn<'_>) -> Option<Plan> {
    let Turn { question, task, goal, .. } = *turn;
    let first = task
        .tries(Search::Full, goal)
        .last()
        .filter(|it| it.runs.iter().all(|run| run.goal != goal))?;
    let run = task.records.iter().flat_map(|it| &it.runs).find(|it| it.goal == goal)?;
    let is_near = run.actions.len() <= first.counts.progress.depth as usize + SHORTEST_LEVELS;
    let is_wanted = goal.has_flag() && goal.class() == Safety && question.wants_early_verdicts();
    if !is_near || !is_wanted {
        return None;
    }
    turn.plan(Search::Full, SHORTEST_STATES.min(turn.half_the_limit()))
}

pub(crate) fn candidates(turn: &Turn<'_>) -> Option<Plan> {
    let Turn { question, task, goal, round } = *turn;
    for candidate in question.unconfirmed(task, goal) {
        let guided = Search::Candidate(goal.flag(), candidate.faults);
        let walks = Search::CandidateWalks(candidate.faults);
        for (search, most) in [(guided, FIRST_STATES), (walks, QUICK_BUDGET)] {
            if let Some(plan) = task.untried(search, goal, round.min(most)) {
                return Some(plan);
            }
        }
    }
    None
}

pub(crate) fn delays(turn: &Turn<'_>) -> Option<Plan> {
    if turn.goal.class() == Availability {
        return None;
    }
    let search = turn.next_bound(Delays)?;
    // Without one delay, a quick check would end with no answer at all.
    let is_last_chance = search == Delays(1) && turn.round == QUICK_BUDGET;
    let share = if is_last_chance { LARGE_BOUND_SHARE } else { BOUND_SHARE };
    turn.plan_if_it_fits(search, turn.round / share)
}

pub(crate) fn heartbeats(turn: &Turn<'_>) -> Option<Plan> {
    if !turn.task.needs_heartbeats(turn.goal) || turn.round == UNLIMITED {
        return None;
    }
    turn.plan_if_it_fits(turn.next_bound(Heartbeats)?, turn.round / BOUND_SHARE)
}

pub(crate) fn heartbeats_if_saved(turn: &Turn<'_>) -> Option<Plan> {
    at_most_owed(turn, heartbeats(turn)?, owed::heartbeats(turn.task, turn.goal))
}

pub(crate) fn samples(turn: &Turn<'_>) -> Option<Plan> {
    let placements = turn.question.tasks_for(turn.goal).count() as u64;
    turn.task.sample(turn.goal, turn.round / SAMPLE_SHARE / placements)
}

pub(crate) fn samples_if_saved(turn: &Turn<'_>) -> Option<Plan> {
    at_most_owed(turn, samples(turn)?, owed::samples(turn.task, turn.goal))
}

/// A saved check skips rows when time is short, and that must not change a verdict. So its rows search
/// no run with heartbeats that a "holds" does not need.
fn at_most_owed(turn: &Turn<'_>, plan: Plan, owed: Option<Plan>) -> Option<Plan> {
    if turn.task.needs_heartbeats(turn.goal) && plan.budget > owed?.budget {
        return None;
    }
    Some(plan)
}

pub(crate) fn full(turn: &Turn<'_>) -> Option<Plan> {
    // The try without a budget would at once repeat that of the last round.
    let waits = turn.round == LAST_BUDGET || turn.question.storage_of(turn.task).is_saved();
    if waits && turn.round != UNLIMITED {
        return None;
    }
    turn.plan_if_it_fits(Search::Full, turn.round)
}

/// While each delay still multiplies the states, the full model is at least two such steps away. If
/// that is beyond the budget, the next bound takes its place.
pub(crate) fn full_or_higher_bound(turn: &Turn<'_>) -> Option<Plan> {
    // The abstraction has fewer states, so it must end first.
    if turn.has_more_of(coarse) || turn.has_more_of(abstraction) {
        return None;
    }
    let full = full(turn)?;
    let Some(bound @ 2..MAX_BUDGET) = turn.task.bound(Delays, turn.goal) else { return Some(full) };
    let states = turn.states(Delays(bound));
    let growth = states / turn.states(Delays(bound - 1)).max(1);
    if states * growth * growth <= turn.round || turn.task.complete(Search::Full).is_some() {
        return Some(full);
    }
    let budget = turn.round / LARGE_BOUND_SHARE;
    if turn.task.needs_heartbeats(turn.goal) && turn.task.bound(Heartbeats, turn.goal) < Some(bound)
    {
        return turn.plan_if_it_fits(turn.next_bound(Heartbeats)?, budget);
    }
    if states * growth > budget {
        return None;
    }
    turn.plan(Delays(bound + 1), budget)
}

/// Another engine has no other search to take turns with.
pub(crate) fn full_at_once(turn: &Turn<'_>) -> Option<Plan> {
    turn.plan(Search::Full, turn.question.rounds().pop()?)
}

/// Raises the delays up to the scenario's bound.
pub(crate) fn within_bound(turn: &Turn<'_>) -> Option<Plan> {
    let question = turn.question;
    let search = turn.next_bound(Delays)?;
    if question.actors.is_none() && !question.scenario.outcomes().is_empty() {
        return turn.plan_if_it_fits(search, turn.round);
    }
    if search.delays() > Some(1) && !turn.fits(search, turn.round) {
        return None;
    }
    // No other search can decide, and no line of `[outcomes]` waits, so a restart gains nothing.
    let pauses = question.actors.is_none() && turn.round <= QUICK_BUDGET;
    turn.plan(search, if pauses || question.is_quick { QUICK_BUDGET } else { UNLIMITED })
}

pub(crate) fn probes(turn: &Turn<'_>) -> Option<Plan> {
    if turn.goal.class() != Availability {
        return None;
    }
    turn.plan_if_it_fits(turn.next_bound(Delays)?, turn.round)
}

pub(crate) fn livelocks(turn: &Turn<'_>) -> Option<Plan> {
    if turn.goal.class() != Convergence {
        return None;
    }
    turn.plan(Search::Livelocks, turn.round / SAMPLE_SHARE)
}

pub(crate) fn races(turn: &Turn<'_>) -> Option<Plan> {
    let operators = turn.question.scenario.membership.as_ref()?.operators.len();
    if turn.goal.class() != Convergence || operators < 2 {
        return None;
    }
    turn.plan(Search::Races, turn.round)
}

impl Turn<'_> {
    /// A search that was too large in one placement is not tried in the others with the same budget.
    pub(super) fn plan(&self, search: Search, budget: u64) -> Option<Plan> {
        let plan = self.task.untried(search, self.goal, budget)?;
        if self.spent(search) >= budget || self.waits(search) {
            return None;
        }
        Some(plan)
    }

    /// Whether `row` would still have a search with a larger budget.
    fn has_more_of(&self, row: fn(&Turn<'_>) -> Option<Plan>) -> bool {
        row(&Turn { round: UNLIMITED, ..*self }).is_some()
    }

    pub(super) fn plan_if_it_fits(&self, search: Search, budget: u64) -> Option<Plan> {
        if self.fits(search, budget) { self.plan(search, budget) } else { None }
    }

    fn fits(&self, search: Search, budget: u64) -> bool {
        match self.task.complete(search) {
            Some(for_other_goals) => for_other_goals.states() <= budget,
            None => estimate(search, |smaller| self.states(smaller)) <= budget,
        }
    }

    /// Probes of availability can spend a whole budget in one state. So they wait until the other goals
    /// have finished the same search, except in the first try of a search that can decide them all.
    fn waits(&self, search: Search) -> bool {
        let Turn { question, task, goal, .. } = *self;
        if goal.class() != Availability || search.is_abstract() {
            return false;
        }
        let can_decide = search == Search::Full || question.scenario.delays().is_some();
        if can_decide && self.spent(search) == 0 {
            return false;
        }
        task.goals.iter().any(|&other| {
            let is_open =
                !question.is_found(other) && question.covering_search(task, other).is_none();
            other.class() != Availability && is_open && !task.has_finished(search, other)
        })
    }

    pub(super) fn half_the_limit(&self) -> u64 {
        self.question.deadline.limits.states.unwrap_or(UNLIMITED).div_ceil(2)
    }

    fn next_bound(&self, kind: fn(u8) -> Search) -> Option<Search> {
        self.task.next_bound(kind, self.goal, self.question.scenario.delays().unwrap_or(MAX_BUDGET))
    }

    /// The most states that `search` has had in any placement.
    fn states(&self, search: Search) -> u64 {
        let tasks = self.question.tasks_for(self.goal);
        tasks.map(|task| task.states(search, self.goal)).max().unwrap_or(0)
    }

    /// The largest budget that was too small in any placement.
    fn spent(&self, search: Search) -> u64 {
        let tasks = self.question.tasks_for(self.goal);
        tasks.map(|task| task.spent(search, self.goal)).max().unwrap_or(0)
    }
}
