//! The extra searches with heartbeats that must come before a "holds".

use super::budgets::{FIRST_BUDGET, SAMPLE_SHARE, estimate};
use super::goal::Goal;
use super::question::Task;
use super::record::{Plan, Search};
use crate::check::Gap;
use crate::cluster_model::Class;
use crate::scenario::MAX_BUDGET;

/// The sample if a request can turn to another node. Such stale reads take many steps.
const FALLBACK_STATES: u64 = 20_000;
/// The delays with fallbacks: a get of a fallback and a slow owner needs two.
const FALLBACK_DELAYS: u8 = 2;
/// The bound rises further while the next search should fit this many states.
const CHEAP_STATES: u64 = 20_000;
/// The budget after the coarse form, which leaves only the check of the disk to this search.
const DISK_CHECK_STATES: u64 = 5_000;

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
        task.extra_states
    } else {
        CHEAP_STATES.min(task.extra_states)
    };
    if estimate(search, |smaller| task.states(smaller, goal)) > budget {
        return None;
    }
    task.untried(search, goal, budget)
}

/// Selected orders, and then random walks through them if they are too many.
pub(crate) fn samples(task: &Task, goal: Goal) -> Option<Plan> {
    if !task.needs_heartbeats(goal) || task.covers_heartbeats(goal) {
        return None;
    }
    if !goal.is_flagged_safety() || task.has_finished(Search::Selected, goal) {
        return None;
    }
    let budget = if has_spares(task) { FALLBACK_STATES } else { FIRST_BUDGET / SAMPLE_SHARE };
    let budget = budget.min(task.extra_states);
    task.untried(Search::Selected, goal, budget).or(task.untried(Search::Walks, goal, budget))
}

/// Whether the extra searches have all runs with heartbeats that `plan` has.
pub(crate) fn includes(task: &Task, goal: Goal, plan: Plan) -> bool {
    let extra = if plan.search.delays().is_some() { heartbeats } else { samples };
    let is_wider = plan.search.adds_heartbeats() && task.needs_heartbeats(goal);
    !is_wider || extra(task, goal).is_some_and(|extra| plan.budget <= extra.budget)
}

fn has_spares(task: &Task) -> bool {
    let cluster = &task.model.scenario().cluster;
    cluster.nodes > cluster.n
}

impl Task {
    /// Real nodes miss heartbeats after a fault, but the full model has too many states with them.
    pub(crate) fn needs_heartbeats(&self, goal: Goal) -> bool {
        // The same search adds the check of the disk, which then gets a look in one placement.
        let checks_disks =
            Gap::DiskCheck.applies(self.model.scenario()) && !self.is_further_placement;
        if self.covers_heartbeats(goal) && !checks_disks {
            return false;
        }
        // A mechanism must occur in the scenario as it is written.
        !matches!(goal, Goal::Example(_))
            && goal.class() != Class::Availability
            && Gap::Heartbeats.applies(self.model.scenario())
    }

    /// Whether a limit has stopped a search with heartbeats. No other search makes up for that.
    pub(crate) fn is_cut_short(&self, goal: Goal) -> bool {
        let wider = self.records.iter().filter(|it| it.plan.search.adds_heartbeats());
        let mut stopped = wider.filter(|it| it.limit().is_some() && it.asked.contains(&goal));
        self.needs_heartbeats(goal) && stopped.any(|it| !it.has_finished(goal))
    }

    /// Whether a search with heartbeats is still missing for a "holds".
    pub(crate) fn owes(&self, goal: Goal) -> bool {
        self.is_cut_short(goal) || heartbeats(self, goal).is_some() || samples(self, goal).is_some()
    }
}
