//! Chooses the next search from the records so far. `docs/search.md` explains the order.
//!
//! Each mode of a check has a table of rows, and the first row that has a search to do runs next.
//! Budgets count states, so without a limit on time the choice is the same on every machine.

use super::budgets::{
    FIRST_BUDGET, GROWTH, LAST_BUDGET, OPENING_BUDGET, QUICK_BUDGET, QUICK_EFFORT, UNLIMITED, cost,
    effort,
};
use super::question::{Goal, Question, Task};
use super::record::Plan;
use super::rows::{self, Turn};
use super::storage::Storage;
use super::{opening, owed};
use Row::{Found, Open, Owed};
use std::collections::BTreeMap;

#[derive(Clone, Copy)]
enum Row {
    /// For a goal whose runs no search has covered yet.
    Open(fn(&Turn<'_>) -> Option<Plan>),
    /// For a goal that has a run.
    Found(fn(&Turn<'_>) -> Option<Plan>),
    /// For a goal that lacks only the searches with heartbeats.
    Owed(fn(&Task, Goal) -> Option<Plan>),
}

const OPENING: &[Row] = &[
    Found(rows::shortest),
    Open(opening::full),
    Open(opening::no_delay),
    Open(opening::walks),
    Open(opening::coarse),
    Open(rows::alarm),
    Open(opening::one_delay),
    Open(opening::coarse_for_all),
];

const BOUNDED_OPENING: &[Row] = &[Open(opening::no_delay)];

const USUAL: &[Row] = &[
    Found(rows::shortest),
    Open(rows::first_in_half_the_limit),
    Open(rows::rest_of_first),
    Open(rows::alarm),
    Open(rows::coarse),
    Open(rows::abstraction),
    Open(rows::candidates),
    Open(rows::delays),
    Open(rows::heartbeats),
    Owed(owed::heartbeats),
    Open(rows::full_or_higher_bound),
    Open(rows::samples),
    Owed(owed::samples),
    Open(rows::probes),
    Open(rows::livelocks),
    Open(rows::races),
];

/// The full model waits for the last round, because it has its own files.
const SAVED: &[Row] = &[
    Open(rows::first),
    Open(rows::abstraction),
    Open(rows::candidates),
    Open(rows::delays),
    Open(rows::heartbeats_if_saved),
    Owed(owed::heartbeats),
    Open(rows::samples_if_saved),
    Owed(owed::samples),
    Open(rows::probes),
    Open(rows::livelocks),
    Open(rows::races),
];

/// The last round of both tables above.
const WITHOUT_BUDGET: &[Row] = &[
    Open(rows::coarse),
    Open(rows::abstraction),
    Open(rows::candidates),
    Owed(owed::heartbeats),
    Open(rows::full),
    Owed(owed::samples),
];

const WITHOUT_SHORTCUTS: &[Row] =
    &[Open(rows::first), Owed(owed::heartbeats), Open(rows::full), Owed(owed::samples)];

const BOUNDED: &[Row] = &[
    Open(rows::within_bound),
    Open(rows::heartbeats),
    Owed(owed::heartbeats),
    Owed(owed::samples),
];

const OTHER_ENGINE: &[Row] =
    &[Open(rows::full_at_once), Owed(owed::heartbeats), Owed(owed::samples)];

impl Question<'_> {
    fn table(&self, task: &Task, round: u64) -> &'static [Row] {
        let storage = self.storage_of(task);
        // A saved check keeps half of its time for the search that it can resume.
        let is_late = storage.is_saved() && self.deadline.halved().met().is_some();
        if round == OPENING_BUDGET {
            match self.scenario.delays() {
                _ if !self.has_opening(task) => &[],
                Some(_) => BOUNDED_OPENING,
                None => OPENING,
            }
        } else if self.scenario.delays().is_some() {
            BOUNDED
        } else if storage == Storage::OtherEngine {
            OTHER_ENGINE
        } else if !self.takes_shortcuts || is_late {
            WITHOUT_SHORTCUTS
        } else if round == UNLIMITED {
            WITHOUT_BUDGET
        } else if storage.is_saved() {
            SAVED
        } else {
            USUAL
        }
    }

    /// The budget of each round.
    pub(crate) fn rounds(&self) -> Vec<u64> {
        let is_brief = self.is_quick || !self.takes_shortcuts || self.storage.is_saved();
        let last = if is_brief { QUICK_BUDGET } else { LAST_BUDGET };
        let mut rounds = vec![OPENING_BUDGET];
        let mut budget = FIRST_BUDGET;
        while budget <= last {
            rounds.push(budget);
            budget *= GROWTH;
        }
        if !self.is_quick {
            rounds.push(UNLIMITED);
        }
        rounds
    }

    pub(crate) fn has_spent_quick_effort(&self) -> bool {
        let states = |task: &Task| task.records.iter().map(cost).sum();
        self.tasks.iter().map(states).map(effort).sum::<u64>() >= QUICK_EFFORT
    }

    /// The next search of `task` in the round with this budget, and the goals that want it.
    pub(crate) fn next(&self, task: &Task, round: u64) -> Option<(Plan, Vec<Goal>)> {
        let has_ended = self.ended_by(task.pass).is_some();
        let (found, open): (Vec<_>, Vec<_>) = task.goals.iter().partition(|it| self.is_found(**it));
        for &row in self.table(task, round) {
            let mut wanted: BTreeMap<Plan, Vec<Goal>> = BTreeMap::new();
            for &goal in if let Found(_) = row { &found } else { &open } {
                let plan = match (row, self.covering_search(task, goal)) {
                    (Open(row) | Found(row), None) if !has_ended => {
                        row(&Turn { question: self, task, goal, round })
                    }
                    (Owed(row), Some(_)) if !task.is_cut_short(goal) => row(task, goal),
                    _ => None,
                };
                if let Some(plan) = plan {
                    wanted.entry(plan).or_default().push(goal);
                }
            }
            if !wanted.is_empty() {
                return wanted.pop_first();
            }
        }
        None
    }

    /// Whether a larger budget would give `task` another search.
    pub(crate) fn is_paused(&self, task: &Task) -> bool {
        if self.next(task, UNLIMITED).is_some() {
            return true;
        }
        let had_one_try = self.is_quick && self.storage_of(task) == Storage::OtherEngine;
        had_one_try && self.ended_by(task.pass).is_none() && !self.is_done(task)
    }
}
