//! Detects the case in which the other members drop every message that this process sends.
//!
//! That happens to the old machine of a moved node, and to a second process on a copy of a data
//! folder: the members know the node at another address. They still answer its pings, which name no
//! sender, so the failure detector suspects nobody. The process would acknowledge puts with W=1 that
//! never reach the cluster.
//!
//! A process is *ignored* if a member has answered its ping, but no member has sent it a message
//! since its start. It then counts as cut off, and refuses all requests. A node in an ordinary
//! partition gets no pong, so this rule does not concern it.
//!
//! A single member can ignore this node too. If this cluster was restored from backups on other
//! machines, the configuration file may still have the address of a member of the original cluster.
//! That member answers pings and drops messages. Clients must not get its address, or they would
//! write into the original cluster.

use super::Server;
use crate::addresses::NOWHERE;
use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::ids::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

/// The node warns that the members ignore it once it has received this many pongs and no protocol
/// message. A smaller number could simply mean that the messages were lost.
const PONGS_BEFORE_WARNING: u32 = 8;

/// What this process has received from other nodes since its start.
#[derive(Debug, Default)]
pub(super) struct Reception {
    has_message: bool,
    /// The number of pongs that have arrived before the first message.
    pongs: u32,
    /// The neighbours that this node has asked whether its disk is an old backup (`AskMark`), and
    /// that have sent no message since.
    pub(super) asked: BTreeSet<NodeId>,
    /// The nodes of `asked` that have answered a ping.
    running: BTreeSet<NodeId>,
}

impl Reception {
    /// Records that a message from `sender` has arrived, which shows that `sender` does not ignore
    /// this node.
    pub(super) fn count_message(&mut self, sender: NodeId) {
        self.has_message = true;
        self.asked.remove(&sender);
        self.running.remove(&sender);
    }
}

impl Server {
    pub(super) fn is_ignored(&self) -> bool {
        self.reception.pongs > 0
            && !self.reception.has_message
            && self.node.is_checking()
            && self.node.is_member()
            && !self.is_replaying()
    }

    /// Returns the members whose addresses in the layouts a client must not use, each with the
    /// address to use instead. A member that ignores this node gets no address.
    pub(super) fn addresses_for_clients(&self) -> Vec<(NodeId, SocketAddr)> {
        let mut moved = BTreeMap::from_iter(self.book.moved());
        for &member in &self.reception.running {
            let is_member = self.node.membership().is_some_and(|known| known.has(member));
            if is_member && self.book.heard(member).is_none() {
                moved.insert(member, NOWHERE);
            }
        }
        Vec::from_iter(moved)
    }

    /// Records a pong from `member`. If the members seem to drop all messages of this process, the
    /// process also sends gossip to `member`. An answer would show that its messages are accepted.
    pub(super) fn count_pong(&mut self, member: NodeId) {
        if self.reception.asked.contains(&member) {
            self.reception.running.insert(member);
        }
        if self.reception.has_message {
            return;
        }
        self.reception.pongs = self.reception.pongs.saturating_add(1);
        if !self.is_ignored() {
            return;
        }
        if self.reception.pongs == PONGS_BEFORE_WARNING {
            tracing::warn!(
                "{} refuses requests, because the members answer its pings but drop its messages; stop this \
                 process if the node has moved, or else tell the members its address with `dynamo admin address`",
                self.me.name
            );
        }
        if !self.node.is_verifying() {
            self.step(Input::Timer(Timer::Gossip(member)));
        }
    }
}
