//! Replays each run that was found for one goal against all other goals, in case it meets them too.
//!
//! A goal that stays open for long gets wider searches than one that is cleared early. Without this
//! replay, a report could say that one property holds, and show a run for another property that
//! violates it.

use super::shorten::states_of;
use crate::check::monitor::{Monitor, asking_all};
use crate::check::planning::budgets::UNLIMITED;
use crate::check::planning::goal::Goal;
use crate::check::planning::query::{GoalGroup, Query, Task};
use crate::check::planning::record::{End, Plan, Record, Run, Search};

impl Query<'_> {
    /// Adds a record for each goal without a run that the run of another goal meets.
    pub(crate) fn judge_other_runs(&mut self) {
        // Skip bounded checks, because shortening a run can add delays. Also skip checks that start
        // in the middle of a saved run.
        if self.scenario.delays().is_some() || self.past.is_some() {
            return;
        }
        for index in 0..self.tasks.len() {
            for goal in self.tasks[index].goals.clone() {
                let Some(run) = self.other_run(&self.tasks[index], goal) else { continue };
                let search = Search::OtherRuns;
                let plan =
                    Plan { search, budget: UNLIMITED, is_gap_search: true, row: search.name() };
                let record = Record::new(self.records().count(), plan, vec![goal]);
                let record = Record { end: End::AllFound, runs: vec![run], ..record };
                self.tasks[index].records.push(record);
            }
        }
    }

    /// Returns the shortest beginning of a known run that meets `goal`. Only runs in the placement
    /// of `task` are tried, and only for goals that the user has asked for.
    fn other_run(&self, task: &Task, goal: Goal) -> Option<Run> {
        let is_asked = !matches!(
            task.group,
            GoalGroup::Example(_) | GoalGroup::Premise(_) | GoalGroup::Lemma(_)
        );
        if self.is_found(goal) || !is_asked {
            return None;
        }
        let placed = task.model.scenario();
        for run in self.records().flat_map(|record| &record.runs) {
            let its = run.model.scenario();
            if (&its.clients, its.clocks()) != (&placed.clients, placed.clocks()) {
                continue;
            }
            let mut monitor =
                Monitor::new(goal, &asking_all(&run.model, self.scenario)?, &self.user_goals)?;
            for (index, action) in run.actions.iter().enumerate() {
                monitor.step(action);
                let taken = &run.actions[..=index];
                if monitor.is_met() && states_of(monitor.model(), taken).is_some() {
                    return Some(Run::new(goal, monitor.model(), taken.into()));
                }
            }
        }
        None
    }
}
