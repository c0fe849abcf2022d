//! Graceful shutdown: the node tells its peers, refuses new requests, and finishes the pending
//! ones.
//!
//! A put that is forwarded to a node that has just exited ends as "maybe applied". To avoid this,
//! the stopping node first sends each member a *farewell*, which is a ping with a fixed nonce. The
//! member then suspects the stopping node, and forwards no more puts to it. The member replies to
//! the farewell once all puts that it has already forwarded are answered.
//!
//! The core gets only `Input::Suspect`, which has the same effect as a request that has timed out.

use crate::node::base::Base;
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

    /// Starts the shutdown.
    pub(super) fn begin(&mut self, base: &Base) {
        self.ends = Some(base.now.at + CLOSING);
        self.unaware =
            base.other_members().filter(|peer| !base.detector.is_silent(*peer)).collect();
    }

    /// Whether the shutdown has finished or timed out. `is_drained` says that no datagram is unread.
    pub(super) fn has_ended(&self, base: &Base, is_drained: bool) -> bool {
        let Some(ends) = self.ends else { return false };
        // The pending requests include the puts that other nodes have forwarded to this node.
        let is_idle = base.node.pending().all(|id| base.node.is_answered(id));
        let is_quiet = is_drained && !base.endpoint.is_answering();
        (is_idle && is_quiet && self.unaware.is_empty()) || base.now.at >= ends
    }

    pub(super) fn say_farewell(&mut self, base: &mut Base) {
        if self.unaware.is_empty() || base.began < self.next_attempt {
            return;
        }
        if self.attempts == ATTEMPTS {
            return self.unaware.clear();
        }
        self.attempts += 1;
        let answering = self.unaware.iter().filter(|member| !base.detector.is_silent(**member));
        let distance = base.detector.distances.farthest(answering);
        self.next_attempt = base.now.at + PATIENCE + distance;
        for member in self.unaware.clone() {
            base.send(member, &Frame::Ping { nonce: FAREWELL });
        }
    }

    /// Records that the member at `address` has announced its shutdown. Returns whether to reply
    /// now, which lets that member exit. The result is false while a put that this node has
    /// forwarded to the member is still unanswered.
    pub(super) fn hear_farewell(&mut self, base: &Base, address: SocketAddr) -> bool {
        let sender = base.other_members().find(|member| base.book.of(*member).contains(&address));
        let Some(member) = sender else { return true };
        self.stopping.retain(|_, exited| base.now.at < *exited);
        self.stopping.insert(member, base.now.at + CLOSING);
        base.node.forwarded_to(member).next().is_none()
    }
}
