//! The rows of the schedule. Each function returns its search if that is due, and calls no other.

use super::budgets::{
    BOUND_SHARE, FIRST_BUDGET, GROWTH, LARGE_BOUND_SHARE, QUICK_BUDGET, SAMPLE_SHARE, UNLIMITED,
    bounded_states,
};
use super::goal::Goal;
use super::record::Search::{self, Delays, Heartbeats};
use super::record::{Plan, Record};
use super::turn::{Mode, Phase, Turn};
use crate::check::Gap;
use crate::cluster_model::Class::{Availability, Convergence, Safety};
use crate::cluster_model::internal::has_requests_before_last_put;
use crate::guarantees::proved::theorems_for;
use crate::scenario::MAX_BUDGET;

/// The search for a shortest counterexample goes up to this many steps deeper than the first search.
const SHORTEST_LEVELS: usize = 3;
/// The placements share the steps of the first walks, but each gets about ten runs.
const LEAST_STEPS: u64 = 500;
/// Most candidates of the coarse form come within this many states.
const COARSE_STATES: u64 = 4_000;
/// The search `small-change` needs up to this many states on six nodes.
const SMALL_CHANGE_STATES: u64 = 500_000;
/// A bounded search of this many states takes longer than the coarse form of a change usually does.
const SLOW_BOUND_STATES: u64 = 100_000;
/// The most states for the real runs of one candidate.
const CANDIDATE_STATES: u64 = 250_000;

pub(super) fn shortest(turn: &Turn<'_>) -> Option<Plan> {
    let Turn { task, goal, .. } = *turn;
    let first = task.tries(Search::Full, goal).last()?;
    let run = task.records.iter().flat_map(|record| &record.runs).find(|run| run.goal == goal)?;
    let is_near = run.actions.len() <= first.counts.progress.depth as usize + SHORTEST_LEVELS;
    if !is_near || !goal.is_flagged_safety() || first.runs.iter().any(|run| run.goal == goal) {
        return None;
    }
    // A fault can shorten a run, for example by ending requests. The cause would then blame it without need.
    if run.faults.is_none() && !task.model.scenario().faults.budgets.is_none() {
        return None;
    }
    turn.plan(Search::Full, (FIRST_BUDGET * GROWTH).min(turn.half_the_limit()))
}

/// Leaves half of a limit to the other searches, unless the model may fit. Once half of a model is
/// searched, under a third of the known states wait in the queue.
pub(super) fn first(turn: &Turn<'_>) -> Option<Plan> {
    if turn.phase == Phase::Opening && !turn.is_first_placement() {
        return None;
    }
    let mut tasks = turn.question.tasks_for(turn.goal);
    let last = tasks.find_map(|task| task.tries(Search::Full, turn.goal).last());
    let may_fit = last.is_some_and(|last| last.counts.progress.queue <= last.states() / 3);
    let takes_all = may_fit || matches!(turn.mode, Mode::Saved | Mode::Unreduced);
    let most = if takes_all { UNLIMITED } else { turn.half_the_limit() };
    turn.plan(Search::Full, turn.question.first_states.min(most))
}

pub(super) fn no_delay(turn: &Turn<'_>) -> Option<Plan> {
    // Most of a limit on states is kept for the searches that can decide.
    let share = turn.half_the_limit() / BOUND_SHARE / turn.placements();
    if turn.is_small() { None } else { turn.plan(Delays(0), turn.budget.min(share)) }
}

pub(super) fn first_walks(turn: &Turn<'_>) -> Option<Plan> {
    if !turn.goal.is_flagged_safety() || turn.is_small() {
        return None;
    }
    turn.task.untried(Search::Walks, turn.goal, (turn.budget / turn.placements()).max(LEAST_STEPS))
}

/// Without this row, a check of a change on five nodes can know nothing after a minute.
pub(super) fn small_change(turn: &Turn<'_>) -> Option<Plan> {
    let Turn { task, goal, .. } = *turn;
    // The first placement is one in which a key moves, if any does.
    let is_large_change = turn.is_large() && turn.is_first_placement() && task.model.moves_a_key();
    if !is_large_change || !goal.has_flag() || goal.class() == Availability {
        return None;
    }
    // A continued run has its own start, and a lemma has no open verdict to show.
    if turn.question.past.is_some() || matches!(goal, Goal::Lemma(_)) {
        return None;
    }
    turn.plan(Search::SmallChange, SMALL_CHANGE_STATES.min(turn.half_the_limit() / BOUND_SHARE))
}

