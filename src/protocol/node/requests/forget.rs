//! Lets the checker's abstraction forget parts of the open requests. No real node calls this.

use super::{Origin, Pending};
use crate::ids::RequestId;
use crate::node::Node;

/// Whether [`forget_spent_origins`] would change `node`.
pub fn has_spent_origin(node: &Node) -> bool {
    let mut open = node.requests.open.values();
    open.any(
        |it| matches!(it, Pending::Put(put) if put.is_answered && put.origin != Origin::Client),
    )
}

/// Makes each answered put look as if its client had sent it to this node. Such a put never reads its
/// origin again. A real node keeps it, because it is a part of the digests in released traces and journals.
pub fn forget_spent_origins(node: &mut Node) {
    for pending in node.requests.open.values_mut() {
        if let Pending::Put(put) = pending
            && put.is_answered
        {
            put.origin = Origin::Client;
        }
    }
}

/// Drops an open request without any effect.
pub fn forget_request(node: &mut Node, id: RequestId) {
    node.requests.take(id);
}
