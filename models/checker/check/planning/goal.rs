//! The goals of a check, such as a property to refute or a mechanism to reach. The file also
//! converts between a list of mechanisms and the search engine's coverage bits.

use crate::check::Status;
use crate::cluster_model::Class;
use crate::scenario::OPEN;
use crate::scenario::{Mechanism, Property, Scenario, Sought};
use crate::search::Marks;

/// Something for which the check seeks a run (a sequence of steps of the model). The check either
/// finds such a run, or shows that none exists, or stays inconclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    /// A state that violates this property.
    Violation(Property),
    /// A state in which the clients have got the answers of an outcome.
    Outcome(Sought),
    /// A violation of a helper property (a *lemma*) that the user has not asked for. If no run
    /// violates the property, it follows that some line of `[outcomes]` can never happen.
    Lemma(Property),
    /// One run that uses all these protocol mechanisms. The set has one bit for each mechanism.
    Example(Marks),
    /// A goal of the property `name`, which a user has written in Rust. It is a state that violates
    /// an invariant, or with `is_wanted` a state that meets a wanted condition. With `is_liveness`,
    /// it is a fair run that never meets the condition.
    #[cfg_attr(not(feature = "stateright"), allow(dead_code))]
    User { name: &'static str, is_wanted: bool, is_liveness: bool },
}

impl Goal {
    /// Returns the goal's *flag*: the property that the model notes as violated in a state that
    /// meets this goal.
    ///
    /// Panics for a user's property and for an example, which the cluster model does not evaluate.
    pub(crate) fn flag(self) -> Property {
        match self {
            Goal::Violation(property) | Goal::Lemma(property) => property,
            Goal::Outcome(_) => Property::NotTheOutcome,
            Goal::User { .. } | Goal::Example(_) => unreachable!("the model has no flag for it"),
        }
    }

    /// Whether the goal is about safety, convergence or availability. These need different
    /// searches.
    pub(crate) fn class(self) -> Class {
        match self {
            Goal::Violation(property) => Class::of(property),
            Goal::Outcome(_) | Goal::Lemma(_) | Goal::Example(_) | Goal::User { .. } => {
                Class::Safety
            }
        }
    }

    /// Whether the cluster model itself evaluates this goal, so that [`Goal::flag`] may be called.
    pub(crate) fn has_flag(self) -> bool {
        matches!(self, Goal::Violation(_) | Goal::Outcome(_) | Goal::Lemma(_))
    }

    /// Whether the cluster model itself evaluates this goal, and one state is enough to see that
    /// the goal is met. Convergence and availability also need a look at the states that follow.
    pub(crate) fn is_flagged_safety(self) -> bool {
        self.has_flag() && self.class() == Class::Safety
    }

    /// Whether a run that meets this goal is an example, and not a counterexample.
    pub(crate) fn wants_run(self) -> bool {
        matches!(self, Goal::Outcome(_) | Goal::Example(_) | Goal::User { is_wanted: true, .. })
    }

    /// Returns the status of this goal once it is decided. `has_run` is true if some run meets the
    /// goal, and false if the check has shown that none does.
    pub(crate) fn status(self, has_run: bool) -> Status {
        match (self.wants_run(), has_run) {
            (true, true) => Status::Reached,
            (true, false) => Status::Unreachable,
            (false, true) => Status::Refuted,
            (false, false) => Status::Holds,
        }
    }

    /// Returns the word that a report prints if this goal has `status`.
    pub(crate) fn word(self, status: Status) -> &'static str {
        match (self, status) {
            (Goal::Outcome(_), Status::Reached) => "possible",
            (Goal::Outcome(_), Status::Unreachable) => "never",
            _ => status.name(),
        }
    }

    /// Returns the verdict that `scenario` expects on this goal, or `None` if it accepts both.
    pub(crate) fn expected(self, scenario: &Scenario) -> Option<Status> {
        match self {
            Goal::Violation(property) | Goal::Lemma(property) => {
                // A property that the scenario does not list is one of the checker's own assumptions
                // about the protocol code, and so should hold.
                if scenario.expect.iter().all(|(listed, _)| *listed != property) {
                    return Some(Status::Holds);
                }
                scenario.expectation(property).map(Status::from)
            }
            Goal::Outcome(Sought::Line(index)) => {
                let line = &scenario.outcomes[index];
                (line.expected() != OPEN).then(|| self.status(line.is_possible))
            }
            Goal::Outcome(_) => None,
            Goal::Example(_) | Goal::User { .. } => Some(self.status(self.wants_run())),
        }
    }

    /// Returns the goal's name in reports. An example is named after its first mechanism.
    pub(crate) fn name(self, scenario: &Scenario) -> &str {
        match self {
            Goal::Violation(property) | Goal::Lemma(property) => property.name(),
            Goal::Outcome(Sought::Line(index)) => &scenario.outcomes[index].name,
            // The goal is any outcome that `[outcomes]` does not list.
            Goal::Outcome(_) => "another outcome",
            Goal::Example(wanted) => {
                mechanisms(wanted).first().map_or("a run", |mechanism| mechanism.name())
            }
            Goal::User { name, .. } => name,
        }
    }
}

/// Converts protocol mechanisms to the search engine's coverage bits. Each mechanism has one bit,
/// whose index is its position in the enum `Mechanism`.
pub(crate) fn marks(mechanisms: &[Mechanism]) -> Marks {
    let mut bits = Marks::default();
    for &mechanism in mechanisms {
        bits.add(mechanism as u32);
    }
    bits
}

/// Returns the protocol mechanisms whose coverage bit is set in `bits`.
pub(crate) fn mechanisms(bits: Marks) -> Vec<Mechanism> {
    Mechanism::ALL.iter().copied().filter(|&mechanism| bits.has(mechanism as u32)).collect()
}
