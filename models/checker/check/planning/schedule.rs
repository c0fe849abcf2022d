//! Chooses the next search of a task (a group of goals in one placement of the keys). The schedule
//! is the table [`TABLE`], and the first of its rows that wants a search gets it. `rows.rs` says
//! why each row exists.
//!
//! This file also lists the rounds of a check, each with its budget, and tells when a quick check
//! has done enough. Budgets count states, and not time. So without a time limit, each machine makes
//! the same choices.

use super::budgets::{FIRST_BUDGET, GROWTH, QUICK_BUDGET, QUICK_EFFORT, UNLIMITED, cost, effort};
use super::goal::Goal;
use super::query::{Aim, GoalGroup, Query, Task};
use super::record::Plan;
use super::row_input::Mode::{self, Bounded, OtherEngine, Saved, Suite, Unreduced, Usual};
use super::row_input::Phase::{self, Last, Opening, Rounds};
use super::row_input::RowInput;
use super::storage::Storage;
use super::{gap_searches, rows};
use GoalState::{Covered, Found, Open};
use std::collections::BTreeMap;

/// The state of a goal, such as the violation of a property, in one task. Each row of the schedule
/// applies to the goals in one state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GoalState {
    /// A search has found a run that meets the goal, such as a counterexample.
    Found,
    /// No search has found a run that meets the goal, and none has ruled out such a run.
    Open,
    /// A search has shown that no run of the scenario, as it is written, meets the goal. The
    /// searches that add missed heartbeats (`gap_searches.rs`) may remain.
    Covered,
}

/// A row of the schedule: its name; the state of the goals, the phases and the modes to which it
/// applies; and the function that returns its search if that is due.
type Row =
    (&'static str, GoalState, &'static [Phase], &'static [Mode], fn(&RowInput<'_>) -> Option<Plan>);

const ALL_MODES: &[Mode] = &[Usual, Suite, Saved, Bounded, Unreduced, OtherEngine];

/// The schedule. The order matters: the first row that applies and returns a search gets that
/// search.
#[rustfmt::skip]
const TABLE: &[Row] = &[
    ("shortest",        Found,   &[Opening, Rounds],       &[Usual],                          rows::shortest),
    ("first",           Open,    &[Opening, Rounds],       &[Usual, Suite, Saved, Unreduced], rows::first),
    ("no-delay",        Open,    &[Opening, Rounds],       &[Usual, Bounded],                 rows::no_delay),
    ("walks",           Open,    &[Opening, Rounds, Last], &[Usual, Suite, Saved],            rows::walks),
    ("coarse",          Open,    &[Opening, Rounds, Last], &[Usual, Bounded],                 rows::coarse),
    ("abstraction",     Open,    &[Rounds, Last],          &[Usual, Suite, Saved],            rows::abstraction),
    ("first-on-actors", Open,    &[Rounds],                &[OtherEngine],                    rows::first_on_actors),
    ("repeating",       Open,    &[Rounds],                &[Usual, OtherEngine],             rows::repeating),
    ("bounded",         Open,    &[Rounds, Last],          &[Usual, Suite, Saved, Bounded],   rows::bounded),
    ("gaps",            Covered, &[Rounds, Last],          ALL_MODES,                         rows::gaps),
    ("full",            Open,    &[Rounds, Last],          &[Usual, Suite, Saved, Unreduced, OtherEngine], rows::full),
    ("slow-bounds",     Open,    &[Rounds],                &[Usual, Suite, Saved],            rows::slow_bounds),
];

/// Describes each row in one line. A test compares these lines with the table in `models/README.md`.
pub fn schedule() -> Vec<String> {
    let mut lines = Vec::new();
    for (name, goal_state, phases, modes, _) in TABLE {
        lines.push(format!("{name} {goal_state:?} {phases:?} {modes:?}"));
    }
    lines
}

/// One round of a check, in which all tasks do the searches that are due: its phase, and its budget
/// in states.
pub(crate) type Round = (Phase, u64);

