//! Derives the verdicts from the records of the searches.
//!
//! A goal has no run if two conditions hold in each placement: some search has covered all runs of
//! the scenario, and no gap search is still required (`gap_searches.rs`). An outcome also has no
//! run if the property that rules it out holds (`lemmas.rs`).
//!
//! A limit can only prevent records. So it can make a verdict inconclusive, but never reverse one.

use super::goal::Goal;
use super::query::{Aim, GoalGroup, Query, Task};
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

    /// Returns the bound on delays that limits a verdict of this method. A verdict of an
    /// abstraction has no bound, even if the scenario sets one.
    pub(crate) fn bound(self, scenario: &Scenario) -> Option<u8> {
        if self == Method::Abstraction { None } else { scenario.delays() }
    }
}

impl Query<'_> {
    /// Returns the verdict on `goal`, and the method that gave it. `Refuted` means that the goal
    /// has a run.
    pub(crate) fn verdict(&self, goal: Goal) -> (Verdict, Option<Method>) {
        match (self.runs(goal).next(), self.holds(self.basis(goal))) {
            (Some((run, method)), _) => (Verdict::Refuted(run.actions.clone()), Some(method)),
            (None, Some(method)) => (Verdict::Holds, Some(method)),
            (None, None) => (Verdict::Inconclusive, None),
        }
    }

    /// Returns the real runs that meet `goal`, each with the method that found it.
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

    /// Whether a run for `goal` with these `faults` would add nothing to the known runs. Usually
    /// one run is enough. If all minimal sets of faults are wanted, a known run must use only some
    /// of `faults`.
    pub(crate) fn is_covered(&self, goal: Goal, faults: FaultCounts) -> bool {
        self.runs(goal).any(|(run, _)| self.aim != Aim::EveryWay || run.faults.is_within(faults))
    }

    /// Whether the check needs no further run for `goal`.
    pub(crate) fn is_found(&self, goal: Goal) -> bool {
        self.is_covered(goal, FaultCounts::default())
    }

    /// Whether `task` must still search for `goal`: it has no run, is not cleared in this
    /// placement, and does not follow from a lemma.
    pub(crate) fn is_open(&self, task: &Task, goal: Goal) -> bool {
        !self.is_found(goal) && self.holds_in(task, goal).is_none() && self.basis(goal) == goal
    }

    /// Returns the goal whose records decide `goal`. That is `goal` itself, unless it is an
    /// undecided outcome and a lemma holds that rules it out.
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

    /// Whether a search for `goal` can still change a verdict. A lemma matters only while an
    /// outcome that depends on it is undecided.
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

    /// Counts the placements in which `goal` is cleared, up to the first in which it is not. For an
    /// outcome, it returns the count of its lemma if that is higher.
    pub(crate) fn finished_placements(&self, goal: Goal) -> usize {
        let lemmas = self.lemmas.iter().filter(|(line, _)| goal == Goal::Outcome(*line));
        let goals = lemmas.map(|(_, property)| Goal::Lemma(*property)).chain([goal]);
        let finished = |goal| {
            self.tasks_for(goal).take_while(|task| self.holds_in(task, goal).is_some()).count()
        };
        goals.filter(|goal| !self.is_found(*goal)).map(finished).max().unwrap_or(0)
    }

    /// Returns `None` unless `goal` is cleared in all placements. Then it returns the weakest of
    /// the methods that have cleared it.
    fn holds(&self, goal: Goal) -> Option<Method> {
        let methods: Option<Vec<_>> =
            self.tasks_for(goal).map(|it| self.holds_in(it, goal)).collect();
        methods?.into_iter().max_by_key(|it| (*it == Method::Bounded, *it == Method::Abstraction))
    }

    /// Returns the method by which `goal` has no run in the placement of `task`, if that is known.
    ///
    /// A task for a premise never gives "holds". It exists only because some step has violated that
    /// premise.
    fn holds_in(&self, task: &Task, goal: Goal) -> Option<Method> {
        self.covering_search(task, goal).filter(|_| {
            !task.lacks_gap_search(goal) && !matches!(task.group, GoalGroup::Premise(_))
        })
    }

    /// Returns the method of a search that has cleared `goal` in all runs that the scenario allows.
    /// Gap searches may still be missing.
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

    /// Returns the counterexamples of the abstractions for which no real run is known yet.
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

    /// Whether the usual abstraction has a counterexample that no real run has confirmed. That
    /// abstraction then cannot give "holds". Candidates of the coarse form have no `faults`, and do
    /// not count here.
    pub(crate) fn is_in_doubt(&self, task: &Task, goal: Goal) -> bool {
        self.unconfirmed(task, goal).any(|candidate| candidate.faults.is_some())
    }

    /// Returns the set of runs in which `goal` is known to have no run, for the report of an open
    /// verdict. If the scenario needs gap searches, a bound on delays counts only if they have
    /// reached it too.
    pub(crate) fn cleared(&self, task: &Task, goal: Goal) -> Runs {
        let written = match self.covering_search(task, goal) {
            None | Some(Method::Bounded) => task.bound(Search::Delays, goal),
            Some(_) if task.lacks_gap_search(goal) => Some(u8::MAX),
            Some(_) => return Runs::All,
        };
        let real = if task.needs_heartbeats(goal) {
            task.bound(Search::Heartbeats, goal)
        } else {
            written
        };
        written.min(real).filter(|delays| *delays > 0).map_or(Runs::None, Runs::UpTo)
    }

    /// Returns the user's limit that has ended all searches of `group`, if one has.
    ///
    /// The limits on memory and on one probe end only one search, so others may still run. A limit
    /// that has stopped a gap search does not count either. In a search on several machines, each
    /// runs the gap searches by its own clock, and all must still agree on the next search.
    pub(crate) fn ended_by(&self, group: GoalGroup) -> Option<Stopped> {
        let all =
            self.tasks_in(group).flat_map(|task| &task.records).filter(|it| !it.plan.is_gap_search);
        all.filter_map(Record::limit)
            .find(|it| ![Stopped::Memory, Stopped::StatesAhead].contains(it))
    }
}
