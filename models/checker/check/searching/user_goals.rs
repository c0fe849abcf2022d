//! The results for the goals that are not built-in properties: the invariants and goals that a user
//! has written in Rust, and the examples of mechanisms.

use crate::check::monitor::UserProperties;
use crate::check::planning::goal::{Goal, mechanisms};
use crate::check::planning::query::{GoalGroup, Query};
use crate::check::planning::record::Run;
use crate::check::{Finding, Method, Status, Verdict};
use crate::cluster_model::{Action, internal::refuting};
use crate::search::Exploration;
use crate::trace::Trace;

/// The part of a report with the results for the invariants and goals that a user has written in
/// Rust, and for the example runs of protocol mechanisms.
#[derive(Clone, Debug, Default)]
pub(crate) struct UserResults {
    pub(crate) results: Vec<GoalResult>,
    /// The statistics of the searches, with one entry for each goal group (a set of goals that one
    /// model evaluates together).
    pub(crate) searches: Vec<Exploration<Action>>,
    /// The invariants and goals that the user has written.
    #[cfg_attr(not(feature = "stateright"), allow(dead_code))]
    pub(crate) properties: UserProperties,
}

/// The result for one property that the user has written in Rust. It can also be the result of the
/// search for an example run in which certain protocol events (mechanisms) happen, such as the
/// delivery of a hint.
#[derive(Clone, Debug)]
pub(crate) struct GoalResult {
    pub(crate) goal: Goal,
    pub(crate) finding: Finding,
    /// The bound on delays up to which no run meets the goal, even if nodes miss heartbeats. It is
    /// `None` if some placement of the keys has no such result.
    pub(crate) heartbeats: Option<u8>,
}

impl UserResults {
    /// Returns the results for the user's goals, without the examples of mechanisms.
    pub(crate) fn of_user(&self) -> impl Iterator<Item = &GoalResult> {
        self.results.iter().filter(|result| matches!(result.goal, Goal::User { .. }))
    }

    /// Returns the results for the user's invariants that hold, and for the user's goals that are
    /// unreachable. In both cases, the check has shown that the run which it sought does not exist.
    pub(crate) fn holding(&self) -> impl Iterator<Item = &GoalResult> {
        self.of_user().filter(|result| result.finding.status.has_no_run())
    }
}

impl Query<'_> {
    /// Collects the result of each invariant or goal that the user has written, and of each example
    /// of mechanisms. Each result covers all placements of the keys.
    pub(crate) fn user_results(&self) -> UserResults {
        let mut all = UserResults { properties: self.user_goals.clone(), ..UserResults::default() };
        for task in &self.tasks {
            let is_relevant =
                task.group.is_of_user() || matches!(task.group, GoalGroup::Example(_));
            // The same goals have one task in each placement. The results that are collected at the
            // first of these tasks already cover the others.
            let is_collected = all.results.iter().any(|result| task.goals.contains(&result.goal));
            if !is_relevant || is_collected {
                continue;
            }
            all.searches.push(self.counts(task));
            for &goal in &task.goals {
                all.results.push(GoalResult {
                    goal,
                    finding: self.user_finding(goal),
                    heartbeats: self.heartbeats(goal),
                });
            }
        }
        all
    }

    /// Converts the verdict on `goal` to a finding for the report. The verdict `Refuted` only means
    /// that a run was found. Such a run refutes an invariant, but it is a success for an example or
    /// for a state that the user wants to reach.
    pub(crate) fn user_finding(&self, goal: Goal) -> Finding {
        let (verdict, method) = self.verdict(goal);
        let wants_run = matches!(goal, Goal::User { is_wanted: true, .. } | Goal::Example(_));
        let status = match verdict {
            Verdict::Refuted(_) if wants_run => Status::Reached,
            Verdict::Refuted(_) => Status::Refuted,
            Verdict::Holds if wants_run => Status::Unreachable,
            Verdict::Holds => Status::Holds,
            Verdict::Inconclusive => Status::Inconclusive,
        };
        let trace =
            self.runs(goal).next().map(|(run, found_by)| labelled_trace(goal, run, found_by));
        // Say how far each placement was searched only if the verdict is inconclusive (it has no
        // method), or is limited by a bound on delays.
        let is_partial = matches!(method, None | Some(Method::Bounded));
        let cleared = if is_partial { self.cleared_in_each(goal).collect() } else { Vec::new() };
        Finding { name: goal.name(self.scenario), status, trace, cleared }
    }
}

/// Converts `run` to a trace. The trace names the mechanisms of `goal` if that is an example, or
/// the violated property if `goal` is one that the user expects to hold.
fn labelled_trace(goal: Goal, run: &Run, found_by: Method) -> Trace {
    let built_in_property = None;
    let mut trace = Trace::new(&run.model, built_in_property, &run.actions);
    trace.may_be_longer = found_by != Method::Exhaustive;
    match goal {
        Goal::Example(marks) => trace.reaching(&mechanisms(marks)),
        Goal::User { name, is_wanted: false, is_liveness } => refuting(trace, name, is_liveness),
        _ => trace,
    }
}
