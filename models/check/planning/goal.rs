//! The goals of a check, such as a property to refute or a mechanism to reach.

use crate::cluster_model::Class;
use crate::scenario::{Mechanism, Property, Scenario, Sought};
use crate::search::Marks;

/// Something for which the check seeks a run. The check either finds such a run, or shows that none
/// exists, or stays inconclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    /// A state that violates this property.
    Violation(Property),
    /// A state in which the clients have got the answers of an outcome.
    Outcome(Sought),
    /// A violation of a property that the user has not asked for. If there is none, some line of
    /// `[outcomes]` can never happen.
    Lemma(Property),
    /// One run that uses all these mechanisms.
    Example(Marks),
    /// A state that violates a user's invariant, or that meets a user's wanted condition. For liveness, a
    /// fair run that never meets the condition.
    #[cfg_attr(not(feature = "stateright"), allow(dead_code))]
    User { name: &'static str, is_wanted: bool, is_liveness: bool },
}

impl Goal {
    /// Returns the property that the model marks as violated in a state that meets this goal. The
    /// released types of the model have no such flag for an outcome, so it borrows that of
    /// `linearizable` (see [`Scenario::seeking`]).
    pub(crate) fn flag(self) -> Property {
        match self {
            Goal::Violation(property) | Goal::Lemma(property) => property,
            Goal::Outcome(_) => Property::Linearizable,
            Goal::User { .. } | Goal::Example(_) => unreachable!("the model has no flag for it"),
        }
    }

    /// Whether the goal is about safety, convergence or availability. These need different
    /// searches.
    pub(crate) fn class(self) -> Class {
        if let Goal::Violation(property) = self { Class::of(property) } else { Class::Safety }
    }

    /// Whether the cluster model itself evaluates this goal, so that [`Goal::flag`] may be called.
    pub(crate) fn has_flag(self) -> bool {
        matches!(self, Goal::Violation(_) | Goal::Outcome(_) | Goal::Lemma(_))
    }

    /// Whether one state is enough to see that this goal is met, by the model's flag. Convergence
    /// and availability also need a look at the states that follow.
    pub(crate) fn is_flagged_safety(self) -> bool {
        self.has_flag() && self.class() == Class::Safety
    }

    pub(crate) fn name(self, scenario: &Scenario) -> &'static str {
        match self {
            Goal::Violation(property) | Goal::Lemma(property) => property.name(),
            Goal::Outcome(Sought::Line(index)) => &scenario.outcomes()[index].name,
            Goal::Outcome(_) => "another outcome",
            Goal::Example(marks) => mechanisms(marks).first().map_or("a run", |it| it.name()),
            Goal::User { name, .. } => name,
        }
    }
}

/// Converts mechanisms to the engine's coverage flags, which have one bit for each.
pub(crate) fn marks(mechanisms: &[Mechanism]) -> Marks {
    Marks(mechanisms.iter().fold(0, |all, it| all | 1 << *it as u32))
}

/// Converts the engine's coverage flags to mechanisms.
pub(crate) fn mechanisms(marks: Marks) -> Vec<Mechanism> {
    Mechanism::ALL.iter().copied().filter(|it| marks.has(*it as u32)).collect()
}
