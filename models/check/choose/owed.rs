//! The searches with heartbeats that must come before a "holds".

use super::budgets::{FIRST_BUDGET, SAMPLE_SHARE, estimate};
use super::question::{Goal, Task};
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
        task.owed_states
    } else {
        CHEAP_STATES.min(task.owed_states)
    };
    if estimate(search, |smaller| task.states(smaller, goal)) > budget {
        return None;
    }
    Some(Plan { is_owed: true, ..task.untried(search, goal, budget)? })
}

pub(crate) fn samples(task: &Task, goal: Goal) -> Option<Plan> {
    if !task.needs_heartbeats(goal) || task.covers_heartbeats(goal) {
        return None;
    }
    let budget = if has_spares(task) { FALLBACK_STATES } else { FIRST_BUDGET / SAMPLE_SHARE };
    Some(Plan { is_owed: true, ..task.sample(goal, budget.min(task.owed_states))? })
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

    /// Whether a search with heartbeats is still missing for a "holds".
    pub(crate) fn owes(&self, goal: Goal) -> bool {
        self.is_cut_short(goal) || heartbeats(self, goal).is_some() || samples(self, goal).is_some()
    }

    /// Selected orders, and then random walks through them if they are too many.
    pub(crate) fn sample(&self, goal: Goal, budget: u64) -> Option<Plan> {
        let applies = goal.class() == Class::Safety && goal.has_flag();
        if !applies || self.has_finished(Search::Selected, goal) {
            return None;
        }
        self.untried(Search::Selected, goal, budget).or(self.untried(Search::Walks, goal, budget))
    }
}
