//! The results for a user's properties and goals.

use super::question::{Goal, Pass, Question};
use super::{Finding, Method, Status, Verdict};
use crate::cluster_model::Action;
use crate::search::Exploration;
use crate::trace::Trace;

#[derive(Clone, Debug, Default)]
pub(super) struct OwnResults {
    pub(super) findings: Vec<Finding>,
    pub(super) search: Option<Exploration<Action>>,
    /// For each finding that says "no run", the delays that were searched with heartbeats.
    pub(super) heartbeats: Vec<Option<u8>>,
}

impl Question<'_> {
    pub(super) fn own_results(&self) -> OwnResults {
        let Some(task) = self.tasks_in(Pass::Own).next() else { return OwnResults::default() };
        let holding = task.goals.iter().filter(|it| self.verdict(**it).0 == Verdict::Holds);
        OwnResults {
            findings: task.goals.iter().map(|it| self.own_finding(*it)).collect(),
            search: Some(self.counts(task)),
            heartbeats: holding.map(|it| self.heartbeats(*it)).collect(),
        }
    }

    pub(super) fn own_finding(&self, goal: Goal) -> Finding {
        let (verdict, method) = self.verdict(goal);
        let status = match (verdict, matches!(goal, Goal::Own { is_wanted: true, .. })) {
            (Verdict::Refuted(_), false) => Status::Refuted,
            (Verdict::Refuted(_), true) => Status::Reached,
            (Verdict::Holds, false) => Status::Holds,
            (Verdict::Holds, true) => Status::Unreachable,
            (Verdict::Inconclusive, _) => Status::Inconclusive,
        };
        let trace = self.runs(goal).next().map(|(run, method)| {
            let mut trace = Trace::new(&run.model, None, &run.actions);
            trace.may_be_longer = method != Method::Exhaustive;
            trace
        });
        let is_bounded = method.is_none_or(|it| it == Method::Bounded);
        let cleared = self.cleared_in_each(goal).filter(|_| is_bounded).collect();
        Finding { name: goal.name(self.scenario), status, trace, cleared }
    }
}
