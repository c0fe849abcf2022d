//! For Dynamo's other crates. Nothing here is offered to users.

use crate::{Client, distinct};
use std::net::SocketAddr;

/// Replaces the nodes that the client was given, and prefers the first. With none, all requests fail.
pub fn set_nodes(client: &mut Client, nodes: &[SocketAddr]) {
    client.nodes = distinct(nodes);
    client.preferred = nodes.first().copied().unwrap_or(client.preferred);
}
