//! Derives the verdicts from the records of the searches. The schedule also asks this file which
//! goals still need a search, and the report asks how far an undecided goal was searched.
//!
//! A goal is something for which the check seeks a run (a sequence of steps), such as a violation
//! of a property. A goal has no run if two conditions hold in each placement of the keys:
//!
//! 1. Some search has covered all runs of the scenario, and none of them meets the goal.
//! 2. No gap search is still required. Gap searches add missed heartbeats and a restarted node's
//!    check of its disk, which the scenario leaves out (`gap_searches.rs`).
//!
//! A line of `[outcomes]` also has no run if a property holds that rules the line out. Such a
//! property is called a lemma (`lemmas.rs`).
//!
//! A limit on states, time or memory can only prevent records. So it can make a verdict
//! inconclusive, but never reverse one.

use super::goal::Goal;
use super::query::{Aim, GoalGroup, Query, Task};
use super::record::{Candidate, Record, Run, Search};
use crate::check::{Runs, Verdict};
use crate::scenario::FaultCounts;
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
    /// A search of all runs, and of those in which a message of anti-entropy, repair or handoff
    /// arrives late, many times or never. It can only give `holds`.
    Repeating,
    /// A search of a subset of the model's runs. It can only give `refuted`, and a shorter
    /// counterexample may exist.
    Narrowed,
    /// A search of all runs within the scenario's
    /// [bound on delays](crate::scenario::Scenario::set_delays). It gives `holds` for these runs only.
    Bounded,
}

impl Method {
    /// The name in reports and JSON, such as `exhaustive`.
    pub const fn name(self) -> &'static str {
        match self {
            Method::Exhaustive => "exhaustive",
            Method::Abstraction | Method::Repeating => "abstraction",
            Method::Narrowed => "narrowed",
            Method::Bounded => "bounded",
        }
    }
}

