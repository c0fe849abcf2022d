//! Combines many checks into one report, for `Application`, which checks a user's own client code
//! against the cluster.
//!
//! The user states *conditions* on what that client code returns. A condition holds only if several
//! checks have ruled out all answers of the cluster that would violate it. So the verdict on a
//! condition has the limits of all those checks.

use super::conclusion::Conclusion;
use crate::check::monitor::UserProperties;
use crate::check::planning::goal::Goal;
use crate::check::planning::query::GoalGroup;
use crate::check::{Finding, Report, Status};
use crate::cluster_model::{Action, ClusterModel};
use crate::scenario::Fault;
use crate::search::Exploration;
use crate::trace::Trace;
use std::sync::Arc;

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

/// What the checks have shown about one condition on a user's own client code.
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
    /// The findings of the checks on which the verdict rests. Each has ruled out answers of the
    /// cluster that would give a counterexample or an example.
    pub(crate) bases: Vec<Finding>,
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
        self.space.placed.models.iter().for_each(ClusterModel::forget_steps);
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
        let mut report = Report::of(model);
        report.passes.push((GoalGroup::Main, counts));
        report.application = Some(clients);
        for condition in conditions {
            let Condition { name, is_wanted, .. } = condition;
            let goal = Goal::User { name, is_wanted, is_liveness: false };
            let trace = condition.run.as_ref().map(|run| run.trace.clone());
            let is_open = trace.is_none() && condition.open.is_some();
            let status = if is_open { Status::Inconclusive } else { goal.status(trace.is_some()) };
            let finding = Finding::new(goal, &report.space, status, trace);
            report.findings.push(Finding { condition: Some(Arc::new(condition)), ..finding });
        }
        report
    }
}

impl Condition {
    /// Adds to `conclusion` what the checks of the user's client code have shown.
    pub(super) fn describe(&self, conclusion: &mut Conclusion) {
        // If there is a counterexample or an example, it only remains to describe it.
        if let Some(run) = &self.run {
            conclusion.requests = run.requests.clone();
            conclusion.words = run.results.clone();
            conclusion.remarks.push(OFF_THE_RUN.into());
            return;
        }
        // The verdict is also vacuous if one of the checks behind it is vacuous, for example
        // because a fault of the scenario never happens there.
        let goal = conclusion.goal;
        let why_a_base_is_vacuous = || {
            self.bases.iter().find_map(|base| {
                base.space.why_user_goal_is_empty(goal, &UserProperties::default())
            })
        };
        conclusion.empty = self.empty.clone().or_else(why_a_base_is_vacuous);
        // If the verdict is inconclusive, say which limit was hit and how much was searched.
        if let Some((limit, searched)) = self.open.clone() {
            conclusion.limit = Some(limit);
            conclusion.searched = Some(searched);
            conclusion.requests = self.unconfirmed.clone();
            return;
        }
        // The condition holds, or is unreachable. Add what that verdict assumes, the user's bounds,
        // and a warning if some check has skipped placements of the keys on the ring.
        conclusion.words = self.basis.unwrap_or_default().into();
        conclusion.scope += &self.scope;
        if let Some(base) = self.bases.iter().find(|base| base.space.placed.missed > 0) {
            conclusion.scope += " in the searched placements";
            conclusion.placement = base.space.placement_caveat();
        }
    }
}
