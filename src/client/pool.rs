//! Lets a program with a pool of clients, such as the Redis gateway, steer each [`Client`] with what
//! the whole pool knows about the nodes.

pub use crate::routing::SharedTable;
pub use dynamo_transport::inquiry::Horizons;

use crate::system;
use crate::{Client, distinct};
use dynamo_protocol::membership::LayoutHash;
use std::net::SocketAddr;
use std::time::Instant;

/// Replaces the client's list of given nodes, and makes the first one the preferred node. If
/// `nodes` is empty, all requests fail.
pub fn set_nodes(client: &mut Client, nodes: &[SocketAddr]) {
    client.nodes = distinct(nodes);
    client.preferred = nodes.first().copied().unwrap_or(client.preferred);
}

/// Tells the client that `nodes` have just answered. It then waits the full request timeout for
/// them, instead of the short ping timeout that applies to nodes that have never answered.
pub fn set_alive(client: &mut Client, nodes: &[SocketAddr]) {
    nodes.iter().for_each(|node| client.heard(*node, system::now()));
}

/// Sets a time at which the client stops waiting for nodes, even if its timeout has not expired.
/// The deadline applies to all later requests, until this function is called again.
pub fn set_deadline(client: &mut Client, deadline: Option<Instant>) {
    client.deadline = deadline;
}

/// Returns the id of the cluster that the client is bound to; `None` until it is bound to one.
pub fn cluster(client: &Client) -> Option<LayoutHash> {
    client.caller.cluster()
}

/// Binds the client to `cluster`, and turns off its automatic switch to another cluster.
pub fn set_cluster(client: &mut Client, cluster: Option<LayoutHash>) {
    client.members = None;
    if client.caller.cluster() != cluster
        && let Some(routing) = &mut client.routing
    {
        routing.forget();
    }
    client.caller.keep_to(cluster);
}

/// Makes the client use the shared routing table `table`, until the client switches to another
/// cluster. The table must describe the client's cluster. If `table` is `None`, it is set to the
/// client's own table, so that other clients can share that.
pub fn share_table(client: &mut Client, table: &mut Option<SharedTable>) {
    if let Some(routing) = &mut client.routing {
        routing.share(table);
    }
}
