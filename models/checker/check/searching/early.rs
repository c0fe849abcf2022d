//! Announces results while a large scenario is still being searched. A small check announces
//! nothing, because its report follows at once.

use super::rounds::Event;
use crate::check::planning::goal::Goal;
use crate::check::planning::query::{Query, Task};
use crate::check::planning::record::{End, Record};
use crate::check::{Finding, Report, Runs};

type OnFinding<'a> = dyn FnMut(&Finding) + 'a;
type OnStatus<'a> = dyn FnMut(&Query<'_>) + 'a;

/// The caller's functions for early results, and what has been announced so far.
#[derive(Default)]
pub(crate) struct Early<'a> {
    /// Receives the query during and after each search, so that the caller can print the status.
    pub(crate) status: Option<Box<OnStatus<'a>>>,
    /// Receives each new result for a property that a user has written in Rust.
    pub(crate) findings: Option<Box<OnFinding<'a>>>,
    /// Whether the check has turned out to be large: some search has used up its budget of states,
    /// or had a bound on delays. Announcements begin then.
    is_large: bool,
    /// The goals whose final verdict has been handled, so that none is announced twice.
    announced: Vec<Goal>,
}

impl Early<'_> {
    /// Handles one event of the loop of searches. It announces the new results if a search has
    /// ended, and always updates the status.
    pub(crate) fn observe(&mut self, query: &Query<'_>, event: Event<'_>) {
        if let Event::Searched(task) = event {
            self.announce(query, task);
        }
        if let Some(on_status) = &mut self.status {
            on_status(query);
        }
    }

    /// Announces the results that the last search of `task` has added, if the check is large.
    fn announce(&mut self, query: &Query<'_>, task: &Task) {
        let Some(record) = task.records.last() else { return };
        let has_used_budget = record.end == End::Budget;
        let is_bounded = record.plan.search.delays().is_some();
        // A gap search (it adds missed heartbeats and a restarted node's check of its disk) says
        // nothing about the size, because small checks have such searches too.
        let shows_large_check = !record.plan.is_gap_search && (has_used_budget || is_bounded);
        if !self.is_large && !shows_large_check {
            return;
        }
        let goals: Vec<Goal> = if self.is_large {
            record.asked.clone()
        } else {
            // This is the first announcement, so it also covers the goals that were decided before.
            query.tasks.iter().flat_map(|any_task| any_task.goals.clone()).collect()
        };
        self.is_large = true;
        for goal in goals {
            self.announce_goal(query, task, record, goal);
        }
    }

    /// Announces news on `goal`, if a user has written it in Rust. The news is its final verdict, or
    /// that the search of `record` has ruled the goal out in some set of runs.
    fn announce_goal(&mut self, query: &Query<'_>, task: &Task, record: &Record, goal: Goal) {
        let (_, deciding_method) = query.verdict(goal);
        if self.announced.contains(&goal) {
            return;
        }
        let has_progressed =
            || record.cleared.contains(&goal) && query.cleared(task, goal) != Runs::None;
        if let (Goal::User { .. }, Some(on_finding)) = (goal, &mut self.findings)
            && (deciding_method.is_some() || has_progressed())
            && let Ok(finding) = query.finding(goal, &Report::of(&task.model).space)
        {
            on_finding(&finding);
        }
        // An inconclusive verdict has no method, and a later search may still change it.
        if deciding_method.is_some() {
            self.announced.push(goal);
        }
    }
}
