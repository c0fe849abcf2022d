//! The terms in which a space and a search speak of properties and faults.

use serde::{Deserialize, Serialize};

/// Properties have numbers below this one.
pub const MOST_PROPERTIES: usize = u64::BITS as usize;

/// An upper bound on the number of kinds of fault in a space.
pub const FAULT_KINDS: usize = 16;

/// A property of a space. The space says what its number means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Property {
    number: u8,
    pub(crate) kind: PropertyKind,
}

/// How a search decides a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PropertyKind {
    /// No reachable state has it among [`crate::Space::violated`] or
    /// [`crate::Space::violated_ahead`].
    Invariant,
    /// Every fair run without further faults stays at the [`Goal`] from some state on.
    /// [`crate::Duty`] defines the fairness.
    Liveness,
    /// From every reachable state, some run without further faults reaches the [`Goal`].
    Reachability,
}

impl Property {
    /// # Panics
    /// If `number` is not below [`MOST_PROPERTIES`].
    #[inline]
    pub const fn new(number: u8, kind: PropertyKind) -> Property {
        assert!((number as usize) < MOST_PROPERTIES, "the number of a property is below 64");
        Property { number, kind }
    }

    /// The invariant with this number. Panics like [`Property::new`].
    pub const fn invariant(number: u8) -> Property {
        Property::new(number, PropertyKind::Invariant)
    }

    /// The number that identifies this property in its space.
    #[inline]
    pub const fn number(self) -> u8 {
        self.number
    }
}

impl PropertyKind {
    pub(crate) fn is_among(self, properties: &[Property]) -> bool {
        properties.iter().any(|property| property.kind == self)
    }

    /// The properties of this kind, each once.
    pub(crate) fn among(self, properties: &[Property]) -> Vec<Property> {
        let mut found = Vec::from_iter(properties.iter().copied().filter(|it| it.kind == self));
        found.sort_unstable();
        found.dedup();
        found
    }
}

/// The properties that are false at a state: one bit for each number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Violated(pub u64);

impl Violated {
    /// Whether the set contains `property`.
    #[inline]
    pub fn has(self, property: Property) -> bool {
        self.0 >> property.number & 1 == 1
    }

    /// The union of both sets.
    #[inline]
    #[must_use]
    pub fn with(self, other: Violated) -> Violated {
        Violated(self.0 | other.0)
    }
}

impl FromIterator<Property> for Violated {
    fn from_iter<I: IntoIterator<Item = Property>>(properties: I) -> Violated {
        Violated(properties.into_iter().fold(0, |set, property| set | 1 << property.number))
    }
}

/// Whether a state is at the goal of liveness and reachability. A space has one goal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// Not a goal state.
    Missed,
    /// At the goal, but only because nothing has happened yet that could miss it. Only the counts
    /// differ from `Met`.
    Vacuous,
    /// A goal state.
    Met,
}

/// How often a run has had each kind of fault. The space says what each place means.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spent(pub [u8; FAULT_KINDS]);

impl Spent {
    pub(crate) fn is_within(self, other: Spent) -> bool {
        self.0.iter().zip(other.0).all(|(mine, other)| *mine <= other)
    }
}
