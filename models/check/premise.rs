//! Reports violations of two properties that searches check at each step, even if the scenario does
//! not list them. `only-merges` says that a node never drops data from a copy; pruning messages is
//! sound only if that is true. `refines` says that the protocol code follows the proved model; the
//! theorems in `models/proofs/` apply to the code only if that is true.

use super::{Judgement, Method, Report, Verdict, asking, decide};
use crate::cluster_model::DEVIATED;
use crate::scenario::{Expectation, Property};
use crate::search::{Limits, Progress};
pub use dynamo_proofs::refinement::Outside;
use std::fmt;

/// Whether the protocol code refines the abstract model that the proofs use. It does if that model
/// allows every step that the check explored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refinement {
    /// The proved model allows every step of the scenario.
    Holds,
    /// The proved model does not allow some explored step. The report has a verdict for `refines`.
    Refuted,
    /// The proved model does not describe the scenario.
    Outside(Outside),
    /// Refinement was not checked, because the nodes run a deliberate bug or a user's variant of
    /// the protocol. Such nodes are expected to differ from the proved model.
    OtherProtocol,
    /// The proved model allows the steps that led to this many states. The scenario has other
    /// steps, because no search of the full model came to its end.
    Partial(u64),
    /// No search has taken a step.
    NotChecked,
}

impl Report {
    /// Returns whether the abstract model of the proofs (`docs/proofs.md`) allows all explored
    /// steps.
    pub fn refinement(&self) -> Refinement {
        let is_complete = |&(property, method): &(Property, Method)| {
            let is_watched = property == Property::Refines || self.model.watches_refinement();
            is_watched && method == Method::Exhaustive && self.holds(property)
        };
        match (self.model.scenario().outside_the_proof(), self.finding(Property::Refines.name())) {
            (Some(outside), _) => Refinement::Outside(outside),
            (_, Some(asked)) if asked.trace.is_some() => Refinement::Refuted,
            _ if self.marks().has(DEVIATED) => Refinement::Refuted,
            (_, None) if !self.model.watches_refinement() => Refinement::OtherProtocol,
            _ if self.methods.iter().any(is_complete) => Refinement::Holds,
            (_, None) if self.passes().any(|pass| pass.progress.unique > 1) => {
                Refinement::Partial(self.unique())
            }
            _ if self.method(Property::Refines) == Some(Method::Bounded) => {
                Refinement::Partial(self.unique())
            }
            _ => Refinement::NotChecked,
        }
    }

    /// Adds a verdict for `only-merges` or `refines` if an explored step violated that property.
    /// Runs an extra search to find the counterexample. The report treats the violation as an
    /// unexpected result.
    pub(super) fn with_premise(
        mut self,
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Report {
        self.model.forget_steps();
        let violations = [
            (Property::OnlyMerges, self.model.is_broken(self.marks())),
            (Property::Refines, self.marks().has(DEVIATED) || self.model.deviates_in_setup()),
        ];
        for (property, _) in violations.into_iter().filter(|(_, is_violated)| *is_violated) {
            let Ok(model) = asking(&self.model, property) else { continue };
            let decision = decide(&model, &[property], limits.into(), report);
            let verdict = match decision.verdict(property) {
                Verdict::Holds => Verdict::Inconclusive,
                verdict => verdict,
            };
            let method = decision.method(property).unwrap_or(Method::Exhaustive);
            self.methods.push((property, method));
            let expected = Some(Expectation::Holds);
            self.judgements.push(Judgement { property, verdict, expected });
        }
        self
    }
}

impl fmt::Display for Refinement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refinement::Holds => f.write_str("holds"),
            Refinement::Partial(states) => write!(f, "partial: {states} states"),
            Refinement::NotChecked => f.write_str("not checked"),
            Refinement::Refuted => f.write_str("refuted"),
            Refinement::Outside(outside) => write!(f, "outside the model: {outside}"),
            Refinement::OtherProtocol => f.write_str("outside the model: a changed protocol"),
        }
    }
}
