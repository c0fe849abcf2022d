//! Prunes the linearizability search for a counter that only grows.

use super::super::counter::number;
use super::{Action, Order};

impl Order {
    /// Whether the counter already exceeds the result of a pending read, and can never decrease
    /// because no add is negative. If so, the order of operations that the search is trying cannot
    /// explain that read.
    pub(super) fn has_passed_a_read(&self) -> bool {
        if !self.adds_numbers || self.subtracts {
            return false;
        }
        let sum = number(&self.configuration.values.to_vec()).unwrap_or(i64::MIN);
        let mut open = self.reads.iter().filter(|id| !self.configuration.done.contains(*id));
        open.any(|id| match &self.operations[id].action {
            Some(Action::Read(values)) => number(values).is_ok_and(|read| read < sum),
            _ => false,
        })
    }
}
