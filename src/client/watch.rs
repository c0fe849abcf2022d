//! The client's failure detector. It distinguishes a dead node from a slow request.
//!
//! While a client waits for a node, it pings the node. A node that leaves a ping unanswered for
//! tens of milliseconds becomes a suspect. A node that answers pings is alive, and may be slow just
//! because the request is large. Or a datagram was lost, so the client repeats a late request to
//! the same node, which recognises duplicates.

use super::Client;
use crate::system;
use crate::wire::caller::PING_TIMEOUT;
use crate::wire::codec::Frame;
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::message::{Answer, Operation};
use std::io::Result;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// The client pings a node when a request has waited for this time plus twice the average latency.
/// The interval doubles after each ping. Without the latency term, a busy and therefore slow
/// cluster would get extra pings and repeated gets.
const PING_AFTER: Duration = Duration::from_millis(10);

/// The longest interval between pings to a node that a request waits for.
const MAX_PING_INTERVAL: Duration = Duration::from_millis(160);

/// The cap on one latency sample. Without it, a single stall would inflate the latency estimate and
/// delay the detection of dead nodes.
const MAX_USUAL: Duration = Duration::from_millis(100);

/// The client suspects that a node is down if a ping stays unanswered for this time plus twice the
/// latency. The latency is that of pings or of requests, whichever is higher.
const SUSPECT_AFTER: Duration = Duration::from_millis(20);

/// The client sends a put only to a node that has answered within this time. If the put went to a
/// dead node, the client could never learn whether it was applied.
const FRESH_FOR: Duration = Duration::from_millis(50);

/// After a pause of this length, a load balancer may lead to another node. The client then asks for
/// the node's id again before it sends a put.
const SAME_NODE_FOR: Duration = Duration::from_secs(1);

/// A request is sent at most this often within the timeout.
const ATTEMPTS: u32 = 5;

/// A node that the client waits for.
pub(super) struct Watch {
    pub(super) node: SocketAddr,
    pub(super) began: Instant,
    /// Sent with each ping, so that the client can tell the replies (pongs) to these pings from old
    /// replies that are still in the socket.
    nonce: u64,
    next_ping: Instant,
    interval: Duration,
    /// When the oldest unanswered ping was sent; `None` if the node has answered all pings.
    pub(super) silent_since: Option<Instant>,
    pub(super) is_suspected: bool,
    has_answered: bool,
    /// The requests that were sent to the node, and when they were last sent.
    requests: (Vec<Frame>, Instant),
    /// The node that the puts among the requests are addressed to.
    addressee: Option<NodeId>,
}

impl Watch {
    fn new(node: SocketAddr, first_ping: Duration) -> Watch {
        let began = system::now();
        Watch {
            node,
            began,
            nonce: system::random(),
            next_ping: began + first_ping,
            interval: PING_AFTER,
            silent_since: None,
            is_suspected: false,
            has_answered: false,
            requests: (Vec::new(), began),
            addressee: None,
        }
    }
}

impl Client {
    /// Sends the `requests` that are queued for `node`, and starts to monitor it.
    pub(super) fn send_and_watch(&mut self, node: SocketAddr, requests: Vec<Frame>) -> Watch {
        let watch = Watch::new(node, PING_AFTER + 2 * self.usual);
        self.caller.send_queued();
        let is_put =
            |it: &Frame| matches!(it, Frame::Request(it) if it.operation != Operation::Get);
        let addressee = self.identities.get(&node).copied().filter(|_| requests.iter().any(is_put));
        Watch { requests: (requests, watch.began), addressee, ..watch }
    }

    /// Repeats the requests that are late. Call it when the node has just answered a ping: a paused
    /// node must not find many copies in its socket.
    fn repeat(&mut self, watch: &mut Watch, awaited: impl Fn(RequestId) -> bool) -> Result<()> {
        let (requests, sent) = &mut watch.requests;
        if system::now() - *sent < self.timeout / ATTEMPTS
            || self.caller.has_transfer_with(watch.node)
        {
            return Ok(());
        }
        *sent = system::now();
        requests.retain(|frame| matches!(frame, Frame::Request(it) if awaited(it.id)));
        requests.iter().try_for_each(|frame| self.caller.queue(watch.node, frame))
    }

