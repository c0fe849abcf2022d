//! The budgets of the searches, in states, and the estimates that say whether a search fits.

use super::record::Record;
use super::record::Search::{self, Delays, Heartbeats};
use crate::cluster_model::placements::has_changes;
use crate::scenario::Scenario;

/// The first round takes about a second in each placement.
pub(crate) const FIRST_BUDGET: u64 = 40_000;
/// Searches start again in each round. With this factor, all earlier tries cost a third of the last.
pub(crate) const GROWTH: u64 = 4;
/// The last round of a quick check. It fits one placement of a default join with one delay.
pub(crate) const QUICK_BUDGET: u64 = FIRST_BUDGET * GROWTH.pow(3);
pub(crate) const UNLIMITED: u64 = u64::MAX;

/// A bounded search gets this part of a budget, because each of its states stands for several steps.
pub(crate) const BOUND_SHARE: u64 = 4;
/// It gets this part if it takes the place of the full model.
pub(crate) const LARGE_BOUND_SHARE: u64 = 2;
/// A search that can only refute gets this part, because most goals have no run.
pub(crate) const SAMPLE_SHARE: u64 = 16;
/// The first search of the full model. Without anti-entropy it takes under a second.
pub(crate) const FIRST_STATES: u64 = 250_000;
/// The most that one search spends to make a "holds" stronger. The suite's largest model fits.
pub(crate) const THOROUGH_STATES: u64 = 640_000;

/// A quick check begins no search after this [`effort`], in all its placements together.
pub(crate) const QUICK_EFFORT: u64 = 3 * QUICK_BUDGET;
/// The first states of a task find its caches empty, and take this many times as long.
const COLD_STATES: u64 = 20_000;
const COLD_FACTOR: u64 = 16;
/// A state of the abstraction takes at least this many times as long as one of the full model.
const ABSTRACT_FACTOR: u64 = 4;

/// A further delay multiplies the states by about this factor.
const STATES_PER_DELAY: u64 = 12;
/// With heartbeats, the first delay multiplies a large search by this factor or more.
const STATES_PER_FIRST_DELAY: u64 = 18;
/// The full model has about this many times the states of one delay. The suite has 1 to 1,200.
const FULL_PER_ONE_DELAY: u64 = 100;

/// The budget of the first search. Anti-entropy makes the full model large. But a test of the code
/// should not rest on the abstraction, unless it has a whole change, which never fits.
pub(crate) fn first_states(scenario: &Scenario, is_test: bool) -> u64 {
    let has_whole_change = has_changes(scenario) && scenario.setup.is_empty();
    match (scenario.cluster.anti_entropy, is_test) {
        (true, _) if has_whole_change => FIRST_BUDGET / GROWTH,
        (_, true) => THOROUGH_STATES,
        (true, false) => FIRST_BUDGET,
        (false, false) => FIRST_STATES,
    }
}

/// The probable states of `search`, from the `states` that smaller searches have had.
pub(crate) fn estimate(search: Search, states: impl Fn(Search) -> u64) -> u64 {
    match search {
        Delays(0) | Heartbeats(0) => 0,
        Delays(delays) => STATES_PER_DELAY * states(Delays(delays - 1)),
        Heartbeats(1) => STATES_PER_FIRST_DELAY * states(Heartbeats(0)),
        Heartbeats(delays) => STATES_PER_DELAY * states(Heartbeats(delays - 1)),
        _ => FULL_PER_ONE_DELAY * states(Delays(1)).max(states(Delays(0))),
    }
}

/// The probable states with this many `delays`, from the states of the search without a delay.
pub(crate) fn bounded_states(without_delays: u64, delays: u8) -> u64 {
    without_delays.saturating_mul(STATES_PER_DELAY.pow(delays.into()))
}

/// The cost of this many states in one task.
pub(crate) fn effort(states: u64) -> u64 {
    states + (COLD_FACTOR - 1) * states.min(COLD_STATES)
}

/// The work of a search, in states of the full model.
pub(crate) fn cost(record: &Record) -> u64 {
    record.probes
        + record.states() * if record.plan.search.is_abstract() { ABSTRACT_FACTOR } else { 1 }
}
