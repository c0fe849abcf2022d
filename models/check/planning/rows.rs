//! The rows of the schedule. Each function returns its search if that search is due, and otherwise
//! `None`.
//!
//! The comment of each row says why the row exists, and which checks would suffer without it. No
//! row calls another.

use super::budgets::{
    BOUND_SHARE, FIRST_BUDGET, GROWTH, LARGE_BOUND_SHARE, QUICK_BUDGET, SAMPLE_SHARE, UNLIMITED,
    bounded_states,
};
use super::goal::Goal;
use super::record::Search::{self, Delays, Heartbeats};
use super::record::{Plan, Record};
use super::row_input::{Mode, Phase, RowInput};
use crate::check::Gap;
use crate::cluster_model::Class::{Availability, Convergence, Safety};
use crate::cluster_model::internal::has_requests_before_last_put;
use crate::guarantees::proved::theorems_for;
use crate::scenario::MAX_BUDGET;

/// The row `shortest` runs only if the known counterexample is at most this many steps longer than
/// the depth that the first search has reached.
const SHORTEST_LEVELS: usize = 3;
/// The placements share the budget of the row `first-walks`. Each gets at least this many steps,
/// which is about ten runs.
const LEAST_STEPS: u64 = 500;
/// The budget of the coarse form for each placement in the opening. It finds most of its
/// counterexamples within this many states.
const COARSE_STATES: u64 = 4_000;
/// The search `small-change` needs up to this many states on six nodes.
const SMALL_CHANGE_STATES: u64 = 500_000;
/// A bounded search of this many states takes longer than the coarse form of a change usually does.
const SLOW_BOUND_STATES: u64 = 100_000;
/// The largest budget of the search for a real run that confirms one candidate.
const CANDIDATE_STATES: u64 = 250_000;

/// Searches the full model a few steps deeper, after another search has found a short
/// counterexample. A breadth-first search gives a shortest run.
///
/// Without this row, a small scenario would get a counterexample with the warning that a shorter
/// one may exist.
pub(super) fn shortest(input: &RowInput<'_>) -> Option<Plan> {
    let RowInput { task, goal, .. } = *input;
    let first = task.attempts(Search::Full, goal).last()?;
    let run = task.records.iter().flat_map(|record| &record.runs).find(|run| run.goal == goal)?;
    let is_near = run.actions.len() <= first.counts.progress.depth as usize + SHORTEST_LEVELS;
    if !is_near || !goal.is_flagged_safety() || first.runs.iter().any(|run| run.goal == goal) {
        return None;
    }
    // Keep a known run that has no fault. A shortest run may use a fault only to save steps, for
    // example by ending requests early. Its cause would then blame that fault.
    if run.faults.is_none() && !task.model.scenario().faults.budgets.is_none() {
        return None;
    }
    input.plan(Search::Full, (FIRST_BUDGET * GROWTH).min(input.half_the_limit()))
}

/// Tries the full model with a small budget, before any other search.
///
/// Without this row, a small scenario would get its verdict from an abstraction, although all its
/// runs can be searched in a moment.
///
/// The search leaves half of the user's limit on states to the other searches, unless the model
/// seems to fit. That is assumed if at most a third of the known states still wait in the queue,
/// which is typical once half of a model is searched.
pub(super) fn first(input: &RowInput<'_>) -> Option<Plan> {
    if input.phase == Phase::Opening && !input.is_first_placement() {
        return None;
    }
    let mut tasks = input.query.tasks_for(input.goal);
    let last = tasks.find_map(|task| task.attempts(Search::Full, input.goal).last());
    let may_fit = last.is_some_and(|last| last.counts.progress.queue <= last.states() / 3);
    let takes_all = may_fit || matches!(input.mode, Mode::Saved | Mode::Unreduced);
    let most = if takes_all { UNLIMITED } else { input.half_the_limit() };
    input.plan(Search::Full, input.query.first_states.min(most))
}

/// Searches the runs in which no message is late, in each placement.
///
/// Without this row, a violation that needs only a fault or another placement would be found only
/// after the abstractions. Its size is also the first estimate for all larger searches.
pub(super) fn no_delay(input: &RowInput<'_>) -> Option<Plan> {
    // Most of a limit on states is kept for the searches that can decide.
    let share = input.half_the_limit() / BOUND_SHARE / input.placements();
    if input.is_small() { None } else { input.plan(Delays(0), input.budget.min(share)) }
}

