//! The order in which a layout change scans a node's copies: first the objects, then the hints.

use crate::ids::{Key, NodeId};
use crate::node::base::Base;
use crate::store::RecordKey;

/// Returns the names of the node's objects and hints, starting at `first` (inclusive).
pub(super) fn names<'a>(
    base: &'a Base,
    first: &RecordKey,
) -> impl Iterator<Item = RecordKey> + use<'a> {
    let hints = if let RecordKey::Object(_) = first { first_hint() } else { first.clone() };
    let objects =
        base.entries_from(first).take_while(|entry| matches!(entry.name, RecordKey::Object(_)));
    objects
        .chain(
            base.entries_from(&hints)
                .take_while(|entry| matches!(entry.name, RecordKey::Hint { .. })),
        )
        .map(|entry| entry.name)
}

/// Returns the least name that a hint can have.
pub(super) fn first_hint() -> RecordKey {
    RecordKey::Hint { home: NodeId(0), key: Key::default() }
}
