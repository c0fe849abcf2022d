//! Chooses the adds and removes that the linearizability search tries when the key holds a set.
//! Writes of different elements commute, so the search tries them in only one order.

use super::{Action, Effect, Id, Name, Order};
use alloc::vec::Vec;

impl Order {
    /// Returns the writes to try next, so that operation `id` can return. The most promising write
    /// comes last.
    ///
    /// Only the writes to a few elements are candidates; all other writes can be applied later. One
    /// such element is the element that `id` writes. Each pending read contributes one more: the
    /// first element on which its answer differs from the current set.
    pub(super) fn candidates_of_set(&self, id: Id) -> Vec<Id> {
        let is_open = |id: &&Id| !self.configuration.done.contains(*id);
        let acknowledged = |element: &Name| -> Vec<Id> {
            let writes = self.writes.iter().filter(is_open).copied();
            writes.filter(|write| self.element(*write) == Some(element)).collect()
        };
        let mut reads: Vec<Id> = self.reads.iter().filter(is_open).copied().collect();
        reads.sort_by_key(|read| *read == id);
        let mut next = Vec::new();
        for flip in reads.into_iter().filter_map(|read| self.first_flip(read)) {
            // If several unanswered writes have the effect `flip`, try only one of them.
            let maybes = self.maybes.get(&flip.adds().cloned()).into_iter().flatten();
            next.extend(maybes.filter(is_open).find(|maybe| self.effect(**maybe) == Some(&flip)));
            next.extend(flip.element().map(acknowledged).unwrap_or_default());
        }
        if let Some(element) = self.element(id) {
            next.extend(acknowledged(element));
            next.retain(|write| *write != id);
            next.push(id);
        }
        next
    }

    fn element(&self, write: Id) -> Option<&Name> {
        self.effect(write)?.element()
    }

    /// Compares a read's answer with the current set, and returns the add or remove that would fix
    /// their first difference.
    fn first_flip(&self, read: Id) -> Option<Effect> {
        let Some(Action::Read(wanted)) = &self.operations[&read].action else { return None };
        let (mut values, mut same) = (self.configuration.values.0.iter().peekable(), 0);
        while values.next_if(|value| wanted.get(same) == Some(value)).is_some() {
            same += 1;
        }
        let element = wanted.get(same).into_iter().chain(values.next()).min()?;
        let is_add = wanted.get(same) == Some(element);
        Some(Effect::Member { element: element.clone(), is_add })
    }
}
