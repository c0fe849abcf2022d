//! Keeps this node's alias, and the aliases of the members to which it forwards puts. An *alias* is
//! a second id of a node. It changes whenever the node may have lost its record of the puts that it
//! has applied. Puts are addressed to the alias, so that no put is applied twice (`src/transport/alias.rs`).
//!
//! Before this node forwards a put, it needs the alias of the put's coordinator, so the put may
//! have to wait. To the core, that wait looks like a network delay. This node caches the alias
//! until it suspects the coordinator, or learns that the coordinator has restarted. Only neighbours
//! (nodes that share keys) learn of a restart, so each heartbeat also asks for a cached alias
//! again.

use crate::node::base::Base;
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
pub(crate) struct Aliases {
    /// When this process last computed its alias, the id that a put must carry to be applied here.
    /// The alias changes whenever the node may have forgotten which puts it has applied.
    since: Duration,
    of_members: BTreeMap<NodeId, NodeId>,
}

impl Aliases {
    /// Drops the cached alias of `member`, because the member may have restarted. The next put that
    /// is forwarded to `member` then asks for the alias again.
    pub(crate) fn forget(&mut self, member: NodeId) {
        self.of_members.remove(&member);
    }

    /// Computes this node's alias from its incarnation. The incarnation changes whenever the disk
    /// may lack records: after a crash, and when the disk is lost or restored. The node has no
    /// alias while it checks whether its disk is an old backup, because that check can change the
    /// incarnation.
    pub(crate) fn renew(&mut self, base: &mut Base) {
        base.endpoint.alias = None;
        if base.node.is_verifying() {
            return;
        }
        let Some(Record::Identity { incarnation, .. }) =
            base.node.store().get(&RecordKey::Identity)
        else {
            return;
        };
        base.endpoint.alias = Some(alias_of(base.node.id(), incarnation.0));
        self.since = base.now.at;
    }

    /// Returns this node's alias if it should be added to an answer to the client at `address`.
    /// That is so if the alias is new and the client sends puts, because the client may still use
    /// the alias of an earlier process.
    pub(crate) fn own_to_announce(&self, base: &Base, address: SocketAddr) -> Option<NodeId> {
        let is_new = base.now.at < self.since + ANNOUNCE_FOR;
        if is_new && base.endpoint.is_addressed_from(address) { base.endpoint.alias } else { None }
    }

    /// Sends `frame` to `peer` for the first time, and returns the id or alias to which it is
    /// addressed. A forwarded put must be addressed to the peer's alias. If that alias is unknown,
    /// this function sends a ping that asks for it instead, and returns `None`.
    pub(crate) fn send_first_copy(
        &self,
        base: &mut Base,
        peer: NodeId,
        frame: &Frame,
    ) -> Option<NodeId> {
        let needs_alias = frame.forwards_a_put() && !base.is_replaying();
        let addressee = if needs_alias { self.of_members.get(&peer).copied() } else { Some(peer) };
        match addressee {
            Some(addressee) => base.send_addressed(peer, addressee, frame),
            None => base.send(peer, &Frame::Ping { nonce: INTRODUCTION }),
        }
        addressee
    }

    /// Asks `member` for its alias again, if this node has cached one. The ping needs no extra
    /// datagram, because it is sent together with a heartbeat.
    pub(crate) fn refresh(&self, base: &mut Base, member: NodeId) {
        if self.of_members.contains_key(&member) {
            base.send(member, &Frame::Ping { nonce: INTRODUCTION });
        }
    }

    /// Handles a pong in which the member at `address` reports its `alias`. Caches the alias, and
    /// returns that member.
    pub(crate) fn learn(
        &mut self,
        base: &mut Base,
        address: SocketAddr,
        alias: NodeId,
    ) -> Option<NodeId> {
        let is_sender = |member: &NodeId| {
            is_same_node(*member, alias) && base.book.of(*member).contains(&address)
        };
        let Some(member) = base.other_members().find(is_sender) else {
            base.endpoint.counters.count("refused-unexpected");
            return None;
        };
        self.of_members.insert(member, alias);
        Some(member)
    }
}

/// Returns the id that this node puts into its pong. That is its alias if the ping's `nonce`
/// asks for the alias, and otherwise its normal id. The alias is a second id to which puts are
/// addressed. It changes whenever the node may have forgotten which puts it has applied.
pub(crate) fn name_in_pong(base: &Base, nonce: u64) -> NodeId {
    match base.endpoint.alias {
        Some(alias) if PingFor::of(nonce) == Some(PingFor::Alias) => alias,
        _ => base.node.id(),
    }
}
