//! Describes what is known about a goal (a property, an outcome or an example) that has no verdict
//! yet. An inconclusive check prints this in its report. The file has four parts:
//!
//! - `Theorem` says that a proof about the abstract model covers the goal.
//! - `searched` says which runs were searched without success.
//! - `Weak` is a smaller result, for a check that has not yet finished the runs with one delay.
//! - `Known` is the status that a running check prints for each goal, also for a decided one.

use crate::check::planning::goal::Goal;
use crate::check::planning::query::{Query, Task};
use crate::check::planning::record::Search;
use crate::check::searching::variations::may_vary;
use crate::check::{Cleared, Gap, Method, Runs, Status, Verdict, with_delays};
use crate::cluster_model::numbers::{counted, grouped};
use crate::cluster_model::{Class, Explanation};
use crate::guarantees::proved::{CONVERGENCE, theorems_for};
use crate::scenario::{Scenario, Sought};
use crate::trace::{Trace, TraceFile};
use std::collections::BTreeMap;
use std::fmt;

/// A proof that a property holds in the abstract model. It is not a verdict, because the code
/// itself is not proved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Theorem {
    /// The names of the theorems, as `dynamo prove` prints them.
    pub names: &'static [&'static str],
    /// The number of steps in which the searches have compared the protocol code with the proved
    /// model. The code has followed the model in all of these steps.
    pub steps: u64,
}

impl Theorem {
    /// Returns the theorem that covers `goal` in `scenario`, if there is one. `steps` is the result
    /// of `Query::followed_steps`. If `steps` is `None`, the protocol code was not seen to follow
    /// the proved model, so no theorem applies.
    pub(super) fn of(scenario: &Scenario, goal: Goal, steps: Option<u64>) -> Option<Theorem> {
        let Goal::Violation(property) = goal else { return None };
        let steps = steps?;
        let names = theorems_for(scenario, property)?;
        Some(Theorem { names, steps })
    }
}

impl fmt::Display for Theorem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = self.names.join(", ");
        let steps = grouped(self.steps);
        let unit = if self.steps == 1 { "step" } else { "steps" };
        // A comparison of single steps tests only safety rules. Convergence is a liveness property,
        // so for its theorems the sentence claims less.
        let rules = if self.names == CONVERGENCE { "its safety rules" } else { "it" };
        write!(
            f,
            "Proved of the model for any size ({names}); the code followed {rules} in {steps} {unit}."
        )
    }
}

/// The set of runs that was searched in one placement (one assignment of the keys to nodes). The
/// variants are ordered from the smallest set to the largest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Extent {
    /// The runs with at most this many delays, in which no node misses a heartbeat or checks its
    /// disk after a restart.
    WithoutHeartbeats(u8),
    /// The runs with at most this many delays, such as late messages.
    Delays(u8),
    /// All runs.
    All,
}

impl Extent {
    /// Returns the set of runs that `cleared` describes, or `None` if no search with at least one
    /// delay has ended.
    fn of(cleared: &Cleared) -> Option<Extent> {
        match cleared.runs {
            Runs::None => cleared.delays_without_heartbeats.map(Extent::WithoutHeartbeats),
            Runs::UpTo(delays) => Some(Extent::Delays(delays)),
            Runs::All => Some(Extent::All),
        }
    }

    /// Describes the set of runs in a phrase that can follow `no violation`.
    fn words(self) -> String {
        match self {
            Extent::WithoutHeartbeats(delays) => {
                format!("{} and no missed heartbeat or disk check", with_delays(delays))
            }
            Extent::Delays(delays) => with_delays(delays),
            Extent::All => "in any run".into(),
        }
    }
}

