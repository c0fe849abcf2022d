//! Chooses the next search of a task. The schedule is the table [`TABLE`], and the first of its
//! rows that wants a search gets it. `rows.rs` says why each row exists. The two rows of
//! `gap_searches.rs` add the runs with missed heartbeats, without which a "holds" would be wrong
//! for real nodes.
//!
//! Budgets count states, and not time. So without a time limit, each machine makes the same
//! choices.

use super::budgets::{FIRST_BUDGET, GROWTH, QUICK_BUDGET, QUICK_EFFORT, UNLIMITED, cost, effort};
use super::goal::Goal;
use super::query::{Aim, GoalGroup, Query, Task};
use super::record::Plan;
use super::row_input::Mode::{self, Bounded, OtherEngine, Saved, Suite, Unreduced, Usual};
use super::row_input::Phase::{self, Last, Opening, Rounds};
use super::row_input::RowInput;
use super::storage::Storage;
use super::{gap_searches, rows};
use crate::cluster_model::internal::kind_of_placement;
use Goals::{Covered, Found, Open};
use std::collections::BTreeMap;

/// The state of a goal in one task. Each row applies to the goals in one state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Goals {
    /// The goal has a run.
    Found,
    /// The goal has no run yet, and no search has covered the scenario.
    Open,
    /// A search has cleared the goal in the scenario as it is written. Gap searches may remain.
    Covered,
}

/// A row of the schedule: its name, the goals, phases and modes to which it applies, and the
/// function that returns its search.
type Row =
    (&'static str, Goals, &'static [Phase], &'static [Mode], fn(&RowInput<'_>) -> Option<Plan>);

const ALL_MODES: &[Mode] = &[Usual, Suite, Saved, Bounded, Unreduced, OtherEngine];

#[rustfmt::skip]
const TABLE: &[Row] = &[
    ("shortest",         Found,   &[Opening, Rounds],       &[Usual],                           rows::shortest),
    ("first",            Open,    &[Opening, Rounds],       &[Usual, Suite, Saved, Unreduced],  rows::first),
    ("no-delay",         Open,    &[Opening],               &[Usual, Bounded],                  rows::no_delay),
    ("first-walks",      Open,    &[Opening],               &[Usual],                           rows::first_walks),
    ("small-change",     Open,    &[Opening],               &[Usual, Bounded],                  rows::small_change),
    ("candidates",       Open,    &[Opening, Rounds, Last], &[Usual, Suite, Saved],             rows::candidates),
    ("coarse",           Open,    &[Opening, Rounds, Last], &[Usual],                           rows::coarse),
    ("last-put",         Open,    &[Opening],               &[Usual],                           rows::last_put),
    ("abstraction",      Open,    &[Rounds, Last],          &[Usual, Suite, Saved],             rows::abstraction),
    ("delays",           Open,    &[Rounds],                &[Usual, Suite, Saved],             rows::delays),
    ("beyond-bound",     Open,    &[Rounds],                &[Bounded],                         rows::beyond_bound),
    ("within-bound",     Open,    &[Rounds, Last],          &[Bounded],                         rows::within_bound),
    ("heartbeats",       Open,    &[Rounds],                &[Usual, Suite, Saved, Bounded],    rows::heartbeats),
    ("extra-heartbeats", Covered, &[Rounds, Last],          ALL_MODES,                          |input| gap_searches::heartbeats(input.task, input.goal)),
    ("extra-coarse",     Covered, &[Rounds, Last],          &[Usual],                           rows::extra_coarse),
    ("full",             Open,    &[Rounds, Last],          &[Usual, Suite, Saved, Unreduced, OtherEngine], rows::full),
    ("extra-samples",    Covered, &[Rounds, Last],          ALL_MODES,                          |input| gap_searches::samples(input.task, input.goal)),
    ("probes",           Open,    &[Rounds],                &[Usual, Suite, Saved],             rows::probes),
    ("livelocks",        Open,    &[Rounds],                &[Usual, Suite, Saved],             rows::livelocks),
    ("races",            Open,    &[Rounds],                &[Usual, Suite, Saved],             rows::races),
];

/// Describes each row in one line. A test compares these lines with the table in `docs/search.md`.
pub fn schedule() -> Vec<String> {
    TABLE.iter().map(|row| format!("{} {:?} {:?} {:?}", row.0, row.1, row.2, row.3)).collect()
}

/// One round of the loop: its phase, and its budget in states.
pub(crate) type Round = (Phase, u64);

