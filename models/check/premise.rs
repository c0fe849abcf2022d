//! Reports violations of the two properties that every search checks at each step, even if the
//! scenario does not ask for them. Pruning messages is sound only under `only-merges`. The theorems
//! of `models/proofs/` apply to the core only under `refines`.

use super::{Judgement, Method, Report, Verdict, asking, decide};
use crate::explore::{Limits, Progress, Space as _};
use crate::scenario::{Expectation, Property};
use crate::world::DEVIATED;
pub use dynamo_proofs::refinement::Outside;
use std::fmt;

/// Whether the steps of a check are steps of the proved model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refinement {
    /// Every step of the searches of the whole model is. This says nothing of steps that were not
    /// explored.
    Holds,
    /// Some step is not. The report has a verdict for `refines`.
    Refuted,
    /// The proved model does not describe the scenario.
    Outside(Outside),
    /// Not checked: the nodes run a bug of the museum or a variant, and are meant to deviate.
    OtherProtocol,
}

impl Report {
    /// Whether the explored steps are steps of the proved model (`docs/proofs.md`).
    pub fn refinement(&self) -> Refinement {
        match (self.model.scenario().outside_the_proof(), self.finding(Property::Refines.name())) {
            (Some(outside), _) => Refinement::Outside(outside),
            (_, Some(asked)) if asked.trace.is_some() => Refinement::Refuted,
            _ if self.marks().has(DEVIATED) => Refinement::Refuted,
            (_, None) if !self.model.watches_refinement() => Refinement::OtherProtocol,
            _ => Refinement::Holds,
        }
    }

    /// For each of the two properties that some step has violated, searches for a counterexample
    /// and adds the verdict as an unexpected one.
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