/// Takes a few random walks in each placement.
///
/// Without this row, a violation that needs several late messages, such as a stale read of a
/// fallback, would wait for a large bounded search.
pub(super) fn first_walks(input: &RowInput<'_>) -> Option<Plan> {
    if !input.goal.is_flagged_safety() || input.is_small() {
        return None;
    }
    input.task.untried(
        Search::Walks,
        input.goal,
        (input.budget / input.placements()).max(LEAST_STEPS),
    )
}

/// Searches the smallest part of a large layout change: one delay, fixed contact nodes and no
/// faults.
///
/// Without this row, a check of a change on five nodes could say nothing after a minute.
pub(super) fn small_change(input: &RowInput<'_>) -> Option<Plan> {
    let RowInput { task, goal, .. } = *input;
    // The placements are ordered so that a key moves in the first one, if it moves in any.
    let is_large_change =
        input.is_large() && input.is_first_placement() && task.model.moves_a_key();
    if !is_large_change || !goal.has_flag() || goal.class() == Availability {
        return None;
    }
    // This search builds a smaller scenario, so it cannot continue a saved run. Its result only
    // adds words to an open verdict, and a lemma has no verdict that is shown.
    if input.query.past.is_some() || matches!(goal, Goal::Lemma(_)) {
        return None;
    }
    input.plan(Search::SmallChange, SMALL_CHANGE_STATES.min(input.half_the_limit() / BOUND_SHARE))
}

