//! Keeps this node's alias, and those of the members to which it forwards puts (`wire/alias.rs`).
//!
//! A forwarded put waits until its coordinator has told its alias. To the core, that wait is a delay
//! of the network. The forwarder keeps the alias until it suspects the coordinator, or hears of its
//! restart. Only neighbours hear of a restart, so each heartbeat also asks for a kept alias again.

use super::Shell;
use crate::wire::alias::{INTRODUCTION, PingFor, alias_of, is_same_node};
use crate::wire::codec::Frame;
use dynamo_protocol::config::DurabilityMode;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::store::{Record, RecordKey};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// After a start, each answer to a client carries the alias for this time. A client that has not
/// heard the node for a second asks again by itself.
const ANNOUNCE_FOR: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Aliases {
    /// A random number that differs for each process of this node.
    process: u64,
    /// The time at which this process took its alias.
    since: Duration,
    of_members: BTreeMap<NodeId, NodeId>,
}

impl Aliases {
    pub(super) fn new(process: u64) -> Aliases {
        Aliases { process, since: Duration::ZERO, of_members: BTreeMap::new() }
    }

    /// Makes the next put for `member` ask for the alias again, because the member may have restarted.
    pub(super) fn forget(&mut self, member: NodeId) {
        self.of_members.remove(&member);
    }
}

impl Shell {
    /// Derives this node's alias from its incarnation, which changes with a lost or restored disk. The
    /// node has no alias while it checks its disk, because that check can change the incarnation.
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
        // With buffered writes, any crash can lose the record of puts, and the incarnation stays.
        let is_durable = self.config.settings().durability == DurabilityMode::Durable;
        let lifetime = if is_durable { incarnation.0 } else { self.aliases.process };
        self.endpoint.alias = Some(alias_of(self.node.id(), lifetime));
        self.aliases.since = self.now.at;
    }

    /// Returns the alias if the client at `address` may still have that of an earlier process.
    pub(super) fn alias_to_announce(&self, address: SocketAddr) -> Option<NodeId> {
        let is_new = self.now.at < self.aliases.since + ANNOUNCE_FOR;
        if is_new && self.endpoint.is_addressed_from(address) { self.endpoint.alias } else { None }
    }

    /// Returns the id or the alias for the pong that answers `nonce`.
    pub(super) fn name_in_pong(&mut self, address: SocketAddr, nonce: u64) -> NodeId {
        let gets_alias = match PingFor::of(nonce) {
            Some(wanted) => wanted == PingFor::Alias,
            // A client of 0.1.6 repeats a put only after a pong of the node that it has addressed. It
            // takes an alias for another node, and so does not repeat a put from before the loss.
            None => {
                !self.trusts(address)
                    && self.endpoint.may_repeat_earlier_put(address)
                    && self.lately_forgotten().is_some()
            }
        };
        match self.endpoint.alias {
            Some(alias) if gets_alias => alias,
            _ => self.node.id(),
        }
    }

    /// Sends `frame` for the first time, and returns its addressee. If a forwarded put lacks the alias
    /// of `peer`, asks for the alias instead, and returns `None`.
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

    /// Asks `member` for its alias again, if this node keeps one. The ping shares the datagram of a heartbeat.
    pub(super) fn refresh_alias_of(&mut self, member: NodeId) {
        if self.aliases.of_members.contains_key(&member) {
            self.send(member, &Frame::Ping { nonce: INTRODUCTION });
        }
    }

    /// Handles the pong in which the node at `address` tells its `alias`.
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