    /// Waits for one event from the nodes that have pending requests. `until` is the deadline.
    /// Meanwhile sends the pings that are due, and suspects nodes that do not answer them. Drops
    /// replies for which `awaited` returns false.
    pub(super) fn listen(
        &mut self,
        watches: &mut [Watch],
        until: Instant,
        awaited: impl Fn(SocketAddr, RequestId) -> bool,
    ) -> Result<Event> {
        let patience = SUSPECT_AFTER + 2 * self.round_trip.max(self.usual);
        let suspicion = |watch: &Watch| {
            watch.silent_since.filter(|_| !watch.is_suspected).map(|since| since + patience)
        };
        let timers = watches.iter().flat_map(|watch| [Some(watch.next_ping), suspicion(watch)]);
        let wake = timers.flatten().fold(until, Instant::min);
        // Check the timers only when the socket is empty. Otherwise a pause of this process could
        // make a healthy node look slow.
        let Some((from, frame)) = self.caller.receive(wake)? else {
            let now = system::now();
            for watch in watches {
                if suspicion(watch).is_some_and(|at| at <= wake) {
                    watch.is_suspected = true;
                    self.suspects.lock().add(watch.node, now);
                }
                if watch.next_ping <= wake {
                    self.caller.send(watch.node, &Frame::Ping { nonce: watch.nonce })?;
                    watch.silent_since.get_or_insert(now);
                    watch.interval = MAX_PING_INTERVAL.min(2 * watch.interval);
                    watch.next_ping = now + watch.interval;
                }
            }
            return Ok(if wake == until { Event::Deadline } else { Event::Other });
        };
        if let Frame::Examined { status, .. } = &frame {
            self.learn_members(from, status);
            return Ok(Event::Other);
        }
        self.suspects.lock().remove(from);
        let Some(watch) = watches.iter_mut().find(|watch| watch.node == from) else {
            return Ok(Event::Other);
        };
        let now = system::now();
        let event = match frame {
            Frame::Pong { nonce, node, clock_ms } if nonce == watch.nonce => {
                self.heard(from, now);
                self.identities.insert(from, node);
                if let Some(since) = watch.silent_since {
                    // Limit how fast the round-trip estimate grows. This sample may be too long,
                    // because pings were lost or the node was paused.
                    self.round_trip = (now - since).min(2 * self.round_trip + PING_AFTER);
                }
                // Compare clocks only if the client has never done so, or if this reply came
                // quickly. The node's time in a late reply is out of date.
                if !self.knows_clock || now < watch.began + PING_TIMEOUT {
                    self.compare_clocks(clock_ms);
                }
                if watch.addressee.is_none_or(|addressee| addressee == node) {
                    self.repeat(watch, |id| awaited(from, id))?;
                }
                Event::Other
            }
            Frame::Reply { id, view, answer } if awaited(from, id) => {
                self.routing.iter_mut().for_each(|routing| routing.compare(from, view, now));
                self.usual = (7 * self.usual + MAX_USUAL.min(now - watch.began)) / 8;
                self.heard(from, now);
                Event::Reply(id, answer)
            }
            _ => return Ok(Event::Other),
        };
        (watch.silent_since, watch.is_suspected, watch.has_answered) = (None, false, true);
        Ok(event)
    }

    /// Returns when to stop waiting for the watched node. Normally the request timeout applies. The
    /// shorter ping timeout applies if the node has never answered, or has not answered since a
    /// request to it timed out. A suspect of another cluster gets no more time.
    pub(super) fn deadline(&self, watch: &Watch) -> Instant {
        if watch.is_suspected && self.caller.is_foreign(watch.node) {
            return watch.began;
        }
        let round_trips = if self.is_sealed { 2 } else { 1 };
        match self.heard.contains_key(&watch.node) {
            true => watch.began + self.timeout,
            false => watch.began + PING_TIMEOUT * round_trips,
        }
    }

    /// Finds a live node, removes it from `nodes` and returns it. Pings the first node. Whenever a
    /// pinged node is too slow to answer, also pings the next one. If no node answers, `nodes` is
    /// empty afterwards.
    pub(super) fn choose(&mut self, nodes: &mut Vec<SocketAddr>) -> Result<Option<SocketAddr>> {
        let mut watches: Vec<Watch> = Vec::new();
        loop {
            if let Some(place) = watches.iter().position(|watch| watch.has_answered) {
                return Ok(Some(nodes.remove(place)));
            }
            if watches.last().is_none_or(|watch| watch.is_suspected)
                && let Some(&node) = nodes.get(watches.len())
            {
                if self.is_fresh(node) {
                    return Ok(Some(nodes.remove(watches.len())));
                }
                watches.push(Watch::new(node, Duration::ZERO));
            }
            let Some(until) = watches.iter().map(|watch| self.deadline(watch)).max() else {
                return Ok(None);
            };
            if let Event::Deadline = self.listen(&mut watches, until, |_, _| false)? {
                nodes.drain(..watches.len()).for_each(|node| self.lost(node));
                watches.clear();
            }
        }
    }

    fn is_fresh(&self, node: SocketAddr) -> bool {
        // Before its first put, a client must ping a node to learn the cluster's time and the
        // node's id.
        self.knows_clock
            && self.identities.contains_key(&node)
            && self.heard.get(&node).is_some_and(|at| system::now() - *at < FRESH_FOR)
            && !self.suspects.lock().contains(node)
    }

    pub(super) fn heard(&mut self, node: SocketAddr, now: Instant) {
        if self.heard.insert(node, now).is_none_or(|before| now > before + SAME_NODE_FOR) {
            self.identities.remove(&node);
        }
        self.routing.iter_mut().for_each(|routing| routing.heard(node));
    }

    /// Records that the node has not answered in time.
    pub(super) fn lost(&mut self, node: SocketAddr) {
        tracing::debug!("{node} does not answer");
        self.heard.remove(&node);
        self.routing.iter_mut().for_each(|routing| routing.silent(node, system::now()));
    }
}

/// The reason why [`Client::listen`] returned.
pub(super) enum Event {
    Reply(RequestId, Answer),
    /// The caller's deadline has passed, and no frame is waiting.
    Deadline,
    /// Nothing for the caller to handle, but the state of a `Watch` may have changed.
    Other,
}
