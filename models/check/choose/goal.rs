//! The goals of a check, such as a property to refute or a mechanism to reach.

use crate::cluster_model::Class;
use crate::scenario::{Mechanism, Property, Scenario, Sought};
use crate::search::Marks;

/// The loop finds a run for each goal, or shows that there is none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    Violation(Property),
    Outcome(Sought),
    /// A violation that matters only to the lines of `[outcomes]`.
    Lemma(Property),
    /// One run that uses all these mechanisms.
    Example(Marks),
    /// A state that violates a user's invariant, or that meets a user's wanted condition. For liveness, a
    /// fair run that never meets the condition.
    #[cfg_attr(not(feature = "stateright"), allow(dead_code))]
    Own {
        name: &'static str,
        is_wanted: bool,
        is_liveness: bool,
    },
}

impl Goal {
    /// The flag that the model sets in a state that meets this goal. The released types of the model
    /// have no flag for an outcome, see [`Scenario::seeking`].
    pub(crate) fn flag(self) -> Property {
        match self {
            Goal::Violation(property) | Goal::Lemma(property) => property,
            Goal::Outcome(_) => Property::Linearizable,
            Goal::Own { .. } | Goal::Example(_) => unreachable!("the model has no flag for it"),
        }
    }

    pub(crate) fn class(self) -> Class {
        if let Goal::Violation(property) = self { Class::of(property) } else { Class::Safety }
    }

    pub(crate) fn has_flag(self) -> bool {
        matches!(self, Goal::Violation(_) | Goal::Outcome(_) | Goal::Lemma(_))
    }

    /// Whether the model's flag alone shows that a state meets this goal.
    pub(crate) fn is_flagged_safety(self) -> bool {
        self.has_flag() && self.class() == Class::Safety
    }

    pub(crate) fn name(self, scenario: &Scenario) -> &'static str {
        match self {
            Goal::Violation(property) | Goal::Lemma(property) => property.name(),
            Goal::Outcome(Sought::Line(index)) => &scenario.outcomes()[index].name,
            Goal::Outcome(_) => "another outcome",
            Goal::Example(marks) => mechanisms(marks).first().map_or("a run", |it| it.name()),
            Goal::Own { name, .. } => name,
        }
    }
}

pub(crate) fn marks(mechanisms: &[Mechanism]) -> Marks {
    Marks(mechanisms.iter().fold(0, |all, it| all | 1 << *it as u32))
}

pub(crate) fn mechanisms(marks: Marks) -> Vec<Mechanism> {
    Mechanism::ALL.iter().copied().filter(|it| marks.has(*it as u32)).collect()
}
