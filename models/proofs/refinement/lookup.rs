//! The hash table in which the refinement check looks up each fact. The model checker checks every
//! new step of a node, so a short search spends much of its time on these look-ups.

use crate::ivy::hashes::scrambled;
use crate::ivy::{Arguments, Element, SymbolId};
use hashbrown::HashTable;

/// A symbol with its arguments.
type Term = (SymbolId, Arguments);

/// The values of a model's relations and functions. A value that was never set is 0. For a relation,
/// 0 is false. For a function, 0 is the first element of its result type.
pub(super) struct Values(HashTable<(Term, Element)>);

impl Values {
    pub(super) fn with_capacity(capacity: usize) -> Values {
        Values(HashTable::with_capacity(capacity))
    }

    pub(super) fn get(&self, symbol: SymbolId, arguments: Arguments) -> Element {
        let term = (symbol, arguments);
        self.0.find(hash_of_term(&term), |(other, _)| *other == term).map_or(0, |(_, value)| *value)
    }

    pub(super) fn set(&mut self, symbol: SymbolId, arguments: Arguments, value: Element) {
        let term = (symbol, arguments);
        let hash = hash_of_term(&term);
        if let Some((_, stored)) = self.0.find_mut(hash, |(other, _)| *other == term) {
            *stored = value;
        } else if value != 0 {
            self.0.insert_unique(hash, (term, value), |(other, _)| hash_of_term(other));
        }
    }
}

fn hash_of_term((symbol, arguments): &Term) -> u64 {
    let mut packed = *symbol as u64;
    for argument in arguments {
        packed = packed.rotate_left(10) ^ u64::from(*argument);
    }
    scrambled(packed)
}