/// Says in one clause how far `goal` was searched, as in `no violation with up to 1 delay in 15 of
/// 50 placements`. `placements` has one entry for each assignment of the keys to nodes. Returns
/// `None` if no search with at least one delay has ended.
pub(super) fn searched(goal: Goal, placements: &[Cleared]) -> Option<String> {
    let absence = absence(goal);
    if placements.iter().all(Cleared::is_empty) {
        return None;
    }
    if let [only] = placements {
        return Some(only.words(absence));
    }
    // Count the placements that were searched equally far. The text starts with the largest set of
    // runs, which is the last key of the sorted map, and goes on to the smaller sets.
    let total = placements.len();
    let mut counts = BTreeMap::new();
    for extent in placements.iter().filter_map(Extent::of) {
        *counts.entry(extent).or_insert(0) += 1;
    }
    let (widest, count) = counts.pop_last()?;
    let mut text = format!("{absence} {} in {count} of {total} placements", widest.words());
    for (extent, count) in counts.into_iter().rev() {
        text += &format!(", and {} in {count} more", extent.words());
    }
    Some(text)
}

/// Says that a search has found no run for `goal`, in words that a set of runs can follow.
fn absence(goal: Goal) -> &'static str {
    match goal {
        Goal::Violation(_) | Goal::User { is_wanted: false, .. } => "no violation",
        Goal::Outcome(Sought::Unlisted) => "no other outcome",
        _ => "not found",
    }
}

/// A set of runs that was searched in one placement, but that [`Cleared`] cannot express. In none of
/// these runs does a node miss a heartbeat. The variants are ordered from the weakest result on.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Weak {
    /// All runs of at most this many actions.
    Depth(u32),
    /// All runs without a delay.
    NoDelay,
    /// All runs.
    All,
}

impl Query<'_> {
    /// Says in one clause which runs were searched for `goal`, for the case that [`searched`] has
    /// no result. Returns `None` if no set of runs is complete.
    pub(crate) fn weak_result(&self, goal: Goal) -> Option<String> {
        let results = Vec::from_iter(self.tasks_for(goal).map(|task| self.weak_in(task, goal)));
        let best = results.iter().copied().max()??;
        let runs = match best {
            Weak::Depth(actions) => format!(" of up to {}", counted(actions as usize, "action")),
            Weak::NoDelay => " without a delay".into(),
            Weak::All => String::new(),
        };
        let mut text = format!("{} in any run{runs}", absence(goal));
        if self.tasks_for(goal).any(|task| task.needs_heartbeats(goal)) {
            text += " in which no node misses a heartbeat or checks its disk";
        }
        if Gap::Confirmation.applies(self.scenario) {
            text += ", without a node's wait after a lost disk";
        }
        if results.len() > 1 {
            let count = results.iter().filter(|result| **result == Some(best)).count();
            text += &format!(", in {count} of {} placements", results.len());
        }
        Some(text)
    }

    fn weak_in(&self, task: &Task, goal: Goal) -> Option<Weak> {
        if self.covering_search(task, goal).is_some_and(|method| method != Method::Bounded) {
            return Some(Weak::All);
        }
        if task.bound(Search::Delays, goal).is_some() {
            return Some(Weak::NoDelay);
        }
        // Only a complete search decides convergence. Only our breadth-first search visits the runs
        // in the order of their length, and its deepest layer may be unfinished.
        let is_breadth_first = self.chooses_freely() && self.actors.is_none();
        if goal.class() == Class::Convergence || !goal.has_flag() || !is_breadth_first {
            return None;
        }
        let depths = task.attempts(Search::Full, goal).map(|record| record.counts.progress.depth);
        depths.max().filter(|depth| *depth > 1).map(|depth| Weak::Depth(depth - 1))
    }
}

