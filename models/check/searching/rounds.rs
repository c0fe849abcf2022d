//! The loop of a check. In each round, each task runs the searches that the schedule gives it, and
//! adds their records.

use super::caches::Caches;
use super::searches::Searcher;
use crate::check::deadline::Deadline;
use crate::check::planning::budgets::UNLIMITED;
use crate::check::planning::goal::Goal;
use crate::check::planning::lemmas::ruling_out;
use crate::check::planning::placed_models::PlacedModels;
use crate::check::planning::query::{Aim, GoalGroup, Query, Task};
use crate::check::planning::record::{End, Plan, Record, Search};
use crate::check::planning::row_input::Phase;
use crate::check::planning::schedule::Round;
use crate::check::planning::storage::{OtherEngine, Storage};
use crate::check::{CheckError, Gap};
use crate::clock::Instant;
use crate::cluster_model::ModelError;
use crate::cluster_model::internal::{coarse_form, from_the_start};
use crate::guarantees::proved::theorems_for;
use crate::scenario::{Property, Sought};
use crate::search::{Limits, Progress, Stopped};
use std::collections::VecDeque;

/// A moment at which the caller can report what is known.
pub(crate) enum Event<'t> {
    /// A search of this task has ended, and has left its record.
    Searched(&'t Task),
    /// A search has reported its progress, and has no record yet.
    Searching,
}

/// The functions through which the loop reports to its caller.
pub(crate) struct Callbacks<'a> {
    /// Receives the counts so far, and returns false to interrupt the check.
    pub(crate) progress: &'a mut dyn FnMut(&Progress) -> bool,
    /// Searches the full model, if the caller has chosen another engine.
    pub(crate) engine: Option<&'a mut OtherEngine<'a>>,
    /// Receives the query after each event, so that the caller can print early results.
    pub(crate) observe: &'a mut dyn FnMut(&Query<'_>, Event<'_>),
}

