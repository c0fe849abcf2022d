//! Reports violations of `only-merges`. Pruning messages is sound only if stores merge and never
//! overwrite, so every search checks this at each step, even if the scenario does not ask for it.

use super::{Judgement, Method, Report, Verdict, asking, decide};
use crate::explore::{Limits, Progress, Space as _};
use crate::scenario::{Expectation, Property};

impl Report {
    /// If some step violated `only-merges`, searches for a counterexample and adds the verdict as
    /// an unexpected one.
    pub(super) fn with_premise(
        mut self,
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Report {
        self.model.forget_steps();
        let property = Property::OnlyMerges;
        if self.model.is_broken(self.marks())
            && let Ok(model) = asking(&self.model, property)
        {
            let decision = decide(&model, &[property], limits.into(), report);
            let verdict = match decision.verdict(property) {
                Verdict::Holds => Verdict::Inconclusive,
                verdict => verdict,
            };
            let method = decision.method(property).unwrap_or(Method::Exhaustive);
            self.methods.push((property, method));
            self.judgements.push(Judgement {
                property,
                verdict,
                expected: Some(Expectation::Holds),
            });
        }
        self
    }
}