impl Query<'_> {
    fn mode(&self, task: &Task) -> Mode {
        let storage = self.storage_of(task);
        // After half of its time, a saved check skips all other searches. The rest of the time goes
        // to the full model, whose progress a later command can resume.
        let is_late = storage.is_saved() && self.deadline.halved().met().is_some();
        match storage {
            _ if self.scenario.delays().is_some() => Bounded,
            Storage::OtherEngine => OtherEngine,
            _ if !self.takes_shortcuts || is_late => Unreduced,
            Storage::Kept(_) | Storage::Spilled(_) => Saved,
            _ if self.is_thorough() => Suite,
            Storage::Memory(_) => Usual,
        }
    }

    /// Whether to prefer the full model to the quick searches. A test of the protocol code does,
    /// because its verdict should not rest on an abstraction. So does a search for all minimal sets
    /// of faults, because one early run would not end it.
    fn is_thorough(&self) -> bool {
        self.is_test || self.aim == Aim::EveryWay
    }

    /// Whether the user has left the choice of searches to the checker.
    pub(super) fn chooses_freely(&self) -> bool {
        self.takes_shortcuts && !self.is_thorough() && matches!(self.storage, Storage::Memory(_))
    }

    /// Whether `task` takes part in the opening. In a layout change, only the first placement of
    /// each kind does, because the others are similar.
    fn has_opening(&self, task: &Task) -> bool {
        if !self.chooses_freely() {
            return false;
        }
        let Some(kind) = kind_of_placement(&task.model) else { return true };
        let first = self.tasks_in(task.group).find(|it| kind_of_placement(&it.model) == Some(kind));
        first.is_some_and(|first| std::ptr::eq(first, task))
    }

    /// Returns the rounds of this check, in their order. A quick, unreduced or saved check omits
    /// the two largest budgets, whose bounded searches can fill several gigabytes.
    pub(crate) fn rounds(&self) -> Vec<Round> {
        let has_few = self.is_quick || !self.takes_shortcuts || self.storage.is_saved();
        let most = if has_few { QUICK_BUDGET } else { QUICK_BUDGET * GROWTH * GROWTH };
        let budgets = (0..).map(|round| FIRST_BUDGET * GROWTH.pow(round));
        let mut rounds = vec![(Opening, FIRST_BUDGET / GROWTH)];
        rounds.extend(budgets.take_while(|budget| *budget <= most).map(|budget| (Rounds, budget)));
        if !self.is_quick {
            rounds.push((Last, UNLIMITED));
        }
        rounds
    }

    /// Whether the searches so far have used up the fixed effort of `--quick`.
    pub(crate) fn has_spent_quick_effort(&self) -> bool {
        let states = |task: &Task| task.records.iter().map(cost).sum();
        self.tasks.iter().map(states).map(effort).sum::<u64>() >= QUICK_EFFORT
    }

    /// Returns the next search of `task` in this round, with the goals that want it. Returns `None`
    /// if no row has a search for this budget.
    pub(crate) fn next(&self, task: &Task, (phase, budget): Round) -> Option<(Plan, Vec<Goal>)> {
        if phase == Opening && !self.has_opening(task) {
            return None;
        }
        // A lemma gets no unlimited search. It could use all the time, and leave none for the
        // outcomes that it should help to decide.
        if phase == Last && matches!(task.group, GoalGroup::Lemma(_)) {
            return None;
        }
        let mode = self.mode(task);
        let kinds = Vec::from_iter(task.goals.iter().map(|goal| (*goal, self.kind(task, *goal))));
        for &(row, goals, phases, modes, due) in TABLE {
            if !phases.contains(&phase) || !modes.contains(&mode) {
                continue;
            }
            let mut wanted: BTreeMap<Plan, Vec<Goal>> = BTreeMap::new();
            for &(goal, _) in kinds.iter().filter(|(_, kind)| *kind == Some(goals)) {
                let input = RowInput { query: self, task, goal, mode, phase, budget };
                // A saved check skips rows when its time is short. So it may run only searches
                // whose violations the required searches would find too. Otherwise its verdict
                // would depend on the speed of the machine.
                if let Some(plan) = due(&input)
                    && (mode != Saved || gap_searches::includes(task, goal, plan))
                {
                    let plan = Plan { row, is_gap_search: goals == Covered, ..plan };
                    wanted.entry(plan).or_default().push(goal);
                }
            }
            if !wanted.is_empty() {
                return wanted.pop_first();
            }
        }
        None
    }

    /// Returns the state of `goal` in `task`, or `None` if no further search of this task can help
    /// it.
    fn kind(&self, task: &Task, goal: Goal) -> Option<Goals> {
        if !self.matters(goal) {
            return None;
        }
        if self.covering_search(task, goal).is_some() {
            return (!self.is_found(goal) && !task.is_cut_short(goal)).then_some(Covered);
        }
        self.ended_by(task.group).is_none().then(|| if self.is_found(goal) { Found } else { Open })
    }

    /// Whether `task` has stopped only for lack of budget, so that a longer check would search
    /// further.
    pub(crate) fn is_paused(&self, task: &Task) -> bool {
        if self.next(task, (Last, UNLIMITED)).is_some() {
            return true;
        }
        let had_one_try = self.is_quick && self.storage_of(task) == Storage::OtherEngine;
        had_one_try && self.ended_by(task.group).is_none() && !self.is_done(task)
    }
}