pub(super) fn candidates(turn: &Turn<'_>) -> Option<Plan> {
    let Turn { question, task, goal, .. } = *turn;
    for faults in question.unconfirmed(task, goal).map(|candidate| candidate.faults) {
        // After the coarse form, the usual one still needs most of a limit.
        let share = CANDIDATE_STATES.min(turn.half_the_limit() / BOUND_SHARE);
        let most = if faults.is_none() { share } else { QUICK_BUDGET };
        let steps = turn.budget.max(FIRST_BUDGET).min(most);
        let guided = Search::Candidate(goal.flag(), faults);
        let mut plan = task.untried(guided, goal, steps.min(CANDIDATE_STATES));
        if faults.is_some() || goal.class() != Availability {
            plan = plan.or(task.untried(Search::CandidateWalks(goal.flag(), faults), goal, steps));
        }
        if plan.is_some() {
            return plan;
        }
    }
    None
}

/// The coarse form decides most goals, so it is one round ahead of the other searches.
pub(super) fn coarse(turn: &Turn<'_>) -> Option<Plan> {
    let form @ Search::Coarse(_) = turn.pending_form()? else { return None };
    let budget = match turn.phase {
        Phase::Opening if !turn.is_first_placement() => return None,
        // With gossip, a state takes many times as long, and the bounded searches need their turn.
        Phase::Opening if turn.has_gossip() => COARSE_STATES / turn.cost_of_gossip(),
        Phase::Rounds if turn.has_gossip() => {
            turn.budget.min(QUICK_BUDGET / GROWTH) / turn.cost_of_gossip()
        }
        // One counterexample decides, so the first placement gets the budget of all.
        Phase::Opening => FIRST_BUDGET.min(COARSE_STATES * turn.placements()),
        // A quick check keeps half of its effort for the bounded searches.
        Phase::Rounds if turn.question.is_quick => {
            (turn.budget * GROWTH).min(QUICK_BUDGET / GROWTH)
        }
        _ => turn.budget.saturating_mul(GROWTH),
    };
    turn.plan(form, budget)
}

/// The smallest question: one put, and the reads after it. A theorem leaves little hope for a run.
pub(super) fn last_put(turn: &Turn<'_>) -> Option<Plan> {
    let Goal::Violation(property) = turn.goal else { return None };
    let scenario = turn.question.scenario;
    let may_fail = turn.goal.class() == Safety && theorems_for(scenario, property).is_none();
    if !may_fail || !turn.is_first_placement() || !has_requests_before_last_put(scenario) {
        return None;
    }
    turn.plan(Search::LastPutWalks, FIRST_BUDGET)
}

pub(super) fn abstraction(turn: &Turn<'_>) -> Option<Plan> {
    let form @ Search::Abstraction = turn.pending_form()? else { return None };
    turn.plan(form, turn.budget)
}

pub(super) fn delays(turn: &Turn<'_>) -> Option<Plan> {
    if turn.goal.class() == Availability {
        return None;
    }
    let search = turn.next_bound(Delays)?;
    // Without one delay, a long check has no answer at all.
    let is_overdue = search == Delays(1) && turn.budget >= QUICK_BUDGET;
    let share = if is_overdue { LARGE_BOUND_SHARE } else { BOUND_SHARE };
    turn.plan_if_it_fits(search, turn.budget / share)
}

/// A "holds" without a bound also answers a question with one. In a change, the coarse form is often
/// faster than a search with two delays. It gets a part of the states that this search would need.
pub(super) fn beyond_bound(turn: &Turn<'_>) -> Option<Plan> {
    let Turn { question, task, goal, .. } = *turn;
    if !turn.has_gossip()
        || !question.chooses_freely()
        || question.actors.is_some()
        || !task.has_reached_all()
    {
        return None;
    }
    // The bounded search must run anyway if another goal needs it, or after an alarm in any placement.
    let is_needed =
        |other: &Goal| question.is_open(task, *other) && task.coarse_form(*other).is_none();
    let mut records = question.tasks_for(goal).flat_map(|other| &other.records);
    let is_alarm = |record: &Record| {
        record.doubt.is_some() || record.candidates.iter().any(|one| one.goal == goal)
    };
    if task.goals.iter().any(is_needed) || records.any(is_alarm) {
        return None;
    }
    let bounded = bounded_states(turn.states(Delays(0)), question.scenario.delays()?);
    if bounded < SLOW_BOUND_STATES {
        return None;
    }
    let share = bounded.min(turn.half_the_limit()) / BOUND_SHARE / turn.cost_of_gossip();
    turn.plan(task.coarse_form(goal)?, share.min(QUICK_BUDGET / GROWTH))
}

