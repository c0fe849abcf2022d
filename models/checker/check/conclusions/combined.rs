//! Combines many checks into one report, for `Application`, which checks a user's own client code
//! against the cluster.
//!
//! The user states *conditions* on what that client code returns. A condition holds only if several
//! checks have ruled out all answers of the cluster that would violate it. So the verdict on a
//! condition has the limits of all those checks.

use super::conclusion::Conclusion;
use crate::check::planning::goal::Goal;
use crate::check::{Finding, Report, Status};
use crate::cluster_model::{Action, ClusterModel};
use crate::scenario::Fault;
use crate::search::Exploration;
use crate::trace::Trace;
use std::collections::BTreeSet;
use std::fmt;

/// A remark for the Explorer, in which a user can choose other steps than those of the shown trace.
/// The clients there only repeat the requests of that trace, and do not execute the user's code.
const OFF_THE_RUN: &str = "The values are those of the run that is shown. In other runs, the \
    clients here repeat its requests, and do not run your code.";

/// A run (a sequence of steps) that decides a user's condition: a counterexample to a condition
/// that must always be true, or an example of a condition that must sometimes be true.
pub(crate) struct ShownRun {
    pub(crate) trace: Trace,
    /// One line of text for each request that the clients send in `trace`.
    pub(crate) requests: Vec<String>,
    /// A clause that says what the user's client code returns at the end of `trace`.
    pub(crate) results: String,
}

