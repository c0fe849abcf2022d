//! The results for the lines of `[outcomes]`, and the list of all outcomes. An outcome is searched
//! like a violation of a property. So a "never" has the same kinds of bounds and gaps as a "holds".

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
    /// Each of these happens in some run, and has the answers to all requests.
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
    /// The report on this search. Its bounds, gaps and counts are those of the outcome. Its only
    /// verdict is filed under `linearizable`, because [`Report`] has no other place for an outcome.
    #[doc(hidden)]
    pub report: Report,
}

impl OutcomeSearch {
    /// Returns the search that has decided the outcome, as [`Report::method`] does for a property.
    pub fn method(&self) -> Option<Method> {
        self.report.method(self.report.judgements[0].property)
    }

    /// Returns the runs that do not have the outcome, as [`Report::cleared`] does for a property.
    pub fn cleared(&self) -> Vec<crate::check::Cleared> {
        self.report.cleared(self.report.judgements[0].property)
    }
}

impl OutcomeVerdict {
    /// `possible`, `never` or `inconclusive`.
    pub fn name(&self) -> &'static str {
        match self.finding.status {
            Status::Reached => "possible",
            Status::Unreachable => "never",
            _ => "inconclusive",
        }
    }

    /// Whether the verdict is the expected one.
    pub fn outcome(&self) -> Outcome {
        match self.finding.status {
            Status::Inconclusive => Outcome::Inconclusive,
            _ if [self.name(), OPEN].contains(&self.claim.expected()) => Outcome::AsExpected,
            _ => Outcome::Different,
        }
    }
}

impl Query<'_> {
    /// Returns the result for the outcome `sought`, which the models of `placed` seek, and the
    /// report on its searches.
    pub(crate) fn outcome(
        &self,
        placed: &PlacedModels,
        sought: Sought,
    ) -> Result<(Finding, OutcomeSearch), ModelError> {
        let goal = Goal::Outcome(sought);
        let (status, trace) = match self.runs(goal).next() {
            Some((run, method)) => {
                let scenario = run.model.scenario().clone().asking_as(self.scenario);
                let mut trace = Trace::new(&model_like(&run.model, &scenario)?, None, &run.actions);
                trace.may_be_longer = method != Method::Exhaustive;
                (Status::Reached, Some(trace))
            }
            None if self.verdict(goal).0 == Verdict::Holds => (Status::Unreachable, None),
            None => (Status::Inconclusive, None),
        };
        let search = OutcomeSearch { report: self.report(placed) };
        Ok((
            Finding { name: goal.name(self.scenario), status, trace, cleared: search.cleared() },
            search,
        ))
    }
}

impl Report {
    /// The verdicts on the lines of `[outcomes]`.
    pub fn outcomes(&self) -> &[OutcomeVerdict] {
        &self.outcomes
    }
}