/// Raises the delays up to the scenario's bound.
pub(super) fn within_bound(turn: &Turn<'_>) -> Option<Plan> {
    let question = turn.question;
    let search = turn.next_bound(Delays)?;
    if question.actors.is_none() && !question.scenario.outcomes().is_empty() {
        return turn.plan_if_it_fits(search, turn.budget);
    }
    if search.delays() > Some(1) && !turn.fits(search, turn.budget) {
        return None;
    }
    // No other search can decide, and no line of `[outcomes]` waits, so a restart gains nothing.
    let pauses = question.actors.is_none() && turn.budget <= QUICK_BUDGET;
    turn.plan(search, if pauses || question.is_quick { QUICK_BUDGET } else { UNLIMITED })
}

pub(super) fn heartbeats(turn: &Turn<'_>) -> Option<Plan> {
    if !turn.task.needs_heartbeats(turn.goal) {
        return None;
    }
    turn.plan_if_it_fits(turn.next_bound(Heartbeats)?, turn.budget / BOUND_SHARE)
}

/// With this row, a "holds" covers missed heartbeats even if another search has ended first.
pub(super) fn extra_coarse(turn: &Turn<'_>) -> Option<Plan> {
    if turn.question.is_brief || !Gap::Heartbeats.applies(turn.task.model.scenario()) {
        return None;
    }
    let form @ Search::Coarse(_) = turn.pending_form()? else { return None };
    // A limit that stops the full model leaves the coarse form no more than this.
    let states = GROWTH * turn.task.counted().map(Record::states).sum::<u64>();
    turn.plan(form, states.max(COARSE_STATES).min(turn.task.extra_states))
}

pub(super) fn full(turn: &Turn<'_>) -> Option<Plan> {
    let Turn { question, task, goal, .. } = *turn;
    // Another engine has no other search to take turns with.
    if turn.mode == Mode::OtherEngine {
        return turn.plan(Search::Full, if question.is_quick { QUICK_BUDGET } else { UNLIMITED });
    }
    if turn.phase == Phase::Last {
        return turn.plan(Search::Full, UNLIMITED);
    }
    // A saved search has its own files, so it runs only once. An abstraction has fewer states.
    let waits = turn.mode != Mode::Unreduced && turn.pending_form().is_some();
    if waits || question.storage_of(task).is_saved() {
        return None;
    }
    // The last phase would at once repeat a longer try.
    let full = turn.plan_if_it_fits(Search::Full, turn.budget.min(QUICK_BUDGET * GROWTH))?;
    // While each delay still multiplies the states, the full model is at least two such steps away.
    // If that is beyond the budget, the next bound takes its place.
    let Some(bound @ 2..MAX_BUDGET) = task.bound(Delays, goal) else { return Some(full) };
    let states = turn.states(Delays(bound));
    let growth = states / turn.states(Delays(bound - 1)).max(1);
    if states * growth * growth <= full.budget || task.complete(Search::Full).is_some() {
        return Some(full);
    }
    let budget = full.budget / LARGE_BOUND_SHARE;
    if task.needs_heartbeats(goal) && task.bound(Heartbeats, goal) < Some(bound) {
        return turn.plan_if_it_fits(turn.next_bound(Heartbeats)?, budget);
    }
    if states * growth > budget { None } else { turn.plan(Delays(bound + 1), budget) }
}

/// Gives an open availability a bound. Its probes are dear, so it follows the searches that can decide.
pub(super) fn probes(turn: &Turn<'_>) -> Option<Plan> {
    if turn.goal.class() != Availability {
        return None;
    }
    turn.plan_if_it_fits(turn.next_bound(Delays)?, turn.budget)
}

pub(super) fn livelocks(turn: &Turn<'_>) -> Option<Plan> {
    if turn.goal.class() != Convergence {
        return None;
    }
    turn.plan(Search::Livelocks, turn.budget / SAMPLE_SHARE)
}

pub(super) fn races(turn: &Turn<'_>) -> Option<Plan> {
    let operators = turn.question.scenario.membership.as_ref()?.operators.len();
    if turn.goal.class() != Convergence || operators < 2 {
        return None;
    }
    turn.plan(Search::Races, turn.budget)
}
