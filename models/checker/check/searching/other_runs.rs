//! Replays each run that was found for one goal (such as a counterexample for one property) against
//! all other goals, in case the run meets them too.
//!
//! A goal that stays undecided for long gets wider searches than a goal that is decided early.
//! Without this replay, a report could say that property A holds, and show a counterexample for
//! property B that also violates A.

use super::shorten::states_of;
use crate::check::monitor::{Monitor, asking_all};
use crate::check::planning::budgets::UNLIMITED;
use crate::check::planning::goal::Goal;
use crate::check::planning::query::{GoalGroup, Query, Task};
use crate::check::planning::record::{End, Plan, Record, Run, Search};

impl Query<'_> {
    /// Replays the known runs against each goal for which no run was found. If one of them meets
    /// such a goal, adds a record with that run to the goal's task.
    pub(crate) fn judge_other_runs(&mut self) {
        // Skip checks with a bound on delays. The known runs may have been shortened, and removing
        // steps from a run can add delays, so such a run may exceed the bound. Also skip checks
        // that start in the middle of a saved run.
        if self.scenario.search.delays.is_some() || self.past.is_some() {
            return;
        }
        for index in 0..self.tasks.len() {
            for goal in self.tasks[index].goals.clone() {
                let Some(run) = self.other_run(&self.tasks[index], goal) else { continue };
                // Record the replay as a search. `is_gap_search` keeps it out of the searches that
                // count towards the user's limit on states.
                let search = Search::OtherRuns;
                let plan =
                    Plan { search, budget: UNLIMITED, is_gap_search: true, row: search.name() };
                let search_number = self.records().count();
                let blank = Record::new(search_number, plan, vec![goal]);
                let record = Record { end: End::AllFound, runs: vec![run], ..blank };
                self.tasks[index].records.push(record);
            }
        }
    }

    /// Finds the first known run that meets `goal`, and returns its shortest prefix that does. Only
    /// runs in the placement of `task` are tried, and only for properties and outcomes that the
    /// user has asked for.
    fn other_run(&self, task: &Task, goal: Goal) -> Option<Run> {
        let is_auxiliary_task = matches!(
            task.group,
            GoalGroup::Example(_) | GoalGroup::Premise(_) | GoalGroup::Lemma(_)
        );
        if self.is_found(goal) || is_auxiliary_task {
            return None;
        }
        let task_scenario = task.model.scenario();
        for run in self.records().flat_map(|record| &record.runs) {
            // Compare placements by the names of the keys that the clients use, and by the clocks.
            let run_scenario = run.model.scenario();
            let is_same_placement = run_scenario.clients == task_scenario.clients
                && run_scenario.clocks() == task_scenario.clocks();
            if !is_same_placement {
                continue;
            }
            // The run's own model evaluates only the goals of the search that has found the run.
            let model_with_all_goals = asking_all(&run.model, self.scenario)?;
            let mut monitor = Monitor::new(goal, &model_with_all_goals, &self.user_goals)?;
            for (index, action) in run.actions.iter().enumerate() {
                monitor.step(action);
                let prefix = &run.actions[..=index];
                // `states_of` confirms that each action is possible in the monitor's model too.
                if monitor.is_met() && states_of(monitor.model(), prefix).is_some() {
                    return Some(Run::new(goal, monitor.model(), prefix.into()));
                }
            }
        }
        None
    }
}
