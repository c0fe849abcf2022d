//! The getters and setters that a driver uses on a server. The event loop's steps are in `mod.rs`.

use super::Server;
use super::status::Health;
use crate::metrics::Metrics;
use dynamo_protocol::door::Ambient;
use dynamo_protocol::ids::NodeId;
use dynamo_transport::counters::Counters;
use dynamo_transport::status::{Digests, Status};
use std::net::SocketAddr;

impl Server {
    /// Whether some writes may be on fewer than W nodes, because a disk was lost. The driver keeps
    /// this flag across restarts.
    pub fn has_lost_disk(&self) -> bool {
        self.base.has_lost_disk
    }

    pub fn counters(&self) -> &Counters {
        &self.base.endpoint.counters
    }

    pub fn counters_mut(&mut self) -> &mut Counters {
        &mut self.base.endpoint.counters
    }

    /// Makes the counters include the bytes that this node sends, by the kind of message.
    pub fn count_bytes(&mut self) {
        self.base.endpoint.counts_bytes = true;
    }

    pub fn inputs(&self) -> u64 {
        self.base.observed.inputs
    }

    /// Whether a frame of several datagrams is being sent.
    pub fn is_sending(&self) -> bool {
        self.base.endpoint.is_sending()
    }

    /// Returns whether the socket may send the last datagram from [`Server::next_datagram`] in one
    /// batch with other datagrams.
    pub fn last_batching(&self) -> dynamo_transport::batching::Batching {
        self.base.endpoint.batching
    }

    /// Whether the node must stop before it commits or sends anything more. This is so if its disk
    /// is an old backup and the cluster removes tombstones (`reap = "on"`). If the node continued,
    /// the backup could bring deleted values back.
    pub fn must_stop(&self) -> bool {
        self.base.observed.old_disks > 0 && self.base.config.settings().reap
    }

    /// How many times since the start the core has concluded that its disk is an old backup.
    pub fn old_disks(&self) -> u64 {
        self.base.observed.old_disks
    }

    /// How many tombstones the core has removed since the start.
    pub fn reaped(&self) -> u64 {
        self.base.observed.reaped
    }

    /// Whether `address` belongs to a member.
    pub fn trusts(&self, address: SocketAddr) -> bool {
        self.base.trusts(address)
    }

    /// Whether this node has left the cluster with hints, and knows no address to which it may send
    /// them.
    pub fn withholds_hints(&self) -> bool {
        self.base.withholds_hints()
    }

    /// Computes the node's status in one call, however many records it must read. Status requests
    /// from the network are instead spread over several event-loop iterations.
    pub fn status_at_once(&self, digests: Digests) -> Status {
        self.health().status_at_once(digests)
    }

    /// Returns the node's metrics. None of them requires counting records.
    pub fn metrics(&self) -> Metrics {
        self.health().metrics(self.served.requests)
    }

    pub(super) fn health(&self) -> Health<'_> {
        let Server { base, monitor, reception, closing, .. } = self;
        Health { base, monitor, reception, is_closing: closing.has_begun() }
    }

    /// Returns the addresses of the members whose messages have come from a wrong address since the
    /// last call (`base/senders.rs`).
    pub(crate) fn take_misheard(&mut self) -> Vec<SocketAddr> {
        self.base.take_misheard()
    }

    /// Says whether the driver injects faults. Status answers report this.
    pub fn report_faults(&mut self, is_faulty: bool) {
        self.monitor.is_faulty = is_faulty;
    }

    /// Makes the server replay a trace. The core gets `ambient` in place of the real time and a
    /// random epoch.
    pub fn replay_with(&mut self, ambient: Ambient) {
        self.base.chosen_ambient = Some(ambient);
    }

    /// Records the address that a node's host name resolves to. Key ownership and the layout do not
    /// change.
    pub fn relocate(&mut self, node: NodeId, address: SocketAddr) {
        self.base.relocate(node, address);
    }

    /// Starts a graceful shutdown: the node finishes pending requests, and refuses new ones.
    pub fn close(&mut self) {
        if !self.closing.has_begun() {
            self.closing.begin(&self.base);
            self.rollback.is_behind = true;
        }
    }

    /// Whether a graceful shutdown has finished or timed out. [`Server::tick`] explains
    /// `is_drained`.
    pub fn has_closed(&self, is_drained: bool) -> bool {
        self.closing.has_ended(&self.base, is_drained)
    }
}

/// Tells the server the address of the node called `name`, according to the configuration file. The
/// address comes from a resolved host name, or from the table `[hosts]`.
pub fn resolve_host(server: &mut Server, name: &str, address: SocketAddr) {
    server.base.resolve_host(name, address);
}
