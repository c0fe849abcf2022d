//! An answered put never reads its origin again, so the checker's abstraction forgets it. A real node
//! keeps it, because it is a part of the digests in released traces and journals.

use super::{Origin, Pending};
use crate::node::Node;

/// Whether [`forget_spent_origins`] would change `node`.
pub fn has_spent_origin(node: &Node) -> bool {
    let mut open = node.requests.open.values();
    open.any(
        |it| matches!(it, Pending::Put(put) if put.is_answered && put.origin != Origin::Client),
    )
}

/// Makes each answered put look as if its client had sent it to this node.
pub fn forget_spent_origins(node: &mut Node) {
    for pending in node.requests.open.values_mut() {
        if let Pending::Put(put) = pending
            && put.is_answered
        {
            put.origin = Origin::Client;
        }
    }
}