/// The status of one goal (a property, an outcome or an example) while the check is still running.
#[derive(Clone, Debug)]
pub struct Known {
    /// The name of the goal, as the user writes it.
    pub name: String,
    /// The verdict without its caveats. If there is no verdict yet, how far the goal was searched.
    pub words: String,
    /// Whether the goal has no verdict yet.
    pub is_open: bool,
    /// The number of placements (assignments of the keys to nodes) in which the goal is shown to
    /// have no run. The count stops at the first placement that is still undecided.
    pub finished: usize,
    /// The number of all placements, that is, of the assignments of the keys to nodes.
    pub placements: usize,
    /// An explanation of the run that reaches the goal, if the scenario expects no such run.
    pub surprise: Option<String>,
    /// The run that `surprise` explains, as the text of a trace file.
    pub saved_run: Option<String>,
    /// Whether the goal is open and probably too large to prove, and so gets only a fixed effort.
    pub is_beyond_proof: bool,
}

impl Query<'_> {
    /// Returns the status of each goal that the user has asked for. This is cheap, because it reads
    /// only the results of the searches so far. A status lacks the caveats of a final verdict,
    /// which need further searches.
    pub(crate) fn known(&self) -> Vec<Known> {
        let mut goals = Vec::new();
        for goal in self.tasks.iter().flat_map(|task| &task.goals) {
            // A `Lemma` is a property that the check has added by itself, to rule out an outcome.
            let is_asked_by_user = !matches!(goal, Goal::Lemma(_));
            if is_asked_by_user && !goals.contains(goal) {
                goals.push(*goal);
            }
        }
        goals.into_iter().map(|goal| self.known_of(goal)).collect()
    }

    /// Returns the status of `goal`.
    fn known_of(&self, goal: Goal) -> Known {
        let [word_with_run, word_without_run] =
            [true, false].map(|has_run| goal.word(goal.status(has_run)));
        let (verdict, _) = self.verdict(goal);
        let awaits_variations = verdict == Verdict::Holds
            && self.has_variations
            && goal.has_flag()
            && self.tasks_for(goal).any(|task| may_vary(task.model.scenario()));
        let is_open = verdict == Verdict::Inconclusive || awaits_variations;
        let finished = self.finished_placements(goal);
        let placements = self.tasks_for(goal).count();
        let words = match (verdict, self.scenario.search.delays) {
            (Verdict::Refuted(_), _) => word_with_run.into(),
            (Verdict::Holds, _) if awaits_variations => "open, only its variations are left".into(),
            (Verdict::Holds, None) => word_without_run.into(),
            (Verdict::Holds, Some(delays)) => format!("{word_without_run} {}", with_delays(delays)),
            (Verdict::Inconclusive, _) => {
                let searched_runs = Vec::from_iter(self.cleared_in_each(goal));
                if let Some(progress) = searched(goal, &searched_runs) {
                    format!("open, {progress}")
                } else if placements > 1 {
                    format!("open, finished in {finished} of {placements} placements")
                } else {
                    "open".into()
                }
            }
        };
        let surprise = self.surprise(goal);
        let run = self.runs(goal).next().filter(|_| surprise.is_some());
        let trace = run.and_then(|(run, method)| self.trace(run, method).ok());
        let is_beyond_proof =
            is_open && self.tasks_for(goal).any(|task| self.is_beyond_proof(task, goal));
        Known {
            name: goal.name(self.scenario).into(),
            words,
            is_open,
            finished,
            placements,
            surprise,
            saved_run: trace.map(|trace| TraceFile::of(&trace).to_json()),
            is_beyond_proof,
        }
    }

    /// Explains the first run that was found for `goal`, if the scenario expects no such run.
    fn surprise(&self, goal: Goal) -> Option<String> {
        let (run, _) = self.runs(goal).next()?;
        let claims = &self.scenario.outcomes;
        let mut violated_property = None;
        let mut forbidden_outcome = None;
        match goal {
            Goal::Violation(property) if goal.expected(self.scenario) == Some(Status::Holds) => {
                violated_property = Some(property);
            }
            Goal::Outcome(Sought::Line(index)) if claims[index].expected() == "never" => {
                forbidden_outcome = Some(&claims[index].outcome);
            }
            _ => return None,
        }
        let trace = Trace::new(&run.model, violated_property, &run.actions);
        Some(Explanation::of(&trace, forbidden_outcome).text())
    }
}
