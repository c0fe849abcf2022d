//! The hash table in which the refinement check looks up each fact. The model checker checks every
//! new step of a node, so a short search spends much of its time on these look-ups.

use crate::ivy::{Arguments, Element, SymbolId};
use foldhash::{HashMap, HashMapExt as _};

/// The values of a model's relations and functions. A value that was never set is 0. For a relation,
/// 0 is false. For a function, 0 is the first element of its result type.
pub(super) struct Values(HashMap<(SymbolId, Arguments), Element>);

impl Values {
    pub(super) fn with_capacity(capacity: usize) -> Values {
        Values(HashMap::with_capacity(capacity))
    }

    pub(super) fn get(&self, symbol: SymbolId, arguments: Arguments) -> Element {
        self.0.get(&(symbol, arguments)).copied().unwrap_or(0)
    }

    pub(super) fn set(&mut self, symbol: SymbolId, arguments: Arguments, value: Element) {
        if value == 0 {
            self.0.remove(&(symbol, arguments));
        } else {
            self.0.insert((symbol, arguments), value);
        }
    }
}
