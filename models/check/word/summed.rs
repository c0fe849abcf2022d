//! One report for many checks, as an application needs it. Each verdict has the limits of all its checks.

use super::conclusion::Conclusion;
use crate::check::choose::goal::Goal;
use crate::check::{Finding, Report, Status};
use crate::cluster_model::{Action, ClusterModel};
use crate::scenario::Fault;
use crate::search::Exploration;
use crate::trace::Trace;
use std::collections::BTreeSet;
use std::fmt;

const OFF_THE_RUN: &str = "The values are those of the run that is shown. In other runs, the clients here \
    repeat its requests, and do not run your code.";

/// The result for one condition of an application.
pub(crate) struct Condition {
    pub(crate) name: &'static str,
    pub(crate) is_wanted: bool,
    /// A run that meets the condition's goal, and what the clients return in it.
    pub(crate) run: Option<(Trace, String)>,
    /// The checks that have ruled out the other runs.
    pub(crate) bases: Vec<Report>,
    /// The limit that has left some runs open, and a clause on those that are not.
    pub(crate) open: Option<(&'static str, String)>,
    /// The user's own bound, such as ` with up to 1 failed request`.
    pub(crate) scope: String,
    pub(crate) empty: Option<String>,
    /// Failures of real clients that could meet the goal, each with a fault that the scenario could add.
    pub(crate) gaps: Vec<(&'static str, Fault)>,
}

#[derive(Clone, Default)]
pub(crate) struct Summed {
    pub(crate) findings: Vec<Finding>,
    pub(crate) conclusions: Vec<Conclusion>,
    /// The checks on which the verdicts without a run rest.
    pub(crate) bases: Vec<Report>,
    pub(crate) gaps: BTreeSet<(&'static str, Fault)>,
    /// The clients' part of the bounds.
    pub(crate) clients: String,
}

impl fmt::Debug for Summed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.findings.fmt(f)
    }
}

impl Condition {
    fn finding(&self) -> Finding {
        let status = match (&self.run, &self.open, self.is_wanted) {
            (Some(_), _, false) => Status::Refuted,
            (Some(_), _, true) => Status::Reached,
            (None, Some(_), _) => Status::Inconclusive,
            (None, None, false) => Status::Holds,
            (None, None, true) => Status::Unreachable,
        };
        let trace = self.run.as_ref().map(|(trace, _)| trace.clone());
        Finding { name: self.name, status, trace, cleared: Vec::new() }
    }
}

impl Conclusion {
    /// The results of an application's run, or how far its search came.
    pub(crate) fn details(&self) -> impl Iterator<Item = &String> {
        [&self.words].into_iter().chain(&self.searched).filter(|detail| !detail.is_empty())
    }
}

impl Report {
    /// Frees the caches of all placements, because an application keeps many reports.
    pub(crate) fn forget_steps(&self) {
        self.placed.models.iter().for_each(ClusterModel::forget_steps);
    }

    /// `model` is the one that the Explorer starts with.
    pub(crate) fn summing(
        model: &ClusterModel,
        conditions: Vec<Condition>,
        counts: Exploration<Action>,
        clients: String,
    ) -> Report {
        let mut summed = Summed { clients, ..Summed::default() };
        for condition in conditions.iter().filter(|condition| condition.run.is_none()) {
            summed.bases.extend_from_slice(&condition.bases);
            summed.gaps.extend(&condition.gaps);
        }
        summed.findings = conditions.iter().map(Condition::finding).collect();
        let mut report = Report::of(model, [None, None], Vec::new(), Vec::new());
        (report.main, report.summed) = (Some(counts), Some(summed.clone().into()));
        summed.conclusions = conditions.into_iter().map(|it| report.conclusion_of(it)).collect();
        Report { summed: Some(summed.into()), ..report }
    }

    fn conclusion_of(&self, condition: Condition) -> Conclusion {
        let (finding, Condition { name, is_wanted, .. }) = (condition.finding(), &condition);
        let goal = Goal::Own { name, is_wanted: *is_wanted, is_liveness: false };
        let mut conclusion = self.conclude(goal, finding.status, finding.trace);
        if let Some((_, results)) = condition.run {
            conclusion.words = results;
            conclusion.remarks.push(OFF_THE_RUN.into());
            return conclusion;
        }
        let is_idle = || condition.bases.iter().find_map(|base| base.why_own_is_empty(goal));
        conclusion.empty = condition.empty.or_else(is_idle);
        if let Some((limit, searched)) = condition.open {
            (conclusion.limit, conclusion.searched) = (Some(limit), Some(searched));
            return conclusion;
        }
        conclusion.scope += &condition.scope;
        if let Some(base) = condition.bases.iter().find(|base| base.placed.missed > 0) {
            conclusion.scope += " in the searched placements";
            conclusion.placement = base.placement_caveat();
        }
        conclusion
    }
}
