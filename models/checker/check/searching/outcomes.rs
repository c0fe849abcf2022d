//! The results for the lines of `[outcomes]`, and the list of all outcomes. An outcome is a
//! combination of answers that the clients get.
//!
//! An outcome is searched like a violation of a property. So the verdict that an outcome never
//! happens has the same limits as the verdict that a property holds: it may have a bound on delays,
//! and may leave out behaviours of real nodes, such as missed heartbeats.

use crate::check::planning::goal::Goal;
use crate::check::planning::placed_models::PlacedModels;
use crate::check::planning::query::Query;
use crate::check::{Finding, Method, Outcome, Report, Status, Verdict};
use crate::cluster_model::ModelError;
use crate::cluster_model::internal::model_like;
use crate::scenario::internal::OPEN;
use crate::scenario::{ClientOutcome, OutcomeClaim, Sought};
use crate::trace::Trace;
use std::collections::BTreeSet;

/// The verdict on one line of `[outcomes]`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct OutcomeVerdict {
    /// The line of `[outcomes]` that was asked.
    pub claim: &'static OutcomeClaim,
    /// The result. Its status is [`Status::Reached`] with a run, [`Status::Unreachable`] or
    /// [`Status::Inconclusive`].
    pub finding: Finding,
    /// The searches that gave the verdict.
    pub search: OutcomeSearch,
}

/// The list of all combinations of answers that the clients of a scenario can get.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct OutcomeList {
    /// The outcomes that were found. Each happens in some run, and has the answers to all requests.
    pub outcomes: BTreeSet<ClientOutcome>,
    /// False if a limit stopped the search for a further outcome, or if it left out placements.
    pub is_complete: bool,
    /// The last search, which looked for an outcome that is not in the list.
    pub search: OutcomeSearch,
}

/// How far the search for an outcome came.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct OutcomeSearch {
    /// The report on this search. Its bounds on delays, its counts and its list of behaviours that
    /// were not searched all refer to the outcome. Its only verdict is filed under `linearizable`,
    /// because [`Report`] has no other place for an outcome.
    #[doc(hidden)]
    pub report: Report,
}

impl OutcomeSearch {
    /// Returns the search that has decided the outcome, as [`Report::method`] does for a property.
    pub fn method(&self) -> Option<Method> {
        self.report.method(self.report.judgements[0].property)
    }

    /// Returns, for each placement of the keys, the set of runs that was searched without finding
    /// the outcome. [`Report::cleared`] does the same for a property.
    pub fn cleared(&self) -> Vec<crate::check::Cleared> {
        self.report.cleared(self.report.judgements[0].property)
    }
}

impl OutcomeVerdict {
    /// The name of the verdict in reports: `possible`, `never` or `inconclusive`.
    pub fn name(&self) -> &'static str {
        match self.finding.status {
            Status::Reached => "possible",
            Status::Unreachable => "never",
            _ => "inconclusive",
        }
    }

    /// Whether the verdict is the one that the line of `[outcomes]` expects.
    pub fn outcome(&self) -> Outcome {
        if matches!(self.finding.status, Status::Inconclusive) {
            return Outcome::Inconclusive;
        }
        let expected = self.claim.expected();
        // `OPEN` is the `?` with which a line asks without expecting a particular verdict.
        let is_as_expected = expected == self.name() || expected == OPEN;
        if is_as_expected { Outcome::AsExpected } else { Outcome::Different }
    }
}

impl Query<'_> {
    /// Returns the result for the outcome `sought`, and the report on its searches. `placed` has
    /// the models that have looked for this outcome, one for each placement of the keys.
    pub(crate) fn outcome(
        &self,
        placed: &PlacedModels,
        sought: Sought,
    ) -> Result<(Finding, OutcomeSearch), ModelError> {
        let goal = Goal::Outcome(sought);
        let (status, trace) = match self.runs(goal).next() {
            Some((run, method)) => {
                // The run's model asks only for this outcome. The trace gets a model with all the
                // properties and outcomes of the user's scenario.
                let scenario = run.model.scenario().clone().asking_as(self.scenario);
                let model = model_like(&run.model, &scenario)?;
                let violated_property = None;
                let mut trace = Trace::new(&model, violated_property, &run.actions);
                // Only a search of the full model is sure to find a shortest run.
                trace.may_be_longer = method != Method::Exhaustive;
                (Status::Reached, Some(trace))
            }
            None => {
                // For an outcome, `Holds` means that no run has it.
                let (verdict, _) = self.verdict(goal);
                let never_happens = verdict == Verdict::Holds;
                let status = if never_happens { Status::Unreachable } else { Status::Inconclusive };
                (status, None)
            }
        };
        let search = OutcomeSearch { report: self.report(placed) };
        let name = goal.name(self.scenario);
        let finding = Finding { name, status, trace, cleared: search.cleared() };
        Ok((finding, search))
    }
}

impl Report {
    /// The verdicts on the lines of `[outcomes]`.
    pub fn outcomes(&self) -> &[OutcomeVerdict] {
        &self.outcomes
    }
}