impl Query<'_> {
    /// Returns the mode of `task`, which selects the rows of the schedule that apply. If several
    /// modes fit, the first one below wins.
    pub(super) fn mode(&self, task: &Task) -> Mode {
        let storage = self.storage_of(task);
        // A check that saves its search to files skips the optional searches after half of its
        // time. The rest of the time goes to the full model, whose search a later command can
        // resume.
        let is_short_of_time = storage.is_saved() && self.deadline.halved().met().is_some();
        if self.scenario.search.delays.is_some() {
            Bounded
        } else if storage == Storage::OtherEngine {
            OtherEngine
        } else if !self.takes_shortcuts || is_short_of_time {
            Unreduced
        } else if storage.is_saved() {
            Saved
        } else if self.is_thorough() {
            Suite
        } else {
            Usual
        }
    }

    /// Whether to prefer the full model to the quick searches. A test of the protocol code does,
    /// because its verdict should not rest on an abstraction. So does a search for all minimal sets
    /// of faults, because one early counterexample would not end that search.
    fn is_thorough(&self) -> bool {
        self.is_test || self.aim == Aim::EveryWay
    }

    /// Whether the schedule may choose any search. That requires that the reductions are on, that
    /// the check does not prefer the full model (`is_thorough`), and that our own engine searches
    /// in memory without checkpoints.
    pub(crate) fn chooses_freely(&self) -> bool {
        self.takes_shortcuts && !self.is_thorough() && matches!(self.storage, Storage::Memory(_))
    }

    /// Whether `task` takes part in the opening: the first round, which is a short look for
    /// counterexamples.
    ///
    /// In a layout change, placements of the keys that differ only by a renaming of nodes form a
    /// *kind*. Only the first placement of each kind takes part, because the others are similar.
    fn takes_part_in_opening(&self, task: &Task) -> bool {
        if !self.chooses_freely() {
            return false;
        }
        let Some(kind) = task.model.kind_of_placement() else {
            // The scenario has no layout change, so all placements take part.
            return true;
        };
        let first_of_kind =
            self.tasks_in(task.group).find(|other| other.model.kind_of_placement() == Some(kind));
        first_of_kind.is_some_and(|first| std::ptr::eq(first, task))
    }

    /// Returns the rounds of this check in their order, each with its budget of states.
    ///
    /// A check omits the two largest finite budgets if it is quick, has its reductions off, or
    /// saves its search to files. With those budgets, a search with a bound on delays can fill
    /// several gigabytes.
    pub(crate) fn rounds(&self) -> Vec<Round> {
        let omits_largest_budgets =
            self.is_quick || !self.takes_shortcuts || self.storage.is_saved();
        let largest_budget =
            if omits_largest_budgets { QUICK_BUDGET } else { QUICK_BUDGET * GROWTH * GROWTH };
        let mut rounds = vec![(Opening, FIRST_BUDGET / GROWTH)];
        let mut budget = FIRST_BUDGET;
        while budget <= largest_budget {
            rounds.push((Rounds, budget));
            budget *= GROWTH;
        }
        if !self.is_quick {
            rounds.push((Last, UNLIMITED));
        }
        rounds
    }

    /// Whether the searches so far have used up the fixed amount of work that `--quick` allows.
    pub(crate) fn has_spent_quick_effort(&self) -> bool {
        let mut total_effort: u64 = 0;
        for task in &self.tasks {
            let states: u64 = task.records.iter().map(cost).sum();
            total_effort += effort(states);
        }
        total_effort >= QUICK_EFFORT
    }

    /// Returns the next search of `task` in this round, with the goals that the search should look
    /// for. Returns `None` if no row of the schedule has a search for the round's budget of states.
    pub(crate) fn next(&self, task: &Task, (phase, budget): Round) -> Option<(Plan, Vec<Goal>)> {
        if phase == Opening && !self.takes_part_in_opening(task) {
            return None;
        }
        // A lemma (a helper property that rules out an outcome) gets no unlimited search. That
        // search could use all the time, and leave none for the outcomes themselves.
        if phase == Last && matches!(task.group, GoalGroup::Lemma(_)) {
            return None;
        }
        let mode = self.mode(task);
        // The caller ends the check before a last round in which nothing can be proved.
        let has_nothing_to_prove = phase == Rounds && self.has_nothing_to_prove((phase, budget));
        let goal_states: Vec<(Goal, Option<GoalState>)> =
            task.goals.iter().map(|&goal| (goal, self.goal_state(task, goal))).collect();
        for &(row_name, required_state, phases, modes, plan_if_due) in TABLE {
            if !phases.contains(&phase) || !modes.contains(&mode) {
                continue;
            }
            // Ask the row about each goal. Goals that get the same plan share one search.
            let mut goals_by_plan: BTreeMap<Plan, Vec<Goal>> = BTreeMap::new();
            for &(goal, state) in &goal_states {
                if state != Some(required_state) {
                    continue;
                }
                let input = RowInput { query: self, task, goal, mode, phase, budget };
                let Some(plan) = plan_if_due(&input) else { continue };
                // With `--checkpoint` or `--spill`, a check stops trying optional searches after
                // half of its time, to leave time for the search that it saves. So an optional
                // search must not find a violation that the searches which every "holds" needs
                // would miss. Otherwise the verdict would depend on the speed of the machine.
                if mode == Saved && !gap_searches::includes(task, goal, plan) {
                    continue;
                }
                if has_nothing_to_prove && !self.may_still_prove(plan) {
                    continue;
                }
                let plan = Plan { row: row_name, is_gap_search: required_state == Covered, ..plan };
                goals_by_plan.entry(plan).or_default().push(goal);
            }
            // If the goals got different plans, return one. A later call can return the others.
            if let Some(plan_with_goals) = goals_by_plan.pop_first() {
                return Some(plan_with_goals);
            }
        }
        None
    }

    /// Returns the state of `goal` in `task`, or `None` if no further search of this task can help
    /// to decide the goal.
    fn goal_state(&self, task: &Task, goal: Goal) -> Option<GoalState> {
        if !self.matters(goal) {
            return None;
        }
        if self.covering_search(task, goal).is_some() {
            // Only the searches that add missed heartbeats remain. They are useless if a run that
            // meets the goal is known, or if one of the user's limits has stopped one of them.
            if self.is_found(goal) || task.is_cut_short(goal) {
                return None;
            }
            return Some(Covered);
        }
        let has_hit_user_limit = self.ended_by(task.group).is_some();
        if has_hit_user_limit {
            return None;
        }
        if self.is_found(goal) { Some(Found) } else { Some(Open) }
    }

    /// Whether `task` has stopped only because its budget of states was too small, so that a longer
    /// check would search further.
    pub(crate) fn is_paused(&self, task: &Task) -> bool {
        if self.next(task, (Last, UNLIMITED)).is_some() {
            return true;
        }
        // In a quick check, another engine gets one attempt with a fixed budget of states. The
        // schedule then offers no further search, even if the task is still undecided.
        let had_one_try = self.is_quick && self.storage_of(task) == Storage::OtherEngine;
        had_one_try && self.ended_by(task.group).is_none() && !self.is_done(task)
    }
}