impl Query<'_> {
    /// Runs the loop for a query that writes no file, and therefore cannot fail.
    pub(crate) fn answer(&mut self, progress: &mut dyn FnMut(&Progress) -> bool) {
        let callbacks = Callbacks { progress, engine: None, observe: &mut |_, _| () };
        self.run(callbacks).expect("a search in memory cannot fail");
    }

    /// Runs all rounds, or stops earlier if the query has what it wants.
    pub(crate) fn run(&mut self, mut calls: Callbacks<'_>) -> Result<(), CheckError> {
        let mut caches = Caches::default();
        let rounds = self.rounds();
        let before_lemmas = if self.prefers_lemmas() { rounds[0] } else { rounds[1] };
        // The queue has each remaining round, with the index of the first task that takes part in
        // it. Tasks for lemmas are added later, and must make up for the first rounds.
        let mut remaining = VecDeque::from_iter(rounds.iter().map(|round| (*round, 0)));
        while let Some((round, first)) = remaining.pop_front() {
            let mut queue = VecDeque::from_iter(first..self.tasks.len());
            let is_last = round.0 == Phase::Last || self.storage == Storage::OtherEngine;
            if is_last && self.aim != Aim::FirstRun {
                // The main goal group goes last. The other groups usually end early, and it then
                // gets the time that they have not used.
                queue.make_contiguous().sort_by_key(|it| self.tasks[*it].group == GoalGroup::Main);
            }
            while let Some(index) = queue.pop_front() {
                while let Some(next) = self.next(&self.tasks[index], round) {
                    if self.is_quick && self.has_spent_quick_effort() {
                        return Ok(());
                    }
                    let record = self.search(&self.tasks[index], next, &mut caches, &mut calls)?;
                    self.tasks[index].add(record, self.aim);
                    if self.aim == Aim::FirstRun && self.has_final_run(&self.tasks[index], round) {
                        return Ok(());
                    }
                    self.add_premises(index).for_each(|new| queue.push_front(new));
                    self.withdraw_abstractions();
                    (calls.observe)(self, Event::Searched(&self.tasks[index]));
                }
            }
            if round == before_lemmas
                && let Some(placed) = self.lemma_placements.take()
            {
                remaining.push_front((rounds[1], self.tasks.len()));
                remaining.push_front((rounds[0], self.tasks.len()));
                self.ask_lemmas(&placed)?;
            }
        }
        Ok(())
    }

    /// Whether the lemmas begin right after the opening, and not one round later.
    ///
    /// The direct search for an outcome is usually fast, because it drops each run as soon as an
    /// answer differs. But it needs gap searches in each placement. So the lemma `regular` is
    /// faster if there are several placements, and if its coarse form applies and will probably
    /// hold.
    fn prefers_lemmas(&self) -> bool {
        let Some(placed) = &self.lemma_placements else { return false };
        placed.models.len() > 1
            && Gap::Heartbeats.applies(self.scenario)
            && theorems_for(self.scenario, Property::Regular).is_some()
            && self.scenario.delays().is_none()
            && coarse_form(&placed.models[0], Property::Regular).is_some()
    }

    /// Adds a task in each placement for each property that rules out an open line of `[outcomes]`.
    fn ask_lemmas(&mut self, placed: &PlacedModels) -> Result<(), ModelError> {
        for (line, claim) in self.scenario.outcomes().iter().enumerate() {
            let is_open = self.verdict(Goal::Outcome(Sought::Line(line))).1.is_none();
            if !is_open || self.deadline.met().is_some() {
                continue;
            }
            let Some(property) = ruling_out(self.scenario, &claim.outcome) else { continue };
            self.lemmas.push((Sought::Line(line), property));
            let (group, goal) = (GoalGroup::Lemma(property), Goal::Lemma(property));
            if self.tasks_in(group).next().is_some() {
                continue;
            }
            for (place, model) in placed.asking(property)?.in_order().into_iter().enumerate() {
                let task = Task::with_goals(group, model.clone(), vec![goal]);
                self.tasks.push(Task { is_later_placement: place > 0, ..task });
            }
        }
        Ok(())
    }

    /// Whether `task` has found a run, and the schedule wants no search for a shorter one.
    fn has_final_run(&self, task: &Task, round: Round) -> bool {
        !matches!(task.group, GoalGroup::Lemma(_))
            && task.records.iter().any(|it| !it.runs.is_empty())
            && !self.next(task, round).is_some_and(|(_, goals)| self.is_found(goals[0]))
    }

    /// Runs the search `plan` for these goals of `task`, within the limits that are left, and
    /// returns its record.
    fn search(
        &self,
        task: &Task,
        (plan, goals): (Plan, Vec<Goal>),
        caches: &mut Caches,
        Callbacks { progress, engine, observe }: &mut Callbacks<'_>,
    ) -> Result<Record, CheckError> {
        let began = Instant::now();
        let mut record = Record::new(self.records().count(), plan, goals);
        let before = self.counts_beside(task, plan.search);
        let deadline = Deadline::start(self.limits(task, plan, before.unique));
        let is_other = plan.search == Search::Full
            && self.actors.is_none()
            && self.storage_of(task) == Storage::OtherEngine;
        let stop = self.records().filter_map(Record::limit).find(|it| *it == Stopped::Interrupted);
        let spent = (deadline.limits.states == Some(0)).then_some(Stopped::States);
        let progress = &mut |now: &Progress| {
            observe(self, Event::Searching);
            progress(&before.and(now))
        };
        // If a limit is already reached, the search does not start. Another engine is the
        // exception: in a search on several machines, all must enter it, or the others would wait
        // for ever.
        match stop.or(deadline.met()).or(spent).filter(|_| !is_other) {
            Some(limit) => record.end = End::Limit(limit),
            None => Searcher { query: self, task, record: &mut record, deadline, caches, progress }
                .run(engine.as_deref_mut().filter(|_| is_other))?,
        }
        if record.end == End::Limit(Stopped::Time) && self.precedes_saved(task, plan) {
            record.end = End::Budget;
            record.plan.budget = record.states();
        }
        if let Some(past) = &self.past {
            for run in &mut record.runs {
                run.model = from_the_start(&run.model);
                run.actions.splice(..0, past.clone());
            }
        }
        Ok(Record { time: began.elapsed(), ..record })
    }

    /// Returns the counts of all searches of the task's goal group. Earlier attempts of `search` in
    /// this task are left out, because the new attempt visits their states again.
    fn counts_beside(&self, task: &Task, search: Search) -> Progress {
        let records = self.tasks_in(task.group).flat_map(|other| {
            other.counted().filter(move |it| !std::ptr::eq(other, task) || it.plan.search != search)
        });
        records.fold(Progress::default(), |sum, it| sum.and(&it.counts.progress))
    }

    /// Whether `plan` is one of the unsaved searches that a saved check runs first. A resumed check
    /// repeats them, so they may use only half of the time.
    fn precedes_saved(&self, task: &Task, plan: Plan) -> bool {
        self.storage_of(task).is_saved() && plan.search != Search::Full && !plan.is_gap_search
    }

    /// Returns the part of the user's limits that this search may use. `counted` is the number of
    /// states that other searches of its goal group have used.
    fn limits(&self, task: &Task, plan: Plan, counted: u64) -> Limits {
        let mut limits = self.deadline.left();
        let half = self.deadline.halved();
        limits.states =
            limits.states.filter(|_| !plan.is_gap_search).map(|it| it.saturating_sub(counted));
        if self.precedes_saved(task, plan) {
            limits.time = half.left().time;
        } else if plan.budget == UNLIMITED && (plan.search == Search::Full || self.actors.is_some())
        {
            if self.storage_of(task).is_saved() {
                // A saved search always gets a quarter of the time limit. Loading its files may
                // have taken all the time, and each resumed check must make some progress.
                limits.time = limits.time.max(half.halved().limits.time);
            }
            let waits = |it: &Task| it.group != task.group && self.is_paused(it);
            limits = if self.tasks.iter().any(waits) { limits.halved() } else { limits };
        }
        limits
    }
}

impl Task {
    /// Adds `record`. If it has a run for a goal, that run replaces the earlier ones, because the
    /// schedule searches again only for a shorter run. If all minimal sets of faults are wanted,
    /// all runs stay.
    fn add(&mut self, record: Record, aim: Aim) {
        for earlier in self.records.iter_mut().filter(|_| aim != Aim::EveryWay) {
            earlier.runs.retain(|old| record.runs.iter().all(|new| new.goal != old.goal));
        }
        self.records.push(record);
    }
}
