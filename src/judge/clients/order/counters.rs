//! Prunes the linearizability search for a counter that only grows.

use super::super::counter::number;
use super::{Action, Order};

impl Order {
    /// Whether the counter is already greater than the value that a pending read returns. If no add
    /// is negative, the counter never decreases. The order of operations being tried can then never
    /// explain that read.
    pub(super) fn has_passed_a_read(&self) -> bool {
        if !self.adds_numbers || self.subtracts {
            return false;
        }
        let sum = number(&self.configuration.values).unwrap_or(i64::MIN);
        let mut open = self.reads.iter().filter(|id| !self.configuration.done.contains(id));
        open.any(|id| match &self.operations[id].action {
            Some(Action::Read(values)) => number(values).is_ok_and(|read| read < sum),
            _ => false,
        })
    }
}
