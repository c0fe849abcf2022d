//! Graceful shutdown: the node tells its peers, refuses new requests, and finishes the pending
//! ones.
//!
//! A put that is forwarded to a node that has just exited ends as "maybe applied". To avoid this,
//! the stopping node first sends each member a *farewell*, which is a ping with a fixed nonce. The
//! member then suspects the stopping node, and forwards no more puts to it. The member replies to
//! the farewell once all puts that it has already forwarded are answered. Members of earlier
//! releases reply too, but they suspect the node only when it stops answering.
//!
//! The core gets only `Input::Suspect`, which has the same effect as a request that has timed out.

use super::Server;
use dynamo_protocol::ids::NodeId;
use dynamo_transport::codec::Frame;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

/// The longest time that a node keeps answering after it is told to stop.
const CLOSING: Duration = Duration::from_secs(2);

pub(super) const FAREWELL: u64 = u64::from_be_bytes(*b"farewell");

/// The maximum number of shutdown announcements (farewells) for a member that does not reply.
const ATTEMPTS: u32 = 5;

/// The node waits one round trip plus this time for replies, before it repeats its shutdown
/// announcement (farewell).
const PATIENCE: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(super) struct Closing {
    /// The deadline for finishing pending requests. `None` until the node is told to stop.
    ends: Option<Duration>,
    /// The members that have not yet replied to this node's shutdown announcement (farewell).
    unaware: BTreeSet<NodeId>,
    attempts: u32,
    next_attempt: Duration,
    /// The members that have announced their own shutdown, each with the time by which it will have
    /// exited.
    stopping: BTreeMap<NodeId, Duration>,
}

impl Closing {
    pub(super) fn has_begun(&self) -> bool {
        self.ends.is_some()
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        let ends = self.ends?;
        Some(if self.unaware.is_empty() { ends } else { ends.min(self.next_attempt) })
    }

    pub(super) fn replied(&mut self, member: NodeId) {
        self.unaware.remove(&member);
    }

    /// Returns the members that have announced their shutdown, and may not have exited yet.
    pub(super) fn stopping(&self, now: Duration) -> impl Iterator<Item = NodeId> + '_ {
        self.stopping.iter().filter(move |(_, exited)| now < **exited).map(|(member, _)| *member)
    }

    pub(super) fn restarted(&mut self, member: NodeId) {
        self.stopping.remove(&member);
    }
}

impl Server {
    /// Starts a graceful shutdown: the node finishes pending requests, and refuses new ones.
    pub fn close(&mut self) {
        if self.closing.has_begun() {
            return;
        }
        self.closing.ends = Some(self.now.at + CLOSING);
        self.rollback.is_behind = true;
        self.closing.unaware = self.other_members().filter(|peer| !self.is_silent(*peer)).collect();
    }

    /// Whether a graceful shutdown has finished or timed out. [`Server::tick`] explains
    /// `is_drained`.
    pub fn has_closed(&self, is_drained: bool) -> bool {
        let Some(ends) = self.closing.ends else { return false };
        // The pending requests include the puts that other nodes have forwarded to this node.
        let is_idle = self.node.pending().all(|id| self.node.is_answered(id));
        let is_quiet = is_drained && !self.endpoint.is_answering();
        (is_idle && is_quiet && self.closing.unaware.is_empty()) || self.now.at >= ends
    }

    pub(super) fn other_members(&self) -> impl Iterator<Item = NodeId> + '_ {
        let members = self.node.membership().into_iter().flat_map(|known| known.members());
        members.map(|member| member.id).filter(|member| *member != self.node.id())
    }

    pub(super) fn say_farewell(&mut self) {
        if self.closing.unaware.is_empty() || self.began < self.closing.next_attempt {
            return;
        }
        if self.closing.attempts == ATTEMPTS {
            return self.closing.unaware.clear();
        }
        self.closing.attempts += 1;
        let answering = self.closing.unaware.iter().filter(|member| !self.is_silent(**member));
        let distance = self.detector.distances.farthest(answering);
        self.closing.next_attempt = self.now.at + PATIENCE + distance;
        for member in self.closing.unaware.clone() {
            self.send(member, &Frame::Ping { nonce: FAREWELL });
        }
    }

    /// Records that the member at `address` has announced its shutdown. Returns whether to reply
    /// now, which lets that member exit. The result is false while a put that this node has
    /// forwarded to the member is still unanswered.
    pub(super) fn hear_farewell(&mut self, address: SocketAddr) -> bool {
        let sender = self.other_members().find(|member| self.book.of(*member).contains(&address));
        let Some(member) = sender else { return true };
        self.closing.stopping.retain(|_, exited| self.now.at < *exited);
        self.closing.stopping.insert(member, self.now.at + CLOSING);
        self.node.forwarded_to(member).next().is_none()
    }
}
