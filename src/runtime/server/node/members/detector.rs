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
//! Only an answer ends a suspicion. The node pings a suspect until it answers. Suspicions
//! are not shared with other nodes.

use super::distances::Distances;
use crate::node::Server;
use crate::node::closing::FAREWELL;
use dynamo_protocol::door::{Delay, Input, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::Ring;
use dynamo_transport::codec::Frame;
use rand_xoshiro::rand_core::Rng as _;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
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
pub(crate) struct Detector {
    round: Duration,
    rounds: usize,
    /// When the current heartbeat round ends.
    pub(crate) deadline: Duration,
    /// A random offset for nonces. A ping's nonce is this number plus the send time in
    /// microseconds. The pong repeats the nonce, so the node can compute the round-trip time from
    /// it.
    nonce: u64,
    pub(crate) distances: Distances,
    /// For each member, how many full heartbeat rounds have passed since its last answer.
    silent: BTreeMap<NodeId, u32>,
    /// The members that have been logged as not answering, so that each is logged only once.
    reported: BTreeSet<NodeId>,
    /// The members that have answered a ping, and that the detector has not declared down since
    /// then.
    pub(crate) found: BTreeSet<NodeId>,
    /// The suspected nodes that this node has pinged, each with the nonce of its ping.
    retries: BTreeMap<NodeId, u64>,
}

impl Detector {
    pub(crate) fn new(request_timeout: Duration, nonce: u64, now: Duration) -> Detector {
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
            retries: BTreeMap::new(),
        }
    }

    pub(crate) fn ping(&self, now: Duration) -> Frame {
        Frame::Ping { nonce: self.nonce.wrapping_add(now.as_micros() as u64) }
    }

    /// Returns how long ago the heartbeat ping with this nonce was sent. Returns `None` if the
    /// nonce cannot belong to a heartbeat ping.
    pub(crate) fn age_of(&self, nonce: u64, now: Duration) -> Option<Duration> {
        now.checked_sub(Duration::from_micros(nonce.wrapping_sub(self.nonce)))
    }

    /// The members that have missed too many pings. Unlike the core's suspects, they stay in this
    /// list until they answer.
    pub(crate) fn unanswering(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.reported.iter().copied().filter(|node| self.is_silent(*node))
    }

    pub(crate) fn is_silent(&self, node: NodeId) -> bool {
        self.reported.contains(&node) && self.silent.contains_key(&node)
    }

    /// Records that an answer or pong has arrived from `node`.
    pub(crate) fn heard(&mut self, node: NodeId) {
        self.silent.remove(&node);
    }

    /// Returns whether this node reaches fewer than half of the members, itself included. Its
    /// copies may then be stale, even if it still reaches the quorum of a get.
    pub(crate) fn is_in_minority(&self, ring: &Ring) -> bool {
        let silent = self.unanswering().count();
        silent > 0 && 2 * silent > ring.nodes().len()
    }
}

impl Server {
    /// Handles a message from `node` that is not an answer, and so does not count as a heartbeat.
    /// If the detector considers `node` down, pings it at once, because it may be back.
    pub(crate) fn overheard(&mut self, node: NodeId) {
        if self.base.detector.is_silent(node) {
            self.base.send(node, &self.base.detector.ping(self.base.now.at));
        }
    }

    /// Makes the core's suspects match the detector and the members that are shutting down. Call
    /// this after each frame, because the two drift apart: the core ends a suspicion on a timer or
    /// a message, and it may ignore an answer that the detector has counted as a heartbeat.
    pub(crate) fn renew_suspicions(&mut self) {
        let is_any_stopping = self.closing.stopping(self.base.now.at).next().is_some();
        if self.base.detector.reported.is_empty() && !is_any_stopping {
            return;
        }
        let has_answered = |member: &NodeId| {
            self.base.detector.reported.contains(member) && !self.base.detector.is_silent(*member)
        };
        for member in Vec::from_iter(self.base.node.silent().iter().copied().filter(has_answered)) {
            self.end_suspicion(member);
        }
        let is_unreported = |member: &NodeId| !self.base.node.silent().contains(member);
        for member in Vec::from_iter(self.base.detector.unanswering().filter(is_unreported)) {
            self.step(Input::Silent(member));
        }
        let is_trusted =
            |member: &NodeId| self.base.node.suspects().all(|suspect| suspect != *member);
        for member in Vec::from_iter(self.closing.stopping(self.base.now.at).filter(is_trusted)) {
            self.step(Input::Suspect(member));
        }
    }

