//! Counters and flags that a packed model accumulates over all its searches. They also cover the
//! steps that a search has computed and then discarded.

use super::Packed;
use crate::model::space::{DEVIATED, FALSE_REFUSAL, PANICKED};
use dynamo_engine::Marks;
use std::sync::atomic::Ordering;

impl Packed {
    /// Returns how many node steps the searches of this model have run for the extra requests (*probes*)
    /// that test availability.
    pub fn probes(&self) -> u64 {
        self.model.probed.load(Ordering::Relaxed)
    }

    /// Returns flags for two violations that any search of this model may have seen: a step that violates
    /// `refines`, and a refused put that took effect. The model records both itself, so the result also
    /// covers steps whose flags a search has discarded.
    pub fn violated_premises(&self) -> Marks {
        let has_false_refusal = self.has_false_refusal.load(Ordering::Relaxed);
        Marks(
            u32::from(self.has_deviated()) << DEVIATED
                | u32::from(has_false_refusal) << FALSE_REFUSAL,
        )
    }
}

/// Keeps only those flags of `marks` that report a violated assumption about the protocol code,
/// such as a step that violates `refines`. Clears the coverage flags, which say which protocol
/// mechanisms a run has used.
pub fn premise_marks(marks: Marks) -> Marks {
    Marks(marks.0 >> PANICKED << PANICKED)
}
