//! The failure detector (paper §4.8.3). It finds unresponsive members without waiting for a client
//! request to time out.
//!
//! Every answer from a member counts as a heartbeat. Other messages do not count, because a member
//! that cannot hear this node still sends them. A member that was silent for one round is pinged,
//! and after [`MISSED_PINGS`] unanswered pings it becomes a suspect. A round is a quarter of
//! `request-timeout-ms`, so a dead node is suspected after 1.25 to 1.5 times that timeout. The
//! detector counts pings instead of elapsed time, so a pause of this node does not make it suspect
//! others.
//!
//! The number of heartbeats grows with the square of the cluster size, so large clusters send
//! fewer. With at least [`MANY_PEERS`] peers, the node skips the first ping to a silent member.
//! With more than [`MAX_WATCHED`] peers, it instead starts to ping only a few silent members in
//! each round. A member for which a request waits is then still pinged at once.
//!
//! Only an answer ends such a suspicion. `peers.rs` pings a suspect until it answers. Suspicions
//! are not shared with other nodes.

use super::Server;
use super::distances::Distances;
use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_transport::codec::Frame;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const MISSED_PINGS: u32 = 4;

/// With at least this many peers, the node skips the first ping to a silent peer. The usual rate,
/// two pings and two pongs per second for each peer, would cause too much traffic.
const MANY_PEERS: usize = 24;

/// The largest number of peers for which a dead peer is always suspected within 1.5 request
/// timeouts. With more peers, the node checks only some of them in each round.
const MAX_WATCHED: usize = 29;

/// With more than `MAX_WATCHED` peers, the node starts to ping at most this many silent peers in
/// one heartbeat round.
const FIRST_PINGS_A_ROUND: usize = 8;

/// The minimum length of a heartbeat round. Without it, a very short `request-timeout-ms` would
/// flood the network with pings.
const SHORTEST_ROUND: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(super) struct Detector {
    round: Duration,
    rounds: usize,
    /// When the current heartbeat round ends.
    pub(super) deadline: Duration,
    /// A random offset for nonces. A ping's nonce is this number plus the send time in
    /// microseconds. The pong repeats the nonce, so the node can compute the round-trip time from
    /// it.
    nonce: u64,
    pub(super) distances: Distances,
    /// For each member, how many full heartbeat rounds have passed since its last answer.
    silent: BTreeMap<NodeId, u32>,
    /// The members that have been logged as not answering, so that each is logged only once.
    reported: BTreeSet<NodeId>,
    /// The members that have answered a ping, and that the detector has not declared down since
    /// then.
    pub(super) found: BTreeSet<NodeId>,
}

impl Detector {
    pub(super) fn new(request_timeout: Duration, nonce: u64, now: Duration) -> Detector {
        let round = SHORTEST_ROUND.max(request_timeout / MISSED_PINGS);
        Detector {
            round,
            rounds: 0,
            deadline: now + round,
            nonce,
            distances: Distances::default(),
            silent: BTreeMap::new(),
            reported: BTreeSet::new(),
            found: BTreeSet::new(),
        }
    }

    pub(super) fn ping(&self, now: Duration) -> Frame {
        Frame::Ping { nonce: self.nonce.wrapping_add(now.as_micros() as u64) }
    }

    /// Returns how long ago the heartbeat ping with this nonce was sent. Returns `None` if the
    /// nonce cannot belong to a heartbeat ping.
    pub(super) fn age_of(&self, nonce: u64, now: Duration) -> Option<Duration> {
        now.checked_sub(Duration::from_micros(nonce.wrapping_sub(self.nonce)))
    }

    /// The members that have missed too many pings. Unlike the core's suspects, they stay in this
    /// list until they answer.
    pub(super) fn unanswering(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.reported.iter().copied().filter(|node| self.silent.contains_key(node))
    }
}

impl Server {
    pub(super) fn is_silent(&self, node: NodeId) -> bool {
        self.detector.reported.contains(&node) && self.detector.silent.contains_key(&node)
    }

    /// Records that an answer or pong has arrived from `node`.
    pub(super) fn heard(&mut self, node: NodeId) {
        self.detector.silent.remove(&node);
    }

