//! Selects the steps that a diagram of the run highlights as the cause of its result.

use super::Explanation;
use super::facts::Fact;
use std::collections::BTreeSet;

impl Explanation {
    /// Returns the steps to highlight, counted from 1. These are the steps with a fault or with the
    /// first effect of an injected bug. If there are none, they are the steps with an operator's
    /// command, or in which a write is missed or replaced. If there are none of those either, they
    /// are the steps that answer the explained requests.
    ///
    /// The result can contain the number after the last step, which stands for the final state.
    pub fn steps(&self) -> BTreeSet<usize> {
        let [mut faults, mut writes, mut answers] = [const { BTreeSet::new() }; 3];
        for fact in &self.facts {
            match fact {
                Fact::Fault { step, .. } | Fact::Bug { step, .. } => faults.extend([*step]),
                Fact::Command { step, .. }
                | Fact::Brought { step, .. }
                | Fact::Refilled { step, .. } => writes.extend([*step]),
                Fact::Lacks { at, .. } => writes.extend(at.iter().map(|it| it.step)),
                Fact::Outranked { at, .. } => writes.extend(at.map(|it| it.step)),
                Fact::Read { step, .. } | Fact::Failed { step, .. } => answers.extend([*step]),
                _ => {}
            }
        }
        [faults, writes].into_iter().find(|it| !it.is_empty()).unwrap_or(answers)
    }
}
