//! Functions that erase parts of a node's open requests. The model checker's abstraction uses them
//! to merge states that behave alike. No real node calls them.

use super::{Origin, Pending};
use crate::ids::RequestId;
use crate::node::Node;

/// Whether `node` has a put that another node has forwarded to it, and that is already answered. If
/// so, [`forget_spent_origins`] would change `node`.
pub fn has_spent_origin(node: &Node) -> bool {
    let mut open = node.requests.open.scan().values();
    open.any(
        |it| matches!(it, Pending::Put(put) if put.is_answered && put.origin != Origin::Client),
    )
}

/// Erases which node has forwarded each answered put, as if the client had sent the put directly.
/// This changes no behaviour, because the origin is only needed to send the answer. A real node
/// keeps the origin, because the state hashes in traces and journals of earlier releases include
/// it.
pub fn forget_spent_origins(node: &mut Node) {
    for pending in node.requests.open.scan_mut() {
        if let Pending::Put(put) = pending
            && put.is_answered
        {
            put.origin = Origin::Client;
        }
    }
}

/// Removes the open request `id` from `node`, without sending an answer or cancelling a timer.
pub fn forget_request(node: &mut Node, id: RequestId) {
    node.requests.open.remove(id);
}
