//! The two hash tables in which the refinement check looks up each fact. The model checker checks
//! every new step of a node, so a short search spends much of its time on these look-ups.
//!
//! The hashes are weak but cheap. Both tables compare whole keys, and nothing iterates over them.

use crate::ivy::{Arguments, Element, Model, SymbolId};
use hashbrown::HashTable;

/// The symbols of a model, by name.
pub(super) struct Symbols(HashTable<(&'static str, SymbolId)>);

impl Symbols {
    pub(super) fn of(model: &'static Model) -> Symbols {
        let mut table = HashTable::new();
        for (id, symbol) in model.symbols.iter().enumerate() {
            let name = symbol.name.as_str();
            table.insert_unique(hash_of_name(name), (name, id), |(other, _)| hash_of_name(other));
        }
        Symbols(table)
    }

    pub(super) fn find(&self, name: &str) -> Option<SymbolId> {
        let (_, id) = self.0.find(hash_of_name(name), |(other, _)| *other == name)?;
        Some(*id)
    }
}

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

/// Hashes the length of `name`, and its first and its last byte. Few symbols agree in all three.
fn hash_of_name(name: &str) -> u64 {
    let byte = |byte: Option<&u8>| u64::from(byte.copied().unwrap_or(0));
    let bytes = name.as_bytes();
    scrambled((bytes.len() as u64) << 16 | byte(bytes.first()) << 8 | byte(bytes.last()))
}

fn hash_of_term((symbol, arguments): &Term) -> u64 {
    let mut packed = *symbol as u64;
    for argument in arguments {
        packed = packed.rotate_left(10) ^ u64::from(*argument);
    }
    scrambled(packed)
}

/// Makes the high and the low bits of the result depend on all of `number`. A `HashTable` chooses a
/// slot by the low bits of a hash, and compares the high bits before it compares keys.
fn scrambled(number: u64) -> u64 {
    let product = u128::from(number) * 0x9e37_79b9_7f4a_7c15;
    (product >> 64) as u64 ^ product as u64
}
