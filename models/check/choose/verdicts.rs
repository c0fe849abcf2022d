//! Derives verdicts and bounds from the records.
//!
//! A goal has no run if each placement has a search that covers all runs, and owes no search with
//! heartbeats. A limit can only take records away, so it can only make a verdict inconclusive.

use super::question::{Aim, Goal, Pass, Question, Task};
use super::record::{Candidate, Record, Run, Search};
use crate::check::{Method, Runs, Verdict};
use crate::scenario::FaultCounts;
use crate::search::{Marks, Stopped};
use std::collections::BTreeMap;

impl Question<'_> {
    pub(crate) fn verdict(&self, goal: Goal) -> (Verdict, Option<Method>) {
        match (self.runs(goal).next(), self.holds(goal)) {
            (Some((run, method)), _) => (Verdict::Refuted(run.actions.clone()), Some(method)),
            (None, Some(method)) => (Verdict::Holds, Some(method)),
            (None, None) => (Verdict::Inconclusive, None),
        }
    }

    pub(crate) fn runs(&self, goal: Goal) -> impl Iterator<Item = (&Run, Method)> {
        self.tasks_for(goal).flat_map(|task| &task.records).flat_map(move |record| {
            let method = if record.plan.search == Search::Full {
                Method::Exhaustive
            } else {
                Method::Narrowed
            };
            record.runs.iter().filter(move |run| run.goal == goal).map(move |run| (run, method))
        })
    }

    /// Whether a known run makes one with these faults needless.
    pub(crate) fn is_covered(&self, goal: Goal, faults: FaultCounts) -> bool {
        self.runs(goal).any(|(run, _)| self.aim != Aim::EveryWay || run.faults.is_within(faults))
    }

    pub(crate) fn is_found(&self, goal: Goal) -> bool {
        self.is_covered(goal, FaultCounts::default())
    }

    pub(crate) fn is_open(&self, task: &Task, goal: Goal) -> bool {
        !self.is_found(goal) && self.holds_in(task, goal).is_none()
    }

    pub(crate) fn is_done(&self, task: &Task) -> bool {
        !task.goals.iter().any(|goal| self.is_open(task, *goal))
    }

    /// The weakest method among all placements.
    fn holds(&self, goal: Goal) -> Option<Method> {
        let methods: Option<Vec<_>> =
            self.tasks_for(goal).map(|it| self.holds_in(it, goal)).collect();
        methods?.into_iter().max_by_key(|it| *it == Method::Abstraction)
    }

    /// A premise never holds, because some step was seen to violate it.
    fn holds_in(&self, task: &Task, goal: Goal) -> Option<Method> {
        self.covering_search(task, goal)
            .filter(|_| !task.owes(goal) && !matches!(task.pass, Pass::Premise(_)))
    }

    /// The search that has covered all runs of the scenario as it is written.
    pub(crate) fn covering_search(&self, task: &Task, goal: Goal) -> Option<Method> {
        task.searches_that_cleared(goal).find_map(|search| match search {
            Search::Full => Some(Method::Exhaustive),
            Search::Coarse(_) => Some(Method::Abstraction),
            Search::Abstraction if self.unconfirmed(task, goal).next().is_none() => {
                Some(Method::Abstraction)
            }
            Search::Delays(delays) if self.scenario.delays() == Some(delays) => {
                Some(Method::Bounded)
            }
            _ => None,
        })
    }

    /// The candidates without a real run.
    pub(crate) fn unconfirmed<'t>(
        &self,
        task: &'t Task,
        goal: Goal,
    ) -> impl Iterator<Item = &'t Candidate> {
        let all = task.records.iter().flat_map(|it| &it.candidates);
        all.filter(move |it| it.goal == goal && !self.is_covered(goal, it.faults))
    }

    /// The runs that do not meet `goal`. A bound counts only if it was searched with heartbeats too.
    pub(crate) fn cleared(&self, task: &Task, goal: Goal) -> Runs {
        let written = match self.covering_search(task, goal) {
            None | Some(Method::Bounded) => task.bound(Search::Delays, goal),
            Some(_) if task.owes(goal) => Some(u8::MAX),
            Some(_) => return Runs::All,
        };
        let real = if task.needs_heartbeats(goal) {
            task.bound(Search::Heartbeats, goal)
        } else {
            written
        };
        written.min(real).filter(|delays| *delays > 0).map_or(Runs::None, Runs::UpTo)
    }

    /// The limit that has ended `pass`. Memory and a probe's limit end only one kind of search. Each
    /// worker of a team runs the owed searches by its own clock, so they must not end it either.
    pub(crate) fn ended_by(&self, pass: Pass) -> Option<Stopped> {
        let all = self.tasks_in(pass).flat_map(|task| &task.records).filter(|it| !it.plan.is_owed);
        all.filter_map(Record::limit)
            .find(|it| ![Stopped::Memory, Stopped::StatesAhead].contains(it))
    }
}

impl Task {
    fn searches_that_cleared(&self, goal: Goal) -> impl Iterator<Item = Search> {
        self.records.iter().filter(move |it| it.cleared.contains(&goal)).map(|it| it.plan.search)
    }

    pub(crate) fn alarm(&self, goal: Goal) -> Option<&Candidate> {
        self.records.iter().flat_map(|it| &it.alarms).find(|it| it.goal == goal)
    }

    /// Whether a search has covered all runs with missed heartbeats too.
    pub(crate) fn covers_heartbeats(&self, goal: Goal) -> bool {
        self.searches_that_cleared(goal).any(|it| matches!(it, Search::Coarse(_)))
    }

    /// The most delays with which this kind of search has cleared `goal`.
    pub(crate) fn bound(&self, kind: fn(u8) -> Search, goal: Goal) -> Option<u8> {
        self.searches_that_cleared(goal)
            .filter_map(|it| it.delays().filter(|delays| kind(*delays) == it))
            .max()
    }

    /// Whether a limit has stopped a search with heartbeats. No other search makes up for that.
    pub(crate) fn is_cut_short(&self, goal: Goal) -> bool {
        let wider = self.records.iter().filter(|it| it.plan.search.adds_heartbeats());
        let mut stopped = wider.filter(|it| it.limit().is_some() && it.asked.contains(&goal));
        self.needs_heartbeats(goal) && stopped.any(|it| !it.has_finished(goal))
    }

    /// The largest try of each search, so that a restart counts no state twice.
    pub(crate) fn counted(&self) -> impl Iterator<Item = &Record> {
        let mut all = Vec::from_iter(self.records.iter().filter(|it| !it.plan.is_owed));
        all.sort_by_key(|it| (it.states(), it.counts.progress.generated));
        BTreeMap::from_iter(all.into_iter().map(|it| (it.plan.search, it))).into_values().rev()
    }

    pub(crate) fn marks(&self) -> Marks {
        self.records.iter().fold(Marks::default(), |all, it| all.with(it.counts.marks))
    }

    pub(crate) fn has_reached_all(&self) -> bool {
        self.marks().include(self.model.wanted())
    }
}
