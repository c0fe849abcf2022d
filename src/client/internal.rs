//! Items for the other crates of this project. They are not part of the public API.

pub use crate::book::{Addresses, Answers, Book, Identity, STRAGGLERS, ask, ask_until, unwanted};
pub use crate::names::{Host, LOOK_UP_EVERY, Names, Unresolved, is_local, own_address};
pub use crate::routing::SharedTable;
pub use crate::system::{SimulatedSystem, SimulationGuard, simulate};
pub use crate::wire::batches::BatchSocket;
pub use dynamo_transport::inquiry::Horizons;

use crate::system;
use crate::{Bulk, Client, Secrets, distinct};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::LayoutHash;
use dynamo_transport::scan::{Copies, Page, Scan, Span};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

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

/// Like [`Bulk::connect`], but skips the nodes that do not belong to `cluster`.
pub fn bulk(
    cluster: Option<LayoutHash>,
    nodes: &[SocketAddr],
    secrets: Option<&Secrets>,
    timeout: Duration,
) -> anyhow::Result<Bulk> {
    Bulk::connect_to(cluster, nodes, secrets, timeout)
}

/// Like [`Bulk::scan`], for a scan that takes several calls. `horizons` remembers how far each
/// node's data reached when the scan began. Keys that were created after the first call with these
/// `horizons` may be omitted.
pub fn scan_within(
    bulk: &mut Bulk,
    span: &Span,
    horizons: &mut Horizons,
) -> anyhow::Result<Copies> {
    bulk.scan_within(span, horizons)
}

/// Sends each member in `requests` its scan request, and returns the pages that arrive in time.
pub fn ask_pages(bulk: &mut Bulk, requests: BTreeMap<NodeId, Scan>) -> BTreeMap<NodeId, Page> {
    bulk.ask_pages(requests).unwrap_or_default()
}

/// Tells `nodes` that the cluster has just been seen whole, and ignores a failure.
pub fn report_whole(bulk: &mut Bulk, nodes: &[NodeId]) {
    _ = bulk.report_whole(nodes);
}

/// Returns the addresses at which `bulk` contacts the members. They distinguish a cluster that was
/// restored from a backup from its original, whereas the addresses in the layout are the same in
/// both.
pub fn called_by(bulk: &Bulk) -> Vec<SocketAddr> {
    bulk.members().into_values().flatten().collect()
}

/// Chooses one of the addresses that a host name resolves to. Prefers the `known` address if it is
/// still among them, because name servers change the order of their answers.
pub fn choose_address(known: Option<SocketAddr>, found: &[SocketAddr]) -> Option<SocketAddr> {
    let first = found.iter().find(|address| address.is_ipv4()).or(found.first());
    known.filter(|known| found.contains(known)).or(first.copied())
}
