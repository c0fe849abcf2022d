//! The results for the goals that are not built-in properties: the invariants and goals that a user
//! has written in Rust, and the examples of mechanisms.

use crate::check::monitor::UserProperties;
use crate::check::planning::goal::Goal;
use crate::check::planning::query::{GoalGroup, Query};
use crate::check::{Finding, Method, Status, Verdict};
use crate::cluster_model::{Action, internal::refuting};
use crate::search::Exploration;
use crate::trace::Trace;

/// The part of a report that has these results.
#[derive(Clone, Debug, Default)]
pub(crate) struct UserResults {
    pub(crate) results: Vec<GoalResult>,
    /// The counts of the searches, with one entry for each goal group.
    pub(crate) searches: Vec<Exploration<Action>>,
    #[cfg_attr(not(feature = "stateright"), allow(dead_code))]
    pub(crate) properties: UserProperties,
}

#[derive(Clone, Debug)]
pub(crate) struct GoalResult {
    pub(crate) goal: Goal,
    pub(crate) finding: Finding,
    /// The bound on delays up to which the goal is cleared with missed heartbeats.
    pub(crate) heartbeats: Option<u8>,
}

impl UserResults {
    /// Returns the results for the user's goals, without the examples of mechanisms.
    pub(crate) fn of_user(&self) -> impl Iterator<Item = &GoalResult> {
        self.results.iter().filter(|it| matches!(it.goal, Goal::User { .. }))
    }

    /// Returns the results for the user's goals that have no run: invariants that hold, and goals
    /// that are unreachable.
    pub(crate) fn holding(&self) -> impl Iterator<Item = &GoalResult> {
        self.of_user().filter(|it| it.finding.status.has_no_run())
    }
}

impl Query<'_> {
    /// Collects the result of each such goal, over all placements.
    pub(crate) fn user_results(&self) -> UserResults {
        let mut all = UserResults { properties: self.user_goals.clone(), ..UserResults::default() };
        for task in self
            .tasks
            .iter()
            .filter(|it| it.group.is_of_user() || matches!(it.group, GoalGroup::Example(_)))
        {
            if all.results.iter().any(|it| task.goals.contains(&it.goal)) {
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

    /// Converts the verdict on `goal` to a finding. A run refutes an invariant, but it reaches a
    /// wanted goal.
    pub(crate) fn user_finding(&self, goal: Goal) -> Finding {
        let (verdict, method) = self.verdict(goal);
        let status = match (
            verdict,
            matches!(goal, Goal::User { is_wanted: true, .. } | Goal::Example(_)),
        ) {
            (Verdict::Refuted(_), false) => Status::Refuted,
            (Verdict::Refuted(_), true) => Status::Reached,
            (Verdict::Holds, false) => Status::Holds,
            (Verdict::Holds, true) => Status::Unreachable,
            (Verdict::Inconclusive, _) => Status::Inconclusive,
        };
        let trace = self.runs(goal).next().map(|(run, method)| {
            let mut trace = Trace::new(&run.model, None, &run.actions);
            trace.may_be_longer = method != Method::Exhaustive;
            match goal {
                Goal::Example(marks) => {
                    trace.reaching(&crate::check::planning::goal::mechanisms(marks))
                }
                Goal::User { name, is_wanted: false, is_liveness } => {
                    refuting(trace, name, is_liveness)
                }
                _ => trace,
            }
        });
        let is_bounded = method.is_none_or(|it| it == Method::Bounded);
        let cleared = self.cleared_in_each(goal).filter(|_| is_bounded).collect();
        Finding { name: goal.name(self.scenario), status, trace, cleared }
    }
}
