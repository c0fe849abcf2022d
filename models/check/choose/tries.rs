//! What the records of one task say: which searches have finished, and which budgets were too small.

use super::budgets::UNLIMITED;
use super::goal::Goal;
use super::question::Task;
use super::record::{End, Plan, Record, Search};
use crate::cluster_model::Class;
use crate::cluster_model::internal::coarse_form;
use crate::search::{Marks, Space};
use std::collections::BTreeMap;

impl Task {
    /// The plan for `search`, if it can get further with `budget` than before.
    pub(crate) fn untried(&self, search: Search, goal: Goal, budget: u64) -> Option<Plan> {
        if self.has_finished(search, goal) || self.spent(search, goal) >= budget {
            return None;
        }
        Some(Plan { search, budget, is_extra: false, row: "" })
    }

    /// The search of the coarse form for `goal`, if that form applies.
    pub(crate) fn coarse_form(&self, goal: Goal) -> Option<Search> {
        let (Goal::Violation(property) | Goal::Lemma(property)) = goal else { return None };
        coarse_form(&self.model, property).map(Search::Coarse)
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

    pub(super) fn searches_that_cleared(&self, goal: Goal) -> impl Iterator<Item = Search> {
        self.records.iter().filter(move |it| it.cleared.contains(&goal)).map(|it| it.plan.search)
    }

    /// Whether a search has covered all runs with missed heartbeats too.
    pub(crate) fn covers_heartbeats(&self, goal: Goal) -> bool {
        self.searches_that_cleared(goal).any(|it| matches!(it, Search::Coarse(_)))
    }

    /// The most delays with which this kind of search has cleared `goal`.
    pub(crate) fn bound(&self, kind: fn(u8) -> Search, goal: Goal) -> Option<u8> {
        self.searches_that_cleared(goal)
            .filter_map(|it| it.delays().filter(|delays| kind(*delays) == it))
            .max()
    }

    /// The largest try of each search, so that a restart counts no state twice.
    pub(crate) fn counted(&self) -> impl Iterator<Item = &Record> {
        let mut all = Vec::from_iter(self.records.iter().filter(|it| !it.plan.is_extra));
        all.sort_by_key(|it| (it.states(), it.counts.progress.generated));
        BTreeMap::from_iter(all.into_iter().map(|it| (it.plan.search, it))).into_values().rev()
    }

    pub(crate) fn marks(&self) -> Marks {
        self.records.iter().fold(Marks::default(), |all, it| all.with(it.counts.marks))
    }

    pub(crate) fn has_reached_all(&self) -> bool {
        self.marks().include(Space::wanted(&self.model))
    }
}
