//! Plans the *gap searches*, which must end before a property holds.
//!
//! After a crash or a partition, a real node suspects a peer whose heartbeats stay away. The full
//! model leaves that out, because it would have about eight times the states. So once a goal is
//! cleared in the scenario as it is written, these smaller searches add missed heartbeats, and the
//! check of the disk at a restart. A run that they find refutes the property.

use super::budgets::{FIRST_BUDGET, SAMPLE_SHARE, estimate};
use super::goal::Goal;
use super::query::Task;
use super::record::{Plan, Search};
use crate::check::Gap;
use crate::cluster_model::Class;
use crate::scenario::MAX_BUDGET;

/// The budget of a sample if the cluster has more than N nodes. A request can then turn to a
/// fallback, and the stale reads that follow take many steps.
const FALLBACK_STATES: u64 = 20_000;
/// The bound on delays that is required if a request can reach a fallback. A get that reads one
/// fallback and one slow owner needs two delays.
const FALLBACK_DELAYS: u8 = 2;
/// Beyond the required bound, the search with one more delay still runs if it probably fits this
/// many states.
const CHEAP_STATES: u64 = 20_000;
/// The budget if the coarse abstraction has already covered missed heartbeats. The search then only
/// adds the check of the disk.
const DISK_CHECK_STATES: u64 = 5_000;

/// Returns the next bounded search with missed heartbeats, or `None` if no further one is required
/// or affordable.
pub(crate) fn heartbeats(task: &Task, goal: Goal) -> Option<Plan> {
    if !task.needs_heartbeats(goal) {
        return None;
    }
    let scenario = task.model.scenario();
    let usual = if scenario.asks_sloppily() && has_spares(task) { FALLBACK_DELAYS } else { 1 };
    let search =
        task.next_bound(Search::Heartbeats, goal, scenario.delays().unwrap_or(MAX_BUDGET))?;
    let is_required = search.delays() <= scenario.delays().or(Some(usual));
    let budget = if task.covers_heartbeats(goal) {
        DISK_CHECK_STATES
    } else if is_required {
        task.gap_search_states
    } else {
        CHEAP_STATES.min(task.gap_search_states)
    };
    if estimate(search, |smaller| task.states(smaller, goal)) > budget {
        return None;
    }
    task.untried(search, goal, budget)
}

/// Returns the next search for a counterexample with more delays than the bound allows. That is
/// first `Search::Selected`. If that exceeds its budget, random walks through the same runs follow.
pub(crate) fn samples(task: &Task, goal: Goal) -> Option<Plan> {
    if !task.needs_heartbeats(goal) || task.covers_heartbeats(goal) {
        return None;
    }
    if !goal.is_flagged_safety() || task.has_finished(Search::Selected, goal) {
        return None;
    }
    let budget = if has_spares(task) { FALLBACK_STATES } else { FIRST_BUDGET / SAMPLE_SHARE };
    let budget = budget.min(task.gap_search_states);
    task.untried(Search::Selected, goal, budget).or(task.untried(Search::Walks, goal, budget))
}

/// Whether `plan` finds no run that a check would miss if it skipped `plan`, and ran only the
/// required gap searches. That is true if `plan` has no missed heartbeats, or if a gap search has
/// at least its budget.
pub(crate) fn includes(task: &Task, goal: Goal, plan: Plan) -> bool {
    let extra = if plan.search.delays().is_some() { heartbeats } else { samples };
    let is_wider = plan.search.adds_heartbeats() && task.needs_heartbeats(goal);
    !is_wider || extra(task, goal).is_some_and(|extra| plan.budget <= extra.budget)
}

/// Whether the cluster has nodes that do not own a given key, and can be its fallbacks.
fn has_spares(task: &Task) -> bool {
    let cluster = &task.model.scenario().cluster;
    cluster.nodes > cluster.n
}

impl Task {
    /// Whether a "holds" for `goal` needs gap searches. It does if the scenario has a fault after
    /// which real nodes miss heartbeats.
    pub(crate) fn needs_heartbeats(&self, goal: Goal) -> bool {
        // If the coarse form has covered missed heartbeats, a gap search is needed only for the
        // check of the disk. That one runs in the first placement alone.
        let checks_disks =
            Gap::DiskCheck.applies(self.model.scenario()) && !self.is_later_placement;
        if self.covers_heartbeats(goal) && !checks_disks {
            return false;
        }
        // An example of a mechanism must be a run of the scenario as it is written. Availability is
        // too slow to test with missed heartbeats.
        !matches!(goal, Goal::Example(_))
            && goal.class() != Class::Availability
            && Gap::Heartbeats.applies(self.model.scenario())
    }

    /// Whether one of the user's limits has stopped a gap search for `goal`. The goal then stays
    /// inconclusive, because no other search has those runs.
    pub(crate) fn is_cut_short(&self, goal: Goal) -> bool {
        let wider = self.records.iter().filter(|it| it.plan.search.adds_heartbeats());
        let mut stopped = wider.filter(|it| it.limit().is_some() && it.asked.contains(&goal));
        self.needs_heartbeats(goal) && stopped.any(|it| !it.has_finished(goal))
    }

    /// Whether a gap search must still run or finish before `goal` can hold.
    pub(crate) fn lacks_gap_search(&self, goal: Goal) -> bool {
        self.is_cut_short(goal) || heartbeats(self, goal).is_some() || samples(self, goal).is_some()
    }
}
