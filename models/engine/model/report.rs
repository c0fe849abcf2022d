//! The verdicts on the properties of a Stateright model.

use super::space::{ModelSpace, PathStep};
use crate::{Exploration, Progress, Property, Stopped};
use stateright::{Expectation, Model, Path};
use std::fmt;
use std::hash::Hash;

/// The result of [`crate::Search::model`]. Its `Display` output lists each verdict, with its
/// example or counterexample.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Report<State, Action> {
    /// The state counts of the search that checks the `always` and `sometimes` properties. `unique`
    /// equals Stateright's `unique_state_count`, and `generated` equals its `state_count`.
    pub progress: Progress,
    /// Why the search for `always` and `sometimes` properties stopped early, if it did.
    pub stopped: Option<Stopped>,
    /// Why a checkpoint could not be written, if one was wanted.
    pub unkept: Option<String>,
    /// The result for each property, in the order in which the model lists the properties.
    pub findings: Vec<Finding<State, Action>>,
}

/// The verdict on one property, with its evidence.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Finding<State, Action> {
    /// The property's name in the model.
    pub name: &'static str,
    /// Whether the property is an `always`, a `sometimes` or an `eventually`.
    pub expectation: Expectation,
    /// The verdict.
    pub verdict: Verdict,
    /// The run that supports the verdict: a counterexample to an `always` or `eventually` property,
    /// or an example for a `sometimes` property.
    pub path: Option<Path<State, Action>>,
    /// Set if the counterexample of an `eventually` property ends in a cycle. The value is the
    /// number of actions before the cycle starts.
    pub cycle_start: Option<usize>,
}

/// The verdict on a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The property holds. For a `sometimes` property, this means that some state meets the
    /// condition.
    Holds,
    /// The property is violated. For a `sometimes` property, this means that no state meets the
    /// condition.
    Refuted,
    /// The search could not decide the property. The text gives the reason.
    Inconclusive(&'static str),
}

impl<State, Action> Report<State, Action> {
    /// Whether every property holds. False if one is inconclusive.
    pub fn holds(&self) -> bool {
        self.findings.iter().all(|finding| finding.verdict == Verdict::Holds)
    }

    /// The finding for the property with this name, if the model has one.
    pub fn finding(&self, name: &str) -> Option<&Finding<State, Action>> {
        self.findings.iter().find(|finding| finding.name == name)
    }

    /// Copies the counts of `found` into this report, unless an earlier search generated more
    /// states.
    pub(super) fn count<A>(&mut self, found: &Exploration<A>) {
        if found.progress.generated >= self.progress.generated {
            (self.progress, self.stopped) = (found.progress, found.stopped);
        }
        self.unkept = self.unkept.take().or_else(|| found.unkept.clone());
    }

    pub(super) fn empty() -> Self {
        Report { progress: Progress::default(), stopped: None, unkept: None, findings: Vec::new() }
    }
}

impl<State, Action> Finding<State, Action>
where
    State: Clone + Hash + PartialEq + Send + Sync,
    Action: Clone + PartialEq,
{
    /// Returns an inconclusive result, for a property that has not been searched yet.
    pub(super) fn undecided<M: Model>(property: &stateright::Property<M>) -> Self {
        Finding {
            name: property.name,
            expectation: property.expectation.clone(),
            verdict: Verdict::Inconclusive(Stopped::Interrupted.reason()),
            path: None,
            cycle_start: None,
        }
    }

    pub(super) fn decide<M: Model<State = State, Action = Action> + Sync>(
        &mut self,
        space: &ModelSpace<M>,
        found: &Exploration<PathStep<Action>>,
        property: Property,
    ) {
        let trace = found.trace(property);
        self.path = trace.and_then(|trace| space.path(trace));
        self.cycle_start = trace.and_then(|trace| space.cycle_start(trace));
        self.verdict = match (trace, found.stopped) {
            (None, Some(stopped)) => Verdict::Inconclusive(stopped.reason()),
            _ if trace.is_some() == self.expectation.discovery_is_failure() => Verdict::Refuted,
            _ => Verdict::Holds,
        };
    }
}

impl<State: fmt::Debug, Action: fmt::Debug> fmt::Display for Report<State, Action> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Progress { unique, depth, .. } = self.progress;
        let part = if self.stopped.is_some() { "at least " } else { "" };
        writeln!(f, "{part}{unique} states, depth {depth}")?;
        self.findings.iter().try_for_each(|finding| finding.fmt(f))
    }
}

impl<State: fmt::Debug, Action: fmt::Debug> fmt::Display for Finding<State, Action> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.expectation {
            Expectation::Always => "always",
            Expectation::Eventually => "eventually",
            Expectation::Sometimes => "sometimes",
        };
        write!(f, "{kind} {:?}: ", self.name)?;
        match self.verdict {
            Verdict::Holds => writeln!(f, "holds")?,
            Verdict::Refuted => writeln!(f, "refuted")?,
            Verdict::Inconclusive(reason) => writeln!(f, "inconclusive ({reason})")?,
        }
        self.path.iter().try_for_each(|path| write!(f, "{path}"))?;
        let mut cycle = self.cycle_start.iter();
        cycle.try_for_each(|start| {
            writeln!(f, "The actions from number {} on repeat for ever.", start + 1)
        })
    }
}
