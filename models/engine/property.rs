//! The types that describe properties and faults. A state space and the search engine both use
//! them.

use serde::{Deserialize, Serialize};

/// The maximum number of properties in a state space. Every property number must be below it.
pub const MOST_PROPERTIES: usize = u64::BITS as usize;

/// An upper bound on the number of kinds of fault in a space.
pub const FAULT_KINDS: usize = 16;

/// A property to check, identified by a number. The implementation of `Space` defines what each
/// number means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Property {
    number: u8,
    pub(crate) kind: PropertyKind,
}

/// The kind of a property. The kind determines how a search checks the property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PropertyKind {
    /// The property must hold in every reachable state. It is violated if
    /// [`crate::Space::violated`] or [`crate::Space::violated_ahead`] reports it for some state.
    Invariant,
    /// Every fair run without further faults eventually reaches the [`Goal`] and stays there.
    /// [`crate::Duty`] defines the fairness.
    Liveness,
    /// From every reachable state, some run without further faults reaches the [`Goal`].
    Reachability,
}

impl Property {
    /// Creates the property with this number and kind.
    ///
    /// # Panics
    ///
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

    /// Returns those `properties` that are of this kind, sorted and without duplicates.
    pub(crate) fn among(self, properties: &[Property]) -> Vec<Property> {
        let mut found = Vec::from_iter(properties.iter().copied().filter(|it| it.kind == self));
        found.sort_unstable();
        found.dedup();
        found
    }
}

/// The set of properties that are false in a state. Bit `n` stands for the property with the number
/// `n`.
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

/// Whether a state meets the goal, such as "all replicas agree". Each state space defines one goal,
/// which all its liveness and reachability properties use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// Not a goal state.
    Missed,
    /// The state meets the goal trivially, because nothing has happened yet. For verdicts this is
    /// the same as `Met`, but the statistics count it separately.
    Vacuous,
    /// A goal state.
    Met,
}

/// The number of faults of each kind in a run. The implementation of `Space` defines which kind of
/// fault each index stands for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spent(pub [u8; FAULT_KINDS]);

impl Spent {
    pub(crate) fn is_within(self, other: Spent) -> bool {
        self.0.iter().zip(other.0).all(|(mine, other)| *mine <= other)
    }
}
