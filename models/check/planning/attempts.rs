//! Summarises the records of one task: which searches have finished, and which budgets were too
//! small. An *attempt* is one run of a search with one budget.

use super::budgets::UNLIMITED;
use super::goal::Goal;
use super::query::Task;
use super::record::{End, Plan, Record, Search};
use crate::cluster_model::Class;
use crate::cluster_model::internal::coarse_form;
use crate::search::{Marks, Space};
use std::collections::BTreeMap;

impl Task {
    /// Returns a plan to run `search` for `goal` with `budget`. Returns `None` if the search has
    /// already finished, or has already run out of a budget that was as large.
    pub(crate) fn untried(&self, search: Search, goal: Goal, budget: u64) -> Option<Plan> {
        if self.has_finished(search, goal) || self.spent(search, goal) >= budget {
            return None;
        }
        Some(Plan { search, budget, is_gap_search: false, row: "" })
    }

    /// Returns the search of the coarse abstraction for `goal`, or `None` if that abstraction
    /// cannot decide the goal in this scenario.
    pub(crate) fn coarse_form(&self, goal: Goal) -> Option<Search> {
        let (Goal::Violation(property) | Goal::Lemma(property)) = goal else { return None };
        coarse_form(&self.model, property).map(Search::Coarse)
    }

    /// Returns the record of an attempt of `search` that has visited all its states.
    pub(crate) fn complete(&self, search: Search) -> Option<&Record> {
        self.records.iter().find(|it| it.plan.search == search && it.end == End::Complete)
    }

    /// Returns the bounded search with the fewest delays that has not finished for `goal`. `search`
    /// selects the kind of bounded search, and `most` is the highest bound.
    pub(crate) fn next_bound(
        &self,
        search: fn(u8) -> Search,
        goal: Goal,
        most: u8,
    ) -> Option<Search> {
        (0..=most).map(search).find(|it| !self.has_finished(*it, goal))
    }

    /// Returns the records of `search` that were asked for `goal`, the oldest first.
    pub(crate) fn attempts(&self, search: Search, goal: Goal) -> impl Iterator<Item = &Record> {
        self.records.iter().filter(move |it| it.plan.search == search && it.asked.contains(&goal))
    }

    pub(crate) fn has_finished(&self, search: Search, goal: Goal) -> bool {
        self.attempts(search, goal).any(|it| it.has_finished(goal))
    }

    /// Returns the most states that any attempt of `search` for `goal` has visited.
    pub(crate) fn states(&self, search: Search, goal: Goal) -> u64 {
        self.attempts(search, goal).map(Record::states).max().unwrap_or(0)
    }

    /// Returns the largest budget that was too small for `search`, or 0 if there is none. If one of
    /// the user's limits has stopped the search, the result is `UNLIMITED`, so that it is not tried
    /// again.
    pub(crate) fn spent(&self, search: Search, goal: Goal) -> u64 {
        let mut most = 0;
        for record in self.attempts(search, goal) {
            let sheds_probes = goal.class() != Class::Availability || !record.runs.is_empty();
            most = most.max(match record.end {
                _ if record.has_finished(goal) || record.end == End::MovesToDisk => 0,
                // Probes, the steps that test availability, have used up this budget. The next
                // attempt may run without them, so only the states count as spent.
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

    /// Whether a search has cleared `goal` in all runs with missed heartbeats too. Only the coarse
    /// abstraction includes those runs.
    pub(crate) fn covers_heartbeats(&self, goal: Goal) -> bool {
        self.searches_that_cleared(goal).any(|it| matches!(it, Search::Coarse(_)))
    }

    /// Returns the highest bound on delays with which this `kind` of search has cleared `goal`.
    pub(crate) fn bound(&self, kind: fn(u8) -> Search, goal: Goal) -> Option<u8> {
        self.searches_that_cleared(goal)
            .filter_map(|it| it.delays().filter(|delays| kind(*delays) == it))
            .max()
    }

    /// Returns the records that count towards the limit on states: the largest attempt of each
    /// search, except for gap searches. A later attempt visits the same states again, so the
    /// smaller ones are left out.
    pub(crate) fn counted(&self) -> impl Iterator<Item = &Record> {
        let mut all = Vec::from_iter(self.records.iter().filter(|it| !it.plan.is_gap_search));
        all.sort_by_key(|it| (it.states(), it.counts.progress.generated));
        BTreeMap::from_iter(all.into_iter().map(|it| (it.plan.search, it))).into_values().rev()
    }

    /// Returns the coverage flags of all searches: the protocol mechanisms that some step has used.
    pub(crate) fn marks(&self) -> Marks {
        self.records.iter().fold(Marks::default(), |all, it| all.with(it.counts.marks))
    }

    /// Whether the searches have seen each mechanism that the scenario lists in `reaches`.
    pub(crate) fn has_reached_all(&self) -> bool {
        self.marks().include(Space::wanted(&self.model))
    }
}