/// Why the verdict on a user's condition is inconclusive: the name of the limit that was hit, and a
/// clause that says how much was searched.
pub(crate) type Open = (&'static str, String);

/// The result for one condition that a user has stated about their own client code.
#[derive(Default)]
pub(crate) struct Condition {
    pub(crate) name: &'static str,
    /// True if the condition must be true in some execution (`sometimes`). False if it must be true
    /// in all executions (`always`).
    pub(crate) is_wanted: bool,
    /// The counterexample or the example, if one was found.
    pub(crate) run: Option<ShownRun>,
    /// The requests of a possible counterexample or example that is not confirmed. It was found on
    /// the ideal store (a simple specification that stands in for the cluster), but the model of
    /// the real nodes could not repeat it.
    pub(crate) unconfirmed: Vec<String>,
    /// A sentence on what the verdict assumes if there is no counterexample or example, such as
    /// that the cluster behaves like a regular register.
    pub(crate) basis: Option<&'static str>,
    /// The reports of the checks on which the verdict rests. Each has ruled out answers of the
    /// cluster that would give a counterexample or an example.
    pub(crate) bases: Vec<Report>,
    /// Why the verdict is inconclusive, if it is.
    pub(crate) open: Option<Open>,
    /// The words for a bound that the user has set, such as ` with up to 1 failed request`.
    pub(crate) scope: String,
    /// If the verdict is vacuous (true only because nothing could test it), this says why.
    pub(crate) empty: Option<String>,
    /// Failures of real clients that the scenario leaves out, although they could change the
    /// verdict. Each comes with the kind of fault that would add it to the scenario, if there is
    /// one.
    pub(crate) gaps: Vec<(&'static str, Option<Fault>)>,
}

/// The part of a report that has the results for the conditions on a user's own client code.
#[derive(Clone, Default)]
pub(crate) struct Combined {
    /// The plain result for each condition.
    pub(crate) findings: Vec<Finding>,
    /// The verdict on each condition, with the texts that say what limits it.
    pub(crate) conclusions: Vec<Conclusion>,
    /// The reports of the checks behind all verdicts that have no counterexample or example.
    pub(crate) bases: Vec<Report>,
    /// The failures of real clients that the scenario leaves out, although they could change a
    /// verdict. Each comes with the kind of fault that would add it, if there is one.
    pub(crate) gaps: BTreeSet<(&'static str, Option<Fault>)>,
    /// Describes the clients, as in `3 clients with up to 2 requests each`. The report prints this
    /// in the line that says what was checked.
    pub(crate) clients: String,
}

impl fmt::Debug for Combined {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.findings.fmt(f)
    }
}

impl Condition {
    /// Returns the plain result for this condition: its name, its status and its trace.
    fn finding(&self) -> Finding {
        let status = if self.run.is_some() {
            if self.is_wanted { Status::Reached } else { Status::Refuted }
        } else if self.open.is_some() {
            Status::Inconclusive
        } else if self.is_wanted {
            Status::Unreachable
        } else {
            Status::Holds
        };
        let trace = self.run.as_ref().map(|run| run.trace.clone());
        Finding { name: self.name, status, trace, cleared: Vec::new() }
    }
}

impl Conclusion {
    /// Returns the lines that are printed below the verdict on a condition of a user's client code.
    /// They say how much was searched, and list the requests of the counterexample or example. The
    /// last line says what the clients return, or what a "holds" assumes.
    pub(crate) fn details(&self) -> impl Iterator<Item = &String> {
        let all = self.searched.iter().chain(&self.requests).chain([&self.words]);
        all.filter(|detail| !detail.is_empty())
    }
}

impl Report {
    /// Frees the cached node steps of all models in this report. This saves memory, because a check
    /// of a user's client code keeps many reports.
    pub(crate) fn forget_steps(&self) {
        self.placed.models.iter().for_each(ClusterModel::forget_steps);
    }

    /// Builds the report on a user's client code from the results of its `conditions`. `model` is
    /// the model that the Explorer shows first, `counts` has the statistics summed over all
    /// searches, and `clients` describes the clients in words.
    pub(crate) fn combining(
        model: &ClusterModel,
        conditions: Vec<Condition>,
        counts: Exploration<Action>,
        clients: String,
    ) -> Report {
        let mut combined = Combined { clients, ..Combined::default() };
        // A verdict with a counterexample or an example is certain. Only the other verdicts depend
        // on what the checks have covered.
        for condition in conditions.iter().filter(|condition| condition.run.is_none()) {
            combined.bases.extend_from_slice(&condition.bases);
            combined.gaps.extend(&condition.gaps);
        }
        combined.findings = conditions.iter().map(Condition::finding).collect();

        // Start from a report that has no searches and no verdicts on built-in properties.
        let searches = [None, None];
        let judgements = Vec::new();
        let methods = Vec::new();
        let mut report = Report::of(model, searches, judgements, methods);
        report.main = Some(counts);
        // `conclusion_of` reads the limits of the verdicts from `report.combined`. So store a copy
        // without conclusions first, and replace it when the conclusions are built.
        report.combined = Some(Box::new(combined.clone()));
        for condition in conditions {
            combined.conclusions.push(report.conclusion_of(condition));
        }
        report.combined = Some(Box::new(combined));
        report
    }

    /// Builds the verdict on one condition of a user's client code, with everything that limits it.
    fn conclusion_of(&self, condition: Condition) -> Conclusion {
        let finding = condition.finding();
        let goal =
            Goal::User { name: condition.name, is_wanted: condition.is_wanted, is_liveness: false };
        let mut conclusion = self.conclude(goal, finding.status, finding.trace);
        // If there is a counterexample or an example, it only remains to describe it.
        if let Some(run) = condition.run {
            conclusion.requests = run.requests;
            conclusion.words = run.results;
            conclusion.remarks.push(OFF_THE_RUN.into());
            return conclusion;
        }
        // The verdict is also vacuous if one of the checks behind it is vacuous, for example
        // because a fault of the scenario never happens there.
        let why_a_base_is_vacuous =
            || condition.bases.iter().find_map(|base| base.why_user_goal_is_empty(goal));
        conclusion.empty = condition.empty.or_else(why_a_base_is_vacuous);
        // If the verdict is inconclusive, say which limit was hit and how much was searched.
        if let Some((limit, searched)) = condition.open {
            conclusion.limit = Some(limit);
            conclusion.searched = Some(searched);
            conclusion.requests = condition.unconfirmed;
            return conclusion;
        }
        // The condition holds, or is unreachable. Add what that verdict assumes, the user's bounds,
        // and a warning if some check has skipped placements of the keys on the ring.
        conclusion.words = condition.basis.unwrap_or_default().into();
        conclusion.scope += &condition.scope;
        if let Some(base) = condition.bases.iter().find(|base| base.placed.missed > 0) {
            conclusion.scope += " in the searched placements";
            conclusion.placement = base.placement_caveat();
        }
        conclusion
    }
}