    /// If the current heartbeat round is over, pings the silent members, and suspects those that
    /// have missed too many pings.
    pub(crate) fn detect(&mut self) {
        if self.base.began < self.base.detector.deadline {
            return;
        }
        self.base.detector.deadline = self.base.now.at + self.base.detector.round;
        let Some(known) = self.base.node.membership().filter(|_| self.base.node.is_member()) else {
            return;
        };
        let others = known.members().filter(|member| member.id != self.base.me.id);
        let others: BTreeMap<NodeId, String> = others.map(|it| (it.id, it.name.clone())).collect();
        self.base.detector.silent.retain(|node, _| others.contains_key(node));
        let measures = self.base.detector.distances.begin_round(self.base.admission.is_calm());
        let ping = self.base.detector.ping(self.base.now.at);
        let stride =
            if others.len() > MAX_WATCHED { others.len().div_ceil(FIRST_PINGS_A_ROUND) } else { 1 };
        let skips_first = (MANY_PEERS..=MAX_WATCHED).contains(&others.len());
        self.base.detector.rounds += 1;
        for (index, (node, name)) in others.into_iter().enumerate() {
            let is_due = (self.base.detector.rounds + index).is_multiple_of(stride);
            let rounds = match self.base.detector.silent.get(&node) {
                None => 0,
                Some(0) if !is_due && !self.repeats.awaits(node) => continue,
                Some(rounds) => rounds.saturating_add(1),
            };
            self.base.detector.silent.insert(node, rounds);
            match rounds {
                0 if self.base.detector.reported.remove(&node) => {
                    tracing::info!("{name} answers again")
                }
                0 if measures && self.base.admission.has_clients => {
                    self.send_heartbeat(node, &ping)
                }
                0 => {}
                1 if skips_first => {}
                1..=MISSED_PINGS => self.send_heartbeat(node, &ping),
                _ => self.give_up_on(node, &name),
            }
        }
    }

    fn send_heartbeat(&mut self, node: NodeId, ping: &Frame) {
        self.base.send(node, ping);
        self.aliases.refresh(&mut self.base, node);
    }

    fn give_up_on(&mut self, node: NodeId, name: &str) {
        self.base.detector.found.remove(&node);
        if self.base.detector.reported.insert(node) {
            tracing::warn!("{name} does not answer {}", self.base.me.name);
        }
        if !self.base.node.silent().contains(&node) {
            self.step(Input::Silent(node));
        }
        // The puts that were forwarded to the suspect time out early, so that their clients get
        // "maybe applied" without further waiting. Like a ping, each put has one round to be
        // answered, because the suspect may have come back since the last ping.
        for id in Vec::from_iter(self.base.node.forwarded_to(node)) {
            let sent = self.repeats.first_sent(node, id).unwrap_or_default();
            let end = self.base.now.at.max(sent + self.base.detector.round);
            self.base.timers.bring_forward(Timer::Request(id), end);
        }
    }

    /// Pings a suspected node, and sets the timer for the next ping. The core sends requests to
    /// that node again only after it answers. If the core retried with client requests instead,
    /// they would time out while the node is still down. If the node has left the cluster, the
    /// suspicion ends without a ping.
    pub(crate) fn ask_suspect(&mut self, node: NodeId) {
        if self.base.node.membership().is_some_and(|known| !known.has(node)) {
            return self.end_suspicion(node);
        }
        let nonce = self.base.random.next_u64();
        self.base.detector.retries.insert(node, nonce);
        self.base.send(node, &Frame::Ping { nonce });
        self.set_timer(Timer::Retry(node), Delay::Retry);
    }

    pub(crate) fn pong(&mut self, address: SocketAddr, nonce: u64, node: NodeId) {
        let heartbeat = self.base.detector.age_of(nonce, self.base.now.at);
        let is_expected = heartbeat.is_some()
            || nonce == FAREWELL
            || self.base.detector.retries.get(&node) == Some(&nonce);
        if !is_expected || !self.base.book.of(node).contains(&address) {
            return self.base.endpoint.counters.count("refused-unexpected");
        }
        let was_silent = self.base.detector.is_silent(node);
        self.base.detector.heard(node);
        self.base.detector.found.insert(node);
        if let Some(gossip) = self.reception.count_pong(&self.base, node) {
            self.step(gossip);
        }
        // The pong to a heartbeat ends a suspicion only if missed heartbeats have caused it. A node
        // that is suspected because a request timed out may answer heartbeats, and still be too
        // slow, or its disk too full, to serve requests.
        match heartbeat {
            Some(round_trip) => {
                self.base.detector.distances.measured(node, round_trip);
                self.repeats.confirmed(node, self.base.now.at - round_trip, self.base.now.at);
                if was_silent {
                    self.end_suspicion(node);
                }
            }
            None if nonce == FAREWELL => self.closing.replied(node),
            None => self.end_suspicion(node),
        }
    }

    pub(crate) fn end_suspicion(&mut self, node: NodeId) {
        self.base.detector.retries.remove(&node);
        self.base.timers.cancel(Timer::Retry(node));
        self.step(Input::Timer(Timer::Retry(node)));
    }
}
