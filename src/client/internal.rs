//! For Dynamo's other crates. Nothing here is offered to users.

pub use crate::book::{Addresses, Answers, Book, Identity, STRAGGLERS, ask, ask_until, unwanted};
pub use crate::names::{Host, LOOK_UP_EVERY, Names, Unresolved, is_local, own_address};
pub use crate::routing::SharedTable;
pub use crate::system::{SimulatedSystem, SimulationGuard, simulate};
pub use crate::wire::batches::BatchSocket;
pub use dynamo_shell::internal::Horizons;

use crate::system;
use crate::wire::scan::{Copies, Page, Scan, Span};
use crate::{Bulk, Client, Secrets, distinct};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::LayoutHash;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Replaces the nodes that the client was given, and prefers the first. With none, all requests fail.
pub fn set_nodes(client: &mut Client, nodes: &[SocketAddr]) {
    client.nodes = distinct(nodes);
    client.preferred = nodes.first().copied().unwrap_or(client.preferred);
}

/// Tells the client that `nodes` have just answered, so that it gives them its whole timeout.
pub fn set_alive(client: &mut Client, nodes: &[SocketAddr]) {
    nodes.iter().for_each(|node| client.heard(*node, system::now()));
}

/// Ends every wait of the client at `deadline`, until the next call.
pub fn set_deadline(client: &mut Client, deadline: Option<Instant>) {
    client.deadline = deadline;
}

/// The cluster that the client talks to; `None` until it has met one.
pub fn cluster(client: &Client) -> Option<LayoutHash> {
    client.caller.cluster()
}

/// Sets the client's cluster. The client then follows no other one by itself.
pub fn set_cluster(client: &mut Client, cluster: Option<LayoutHash>) {
    client.members = None;
    if client.caller.cluster() != cluster
        && let Some(routing) = &mut client.routing
    {
        routing.forget();
    }
    client.caller.keep_to(cluster);
}

/// Makes the client use `table`, which must be that of its cluster, until it follows another cluster.
/// If `table` is `None`, it becomes the client's own.
pub fn share_table(client: &mut Client, table: &mut Option<SharedTable>) {
    if let Some(routing) = &mut client.routing {
        routing.share(table);
    }
}

/// Like [`Bulk::connect`], but skips the nodes that are not of `cluster`.
pub fn bulk(
    cluster: Option<LayoutHash>,
    nodes: &[SocketAddr],
    secrets: Option<&Secrets>,
    timeout: Duration,
) -> anyhow::Result<Bulk> {
    Bulk::connect_to(cluster, nodes, secrets, timeout)
}

/// Like [`Bulk::scan`], but may omit the keys that were created after the first call with these
/// `horizons`.
pub fn scan_within(
    bulk: &mut Bulk,
    span: &Span,
    horizons: &mut Horizons,
) -> anyhow::Result<Copies> {
    bulk.scan_within(span, horizons)
}

/// Sends each member its request, and returns the answers that arrive in time.
pub fn ask_pages(bulk: &mut Bulk, requests: BTreeMap<NodeId, Scan>) -> BTreeMap<NodeId, Page> {
    bulk.ask_pages(requests).unwrap_or_default()
}

/// The addresses at which `bulk` calls the members. Unlike those of the layout, they differ between a
/// restored copy and its original.
pub fn called_by(bulk: &Bulk) -> Vec<SocketAddr> {
    bulk.members().into_values().flatten().collect()
}

/// Chooses one of the addresses that a host name resolves to. Prefers the `known` address if it is
/// still among them, because name servers change the order of their answers.
pub fn choose_address(known: Option<SocketAddr>, found: &[SocketAddr]) -> Option<SocketAddr> {
    let first = found.iter().find(|address| address.is_ipv4()).or(found.first());
    known.filter(|known| found.contains(known)).or(first.copied())
}