    /// Handles a message from `node` that is not an answer, and so does not count as a heartbeat.
    /// If the detector considers `node` down, pings it at once, because it may be back.
    pub(super) fn overheard(&mut self, node: NodeId) {
        if self.is_silent(node) {
            self.send(node, &self.detector.ping(self.now.at));
        }
    }

    /// Returns whether this node reaches fewer than half of the members, itself included. Its
    /// copies may then be stale, even if it still reaches the quorum of a get.
    pub(super) fn is_in_minority(&self) -> bool {
        let silent = self.detector.unanswering().count();
        silent > 0 && 2 * silent > self.node.ring().nodes().len()
    }

    /// Tells the core which members do not answer pings or are shutting down. Call this after each
    /// frame. The core stops suspecting a member after a while, or at a message from it. It may also
    /// drop an answer that the detector has counted.
    pub(super) fn renew_suspicions(&mut self) {
        let has_answered =
            |member: &NodeId| self.detector.reported.contains(member) && !self.is_silent(*member);
        for member in Vec::from_iter(self.node.silent().iter().copied().filter(has_answered)) {
            self.end_suspicion(member);
        }
        let is_unreported = |member: &NodeId| !self.node.silent().contains(member);
        for member in Vec::from_iter(self.detector.unanswering().filter(is_unreported)) {
            self.step(Input::Silent(member));
        }
        let is_trusted = |member: &NodeId| self.node.suspects().all(|suspect| suspect != *member);
        for member in Vec::from_iter(self.closing.stopping(self.now.at).filter(is_trusted)) {
            self.step(Input::Suspect(member));
        }
    }

    /// If the current heartbeat round is over, pings the silent members, and suspects those that
    /// have missed too many pings.
    pub(super) fn detect(&mut self) {
        if self.began < self.detector.deadline {
            return;
        }
        self.detector.deadline = self.now.at + self.detector.round;
        let Some(known) = self.node.membership().filter(|_| self.node.is_member()) else { return };
        let others = known.members().filter(|member| member.id != self.me.id);
        let others: BTreeMap<NodeId, String> = others.map(|it| (it.id, it.name.clone())).collect();
        self.detector.silent.retain(|node, _| others.contains_key(node));
        let measures = self.detector.distances.begin_round(self.admission.is_calm());
        let ping = self.detector.ping(self.now.at);
        let stride =
            if others.len() > MAX_WATCHED { others.len().div_ceil(FIRST_PINGS_A_ROUND) } else { 1 };
        let skips_first = (MANY_PEERS..=MAX_WATCHED).contains(&others.len());
        self.detector.rounds += 1;
        for (index, (node, name)) in others.into_iter().enumerate() {
            let is_due = (self.detector.rounds + index).is_multiple_of(stride);
            let rounds = match self.detector.silent.get(&node) {
                None => 0,
                Some(0) if !is_due && !self.repeats.awaits(node) => continue,
                Some(rounds) => rounds.saturating_add(1),
            };
            self.detector.silent.insert(node, rounds);
            match rounds {
                0 if self.detector.reported.remove(&node) => tracing::info!("{name} answers again"),
                0 if measures && self.admission.has_clients => self.send_heartbeat(node, &ping),
                0 => {}
                1 if skips_first => {}
                1..=MISSED_PINGS => self.send_heartbeat(node, &ping),
                _ => self.give_up_on(node, &name),
            }
        }
    }

    fn send_heartbeat(&mut self, node: NodeId, ping: &Frame) {
        self.send(node, ping);
        self.refresh_alias_of(node);
    }

    fn give_up_on(&mut self, node: NodeId, name: &str) {
        self.detector.found.remove(&node);
        if self.detector.reported.insert(node) {
            tracing::warn!("{name} does not answer {}", self.me.name);
        }
        if !self.node.silent().contains(&node) {
            self.step(Input::Silent(node));
        }
        // The puts that were forwarded to the suspect time out early, so that their clients get
        // "maybe applied" without further waiting. Like a ping, each put has one round to be
        // answered, because the suspect may have come back since the last ping.
        for id in Vec::from_iter(self.node.forwarded_to(node)) {
            let sent = self.repeats.first_sent(node, id).unwrap_or_default();
            let end = self.now.at.max(sent + self.detector.round);
            self.timers.bring_forward(Timer::Request(id), end);
        }
    }
}
