//! Reports violations of `only-merges` and `refines`. Every search checks these two properties at
//! each step, even if the scenario does not ask for them. Pruning messages is sound only if
//! `only-merges` holds. The theorems of `models/proofs/` apply to the core only if `refines` holds.

use super::{Judgement, Method, Report, Verdict, asking, decide};
use crate::explore::{Limits, Progress, Space as _};
use crate::scenario::{Expectation, Property};
use crate::world::DEVIATED;
pub use dynamo_proofs::refinement::Outside;
use std::fmt;

/// Whether the protocol core refines the abstract model of the proofs: each step that a check
/// explores must be a step that this proved model allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refinement {
    /// The proved model allows every step that the exhaustive searches explored. Unexplored steps
    /// are not covered.
    Holds,
    /// The proved model does not allow some explored step. The report has a verdict for `refines`.
    Refuted,
    /// The proved model does not describe the scenario.
    Outside(Outside),
    /// Refinement was not checked. The nodes run a museum bug or a protocol variant, so they are
    /// expected to differ from the proved model.
    OtherProtocol,
}

impl Report {
    /// Returns whether the abstract model of the proofs (`docs/proofs.md`) allows all explored
    /// steps.
    pub fn refinement(&self) -> Refinement {
        match (self.model.scenario().outside_the_proof(), self.finding(Property::Refines.name())) {
            (Some(outside), _) => Refinement::Outside(outside),
            (_, Some(asked)) if asked.trace.is_some() => Refinement::Refuted,
            _ if self.marks().has(DEVIATED) => Refinement::Refuted,
            (_, None) if !self.model.watches_refinement() => Refinement::OtherProtocol,
            _ => Refinement::Holds,
        }
    }

    /// Adds a verdict for `only-merges` or `refines` if some explored step violated that property.
    /// An extra search finds the counterexample. The verdict counts as unexpected.
    pub(super) fn with_premise(
        mut self,
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Report {
        self.model.forget_steps();
        let violations = [
            (Property::OnlyMerges, self.model.is_broken(self.marks())),
            (Property::Refines, self.marks().has(DEVIATED)),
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
            Refinement::Refuted => f.write_str("refuted"),
            Refinement::Outside(outside) => write!(f, "outside the model: {outside}"),
            Refinement::OtherProtocol => f.write_str("outside the model: a changed protocol"),
        }
    }
}
