//! Combines many checks into one report, for `Application`. A condition of an application holds
//! only if several checks have ruled out the answers that would violate it. So its verdict has the
//! limits of all those checks.

use super::conclusion::Conclusion;
use crate::check::planning::goal::Goal;
use crate::check::{Finding, Report, Status};
use crate::cluster_model::{Action, ClusterModel};
use crate::scenario::Fault;
use crate::search::Exploration;
use crate::trace::Trace;
use std::collections::BTreeSet;
use std::fmt;

/// A remark for the Explorer, in which a user can leave the run that is shown.
const OFF_THE_RUN: &str = "The values are those of the run that is shown. In other runs, the clients here \
    repeat its requests, and do not run your code.";

/// A run that violates a condition, or that reaches a wanted one.
pub(crate) struct ShownRun {
    pub(crate) trace: Trace,
    /// One line for each request.
    pub(crate) requests: Vec<String>,
    /// A clause on what the clients return.
    pub(crate) results: String,
}

/// Why a condition is inconclusive: the name of the limit, and a clause on how far the searches
/// came.
pub(crate) type Open = (&'static str, String);

/// The result for one condition of an application.
#[derive(Default)]
pub(crate) struct Condition {
    pub(crate) name: &'static str,
    /// Whether some run should meet the condition. Otherwise all runs must.
    pub(crate) is_wanted: bool,
    pub(crate) run: Option<ShownRun>,
    /// If the ideal store has a run that decides the condition, but the nodes could not repeat it,
    /// this lists the requests of that run.
    pub(crate) unconfirmed: Vec<String>,
    /// A sentence on what a verdict without a run assumes, such as that the cluster is a regular
    /// store.
    pub(crate) basis: Option<&'static str>,
    /// The reports of the checks that have ruled out the answers which would decide the condition.
    pub(crate) bases: Vec<Report>,
    pub(crate) open: Option<Open>,
    /// The words for a bound that the user has set, such as ` with up to 1 failed request`.
    pub(crate) scope: String,
    pub(crate) empty: Option<String>,
    /// Failures of real clients that the scenario lacks, and that could decide the condition. Each
    /// comes with the fault that would add it, if there is one.
    pub(crate) gaps: Vec<(&'static str, Option<Fault>)>,
}

/// The part of a report that has the results of an application.
#[derive(Clone, Default)]
pub(crate) struct Combined {
    pub(crate) findings: Vec<Finding>,
    pub(crate) conclusions: Vec<Conclusion>,
    /// The checks on which the verdicts without a run rest.
    pub(crate) bases: Vec<Report>,
    pub(crate) gaps: BTreeSet<(&'static str, Option<Fault>)>,
    /// Describes the clients for the line of bounds, as in `3 clients with up to 2 requests each`.
    pub(crate) clients: String,
}

impl fmt::Debug for Combined {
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
        let trace = self.run.as_ref().map(|run| run.trace.clone());
        Finding { name: self.name, status, trace, cleared: Vec::new() }
    }
}

impl Conclusion {
    /// Returns the lines that are printed below an application's verdict. They say how far its
    /// search came, list the requests of its run, and end with the clients' results or the basis of
    /// a "holds".
    pub(crate) fn details(&self) -> impl Iterator<Item = &String> {
        let all = self.searched.iter().chain(&self.requests).chain([&self.words]);
        all.filter(|detail| !detail.is_empty())
    }
}

impl Report {
    /// Frees the caches of all placements, because an application keeps many reports.
    pub(crate) fn forget_steps(&self) {
        self.placed.models.iter().for_each(ClusterModel::forget_steps);
    }

    /// Builds the report of an application from the results of its `conditions`. `model` is the
    /// model that the Explorer shows first, and `counts` are the sums of all searches.
    pub(crate) fn combining(
        model: &ClusterModel,
        conditions: Vec<Condition>,
        counts: Exploration<Action>,
        clients: String,
    ) -> Report {
        let mut combined = Combined { clients, ..Combined::default() };
        for condition in conditions.iter().filter(|condition| condition.run.is_none()) {
            combined.bases.extend_from_slice(&condition.bases);
            combined.gaps.extend(&condition.gaps);
        }
        combined.findings = conditions.iter().map(Condition::finding).collect();
        let mut report = Report::of(model, [None, None], Vec::new(), Vec::new());
        (report.main, report.combined) = (Some(counts), Some(combined.clone().into()));
        combined.conclusions = conditions.into_iter().map(|it| report.conclusion_of(it)).collect();
        Report { combined: Some(combined.into()), ..report }
    }

    fn conclusion_of(&self, condition: Condition) -> Conclusion {
        let (finding, Condition { name, is_wanted, .. }) = (condition.finding(), &condition);
        let goal = Goal::User { name, is_wanted: *is_wanted, is_liveness: false };
        let mut conclusion = self.conclude(goal, finding.status, finding.trace);
        if let Some(run) = condition.run {
            (conclusion.requests, conclusion.words) = (run.requests, run.results);
            conclusion.remarks.push(OFF_THE_RUN.into());
            return conclusion;
        }
        let is_idle = || condition.bases.iter().find_map(|base| base.why_user_goal_is_empty(goal));
        conclusion.empty = condition.empty.or_else(is_idle);
        if let Some((limit, searched)) = condition.open {
            (conclusion.limit, conclusion.searched) = (Some(limit), Some(searched));
            conclusion.requests = condition.unconfirmed;
            return conclusion;
        }
        conclusion.words = condition.basis.unwrap_or_default().into();
        conclusion.scope += &condition.scope;
        if let Some(base) = condition.bases.iter().find(|base| base.placed.missed > 0) {
            conclusion.scope += " in the searched placements";
            conclusion.placement = base.placement_caveat();
        }
        conclusion
    }
}
