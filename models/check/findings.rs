//! Looks up the results in a [`Report`] by name. This works for built-in and user-defined
//! properties, and each result includes its trace.

use super::{Judgement, Report, Verdict};
use crate::cluster_model::numbers::counted;
use crate::trace::Trace;
use std::fmt;

/// The result for one property or goal.
#[derive(Clone)]
#[non_exhaustive]
pub struct Finding {
    /// The name of the property or goal, such as `no-lost-write`.
    pub name: &'static str,
    /// The verdict.
    pub status: Status,
    /// The counterexample of a refuted property, or the run that reaches a goal.
    pub trace: Option<Trace>,
}

/// The verdict on a property, or on a goal.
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
    /// The search hit a limit. A user-defined property is also inconclusive if a protocol variant
    /// drops data from a copy (violates `only-merges`). The state-space reductions are unsound in
    /// that case.
    Inconclusive,
}

impl Report {
    /// The results for the scenario's properties, then those for your own properties and goals, and
    /// then those for the scenario's outcomes.
    pub fn findings(&self) -> impl Iterator<Item = Finding> {
        self.judgements.iter().map(|one| self.finding_of(one)).chain(self.others().cloned())
    }

    fn others(&self) -> impl Iterator<Item = &Finding> {
        self.own.iter().chain(self.outcomes.iter().map(|it| &it.finding))
    }

    /// The result for the property or goal of this name, such as `no-lost-write`; `None` if it was
    /// not checked.
    pub fn finding(&self, name: &str) -> Option<Finding> {
        let judged = self.judgements.iter().find(|one| one.property.name() == name);
        let own = || self.others().find(|one| one.name == name).cloned();
        judged.map(|one| self.finding_of(one)).or_else(own)
    }

    fn finding_of(&self, &Judgement { property, ref verdict, .. }: &Judgement) -> Finding {
        let (status, trace) = match verdict {
            Verdict::Holds => (Status::Holds, None),
            Verdict::Inconclusive => (Status::Inconclusive, None),
            Verdict::Refuted(actions) => (
                Status::Refuted,
                Some(Trace::new(&self.model_of(property), Some(property), actions)),
            ),
        };
        Finding { name: property.name(), status, trace }
    }

    /// Checks the user-defined properties and goals for each position of the keys on the ring, and
    /// adds the results to this report. Symmetry reduction is off, because a user's condition may
    /// refer to a particular client.
    #[cfg(feature = "stateright")]
    pub(super) fn with_own(
        mut self,
        own: &[crate::stateright::UserProperty],
        deadline: super::Deadline,
        report: &mut dyn FnMut(&crate::search::Progress) -> bool,
    ) -> Result<Report, super::CheckError> {
        use crate::{cluster_model::internal::model_like, stateright::own_on_actors};
        if own.is_empty() {
            return Ok(self);
        }
        let (mut traces, mut is_limited) = (vec![None; own.len()], false);
        for placed in &self.placed.models {
            let model = model_like(placed, placed.scenario())?;
            let (runs, is_whole) = own_on_actors(&model, own, deadline.left(), report);
            for (trace, run) in traces.iter_mut().zip(runs).filter(|(trace, _)| trace.is_none()) {
                *trace = run.map(|actions| Trace::new(&model, None, &actions));
            }
            is_limited |= !is_whole;
        }
        for (own, trace) in own.iter().zip(traces) {
            let status = match (own.is_goal, trace.is_some()) {
                (false, true) => Status::Refuted,
                (true, true) => Status::Reached,
                _ if is_limited => Status::Inconclusive,
                (false, false) => Status::Holds,
                (true, false) => Status::Unreachable,
            };
            self.own.push(Finding { name: own.name, status, trace });
        }
        Ok(self)
    }
}

impl Status {
    pub(super) fn outcome(self) -> super::Outcome {
        match self {
            Status::Holds | Status::Reached => super::Outcome::AsExpected,
            Status::Inconclusive => super::Outcome::Inconclusive,
            Status::Refuted | Status::Unreachable => super::Outcome::Different,
        }
    }
}

/// Prints one line, without the trace.
impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let status = match self.status {
            Status::Holds => "holds",
            Status::Refuted => "refuted",
            Status::Reached => "reached",
            Status::Unreachable => "unreachable",
            Status::Inconclusive => "inconclusive",
        };
        write!(f, "{}: {status}", self.name)?;
        let length = self.trace.as_ref().map(|trace| counted(trace.steps.len(), "action"));
        length.into_iter().try_for_each(|length| write!(f, " after {length}"))
    }
}

impl fmt::Debug for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Prints one line for each result, and then one line that says what was checked.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for finding in self.findings() {
            let empty = finding.name.parse().ok().and_then(|property| self.why_empty(property));
            let delays = finding.name.parse().ok().and_then(|property| self.delays(property));
            let bound = delays.filter(|_| finding.status == Status::Holds).map(super::with_delays);
            let bound = bound.map_or(String::new(), |bound| format!(" {bound}"));
            writeln!(
                f,
                "{finding}{bound}{}",
                empty.map_or(String::new(), |why| format!(", but {why}"))
            )?;
        }
        self.unreached().try_for_each(|mechanism| writeln!(f, "{mechanism}: not reached"))?;
        self.not_covered().iter().try_for_each(|gap| writeln!(f, "not covered: {gap}"))?;
        write!(f, "bounds: {}", self.bounds())
    }
}
