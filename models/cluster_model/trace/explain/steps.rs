//! The steps that a picture of the run marks as its cause.

use super::Explanation;
use super::facts::Fact;
use std::collections::BTreeSet;

impl Explanation {
    /// The steps of the faults and of an injected bug, counted from 1. A run without those has the
    /// steps in which a write is missed or displaced, or else those of its answers. A fact about the
    /// last state names the step after the last.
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
