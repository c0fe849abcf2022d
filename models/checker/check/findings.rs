//! Looks up the results in a [`Report`] by name. This works for built-in and user-defined
//! properties, and each result includes its trace.
//!
//! The file also has `Report::assert_holds` for tests, and the text with which a report is printed.

use super::conclusions::conclusion::placements;
use super::{Cleared, Judgement, Method, Outcome, Report, Verdict};
use crate::cluster_model::numbers::counted;
use crate::trace::Trace;
use std::fmt;

/// The result for one property, or for one goal: a condition that some run should reach.
#[derive(Clone)]
#[non_exhaustive]
pub struct Finding {
    /// The name of the property or goal, such as `no-lost-write`.
    pub name: &'static str,
    /// The verdict.
    pub status: Status,
    /// The counterexample of a refuted property, or the run that reaches a goal.
    pub trace: Option<Trace>,
    pub(super) cleared: Vec<Cleared>,
}

impl Finding {
    /// Returns how far each placement (each assignment of the keys to nodes) was searched. The list
    /// is empty unless the verdict is inconclusive, or applies only within a bound on delays.
    pub fn cleared(&self) -> &[Cleared] {
        &self.cleared
    }
}

/// The verdict on a property, or on a goal: a condition that some run should reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Status {
    /// The property is true in every run that the scenario allows.
    Holds,
    /// A run violates the property.
    Refuted,
    /// A run reaches the goal.
    Reached,
    /// No run that the scenario allows reaches the goal.
    Unreachable,
    /// The search hit a limit. A user-defined property is also inconclusive if a variant of the
    /// protocol makes a replica drop a version that is still needed (a violation of `only-merges`).
    /// The state-space reductions are unsound in that case.
    Inconclusive,
}

impl Report {
    /// Returns the results for the scenario's properties, then those for your own properties and
    /// goals, and then those for the scenario's outcomes.
    pub fn findings(&self) -> impl Iterator<Item = Finding> {
        let built_in = self.judgements.iter().map(|judgement| self.finding_of(judgement));
        built_in.chain(self.user_and_outcome_findings().cloned())
    }

    /// Returns all results except those for the built-in properties.
    fn user_and_outcome_findings(&self) -> impl Iterator<Item = &Finding> {
        self.user_findings().chain(self.outcomes.iter().map(|outcome| &outcome.finding))
    }

    /// Returns the results for the properties and goals that a user has written in Rust. These
    /// include the conditions of an `Application`, which checks the user's own client code.
    pub(super) fn user_findings(&self) -> impl Iterator<Item = &Finding> {
        let of_application = self.combined.iter().flat_map(|combined| &combined.findings);
        self.user_goals.of_user().map(|result| &result.finding).chain(of_application)
    }

    /// Returns the result for the property or goal of this name, such as `no-lost-write`. Returns
    /// `None` if nothing of this name was checked.
    pub fn finding(&self, name: &str) -> Option<Finding> {
        let built_in = self.judgements.iter().find(|judgement| judgement.property.name() == name);
        if let Some(judgement) = built_in {
            return Some(self.finding_of(judgement));
        }
        self.user_and_outcome_findings().find(|finding| finding.name == name).cloned()
    }

    /// Asserts that every verdict is the expected one. Use this as the last line of a test.
    ///
    /// # Panics
    /// Panics with the text of this report if a verdict is unexpected or inconclusive. Also panics
    /// if a "holds" is empty (vacuously true), because nothing could have violated the property.
    #[track_caller]
    pub fn assert_holds(&self) {
        let has_vacuous_verdict =
            self.conclusions().iter().any(|conclusion| conclusion.empty.is_some());
        assert!(self.outcome() == Outcome::AsExpected && !has_vacuous_verdict, "\n{self}");
    }

    /// Converts the verdict on a built-in property to a `Finding`. If the property is refuted, this
    /// replays the actions of the counterexample to build its trace.
    pub(super) fn finding_of(&self, judgement: &Judgement) -> Finding {
        let property = judgement.property;
        let (status, trace) = match &judgement.verdict {
            Verdict::Holds => (Status::Holds, None),
            Verdict::Inconclusive => (Status::Inconclusive, None),
            Verdict::Refuted(actions) => {
                let mut trace = Trace::new(&self.model_of(property), Some(property), actions);
                // A narrowed search visits only some runs, so it can miss a shorter counterexample.
                trace.may_be_longer = self.method(property) == Some(Method::Narrowed);
                (Status::Refuted, Some(trace))
            }
        };
        Finding { name: property.name(), status, trace, cleared: self.cleared(property) }
    }
}

impl Status {
    /// Whether the check has shown that no run violates the property, or that none reaches the
    /// goal.
    pub(crate) fn has_no_run(self) -> bool {
        matches!(self, Status::Holds | Status::Unreachable)
    }

    /// Returns the word that a report prints for this verdict.
    pub(super) fn name(self) -> &'static str {
        match self {
            Status::Holds => "holds",
            Status::Refuted => "refuted",
            Status::Reached => "reached",
            Status::Unreachable => "unreachable",
            Status::Inconclusive => "inconclusive",
        }
    }

    /// Compares the verdict with what a user expects of their own properties and goals: that each
    /// property holds, and that each goal is reached.
    pub(super) fn outcome(self) -> Outcome {
        match self {
            Status::Holds | Status::Reached => Outcome::AsExpected,
            Status::Inconclusive => Outcome::Inconclusive,
            Status::Refuted | Status::Unreachable => Outcome::Different,
        }
    }
}

/// Prints one line, without the trace.
impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.status.name())?;
        if let Some(trace) = &self.trace {
            write!(f, " after {}", counted(trace.steps.len(), "action"))?;
        }
        Ok(())
    }
}

impl fmt::Debug for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Prints one line for each result, then the caveats, and then one line that says what was checked.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let conclusions = self.conclusions();
        // A report on an `Application` (a user's own client code) also has details for each result.
        let is_application = self.combined.is_some();
        for conclusion in &conclusions {
            writeln!(f, "{conclusion}")?;
            if is_application {
                for detail in conclusion.details() {
                    writeln!(f, "  {detail}")?;
                }
            }
        }
        for placement_caveat in placements(&conclusions) {
            writeln!(f, "{placement_caveat}")?;
        }
        for mechanism in self.unreached() {
            writeln!(f, "{mechanism}: not reached")?;
        }
        for gap in self.not_covered() {
            writeln!(f, "not covered: {gap}")?;
        }
        write!(f, "bounds: {}", self.bounds())
    }
}
