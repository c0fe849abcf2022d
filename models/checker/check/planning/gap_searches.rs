//! Plans the *gap searches*, which add behaviour of real nodes that the scenario leaves out. They
//! must end before a property holds.
//!
//! After a crash or a partition, a real node suspects a peer whose heartbeats do not arrive. The
//! full model leaves that out, because it would have about eight times the states. So once the
//! scenario as it is written has shown no violation, these smaller searches add missed heartbeats,
//! a restarted node's check of its disk, and its wait after a lost disk. A violation that they find
//! refutes the property.
//!
//! `heartbeats` plans the searches with a bound on delays, and `walks` those beyond that bound.
//! The methods of `Task` tell whether a verdict still has to wait for one of them.

use super::budgets::estimate;
use super::goal::Goal;
use super::query::Task;
use super::record::{Plan, Search};
use crate::check::Gap;
use crate::cluster_model::Class;
use crate::scenario::{ClientOutcome, Ending, MAX_BUDGET, sought_line};

/// The number of steps of random walks that must find no violation before a property "holds".
const STEPS: u64 = 10_000;
/// Replaces `STEPS` if the cluster has more nodes than a key has replicas (N). A request can then
/// turn to a fallback node, and the stale reads that follow take many steps.
const FALLBACK_STEPS: u64 = 40_000;
/// If a request can reach a fallback node, a "holds" requires the search with missed heartbeats up
/// to this many delays. A get that reads one fallback and one slow owner needs two delays.
const FALLBACK_DELAYS: u8 = 2;
/// An outcome with a refused request needs this many delays before its verdict is "never". Some
/// refusals need missed heartbeats, so these searches must reach the outcome's other answers too.
const REFUSAL_DELAYS: u8 = 4;
/// A search with more delays than a "holds" requires is still tried if it probably fits this many
/// states.
const CHEAP_STATES: u64 = 20_000;
/// The budget of states if the coarse abstraction (it follows one request at a time) has already
/// covered missed heartbeats. The search then only adds a restarted node's check of its disk.
const DISK_CHECK_STATES: u64 = 5_000;

/// Returns the next bounded search with missed heartbeats, or `None` if no further one is required
/// or affordable.
pub(crate) fn heartbeats(task: &Task, goal: Goal) -> Option<Plan> {
    if !task.needs_heartbeats(goal) {
        return None;
    }
    let scenario = task.model.scenario();
    let may_reach_fallback = scenario.asks_sloppily() && has_fallback_nodes(task);
    let names_refusal =
        |line: &ClientOutcome| line.endings.values().any(|end| *end == Ending::Refused);
    let usual = if sought_line(scenario).is_some_and(names_refusal) {
        REFUSAL_DELAYS
    } else if may_reach_fallback {
        FALLBACK_DELAYS
    } else {
        1
    };
    // A "holds" requires the scenario's own bound on delays, or `usual` if the scenario has none.
    let required_delays = scenario.search.delays.unwrap_or(usual);
    // Without a bound in the scenario, the searches go on beyond `usual` while they are cheap.
    // `MAX_BUDGET` is the highest bound on delays that a scenario could set.
    let search =
        task.next_bound(Search::Heartbeats, goal, scenario.search.delays.unwrap_or(MAX_BUDGET))?;
    let is_required = search.delays() <= Some(required_delays);
    let budget = if task.covers_heartbeats(goal) {
        DISK_CHECK_STATES
    } else if is_required {
        task.gap_search_states
    } else {
        CHEAP_STATES.min(task.gap_search_states)
    };
    let expected_states = estimate(search, |smaller| task.states(smaller, goal));
    if expected_states > budget {
        return None;
    }
    task.untried(search, goal, budget)
}

/// Returns the walks with missed heartbeats and any number of delays, if they are still due.
pub(crate) fn walks(task: &Task, goal: Goal) -> Option<Plan> {
    // These walks look only for violations that the model sees in a single state.
    if !task.needs_heartbeats(goal) || task.covers_heartbeats(goal) || !goal.is_flagged_safety() {
        return None;
    }
    let steps = if has_fallback_nodes(task) { FALLBACK_STEPS } else { STEPS };
    task.untried(Search::Walks(None), goal, steps.min(task.gap_search_states))
}

/// Whether the optional search `plan` can be skipped without missing a violation, because the
/// searches that a "holds" requires visit its runs too. That is true if `plan` adds no missed
/// heartbeats, or if `goal` needs no search with missed heartbeats. Otherwise the next gap search
/// (a search with missed heartbeats that precedes a "holds") must have at least the budget of
/// states of `plan`. That gap search is a bounded one if `plan` has a bound on delays, and else the
/// walks.
pub(crate) fn includes(task: &Task, goal: Goal, plan: Plan) -> bool {
    let goes_beyond_scenario = plan.search.adds_heartbeats() && task.needs_heartbeats(goal);
    if !goes_beyond_scenario {
        return true;
    }
    let has_bound_on_delays = plan.search.delays().is_some();
    let next_gap_search =
        if has_bound_on_delays { heartbeats(task, goal) } else { walks(task, goal) };
    next_gap_search.is_some_and(|gap_search| plan.budget <= gap_search.budget)
}

/// Whether the cluster has nodes that do not own a given key, and can be its fallbacks.
fn has_fallback_nodes(task: &Task) -> bool {
    let cluster = &task.model.scenario().cluster;
    cluster.nodes > cluster.n
}

impl Task {
    /// Whether a "holds" for `goal` needs gap searches, which add missed heartbeats and a restarted
    /// node's check of its disk. In general it does if the scenario has a crash or a partition,
    /// after which real nodes miss heartbeats.
    pub(crate) fn needs_heartbeats(&self, goal: Goal) -> bool {
        // The coarse abstraction (it follows one request at a time) may already have covered missed
        // heartbeats. A further search is then needed only to add a restarted node's check of its
        // disk, and only in the first placement of the keys.
        let scenario = self.model.scenario();
        let may_wait = Gap::Confirmation.applies(scenario);
        let needs_disk_check =
            (may_wait || Gap::DiskCheck.applies(scenario)) && !self.is_later_placement;
        if self.covers_heartbeats(goal) && !needs_disk_check {
            return false;
        }
        // An example of a mechanism must be a run of the scenario as it is written. Availability is
        // slow to test, and only one gap can change its verdict: a node's wait after a lost disk.
        if matches!(goal, Goal::Example(_)) || (goal.class() == Class::Availability && !may_wait) {
            return false;
        }
        may_wait || Gap::Heartbeats.applies(scenario)
    }

    /// Whether `goal` needs searches with missed heartbeats, and one of the user's limits has
    /// stopped such a search. The goal then stays inconclusive, because no other search visits the
    /// runs of the stopped one.
    pub(crate) fn is_cut_short(&self, goal: Goal) -> bool {
        if !self.needs_heartbeats(goal) {
            return false;
        }
        self.records.iter().any(|record| {
            let is_relevant = record.plan.search.adds_heartbeats() && record.asked.contains(&goal);
            let has_hit_limit = record.limit().is_some();
            is_relevant && has_hit_limit && !record.has_finished(goal)
        })
    }

    /// Whether a "holds" for `goal` must still wait for a gap search, which adds missed heartbeats
    /// and a restarted node's check of its disk. Either a limit has stopped such a search, or
    /// another one is due.
    pub(crate) fn lacks_gap_search(&self, goal: Goal) -> bool {
        self.is_cut_short(goal) || heartbeats(self, goal).is_some() || walks(self, goal).is_some()
    }
}
