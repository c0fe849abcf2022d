//! Keeps this node's alias, and the aliases of the members to which it forwards puts. An *alias* is
//! a second id of a node. It changes whenever the node may have lost its record of the puts that it
//! has applied. Puts are addressed to the alias, so that no put is applied twice (`src/transport/alias.rs`).
//!
//! Before this node forwards a put, it needs the alias of the put's coordinator, so the put may
//! have to wait. To the core, that wait looks like a network delay. This node caches the alias
//! until it suspects the coordinator, or learns that the coordinator has restarted. Only neighbours
//! (nodes that share keys) learn of a restart, so each heartbeat also asks for a cached alias
//! again.

use super::Server;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_transport::alias::{INTRODUCTION, PingFor, alias_of, is_same_node};
use dynamo_transport::codec::Frame;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// For this long after a node has taken its alias, it adds the alias to its answers to clients. A
/// longer time is not needed: a client that has not heard the node for a second asks for the alias
/// again.
const ANNOUNCE_FOR: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Aliases {
    /// When this process last computed its alias, the id that a put must carry to be applied here.
    /// The alias changes whenever the node may have forgotten which puts it has applied.
    since: Duration,
    of_members: BTreeMap<NodeId, NodeId>,
}

impl Aliases {
    /// Drops the cached alias of `member`, because the member may have restarted. The next put that
    /// is forwarded to `member` then asks for the alias again.
    pub(super) fn forget(&mut self, member: NodeId) {
        self.of_members.remove(&member);
    }
}

impl Server {
    /// Computes this node's alias from its incarnation. The incarnation changes whenever the disk
    /// may lack records: after a crash, and when the disk is lost or restored. The node has no
    /// alias while it checks whether its disk is an old backup, because that check can change the
    /// incarnation.
    pub(super) fn renew_alias(&mut self) {
        self.endpoint.alias = None;
        if self.node.is_verifying() {
            return;
        }
        let Some(Record::Identity { incarnation, .. }) =
            self.node.store().get(&RecordKey::Identity)
        else {
            return;
        };
        self.endpoint.alias = Some(alias_of(self.node.id(), incarnation.0));
        self.aliases.since = self.now.at;
    }

    /// Returns this node's alias if it should be added to an answer to the client at `address`.
    /// That is so if the alias is new and the client sends puts, because the client may still use
    /// the alias of an earlier process.
    pub(super) fn alias_to_announce(&self, address: SocketAddr) -> Option<NodeId> {
        let is_new = self.now.at < self.aliases.since + ANNOUNCE_FOR;
        if is_new && self.endpoint.is_addressed_from(address) { self.endpoint.alias } else { None }
    }

    /// Returns the id that this node puts into its pong. That is its alias if the ping's `nonce`
    /// asks for the alias, and otherwise its normal id. The alias is a second id to which puts are
    /// addressed. It changes whenever the node may have forgotten which puts it has applied.
    pub(super) fn name_in_pong(&self, nonce: u64) -> NodeId {
        match self.endpoint.alias {
            Some(alias) if PingFor::of(nonce) == Some(PingFor::Alias) => alias,
            _ => self.node.id(),
        }
    }

    /// Sends `frame` to `peer` for the first time, and returns the id or alias to which it is
    /// addressed. A forwarded put must be addressed to the peer's alias. If that alias is unknown,
    /// this function sends a ping that asks for it instead, and returns `None`.
    pub(super) fn send_first_copy(&mut self, peer: NodeId, frame: &Frame) -> Option<NodeId> {
        let needs_alias = frame.forwards_a_put() && !self.is_replaying();
        let addressee =
            if needs_alias { self.aliases.of_members.get(&peer).copied() } else { Some(peer) };
        match addressee {
            Some(addressee) => self.send_addressed(peer, addressee, frame),
            None => self.send(peer, &Frame::Ping { nonce: INTRODUCTION }),
        }
        addressee
    }

    /// Asks `member` for its alias again, if this node has cached one. The ping needs no extra
    /// datagram, because it is sent together with a heartbeat.
    pub(super) fn refresh_alias_of(&mut self, member: NodeId) {
        if self.aliases.of_members.contains_key(&member) {
            self.send(member, &Frame::Ping { nonce: INTRODUCTION });
        }
    }

    /// Handles a pong in which the member at `address` reports its `alias`. Caches the alias, and
    /// sends the forwarded puts that have waited for it.
    pub(super) fn learn_alias(&mut self, address: SocketAddr, alias: NodeId) {
        let is_sender = |member: &NodeId| {
            is_same_node(*member, alias) && self.book.of(*member).contains(&address)
        };
        let Some(member) = self.other_members().find(is_sender) else {
            return self.endpoint.counters.count("refused-unexpected");
        };
        self.aliases.of_members.insert(member, alias);
        self.address_forwards(member, alias);
    }
}
