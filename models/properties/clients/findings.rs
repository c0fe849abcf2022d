//! Verdicts, and the first violation of each property.

use super::Store;
use crate::Property;
use alloc::{string::String, vec::Vec};

/// The result for one property.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The property that was checked.
    pub property: Property,
    /// The verdict.
    pub verdict: Verdict,
    /// The number of violations found.
    pub violations: u64,
    /// One or two sentences: the first violation, or why there is no verdict.
    pub why: Option<String>,
}

/// The verdict on a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// No answer violates the property.
    Holds,
    /// Some answer violates the property.
    Refuted,
    /// The checker hit a limit, or the history is ambiguous.
    Inconclusive,
    /// The property cannot be checked on this history. For example, `no-lost-write` needs a read
    /// made after all faults and writes have ended.
    NotJudged,
}

#[derive(Debug)]
pub(super) struct Findings(Vec<Finding>);

const NO_FINAL_READ: &str =
    "No read is marked as final. Before the store rests, a write that is missing may only be late.";

impl Findings {
    pub(super) fn new(store: Store) -> Findings {
        let mut judged = Vec::from([
            // The verdict on `no-lost-write` stays `NotJudged` until the history has a final read:
            // a read made after all faults and writes have ended.
            Property::NoLostWrite,
            Property::ReadYourWrites,
            Property::MonotonicReads,
            Property::Regular,
            Property::Linearizable,
        ]);
        if store != Store::Register {
            judged.push(Property::NoFalseConcurrency);
        }
        if store == Store::Counter {
            // Skip the session guarantees for a counter. A read returns only a sum, which does not
            // show which adds the session has seen.
            judged.retain(|property| {
                !matches!(property, Property::ReadYourWrites | Property::MonotonicReads)
            });
        }
        let finding =
            |property| Finding { property, verdict: Verdict::Holds, violations: 0, why: None };
        let mut findings: Vec<Finding> = judged.into_iter().map(finding).collect();
        findings[0].verdict = Verdict::NotJudged;
        findings[0].why = Some(NO_FINAL_READ.into());
        Findings(findings)
    }

    /// Restricts the check to linearizability. Used for appends, because a read returns the
    /// concatenated text and not the individual writes.
    pub(super) fn keep_order_only(&mut self) {
        self.0.retain(|finding| finding.property == Property::Linearizable);
    }

    fn of(&mut self, property: Property) -> Option<&mut Finding> {
        self.0.iter_mut().find(|finding| finding.property == property)
    }

    /// Records that an answer violates a property. `why` is called only for the first violation.
    pub(super) fn violated(&mut self, property: Property, why: impl FnOnce() -> String) {
        let Some(finding) = self.of(property) else { return };
        finding.violations += 1;
        if finding.verdict != Verdict::Refuted {
            (finding.verdict, finding.why) = (Verdict::Refuted, Some(why()));
        }
    }

    pub(super) fn unsure(&mut self, property: Property, why: impl FnOnce() -> String) {
        let is_open = |verdict| matches!(verdict, Verdict::Holds | Verdict::NotJudged);
        if let Some(finding) = self.of(property).filter(|finding| is_open(finding.verdict)) {
            (finding.verdict, finding.why) = (Verdict::Inconclusive, Some(why()));
        }
    }

    /// Records that the history has a final read: a read made after all faults and writes have
    /// ended. The checker needs such a read to decide `no-lost-write`.
    pub(super) fn has_final_reads(&mut self) {
        let is_new = |finding: &&mut Finding| finding.verdict == Verdict::NotJudged;
        if let Some(finding) = self.of(Property::NoLostWrite).filter(is_new) {
            (finding.verdict, finding.why) = (Verdict::Holds, None);
        }
    }

    /// Returns all findings. Linearizability implies `read-your-writes`, `monotonic-reads` and
    /// `regular`. So if the history is linearizable, an inconclusive verdict on any of these three
    /// properties becomes `Holds`.
    pub(super) fn all(mut self) -> Vec<Finding> {
        const IMPLIED: [Property; 3] =
            [Property::ReadYourWrites, Property::MonotonicReads, Property::Regular];
        let is_linearizable = self
            .of(Property::Linearizable)
            .is_some_and(|finding| finding.verdict == Verdict::Holds);
        for finding in self.0.iter_mut().filter(|_| is_linearizable) {
            if finding.verdict == Verdict::Inconclusive && IMPLIED.contains(&finding.property) {
                (finding.verdict, finding.why) = (Verdict::Holds, None);
            }
        }
        self.0
    }
}
