//! Derives verdicts and bounds from the records.
//!
//! A goal has no run if each placement has a search that covers all runs, and owes no search with
//! heartbeats. An outcome also has no run if that is so for its lemma (`lemmas.rs`). A limit can only take records away, so it can only make a verdict inconclusive.

use super::goal::Goal;
use super::question::{Aim, Pass, Question, Task};
use super::record::{Candidate, Record, Run, Search};
use crate::check::{Runs, Verdict};
use crate::scenario::{FaultCounts, Scenario};
use crate::search::Stopped;

/// The search that gave a verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Method {
    /// An exhaustive search of the whole model.
    Exhaustive,
    /// A search of an over-approximation, which allows all runs of the model and more. It can only
    /// give `holds`.
    Abstraction,
    /// A search of a subset of the model's runs. It can only give `refuted`, and a shorter
    /// counterexample may exist.
    Narrowed,
    /// A search of all runs within the scenario's [bound on delays](crate::scenario::Scenario::delays). It gives
    /// `holds` for these runs only.
    Bounded,
}

impl Method {
    /// The name in reports and JSON, such as `exhaustive`.
    pub const fn name(self) -> &'static str {
        match self {
            Method::Exhaustive => "exhaustive",
            Method::Abstraction => "abstraction",
            Method::Narrowed => "narrowed",
            Method::Bounded => "bounded",
        }
    }

    /// The bound on delays that limits a verdict of this method. The abstraction ignores the scenario's bound.
    pub(crate) fn bound(self, scenario: &Scenario) -> Option<u8> {
        if self == Method::Abstraction { None } else { scenario.delays() }
    }
}

impl Question<'_> {
    pub(crate) fn verdict(&self, goal: Goal) -> (Verdict, Option<Method>) {
        match (self.runs(goal).next(), self.holds(self.basis(goal))) {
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
        !self.is_found(goal) && self.holds_in(task, goal).is_none() && self.basis(goal) == goal
    }

    /// The goal whose records decide `goal`: its lemma if only that holds, or else `goal` itself.
    pub(crate) fn basis(&self, goal: Goal) -> Goal {
        for &(line, property) in &self.lemmas {
            let lemma = Goal::Lemma(property);
            if goal == Goal::Outcome(line)
                && self.holds(lemma).is_some()
                && !self.is_found(lemma)
                && self.needs_lemma(goal)
            {
                return lemma;
            }
        }
        goal
    }

    /// Whether a search for `goal` can still change a verdict.
    pub(crate) fn matters(&self, goal: Goal) -> bool {
        let Goal::Lemma(property) = goal else { return self.basis(goal) == goal };
        let mut lines = self.lemmas.iter().filter(|(_, lemma)| *lemma == property);
        !self.is_found(goal) && lines.any(|(line, _)| self.needs_lemma(Goal::Outcome(*line)))
    }

    fn needs_lemma(&self, line: Goal) -> bool {
        !self.is_found(line) && self.holds(line).is_none()
    }

    pub(crate) fn is_done(&self, task: &Task) -> bool {
        !task.goals.iter().any(|goal| self.is_open(task, *goal))
    }

    /// The placements before the first one in which `goal` is open, or else its lemma.
    pub(crate) fn finished_placements(&self, goal: Goal) -> usize {
        let lemmas = self.lemmas.iter().filter(|(line, _)| goal == Goal::Outcome(*line));
        let goals = lemmas.map(|(_, property)| Goal::Lemma(*property)).chain([goal]);
        let finished = |goal| {
            self.tasks_for(goal).take_while(|task| self.holds_in(task, goal).is_some()).count()
        };
        goals.filter(|goal| !self.is_found(*goal)).map(finished).max().unwrap_or(0)
    }

    /// The weakest method among all placements.
    fn holds(&self, goal: Goal) -> Option<Method> {
        let methods: Option<Vec<_>> =
            self.tasks_for(goal).map(|it| self.holds_in(it, goal)).collect();
        methods?.into_iter().max_by_key(|it| (*it == Method::Bounded, *it == Method::Abstraction))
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
            Search::Abstraction if !self.is_in_doubt(task, goal) => Some(Method::Abstraction),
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
        all.filter(move |it| {
            it.goal == goal && !self.is_covered(goal, it.faults.unwrap_or_default())
        })
    }

    /// Whether the usual form of the abstraction has a candidate without a real run.
    pub(crate) fn is_in_doubt(&self, task: &Task, goal: Goal) -> bool {
        self.unconfirmed(task, goal).any(|candidate| candidate.faults.is_some())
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
    /// worker of a team runs the extra searches by its own clock, so they must not end it either.
    pub(crate) fn ended_by(&self, pass: Pass) -> Option<Stopped> {
        let all = self.tasks_in(pass).flat_map(|task| &task.records).filter(|it| !it.plan.is_extra);
        all.filter_map(Record::limit)
            .find(|it| ![Stopped::Memory, Stopped::StatesAhead].contains(it))
    }
}
