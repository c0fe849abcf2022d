//! The premise that a store only merges. The arguments for leaving out messages rest on it, so every search watches it at
//! each step, whatever the scenario asks.

use super::{Judgement, Method, Report, Verdict, asking, decide};
use crate::explore::{Limits, Progress, Space as _};
use crate::scenario::{Expectation, Property};

impl Report {
    /// Adds a verdict on `only-merges`, which is expected to hold, if a step has violated it.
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
