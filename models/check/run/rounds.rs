//! The loop. In each round, each task runs the searches that the schedule gives it.

use super::caches::Caches;
use super::searches::Searcher;
use crate::check::choose::budgets::UNLIMITED;
use crate::check::choose::goal::Goal;
use crate::check::choose::lemmas::ruling_out;
use crate::check::choose::placed::Placed;
use crate::check::choose::question::{Aim, Pass, Question, Task};
use crate::check::choose::record::{End, Plan, Record, Search};
use crate::check::choose::schedule::Round;
use crate::check::choose::storage::{OtherEngine, Storage};
use crate::check::choose::turn::Phase;
use crate::check::deadline::Deadline;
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
    Searched(&'t Task),
    /// A search has reported its progress, and has no record yet.
    Searching,
}

pub(crate) struct Callbacks<'a> {
    pub(crate) progress: &'a mut dyn FnMut(&Progress) -> bool,
    pub(crate) engine: Option<&'a mut OtherEngine<'a>>,
    pub(crate) observe: &'a mut dyn FnMut(&Question<'_>, Event<'_>),
}

impl Question<'_> {
    /// Runs the loop for a question that uses no file.
    pub(crate) fn answer(&mut self, progress: &mut dyn FnMut(&Progress) -> bool) {
        let callbacks = Callbacks { progress, engine: None, observe: &mut |_, _| () };
        self.run(callbacks).expect("a search in memory cannot fail");
    }

    pub(crate) fn run(&mut self, mut calls: Callbacks<'_>) -> Result<(), CheckError> {
        let mut caches = Caches::default();
        let rounds = self.rounds();
        let before_lemmas = if self.prefers_lemmas() { rounds[0] } else { rounds[1] };
        // Each round, with the index of the first task that takes part.
        let mut laps = VecDeque::from_iter(rounds.iter().map(|round| (*round, 0)));
        while let Some((round, first)) = laps.pop_front() {
            let mut turns = VecDeque::from_iter(first..self.tasks.len());
            let is_last = round.0 == Phase::Last || self.storage == Storage::OtherEngine;
            if is_last && self.aim != Aim::FirstRun {
                // The other passes usually end early, and leave their share of the time to the main one.
                turns.make_contiguous().sort_by_key(|it| self.tasks[*it].pass == Pass::Main);
            }
            while let Some(index) = turns.pop_front() {
                while let Some(next) = self.next(&self.tasks[index], round) {
                    if self.is_quick && self.has_spent_quick_effort() {
                        return Ok(());
                    }
                    let record = self.search(&self.tasks[index], next, &mut caches, &mut calls)?;
                    self.tasks[index].add(record, self.aim);
                    if self.aim == Aim::FirstRun && self.has_final_run(&self.tasks[index], round) {
                        return Ok(());
                    }
                    self.add_premises(index).for_each(|new| turns.push_front(new));
                    self.withdraw_abstractions();
                    (calls.observe)(self, Event::Searched(&self.tasks[index]));
                }
            }
            if round == before_lemmas
                && let Some(placed) = self.lemma_placements.take()
            {
                laps.push_front((rounds[1], self.tasks.len()));
                laps.push_front((rounds[0], self.tasks.len()));
                self.ask_lemmas(&placed)?;
            }
        }
        Ok(())
    }

    /// The search for a line drops most runs early, so it usually has a round before any lemma begins. But it
    /// needs extra searches with heartbeats in each placement, which the coarse form of `regular` saves.
    fn prefers_lemmas(&self) -> bool {
        let Some(placed) = &self.lemma_placements else { return false };
        placed.models.len() > 1
            && Gap::Heartbeats.applies(self.scenario)
            && theorems_for(self.scenario, Property::Regular).is_some()
            && self.scenario.delays().is_none()
            && coarse_form(&placed.models[0], Property::Regular).is_some()
    }

    /// Adds a task in each placement for each property that rules out an open line of `[outcomes]`.
    fn ask_lemmas(&mut self, placed: &Placed) -> Result<(), ModelError> {
        for (line, claim) in self.scenario.outcomes().iter().enumerate() {
            let is_open = self.verdict(Goal::Outcome(Sought::Line(line))).1.is_none();
            if !is_open || self.deadline.met().is_some() {
                continue;
            }
            let Some(property) = ruling_out(self.scenario, &claim.outcome) else { continue };
            self.lemmas.push((Sought::Line(line), property));
            let (pass, goal) = (Pass::Lemma(property), Goal::Lemma(property));
            if self.tasks_in(pass).next().is_some() {
                continue;
            }
            for (place, model) in placed.asking(property)?.in_order().into_iter().enumerate() {
                let task = Task::with_goals(pass, model.clone(), vec![goal]);
                self.tasks.push(Task { is_further_placement: place > 0, ..task });
            }
        }
        Ok(())
    }

    /// Whether `task` has a run, and no search for a shorter one is due.
    fn has_final_run(&self, task: &Task, round: Round) -> bool {
        !matches!(task.pass, Pass::Lemma(_))
            && task.records.iter().any(|it| !it.runs.is_empty())
            && !self.next(task, round).is_some_and(|(_, goals)| self.is_found(goals[0]))
    }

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
        // All workers of a team must enter a search, even if one of them is already stopped.
        match stop.or(deadline.met()).or(spent).filter(|_| !is_other) {
            Some(limit) => record.end = End::Limit(limit),
            None => {
                Searcher { question: self, task, record: &mut record, deadline, caches, progress }
                    .run(engine.as_deref_mut().filter(|_| is_other))?
            }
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

    /// The counts of the task's pass, without its earlier tries of `search`.
    fn counts_beside(&self, task: &Task, search: Search) -> Progress {
        let records = self.tasks_in(task.pass).flat_map(|other| {
            other.counted().filter(move |it| !std::ptr::eq(other, task) || it.plan.search != search)
        });
        records.fold(Progress::default(), |sum, it| sum.and(&it.counts.progress))
    }

    /// A resumed check repeats such a search, so half of the time is kept for the saved one.
    fn precedes_saved(&self, task: &Task, plan: Plan) -> bool {
        self.storage_of(task).is_saved() && plan.search != Search::Full && !plan.is_extra
    }

    /// The part of the caller's limits that this search may use.
    fn limits(&self, task: &Task, plan: Plan, counted: u64) -> Limits {
        let mut limits = self.deadline.left();
        let half = self.deadline.halved();
        limits.states =
            limits.states.filter(|_| !plan.is_extra).map(|it| it.saturating_sub(counted));
        if self.precedes_saved(task, plan) {
            limits.time = half.left().time;
        } else if plan.budget == UNLIMITED && (plan.search == Search::Full || self.actors.is_some())
        {
            if self.storage_of(task).is_saved() {
                // Loading may have taken all the time, and a resumed check must make progress.
                limits.time = limits.time.max(half.halved().limits.time);
            }
            let waits = |it: &Task| it.pass != task.pass && self.is_paused(it);
            limits = if self.tasks.iter().any(waits) { limits.halved() } else { limits };
        }
        limits
    }
}

impl Task {
    /// A run of the full model is a shortest one, and replaces the earlier run for its goal.
    fn add(&mut self, record: Record, aim: Aim) {
        for earlier in self.records.iter_mut().filter(|_| aim != Aim::EveryWay) {
            earlier.runs.retain(|old| record.runs.iter().all(|new| new.goal != old.goal));
        }
        self.records.push(record);
    }
}
