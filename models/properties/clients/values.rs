//! The values of a key in one state of the linearizability search.

use super::Name;
use alloc::vec::Vec;
use core::cmp::Ordering;
use im::OrdSet;

/// A persistent set, so that a copy with one more element takes logarithmic time and memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Values(pub(super) OrdSet<Name>);

impl Values {
    /// Whether these are exactly the values `sorted`.
    pub(super) fn are(&self, sorted: &[Name]) -> bool {
        self.0.len() == sorted.len() && self.0.iter().eq(sorted)
    }

    pub(super) fn first(&self) -> Option<&Name> {
        self.0.get_min()
    }

    pub(super) fn to_vec(&self) -> Vec<Name> {
        self.0.iter().cloned().collect()
    }
}

impl From<Option<Name>> for Values {
    fn from(value: Option<Name>) -> Values {
        Values(value.into_iter().collect())
    }
}

/// Compares the sizes first, which tells most sets apart without reading their elements.
impl Ord for Values {
    fn cmp(&self, other: &Values) -> Ordering {
        self.0.len().cmp(&other.0.len()).then_with(|| self.0.cmp(&other.0))
    }
}

impl PartialOrd for Values {
    fn partial_cmp(&self, other: &Values) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