/// Looks for a real run that confirms a counterexample of an abstraction. It first searches all
/// similar runs, and then takes random walks through them.
///
/// Without this row, a long counterexample that only an abstraction finds would leave its property
/// inconclusive.
pub(super) fn candidates(input: &RowInput<'_>) -> Option<Plan> {
    let RowInput { query, task, goal, .. } = *input;
    for faults in query.unconfirmed(task, goal).map(|candidate| candidate.faults) {
        // A candidate of the coarse form (it has no `faults`) gets only a part of the user's limit,
        // because the usual abstraction may still need the rest.
        let share = CANDIDATE_STATES.min(input.half_the_limit() / BOUND_SHARE);
        let most = if faults.is_none() { share } else { QUICK_BUDGET };
        let steps = input.budget.max(FIRST_BUDGET).min(most);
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

/// Searches the coarse abstraction. It decides most goals, so it gets the budget of the next round.
///
/// Without this row, most checks of five nodes, such as `defaults-five-nodes`, would take far
/// longer or stay open. A layout change would get only a verdict with a bound on delays.
pub(super) fn coarse(input: &RowInput<'_>) -> Option<Plan> {
    let form @ Search::Coarse(_) = input.pending_form()? else { return None };
    let budget = match input.phase {
        Phase::Opening if !input.is_first_placement() => return None,
        // In a layout change, each state is much slower. A smaller budget leaves time for the
        // bounded searches.
        Phase::Opening if input.has_gossip() => COARSE_STATES / input.cost_of_gossip(),
        Phase::Rounds if input.has_gossip() => {
            input.budget.min(QUICK_BUDGET / GROWTH) / input.cost_of_gossip()
        }
        // In the opening, only the first placement is searched. One counterexample is enough to
        // refute, so that placement gets the budget of all.
        Phase::Opening => FIRST_BUDGET.min(COARSE_STATES * input.placements()),
        // A quick check keeps half of its effort for the bounded searches.
        Phase::Rounds if input.query.is_quick => (input.budget * GROWTH).min(QUICK_BUDGET / GROWTH),
        _ => input.budget.saturating_mul(GROWTH),
    };
    input.plan(form, budget)
}

/// Takes random walks in which all requests before the last put have ended without a fault. The
/// faults then hit that put and the reads after it. The row is skipped if a theorem says that the
/// property holds.
///
/// Without this row, a scenario with long scripts would spend its walks on the early requests, and
/// miss a simple violation at the end.
pub(super) fn last_put(input: &RowInput<'_>) -> Option<Plan> {
    let Goal::Violation(property) = input.goal else { return None };
    let scenario = input.query.scenario;
    let may_fail = input.goal.class() == Safety && theorems_for(scenario, property).is_none();
    if !may_fail || !input.is_first_placement() || !has_requests_before_last_put(scenario) {
        return None;
    }
    input.plan(Search::LastPutWalks, FIRST_BUDGET)
}

/// Searches the usual abstraction, once the coarse form has ended or does not apply.
///
/// Without this row, such a scenario would need the full model for a "holds", which rarely fits
/// with anti-entropy.
pub(super) fn abstraction(input: &RowInput<'_>) -> Option<Plan> {
    let form @ Search::Abstraction = input.pending_form()? else { return None };
    input.plan(form, input.budget)
}

/// Searches the runs with the next higher bound on delays, if that probably fits the budget.
///
/// Without this row, a scenario that is too large for a verdict would get no bound either, and
/// counterexamples with one or two late messages would be found late.
pub(super) fn delays(input: &RowInput<'_>) -> Option<Plan> {
    if input.goal.class() == Availability {
        return None;
    }
    let search = input.next_bound(Delays)?;
    // If a long check has not yet finished the search with one delay, that search gets a larger
    // share. Otherwise the check could end without any bound.
    let is_overdue = search == Delays(1) && input.budget >= QUICK_BUDGET;
    let share = if is_overdue { LARGE_BOUND_SHARE } else { BOUND_SHARE };
    input.plan_if_it_fits(search, input.budget / share)
}

/// Tries the coarse form on a layout change, although the scenario has a bound on delays. A "holds"
/// without a bound also answers that question. The coarse form gets a part of the states that the
/// bounded search would need.
///
/// Without this row, a join with `delays = 3` would take far longer than the same join without a
/// bound.
pub(super) fn beyond_bound(input: &RowInput<'_>) -> Option<Plan> {
    let RowInput { query, task, goal, .. } = *input;
    if !input.has_gossip()
        || !query.chooses_freely()
        || query.actors.is_some()
        || !task.has_reached_all()
    {
        return None;
    }
    // The coarse form saves no time if the bounded search must run anyway. That is so if another
    // goal has no coarse form, or if the coarse form has failed in some placement.
    let is_needed =
        |other: &Goal| query.is_open(task, *other) && task.coarse_form(*other).is_none();
    let mut records = query.tasks_for(goal).flat_map(|other| &other.records);
    let is_alarm = |record: &Record| {
        record.doubt.is_some() || record.candidates.iter().any(|one| one.goal == goal)
    };
    if task.goals.iter().any(is_needed) || records.any(is_alarm) {
        return None;
    }
    let bounded = bounded_states(input.states(Delays(0)), query.scenario.delays()?);
    if bounded < SLOW_BOUND_STATES {
        return None;
    }
    let share = bounded.min(input.half_the_limit()) / BOUND_SHARE / input.cost_of_gossip();
    input.plan(task.coarse_form(goal)?, share.min(QUICK_BUDGET / GROWTH))
}

/// Raises the number of delays, one by one, up to the scenario's bound.
///
/// Without this row, a scenario with `delays` would get no verdict, because this is the search that
/// decides it.
pub(super) fn within_bound(input: &RowInput<'_>) -> Option<Plan> {
    let query = input.query;
    let search = input.next_bound(Delays)?;
    if query.actors.is_none() && !query.scenario.outcomes().is_empty() {
        return input.plan_if_it_fits(search, input.budget);
    }
    if search.delays() > Some(1) && !input.fits(search, input.budget) {
        return None;
    }
    // No other search competes for the time, so starting again with a larger budget in each round
    // would only waste work. The search gets a large budget at once.
    let pauses = query.actors.is_none() && input.budget <= QUICK_BUDGET;
    input.plan(search, if pauses || query.is_quick { QUICK_BUDGET } else { UNLIMITED })
}

/// Searches the runs with missed heartbeats and the next higher bound on delays, while the goal is
/// still open.
///
/// Without this row, a violation that needs a suspected node would be found only after the whole
/// scenario was covered, and never in a scenario that is too large for that.
pub(super) fn heartbeats(input: &RowInput<'_>) -> Option<Plan> {
    if !input.task.needs_heartbeats(input.goal) {
        return None;
    }
    input.plan_if_it_fits(input.next_bound(Heartbeats)?, input.budget / BOUND_SHARE)
}

/// Searches the coarse form after another search has already cleared the goal.
///
/// Without this row, the "holds" of a small scenario would cover missed heartbeats only up to a
/// bound, while that of a large one covers all of them.
pub(super) fn extra_coarse(input: &RowInput<'_>) -> Option<Plan> {
    if input.query.is_brief || !Gap::Heartbeats.applies(input.task.model.scenario()) {
        return None;
    }
    let form @ Search::Coarse(_) = input.pending_form()? else { return None };
    // The budget is proportional to the states so far, so that this optional search does not make a
    // small check much slower.
    let states = GROWTH * input.task.counted().map(Record::states).sum::<u64>();
    input.plan(form, states.max(COARSE_STATES).min(input.task.gap_search_states))
}

/// Searches the full model, once the abstractions have ended without a verdict. If the model is far
/// too large for this round, the next bound on delays takes its place.
///
/// Without this row, a scenario to which no abstraction applies, such as one with reaping, could
/// hold only if it fits the first small budget.
pub(super) fn full(input: &RowInput<'_>) -> Option<Plan> {
    let RowInput { query, task, goal, .. } = *input;
    // With another engine, this is the only search that can decide, so it gets all the budget at
    // once.
    if input.mode == Mode::OtherEngine {
        return input.plan(Search::Full, if query.is_quick { QUICK_BUDGET } else { UNLIMITED });
    }
    if input.phase == Phase::Last {
        return input.plan(Search::Full, UNLIMITED);
    }
    // Wait while an abstraction can still decide, because it has fewer states. A saved search also
    // waits for the last phase, because it should write its files only once.
    let waits = input.mode != Mode::Unreduced && input.pending_form().is_some();
    if waits || query.storage_of(task).is_saved() {
        return None;
    }
    // The budget is capped, because the last phase would repeat a larger attempt right afterwards.
    let full = input.plan_if_it_fits(Search::Full, input.budget.min(QUICK_BUDGET * GROWTH))?;
    // Estimate the full model from the bounded searches. If the last delay has multiplied the
    // states by `growth`, the full model has at least `growth` squared times as many. If that
    // exceeds the budget, search the next bound instead.
    let Some(bound @ 2..MAX_BUDGET) = task.bound(Delays, goal) else { return Some(full) };
    let states = input.states(Delays(bound));
    let growth = states / input.states(Delays(bound - 1)).max(1);
    if states * growth * growth <= full.budget || task.complete(Search::Full).is_some() {
        return Some(full);
    }
    let budget = full.budget / LARGE_BOUND_SHARE;
    if task.needs_heartbeats(goal) && task.bound(Heartbeats, goal) < Some(bound) {
        return input.plan_if_it_fits(input.next_bound(Heartbeats)?, budget);
    }
    if states * growth > budget { None } else { input.plan(Delays(bound + 1), budget) }
}

/// Searches the next bound on delays for `available-writes` and `available-reads`. Testing them is
/// slow, so this row comes after the searches that can decide.
///
/// Without this row, an open verdict on availability would have no bound.
pub(super) fn probes(input: &RowInput<'_>) -> Option<Plan> {
    if input.goal.class() != Availability {
        return None;
    }
    input.plan_if_it_fits(input.next_bound(Delays)?, input.budget)
}

/// Looks for a cycle in which the replicas never converge, and one message is late in each
/// repetition.
///
/// Without this row, such a cycle would be missed in a large scenario, because it exceeds every
/// bound on delays.
pub(super) fn livelocks(input: &RowInput<'_>) -> Option<Plan> {
    if input.goal.class() != Convergence {
        return None;
    }
    input.plan(Search::Livelocks, input.budget / SAMPLE_SHARE)
}

/// Searches all orders of gossip if two operators propose changes.
///
/// Without this row, a cluster that two rival layouts split for ever would need more delays than a
/// bounded search can afford.
pub(super) fn races(input: &RowInput<'_>) -> Option<Plan> {
    let operators = input.query.scenario.membership.as_ref()?.operators.len();
    if input.goal.class() != Convergence || operators < 2 {
        return None;
    }
    input.plan(Search::Races, input.budget)
}
