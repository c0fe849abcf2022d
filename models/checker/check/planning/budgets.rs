//! The budgets of the searches, and the estimates that say whether a search fits its budget. A
//! budget is the number of states that one search may visit. The file also measures the work of
//! finished searches, so that `--quick` can stop after a fixed effort.

use super::record::Record;
use super::record::Search::{self, Delays, Heartbeats};
use crate::cluster_model::placements::has_changes;
use crate::scenario::Scenario;

/// The budget of the first round, in states. A search of this size takes about a second.
pub(crate) const FIRST_BUDGET: u64 = 40_000;
/// The factor by which the budget of states grows from one round of searches to the next. A search
/// starts from the beginning in each round. With this factor, all its earlier attempts together
/// cost a third of the last one.
pub(crate) const GROWTH: u64 = 4;
/// The budget of states in the last round of `--quick`. It is enough to search a node's join with
/// the default settings and one delay, in one placement of the keys.
pub(crate) const QUICK_BUDGET: u64 = FIRST_BUDGET * GROWTH.pow(3);
/// The budget of a search that may visit any number of states. The user's limits still apply.
pub(crate) const UNLIMITED: u64 = u64::MAX;

/// A search with a bound on delays gets the round's budget of states divided by this number,
/// because each of its states takes several steps of the model.
pub(crate) const BOUND_SHARE: u64 = 4;
/// Replaces `BOUND_SHARE` as the divisor if a search with a bound on delays should get more states,
/// for example because it takes the place of a full model that is too large.
pub(crate) const LARGE_BOUND_SHARE: u64 = 2;
/// A search that can only find a counterexample, and never show that a property holds, gets the
/// budget of states divided by this number. Most properties hold, so such a search is usually
/// wasted.
pub(crate) const SAMPLE_SHARE: u64 = 16;
/// The budget of states for the first search of the full model, if anti-entropy is off. That search
/// takes under a second.
pub(crate) const FIRST_STATES: u64 = 250_000;
/// The first search of the full model gets its budget of states divided by this number, if a cheaper
/// search may still decide the goal.
pub(crate) const SHORT_TRY_SHARE: u64 = 8;
/// The budget of states for the first search of a scenario of the built-in test suite. The largest
/// model of the suite fits into it. It is also the largest budget of a gap search, which adds
/// missed heartbeats and a restarted node's check of its disk.
pub(crate) const THOROUGH_STATES: u64 = 640_000;

/// `--quick` begins no further search once the [`effort`] of all its tasks has reached this sum.
pub(crate) const QUICK_EFFORT: u64 = 3 * QUICK_BUDGET;
/// The first `COLD_STATES` states of a task take `COLD_FACTOR` times as long as later ones, because
/// the caches of node steps are still empty.
const COLD_STATES: u64 = 20_000;
/// How many times as long a state takes while the caches of node steps are still empty.
const COLD_FACTOR: u64 = 16;
/// A state of the abstraction takes at least this many times as long as one of the full model.
const ABSTRACT_FACTOR: u64 = 4;

/// Each further delay multiplies the states of a bounded search by about this factor.
const STATES_PER_DELAY: u64 = 12;
/// If nodes can miss heartbeats, the first delay multiplies the states of a large search by this
/// factor or more.
const STATES_PER_FIRST_DELAY: u64 = 18;
/// The full model typically has this many times the states of the search with one delay. In the
/// suite, the factor ranges from 1 to 1,200.
const FULL_PER_ONE_DELAY: u64 = 100;

/// Returns the budget of states for the first search of the full model.
///
/// With anti-entropy, the full model rarely fits, so the budget is small. A scenario that tests the
/// protocol code (`is_test`) gets a large budget, because its verdict should not depend on an
/// abstraction. The exception is a whole layout change with anti-entropy, which never fits.
pub(crate) fn first_states(scenario: &Scenario, is_test: bool) -> u64 {
    // Without a `setup`, the search must go through the layout change from its very beginning.
    let has_whole_change = has_changes(scenario) && scenario.setup.is_empty();
    let has_anti_entropy = scenario.cluster.anti_entropy;
    if has_anti_entropy && has_whole_change {
        FIRST_BUDGET / GROWTH
    } else if is_test {
        THOROUGH_STATES
    } else if has_anti_entropy {
        FIRST_BUDGET
    } else {
        FIRST_STATES
    }
}

/// Estimates the number of states of `search`. `states_of` returns the number of states that a
/// smaller search has visited, or 0 if that search has not been tried.
pub(crate) fn estimate(search: Search, states_of: impl Fn(Search) -> u64) -> u64 {
    match search {
        // No smaller search exists. An estimate of 0 fits every budget, so the search is tried.
        Delays(0) | Heartbeats(0) => 0,
        // A search with a bound on delays is estimated from the one with one delay less.
        Delays(delays) => STATES_PER_DELAY * states_of(Delays(delays - 1)),
        Heartbeats(1) => STATES_PER_FIRST_DELAY * states_of(Heartbeats(0)),
        Heartbeats(delays) => STATES_PER_DELAY * states_of(Heartbeats(delays - 1)),
        // Any other search is taken to be as large as the full model. If the search with one delay
        // has not been tried, the one without delays stands in for it.
        _ => FULL_PER_ONE_DELAY * states_of(Delays(1)).max(states_of(Delays(0))),
    }
}

/// Converts the number of states that the searches of one task have visited to a measure of time.
/// The first `COLD_STATES` states count `COLD_FACTOR` times, because the caches are still empty.
pub(crate) fn effort(states: u64) -> u64 {
    let cold_states = states.min(COLD_STATES);
    let warm_states = states - cold_states;
    COLD_FACTOR * cold_states + warm_states
}

/// Returns the most states of an abstraction that one task can visit with `allowed_effort`. This is
/// the inverse of [`cost`] and [`effort`].
pub(crate) fn abstract_states_within(allowed_effort: u64) -> u64 {
    let cold_states = (allowed_effort / COLD_FACTOR).min(COLD_STATES);
    let warm_states = allowed_effort.saturating_sub(COLD_FACTOR * COLD_STATES);
    (cold_states + warm_states) / ABSTRACT_FACTOR
}

/// Returns the work that a search has done, measured in states of the full model. Each probe (a
/// step of an extra request that tests availability) counts as one state.
pub(crate) fn cost(record: &Record) -> u64 {
    let cost_per_state = if record.plan.search.is_abstract() { ABSTRACT_FACTOR } else { 1 };
    record.probes + record.states() * cost_per_state
}