impl Query<'_> {
    /// Returns the verdict on `goal`, and the method that gave it. `Refuted` means that some run of
    /// the model meets the goal, and `Holds` means that no run does.
    pub(crate) fn verdict(&self, goal: Goal) -> (Verdict, Option<Method>) {
        let first_run = self.runs(goal).next();
        let holds_by = self.holds(self.basis(goal));
        // A real run takes precedence: it may lie outside the runs that another search has covered.
        if let Some((run, method)) = first_run {
            return (Verdict::Refuted(run.actions.clone()), Some(method));
        }
        match holds_by {
            Some(method) => (Verdict::Holds, Some(method)),
            None => (Verdict::Inconclusive, None),
        }
    }

    /// Returns the real runs that meet `goal`, each with the method that found it.
    pub(crate) fn runs(&self, goal: Goal) -> impl Iterator<Item = (&Run, Method)> {
        let records = self.tasks_for(goal).flat_map(|task| &task.records);
        records.flat_map(move |record| {
            let is_full_model = record.plan.search == Search::Full;
            let method = if is_full_model { Method::Exhaustive } else { Method::Narrowed };
            record.runs.iter().filter(move |run| run.goal == goal).map(move |run| (run, method))
        })
    }

    /// Whether a new run that meets `goal` with these `faults` would add nothing to the known runs.
    /// Usually any known run for `goal` is enough. If the caller wants a run for each minimal set
    /// of faults, a known run must use a subset of `faults`.
    pub(crate) fn is_covered(&self, goal: Goal, faults: FaultCounts) -> bool {
        let one_run_is_enough = self.aim != Aim::EveryWay;
        self.runs(goal).any(|(run, _)| one_run_is_enough || run.faults.is_within(faults))
    }

    /// Whether a run that meets `goal` is known, and the check needs no further one. If the caller
    /// wants a run for each minimal set of faults, only a run without faults ends the search.
    pub(crate) fn is_found(&self, goal: Goal) -> bool {
        let no_faults = FaultCounts::default();
        self.is_covered(goal, no_faults)
    }

    /// Whether `task` must still search for a run that meets `goal`. It need not in three cases:
    /// such a run is known, the task's placement is known to have none, or a property holds that
    /// rules the goal out.
    pub(crate) fn is_open(&self, task: &Task, goal: Goal) -> bool {
        !self.is_found(goal) && self.holds_in(task, goal).is_none() && self.basis(goal) == goal
    }

    /// Returns the goal whose records decide `goal`. Usually that is `goal` itself.
    ///
    /// The exception is a line of `[outcomes]` that its own searches have not decided. If a
    /// property holds that rules the line out (a lemma), the result is the goal of that property.
    pub(crate) fn basis(&self, goal: Goal) -> Goal {
        for &(line, property) in &self.lemmas {
            if goal != Goal::Outcome(line) {
                continue;
            }
            let lemma = Goal::Lemma(property);
            let lemma_holds = self.holds(lemma).is_some() && !self.is_found(lemma);
            if lemma_holds && self.needs_lemma(goal) {
                return lemma;
            }
        }
        goal
    }

    /// Whether a search for `goal` can still change a verdict.
    ///
    /// A lemma is a property that is checked only because it rules out some lines of `[outcomes]`.
    /// It matters while it is not refuted and one of these lines is undecided. Any other goal
    /// matters unless a lemma has ruled it out.
    pub(crate) fn matters(&self, goal: Goal) -> bool {
        let Goal::Lemma(property) = goal else { return self.basis(goal) == goal };
        if self.is_found(goal) {
            return false;
        }
        let mut dependent_lines = self.lemmas.iter().filter(|(_, lemma)| *lemma == property);
        dependent_lines.any(|(line, _)| self.needs_lemma(Goal::Outcome(*line)))
    }

    /// Whether the searches for this line of `[outcomes]` have left it undecided, so that a
    /// property that rules it out (a lemma) would help.
    fn needs_lemma(&self, line: Goal) -> bool {
        !self.is_found(line) && self.holds(line).is_none()
    }

    /// Whether no goal of `task` needs a further search.
    pub(crate) fn is_done(&self, task: &Task) -> bool {
        !task.goals.iter().any(|goal| self.is_open(task, *goal))
    }

    /// Counts the placements in which no run meets `goal`, up to the first placement for which that
    /// is not known. The count is 0 if the check has found its run for `goal`.
    ///
    /// A line of `[outcomes]` may have a property that rules it out (a lemma). The result is then
    /// the higher of the counts of the line and of that property.
    pub(crate) fn finished_placements(&self, goal: Goal) -> usize {
        let lemmas = self.lemmas.iter().filter(|(line, _)| goal == Goal::Outcome(*line));
        let lemma_goals = lemmas.map(|(_, property)| Goal::Lemma(*property));
        let mut highest_count = 0;
        for deciding_goal in lemma_goals.chain([goal]) {
            if self.is_found(deciding_goal) {
                continue;
            }
            let tasks = self.tasks_for(deciding_goal);
            let finished = tasks.take_while(|task| self.holds_in(task, deciding_goal).is_some());
            highest_count = usize::max(highest_count, finished.count());
        }
        highest_count
    }

    /// If each placement is known to have no run that meets `goal`, returns the weakest of the
    /// methods that have shown this. Otherwise returns `None`.
    fn holds(&self, goal: Goal) -> Option<Method> {
        // The list is `None` as soon as one placement is undecided.
        let methods: Option<Vec<_>> =
            self.tasks_for(goal).map(|it| self.holds_in(it, goal)).collect();
        let weakness = |method: &Method| match method {
            Method::Bounded => 3,
            Method::Abstraction => 2,
            Method::Repeating => 1,
            Method::Exhaustive | Method::Narrowed => 0,
        };
        methods?.into_iter().max_by_key(weakness)
    }

    /// If the placement of `task` is known to have no run that meets `goal`, returns the method
    /// that has shown this. The required gap searches must have ended too; they add missed
    /// heartbeats and a restarted node's check of its disk.
    fn holds_in(&self, task: &Task, goal: Goal) -> Option<Method> {
        let method = self.covering_search(task, goal)?;
        let gap_searches_have_ended = !task.lacks_gap_search(goal);
        // A `Premise` task exists only because some step has violated its property, such as
        // `refines`. So the task must never give "holds", even if it finds no counterexample.
        let is_known_violation = matches!(task.group, GoalGroup::Premise(_));
        if gap_searches_have_ended && !is_known_violation { Some(method) } else { None }
    }

    /// Returns the method of a search of `task` that has covered all runs that the scenario allows,
    /// and has examined `goal` in each. The gap searches, which add missed heartbeats and a
    /// restarted node's check of its disk, may still be missing.
    pub(crate) fn covering_search(&self, task: &Task, goal: Goal) -> Option<Method> {
        self.covering_record(task, goal).map(|(_, method)| method)
    }

    /// Like [`Query::covering_search`], but also returns the record of that search.
    pub(crate) fn covering_record<'t>(
        &self,
        task: &'t Task,
        goal: Goal,
    ) -> Option<(&'t Record, Method)> {
        let method_of = |record: &Record| match record.plan.search {
            Search::Full => Some(Method::Exhaustive),
            Search::Coarse(_) => Some(Method::Abstraction),
            Search::Repeating => Some(Method::Repeating),
            Search::Abstraction if !self.is_in_doubt(task, goal) => Some(Method::Abstraction),
            // A bounded search is enough only if the scenario itself sets this bound on delays.
            Search::Delays(delays) if self.scenario.search.delays == Some(delays) => {
                Some(Method::Bounded)
            }
            // All other searches cover only some of the runs, or have left the goal in doubt.
            _ => None,
        };
        let mut cleared = task.records.iter().filter(|record| record.cleared.contains(&goal));
        cleared.find_map(|record| Some((record, method_of(record)?)))
    }

    /// Returns the counterexamples for `goal` that the abstractions of `task` have found, and for
    /// which no real run is known yet. An abstraction also has impossible runs, so its
    /// counterexample is only a candidate.
    pub(crate) fn unconfirmed<'t>(
        &self,
        task: &'t Task,
        goal: Goal,
    ) -> impl Iterator<Item = &'t Candidate> {
        let candidates = task.records.iter().flat_map(|record| &record.candidates);
        candidates.filter(move |candidate| {
            // If the faults of a candidate are unknown, assume that it needs none.
            let faults = candidate.faults.unwrap_or_default();
            candidate.goal == goal && !self.is_covered(goal, faults)
        })
    }

    /// Whether the usual abstraction (it replaces background repair by merges at any time) has a
    /// counterexample for `goal` that no real run has confirmed. That abstraction then cannot give
    /// "holds".
    pub(crate) fn is_in_doubt(&self, task: &Task, goal: Goal) -> bool {
        // Only the usual abstraction records the faults of its counterexamples. So this test skips
        // those of the coarse abstraction, which follows one request at a time.
        self.unconfirmed(task, goal).any(|candidate| candidate.faults.is_some())
    }

    /// Returns the set of runs of `task` of which none meets `goal`, as far as is known. The report
    /// shows this set for an inconclusive or bounded verdict.
    ///
    /// If real nodes would miss heartbeats in the scenario, a bound on delays counts only if a
    /// search with missed heartbeats has reached that bound too.
    pub(crate) fn cleared(&self, task: &Task, goal: Goal) -> Runs {
        const ANY_DELAYS: u8 = u8::MAX;
        // The highest searched bound on delays in the scenario as it is written, which has no
        // missed heartbeats.
        let written = match self.covering_search(task, goal) {
            None | Some(Method::Bounded) => task.bound(Search::Delays, goal),
            // All runs of the scenario are covered, but a search with missed heartbeats is missing.
            Some(_) if task.lacks_gap_search(goal) => Some(ANY_DELAYS),
            Some(_) => return Runs::All,
        };
        // The highest searched bound on delays for real nodes, which may miss heartbeats.
        let real = if task.needs_heartbeats(goal) {
            task.bound(Search::Heartbeats, goal)
        } else {
            written
        };
        // `None` means that no bound was reached, and is less than any `Some`.
        let common_bound = written.min(real);
        match common_bound {
            None | Some(0) => Runs::None,
            Some(delays) => Runs::UpTo(delays),
        }
    }

    /// Returns the user's limit that has ended all searches of `group`, if one has.
    pub(crate) fn ended_by(&self, group: GoalGroup) -> Option<Stopped> {
        // Ignore the gap searches, which add missed heartbeats and a restarted node's check of its
        // disk. If several machines share a check, each executes the gap searches by its own clock.
        // All machines must still agree on the next search.
        let records = self.tasks_in(group).flat_map(|task| &task.records);
        let scenario_records = records.filter(|record| !record.plan.is_gap_search);
        // Two limits end only one search, so other searches may still start: the limit on memory,
        // and the limit on the states of a nested search that looks ahead from one state
        // (`StatesAhead`).
        let ends_one_search = [Stopped::Memory, Stopped::StatesAhead];
        scenario_records.filter_map(Record::limit).find(|limit| !ends_one_search.contains(limit))
    }
}
