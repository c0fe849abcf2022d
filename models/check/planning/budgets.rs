//! The budgets of the searches, in states, and the estimates that say whether a search fits.

use super::record::Record;
use super::record::Search::{self, Delays, Heartbeats};
use crate::cluster_model::placements::has_changes;
use crate::scenario::Scenario;

/// The budget of the first round, in states. A search of this size takes about a second.
pub(crate) const FIRST_BUDGET: u64 = 40_000;
/// The factor by which the budget grows from one round to the next. A search starts from the
/// beginning in each round. With this factor, all its earlier attempts together cost a third of the
/// last one.
pub(crate) const GROWTH: u64 = 4;
/// The budget of the last round of `--quick`. It is enough for one placement of a join with the
/// default settings and one delay.
pub(crate) const QUICK_BUDGET: u64 = FIRST_BUDGET * GROWTH.pow(3);
pub(crate) const UNLIMITED: u64 = u64::MAX;

/// A search with a bound on delays gets the budget divided by this number, because each of its
/// states takes several steps of the model.
pub(crate) const BOUND_SHARE: u64 = 4;
/// The smaller divisor for a bounded search that runs in place of the full model.
pub(crate) const LARGE_BOUND_SHARE: u64 = 2;
/// A search that can only refute gets the budget divided by this number. Most goals have no run, so
/// such a search is usually wasted.
pub(crate) const SAMPLE_SHARE: u64 = 16;
/// The budget of the first search of the full model, if anti-entropy is off. That takes under a
/// second.
pub(crate) const FIRST_STATES: u64 = 250_000;
/// The largest budget of a gap search, and the first budget for a scenario of the suite. The
/// largest model of the suite fits into it.
pub(crate) const THOROUGH_STATES: u64 = 640_000;

/// `--quick` begins no further search once the [`effort`] of all its tasks has reached this sum.
pub(crate) const QUICK_EFFORT: u64 = 3 * QUICK_BUDGET;
/// The first `COLD_STATES` states of a task take `COLD_FACTOR` times as long as later ones, because
/// the caches of node steps are still empty.
const COLD_STATES: u64 = 20_000;
const COLD_FACTOR: u64 = 16;
/// A state of the abstraction takes at least this many times as long as one of the full model.
const ABSTRACT_FACTOR: u64 = 4;

/// Each further delay multiplies the states of a bounded search by about this factor.
const STATES_PER_DELAY: u64 = 12;
/// With heartbeats, the first delay multiplies a large search by this factor or more.
const STATES_PER_FIRST_DELAY: u64 = 18;
/// The full model typically has this many times the states of the search with one delay. In the
/// suite, the factor ranges from 1 to 1,200.
const FULL_PER_ONE_DELAY: u64 = 100;

/// Returns the budget of the first search of the full model.
///
/// With anti-entropy, the full model rarely fits, so the budget is small. A scenario that tests the
/// protocol code (`is_test`) gets a large budget, because its verdict should not depend on an
/// abstraction. The exception is a whole layout change with anti-entropy, which never fits.
pub(crate) fn first_states(scenario: &Scenario, is_test: bool) -> u64 {
    let has_whole_change = has_changes(scenario) && scenario.setup.is_empty();
    match (scenario.cluster.anti_entropy, is_test) {
        (true, _) if has_whole_change => FIRST_BUDGET / GROWTH,
        (_, true) => THOROUGH_STATES,
        (true, false) => FIRST_BUDGET,
        (false, false) => FIRST_STATES,
    }
}

/// Estimates the number of states of `search`. `states` returns the number that a smaller search
/// has visited, or 0 if that search has not run.
pub(crate) fn estimate(search: Search, states: impl Fn(Search) -> u64) -> u64 {
    match search {
        Delays(0) | Heartbeats(0) => 0,
        Delays(delays) => STATES_PER_DELAY * states(Delays(delays - 1)),
        Heartbeats(1) => STATES_PER_FIRST_DELAY * states(Heartbeats(0)),
        Heartbeats(delays) => STATES_PER_DELAY * states(Heartbeats(delays - 1)),
        _ => FULL_PER_ONE_DELAY * states(Delays(1)).max(states(Delays(0))),
    }
}

/// Estimates the states of a search with this many `delays`, from those of the search without a
/// delay.
pub(crate) fn bounded_states(without_delays: u64, delays: u8) -> u64 {
    without_delays.saturating_mul(STATES_PER_DELAY.pow(delays.into()))
}

/// Converts the states of one task to a measure of time, in which its first states count more.
pub(crate) fn effort(states: u64) -> u64 {
    states + (COLD_FACTOR - 1) * states.min(COLD_STATES)
}

/// Returns the work that a search has done, measured in states of the full model.
pub(crate) fn cost(record: &Record) -> u64 {
    record.probes
        + record.states() * if record.plan.search.is_abstract() { ABSTRACT_FACTOR } else { 1 }
}
