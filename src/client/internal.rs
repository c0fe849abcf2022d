//! For Dynamo's other crates. Nothing here is offered to users.

use crate::{Client, distinct};
use std::net::SocketAddr;

/// Replaces the nodes that the client was given, and prefers the first. With none, all requests fail.
pub fn set_nodes(client: &mut Client, nodes: &[SocketAddr]) {
    client.nodes = distinct(nodes);
    client.preferred = nodes.first().copied().unwrap_or(client.preferred);
}

/// Chooses one of the addresses that a host name resolves to. Prefers the `known` address if it is
/// still among them, because name servers change the order of their answers.
pub fn choose_address(known: Option<SocketAddr>, found: &[SocketAddr]) -> Option<SocketAddr> {
    let first = found.iter().find(|address| address.is_ipv4()).or(found.first());
    known.filter(|known| found.contains(known)).or(first.copied())
}
