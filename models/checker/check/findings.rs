//! [`Finding`], the result for one goal. Built-in properties, outcomes, a user's properties and the
//! conditions of an application all give this one type.

use super::conclusions::combined::Condition;
use super::planning::goal::Goal;
use super::space::SearchSpace;
use super::{Cleared, Method, Outcome, Variation};
use crate::cluster_model::Action;
use crate::cluster_model::numbers::counted;
use crate::scenario::{ClientOutcome, Expectation, OutcomeClaim, Property, Scenario, Sought};
use crate::trace::Trace;
use std::fmt;
use std::sync::Arc;

/// The result of a check for one goal. A goal is either a property, which should hold in every run,
/// or a condition that some run should reach, such as a line of `[outcomes]`.
#[derive(Clone)]
pub struct Finding {
    /// The name of the property or goal, such as `no-lost-write`.
    pub name: String,
    /// The verdict.
    pub status: Status,
    /// The counterexample of a refuted property, or the run that reaches a goal.
    pub trace: Option<Trace>,
    pub(crate) goal: Goal,
    pub(crate) space: Arc<SearchSpace>,
    pub(crate) expected: Option<Status>,
    pub(crate) method: Option<Method>,
    pub(crate) cleared: Vec<Cleared>,
    /// For an inconclusive verdict, a clause on the searched runs, in case `cleared` has no result.
    pub(crate) weak_result: Option<String>,
    /// The bound on delays up to which no run meets the goal in any placement of the keys, even if
    /// nodes miss heartbeats.
    pub(crate) heartbeats: Option<u8>,
    /// Whether no run meets the goal even if nodes miss heartbeats, with any number of delays.
    pub(crate) covers_heartbeats: bool,
    pub(crate) lemma: Option<Property>,
    /// The searches that have shown that no run meets the goal. Each entry has the index of the
    /// search within the check, and the number of states that it visited.
    pub(crate) deciding: Vec<(usize, u64)>,
    /// The changes to the scenario, such as skewed clocks, with which `trace` was found. If the
    /// verdict is inconclusive, these are the changes whose search a limit has stopped.
    pub(crate) variations: Vec<Variation>,
    /// The limit that has stopped the search with `variations`.
    pub(crate) limit: Option<&'static str>,
    /// The changes to the scenario, such as skewed clocks, under which a further search has shown
    /// that still no run meets the goal.
    pub(crate) covered: Vec<Variation>,
    /// For an outcome that never happens: answers that do happen, and differ from the outcome only
    /// by further siblings.
    pub(crate) larger: Option<ClientOutcome>,
    /// Set if the goal is a condition on a user's own client code (an `Application`).
    pub(crate) condition: Option<Arc<Condition>>,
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

impl Finding {
    /// Builds a finding without any data from searches. The expected verdict is the default one:
    /// `Holds` for a property, and `Reached` for any other goal.
    pub(crate) fn new(
        goal: Goal,
        space: &Arc<SearchSpace>,
        status: Status,
        trace: Option<Trace>,
    ) -> Finding {
        Finding {
            name: goal.name(space.scenario()).into(),
            status,
            trace,
            goal,
            space: Arc::clone(space),
            expected: Some(if goal.wants_run() { Status::Reached } else { Status::Holds }),
            method: None,
            cleared: Vec::new(),
            weak_result: None,
            heartbeats: None,
            covers_heartbeats: false,
            lemma: None,
            deciding: Vec::new(),
            variations: Vec::new(),
            limit: None,
            covered: Vec::new(),
            larger: None,
            condition: None,
        }
    }

    /// The built-in property, if this finding is about one.
    pub fn property(&self) -> Option<Property> {
        if let Goal::Violation(property) = self.goal { Some(property) } else { None }
    }

    /// The line of `[outcomes]`, if this finding is about one.
    pub fn line(&self) -> Option<&OutcomeClaim> {
        let Goal::Outcome(Sought::Line(index)) = self.goal else { return None };
        Some(&self.space.scenario().outcomes[index])
    }

    /// The scenario in which the goal was sought. For an outcome, it asks for that outcome only.
    pub fn scenario(&self) -> &Scenario {
        self.space.scenario()
    }

    /// The verdict in one word, as in JSON: `holds`, `refuted`, `possible`, `never` and so on.
    pub fn word(&self) -> &'static str {
        self.goal.word(self.status)
    }

    /// The verdict that is expected, or `None` if the scenario accepts both.
    pub fn expected(&self) -> Option<Status> {
        self.expected
    }

    /// Whether the verdict is the expected one.
    pub fn outcome(&self) -> Outcome {
        self.status.compared_with(self.expected)
    }

    /// The search that gave the verdict, or `None` if it is inconclusive.
    pub fn method(&self) -> Option<Method> {
        self.method
    }

    /// The actions of the trace that follow the scenario's setup.
    pub fn actions(&self) -> Option<Vec<Action>> {
        let trace = self.trace.as_ref()?;
        let steps = trace.steps.iter().skip(trace.model.setup().len());
        Some(steps.map(|step| step.action.clone()).collect())
    }

    /// Returns how far each placement (each assignment of the keys to nodes) was searched. The list
    /// is empty unless the verdict is inconclusive, or applies only within a bound on delays.
    pub fn cleared(&self) -> &[Cleared] {
        &self.cleared
    }

    /// If an outcome never happens because some property holds, returns that property (the lemma).
    pub fn lemma(&self) -> Option<Property> {
        self.lemma
    }
}

impl Status {
    /// Whether the check has shown that no run violates the property, or that none reaches the
    /// goal.
    pub fn has_no_run(self) -> bool {
        matches!(self, Status::Holds | Status::Unreachable)
    }

    /// Returns the word that a report prints for this verdict.
    pub fn name(self) -> &'static str {
        match self {
            Status::Holds => "holds",
            Status::Refuted => "refuted",
            Status::Reached => "reached",
            Status::Unreachable => "unreachable",
            Status::Inconclusive => "inconclusive",
        }
    }

    /// Compares this verdict with the `expected` one. An inconclusive verdict stays so, even if
    /// none is expected.
    pub fn compared_with(self, expected: Option<Status>) -> Outcome {
        if self == Status::Inconclusive {
            Outcome::Inconclusive
        } else if expected.is_none_or(|expected| expected == self) {
            Outcome::AsExpected
        } else {
            Outcome::Different
        }
    }
}

impl From<Expectation> for Status {
    fn from(expectation: Expectation) -> Status {
        match expectation {
            Expectation::Holds => Status::Holds,
            Expectation::Refuted => Status::Refuted,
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
