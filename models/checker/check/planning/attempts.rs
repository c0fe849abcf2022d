//! Summarises the records of one task (a set of goals in one placement of the keys): which searches
//! have finished, which budgets of states were too small, and what the searches have covered.
//!
//! An *attempt* is one execution of a search with one budget of states. Each attempt leaves one
//! record.

use super::budgets::UNLIMITED;
use super::goal::Goal;
use super::query::Task;
use super::record::{End, Plan, Record, Search};
use crate::cluster_model::Class;
use crate::cluster_model::coarse_form;
use crate::search::{Marks, Space};
use std::collections::BTreeMap;

impl Task {
    /// Returns a plan to execute `search` for `goal`, with a `budget` of states. Returns `None` if
    /// the search has already finished, or if an earlier attempt has used up at least this budget.
    pub(crate) fn untried(&self, search: Search, goal: Goal, budget: u64) -> Option<Plan> {
        if self.has_finished(search, goal) || self.spent(search, goal) >= budget {
            return None;
        }
        // The last two fields are placeholders. The schedule sets them when it accepts the plan.
        Some(Plan { search, budget, is_gap_search: false, row: "" })
    }

    /// Returns the search of the coarse abstraction (it follows one request at a time) for `goal`.
    /// Returns `None` if that abstraction cannot decide the goal in this scenario.
    pub(crate) fn coarse_form(&self, goal: Goal) -> Option<Search> {
        let (Goal::Violation(property) | Goal::Lemma(property)) = goal else { return None };
        coarse_form(&self.model, property).map(Search::Coarse)
    }

    /// Returns the record of an attempt of `search` that has visited all its states.
    pub(crate) fn complete(&self, search: Search) -> Option<&Record> {
        self.records
            .iter()
            .find(|record| record.plan.search == search && record.end == End::Complete)
    }

    /// Returns the bounded search with the fewest delays that has not finished for `goal`.
    /// `with_bound` builds the search for a number of delays, and is `Search::Delays` or
    /// `Search::Heartbeats`. Returns `None` if all bounds up to `max_delays` have finished.
    pub(crate) fn next_bound(
        &self,
        with_bound: fn(u8) -> Search,
        goal: Goal,
        max_delays: u8,
    ) -> Option<Search> {
        (0..=max_delays).map(with_bound).find(|search| !self.has_finished(*search, goal))
    }

    /// Returns the record of each attempt of `search` that has looked for `goal`, the oldest first.
    pub(crate) fn attempts(&self, search: Search, goal: Goal) -> impl Iterator<Item = &Record> {
        self.records
            .iter()
            .filter(move |record| record.plan.search == search && record.asked.contains(&goal))
    }

    /// Whether `search` has finished for `goal`, so that a larger budget of states would show
    /// nothing more.
    pub(crate) fn has_finished(&self, search: Search, goal: Goal) -> bool {
        self.attempts(search, goal).any(|record| record.has_finished(goal))
    }

    /// Returns the most states that any attempt of `search` for `goal` has visited.
    pub(crate) fn states(&self, search: Search, goal: Goal) -> u64 {
        self.attempts(search, goal).map(Record::states).max().unwrap_or(0)
    }

    /// Returns the largest budget of states that was too small for `search`, or 0 if there is none.
    /// If one of the user's limits has stopped the search, the result is `UNLIMITED`, so that the
    /// search is not tried again.
    pub(crate) fn spent(&self, search: Search, goal: Goal) -> u64 {
        let mut largest = 0;
        for record in self.attempts(search, goal) {
            // Probes are the steps of the extra requests that test availability, and they count
            // towards the budget like states. The next attempt may need no probes if `goal` is not
            // about availability, or if this attempt has already found a run for some goal.
            let was_mostly_probes = record.probes > record.states();
            let may_drop_probes = goal.class() != Class::Availability || !record.runs.is_empty();
            let too_small = if record.has_finished(goal) || record.end == End::MovesToDisk {
                // The budget was not the reason why this attempt ended.
                0
            } else if was_mostly_probes && may_drop_probes {
                // Without the probes, the same budget may be enough. So count only the states.
                record.states()
            } else if record.end == End::Budget {
                record.plan.budget.max(record.states())
            } else {
                // One of the user's limits has stopped this attempt.
                UNLIMITED
            };
            largest = largest.max(too_small);
        }
        largest
    }

    /// Returns the searches that have *cleared* `goal`. Such a search has visited all runs in its
    /// set, and none of them meets the goal, except those that the search has recorded.
    pub(super) fn searches_that_cleared(&self, goal: Goal) -> impl Iterator<Item = Search> {
        let records = self.records.iter().filter(move |record| record.cleared.contains(&goal));
        records.map(|record| record.plan.search)
    }

    /// Whether a search has examined all runs for `goal`, including all in which nodes miss
    /// heartbeats. Only the coarse abstraction, which follows one request at a time, does that.
    pub(crate) fn covers_heartbeats(&self, goal: Goal) -> bool {
        self.searches_that_cleared(goal).any(|search| matches!(search, Search::Coarse(_)))
    }

    /// Returns the highest bound on delays within which a search has examined all runs for `goal`.
    /// `with_bound` selects the kind of search, and is `Search::Delays` or `Search::Heartbeats`.
    pub(crate) fn bound(&self, with_bound: fn(u8) -> Search, goal: Goal) -> Option<u8> {
        let mut bounds = Vec::new();
        for search in self.searches_that_cleared(goal) {
            let Some(delays) = search.delays() else { continue };
            let is_selected_kind = search == with_bound(delays);
            if is_selected_kind {
                bounds.push(delays);
            }
        }
        bounds.into_iter().max()
    }

    /// Returns the records that count towards the user's limit on states: the largest attempt of
    /// each search. A larger attempt visits the same states again, so the smaller ones are left
    /// out.
    ///
    /// The gap searches do not count. They add behaviour that the scenario leaves out: missed
    /// heartbeats, and a restarted node's check of its disk.
    pub(crate) fn counted(&self) -> impl Iterator<Item = &Record> {
        let mut records =
            Vec::from_iter(self.records.iter().filter(|record| !record.plan.is_gap_search));
        // Insert the records from small to large, so that the largest of each search stays in the
        // map.
        records.sort_by_key(|record| (record.states(), record.counts.progress.generated));
        let mut largest_by_search = BTreeMap::new();
        for record in records {
            largest_by_search.insert(record.plan.search, record);
        }
        // Reverse the order of the enum `Search`, so that the search of the full model comes last.
        largest_by_search.into_values().rev()
    }

    /// Returns the union of the coverage bits of all searches. A protocol mechanism's bit is set if
    /// some step has used that mechanism.
    pub(crate) fn marks(&self) -> Marks {
        self.records.iter().fold(Marks::default(), |union, record| union.with(record.counts.marks))
    }

    /// Whether the searches have seen each mechanism that the scenario lists in `reaches`.
    pub(crate) fn has_reached_all(&self) -> bool {
        self.marks().include(Space::wanted(&self.model))
    }
}
