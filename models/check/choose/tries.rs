//! A task's earlier tries of a search: whether one has finished, and which budget was too small.

use super::budgets::UNLIMITED;
use super::question::{Goal, Task};
use super::record::{End, Plan, Record, Search};
use crate::cluster_model::Class;

impl Task {
    /// The plan for `search`, if it can get further with `budget` than before.
    pub(crate) fn untried(&self, search: Search, goal: Goal, budget: u64) -> Option<Plan> {
        if self.has_finished(search, goal) || self.spent(search, goal) >= budget {
            return None;
        }
        Some(Plan { search, budget, is_owed: false })
    }

    pub(crate) fn complete(&self, search: Search) -> Option<&Record> {
        self.records.iter().find(|it| it.plan.search == search && it.end == End::Complete)
    }

    pub(crate) fn next_bound(
        &self,
        search: fn(u8) -> Search,
        goal: Goal,
        most: u8,
    ) -> Option<Search> {
        (0..=most).map(search).find(|it| !self.has_finished(*it, goal))
    }

    pub(crate) fn tries(&self, search: Search, goal: Goal) -> impl Iterator<Item = &Record> {
        self.records.iter().filter(move |it| it.plan.search == search && it.asked.contains(&goal))
    }

    pub(crate) fn has_finished(&self, search: Search, goal: Goal) -> bool {
        self.tries(search, goal).any(|it| it.has_finished(goal))
    }

    pub(crate) fn states(&self, search: Search, goal: Goal) -> u64 {
        self.tries(search, goal).map(Record::states).max().unwrap_or(0)
    }

    /// The largest budget that was too small. After a limit of the caller, every budget is.
    pub(crate) fn spent(&self, search: Search, goal: Goal) -> u64 {
        let mut most = 0;
        for record in self.tries(search, goal) {
            let sheds_probes = goal.class() != Class::Availability || !record.runs.is_empty();
            most = most.max(match record.end {
                _ if record.has_finished(goal) || record.end == End::MovesToDisk => 0,
                // The next try may be without the probes that have spent this budget.
                _ if record.probes > record.states() && sheds_probes => record.states(),
                End::Budget => record.plan.budget.max(record.states()),
                _ => UNLIMITED,
            });
        }
        most
    }
}
