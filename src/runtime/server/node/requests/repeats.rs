//! Retransmits messages between nodes, so that one lost datagram neither delays a request for long
//! nor makes this node suspect a healthy peer.
//!
//! While a request waits for a peer, the server repeats the message to that peer. The core ignores a
//! put that it has seen before, so the server also keeps the answers to puts, and repeats them. To
//! the receiving core, each repetition is a duplicate that the network could have made.
//!
//! If an answer is a few round trips late, the server pings the peer. A peer answers in order. So if
//! the pong arrives without the answer, the message or its answer was lost, and the server repeats
//! the message at once. A peer that is merely slow or overloaded gets only these pings. Pings can
//! be lost too, so a request that still lacks its quorum also repeats its messages at a fixed, long
//! interval.

use super::aliases::Aliases;
use super::notices::Notices;
use crate::delays::Lengths;
use crate::node::base::Base;
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::message::{AnyLayout, Message, Role};
use dynamo_transport::alias::INTRODUCTION;
use dynamo_transport::codec::{self, Frame};
use dynamo_transport::round_trip::RoundTrip;
use dynamo_transport::traffic::value_bytes;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// How many times a message is sent within one request timeout at most, if no ping shows that it
/// was lost.
const ATTEMPTS: u32 = 4;

/// The maximum number of immediate retransmissions of a message that a ping has shown to be lost.
/// The limit is needed because a peer with a full disk answers pings, but drops the message every
/// time.
const MAX_QUICK_REPEATS: u32 = 5;

/// The *slack* is `request-timeout-ms` divided by this number. The node waits for the slack, in
/// addition to the estimated round trip, before it considers an answer late.
const SLACK_ONE_IN: u32 = 100;

/// The lower limit for the slack and for the interval between retransmissions. Without it, a very
/// short `request-timeout-ms` would flood the network.
const MIN_SLACK: Duration = Duration::from_millis(1);

/// The maximum number of client sessions for which the answer to the last put is kept. The oldest
/// session is dropped first.
const MAX_ANSWERS: usize = 16 * 1024;

/// The maximum number of frames (forwarded puts, and pings for the alias) that a starting node
/// buffers while it checks whether its disk is an old backup.
const MAX_EARLY: usize = 256;

#[derive(Debug)]
pub(crate) struct Repeats {
    interval: Duration,
    slack: Duration,
    /// The longest allowed time from the core's decision to send a message until the message's last
    /// retransmission.
    max_delay: Duration,
    links: BTreeMap<NodeId, Link>,
    /// The forwarded puts and pings that arrived while the node was checking its disk after a
    /// start. They are handled again after the check. Each has its sender's address and its expiry
    /// time.
    early: Vec<(SocketAddr, Frame, Duration)>,
    /// For each client session: the sequence number of its last put, the sender of that put, and
    /// the frame that answered it.
    answers: BTreeMap<ClientId, (u64, Asker, Frame)>,
}

/// The messages to one peer that have no answer yet.
#[derive(Debug)]
struct Link {
    /// The messages, by request. They are boxed because removing an entry moves other entries of
    /// the map, and `Sent` is large.
    unanswered: BTreeMap<RequestId, Box<Sent>>,
    round_trip: RoundTrip,
    /// When to check next whether an answer from this peer is late.
    due: Duration,
    /// The number of pings since the peer's last answer.
    pings: u32,
    next_ping: Duration,
    /// The send time of the latest ping that the peer has answered. The peer answers in order, so
    /// it should have answered the messages before that ping too.
    confirmed: Duration,
}

#[derive(Debug)]
struct Sent {
    frame: Frame,
    /// The receiver's id or alias, to which all retransmissions of the frame are addressed. `None`
    /// while a forwarded put waits for the receiver's alias. Never change it once it is set: the
    /// receiver could apply the put twice, once under each alias.
    addressee: Option<NodeId>,
    /// Whether the frame fits into one datagram. It is computed only when the answer is late, and
    /// is `None` until then.
    is_small: Option<bool>,
    first: Duration,
    last: Duration,
    /// The time by which the message is assumed to have left this node. Only a ping that is sent at
    /// or after this time can show that the message or its answer was lost.
    left: Duration,
    repeats: u32,
}

impl Sent {
    fn role(&self) -> Option<Role> {
        let Frame::Peer { message, .. } = &self.frame else { return None };
        Some(message.role())
    }
}

/// The sender of a put to this node: a client, or a member that has forwarded the put.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Asker {
    Client(SocketAddr),
    Forwarder(NodeId),
}

impl Repeats {
    pub(crate) fn new(lengths: &Lengths) -> Repeats {
        // To the receiver, a retransmission is a delayed message. The removal of tombstones is safe
        // only if the sender delays no message by more than half of `reap-ms`.
        let max_delay = Duration::from_millis(lengths.reap_ms / 2);
        let window = Duration::from_millis(lengths.request_timeout_ms).min(max_delay);
        let slack = MIN_SLACK.max(Duration::from_millis(lengths.request_timeout_ms) / SLACK_ONE_IN);
        let (links, early, answers) = Default::default();
        Repeats {
            interval: MIN_SLACK.max(window / ATTEMPTS),
            slack,
            max_delay,
            links,
            early,
            answers,
        }
    }

    pub(crate) fn deadline(&self) -> Option<Duration> {
        self.links.values().filter(|link| !link.unanswered.is_empty()).map(|link| link.due).min()
    }

    pub(crate) fn awaits(&self, peer: NodeId) -> bool {
        self.links.get(&peer).is_some_and(|link| !link.unanswered.is_empty())
    }

    /// Returns when the core sent the unanswered request `id` to `peer`. Returns `None` once the
    /// server has stopped repeating the request.
    pub(crate) fn first_sent(&self, peer: NodeId, id: RequestId) -> Option<Duration> {
        Some(self.links.get(&peer)?.unanswered.get(&id)?.first)
    }

    /// Records a frame that was sent to the peer `to`, so that it can be retransmitted. Only two
    /// kinds of frame are kept: messages of a client's request that expect an answer, and answers
    /// to forwarded puts.
    pub(crate) fn sent(
        &mut self,
        to: NodeId,
        addressee: Option<NodeId>,
        frame: Frame,
        now: Duration,
    ) {
        let Frame::Peer { message, .. } = &frame else { return };
        let Some(id) = message.request() else { return };
        if matches!(message, Message::AnyLayout(AnyLayout::Forwarded { .. })) {
            self.answered(id, Asker::Forwarder(to), frame);
        } else if !message.is_answer() {
            let link = self.links.entry(to).or_insert_with(|| Link {
                unanswered: BTreeMap::new(),
                round_trip: RoundTrip::new(self.slack),
                due: now,
                pings: 0,
                next_ping: now,
                confirmed: Duration::ZERO,
            });
            let late = now + link.round_trip.backoff(link.pings).min(self.interval);
            link.due = if link.unanswered.is_empty() { late } else { late.min(link.due) };
            let sent = Sent {
                frame,
                addressee,
                is_small: None,
                first: now,
                last: now,
                left: now,
                repeats: 0,
            };
            link.unanswered.insert(id, Box::new(sent));
        }
    }

    /// Stops the retransmission of request `id` to `peer`, because `peer` has sent all answers that
    /// the request needs from it.
    pub(crate) fn settled(&mut self, peer: NodeId, id: RequestId, now: Duration) {
        let Some(link) = self.links.get_mut(&peer) else { return };
        link.pings = 0;
        // Update the round-trip estimate, except in two cases. A forwarded put takes longer than
        // one round trip. After a retransmission, it is unknown which transmission the answer
        // belongs to.
        if let Some(sent) = link.unanswered.remove(&id)
            && sent.repeats == 0
            && !matches!(sent.role(), Some(Role::Forward(_)))
        {
            link.round_trip.measured(now - sent.first);
        }
    }

    /// Records that `peer` has answered the ping that was sent at `pinged`.
    pub(crate) fn confirmed(&mut self, peer: NodeId, pinged: Duration, now: Duration) {
        let Some(link) = self.links.get_mut(&peer) else { return };
        (link.pings, link.confirmed) = (0, link.confirmed.max(pinged));
        // Check soon for lost messages, but not at once: the network may have delivered the pong
        // just before the answers.
        let soon = now + self.slack / 4;
        (link.due, link.next_ping) = (link.due.min(soon), link.next_ping.min(soon));
    }

    pub(crate) fn answered(&mut self, put: RequestId, asker: Asker, frame: Frame) {
        self.answers.insert(put.client, (put.sequence, asker, frame));
        if self.answers.len() > MAX_ANSWERS {
            self.answers.pop_first();
        }
    }

    /// Buffers `frame` if it is a forwarded put or a ping for this node's alias, and the node is
    /// still checking whether its disk is an old backup. The server handles the frame afterwards.
    ///
    /// Peers already forward puts to a restarted node during that check, but the core ignores them.
    /// The forwarder's own retransmissions are not enough: they may also arrive too early, and a
    /// large put may not be retransmitted at all.
    pub(crate) fn keep_early_forward(&mut self, base: &Base, from: SocketAddr, frame: &Frame) {
        if base.node.is_verifying()
            && (frame.forwards_a_put() || *frame == Frame::Ping { nonce: INTRODUCTION })
            && base.trusts(from)
            && self.early.len() < MAX_EARLY
            && !base.is_replaying()
        {
            let expires = base.now.at + self.interval * ATTEMPTS;
            self.early.push((from, frame.clone(), expires));
        }
    }

    /// Returns the buffered frames that have not expired, once the check of the disk has ended.
    pub(crate) fn take_early_forwards(&mut self, base: &Base) -> Vec<(SocketAddr, Frame)> {
        let mut frames = Vec::new();
        if !base.node.is_verifying() {
            for (from, frame, expires) in std::mem::take(&mut self.early) {
                if base.now.at <= expires {
                    frames.push((from, frame));
                }
            }
        }
        frames
    }

    /// Handles the puts that this node forwards to `peer`, now that the peer's `alias` is known.
    /// The puts that have waited for the alias are sent. The puts that were sent to a different
    /// alias time out at once as "maybe applied", because `peer` now drops every retransmission of
    /// them.
    pub(crate) fn address_forwards(
        &mut self,
        base: &mut Base,
        aliases: &Aliases,
        peer: NodeId,
        alias: NodeId,
    ) {
        let Some(mut link) = self.links.remove(&peer) else { return };
        let now = base.now.at;
        for (id, sent) in &mut link.unanswered {
            if !sent.frame.forwards_a_put() || !self.is_awaited(base, *id, peer, sent) {
                continue;
            }
            if sent.addressee.is_none() {
                sent.addressee = aliases.send_first_copy(base, peer, &sent.frame);
                (sent.last, sent.left, sent.repeats) = (now, now, 0);
                link.due = link.due.min(now + link.round_trip.patience());
            } else if sent.addressee != Some(alias) {
                base.timers.bring_forward(Timer::Request(*id), now);
            }
        }
        self.links.insert(peer, link);
    }

    /// Repeats the messages that are lost, and pings the peers whose answers are late.
    pub(crate) fn repeat_unanswered(
        &mut self,
        base: &mut Base,
        aliases: &Aliases,
        notices: &mut Notices,
    ) {
        if self.deadline().is_none_or(|due| base.began < due) {
            return;
        }
        let mut links = std::mem::take(&mut self.links);
        for (peer, link) in &mut links {
            if link.due <= base.began && !link.unanswered.is_empty() {
                self.repeat_to(base, aliases, notices, *peer, link);
            }
        }
        self.links = links;
    }

    fn repeat_to(
        &self,
        base: &mut Base,
        aliases: &Aliases,
        notices: &mut Notices,
        peer: NodeId,
        link: &mut Link,
    ) {
        let (now, interval) = (base.now.at, self.interval);
        link.unanswered.retain(|id, sent| self.is_awaited(base, *id, peer, sent));
        let (mut is_any_late, mut due) = (false, now + interval);
        for (id, sent) in &mut link.unanswered {
            let is_urgent = base.node.needs_answer(*id, peer) || base.node.holds(*id);
            // The peer has missed several pings, so this node may be cut off from the network.
            // Count the wait as a stall, which warns clients long before the failure detector
            // reacts.
            if is_urgent && link.pings > 2 && !matches!(sent.role(), Some(Role::Forward(_))) {
                notices.note_delay(sent.first, now);
            }
            let overdue = if is_urgent { sent.last + interval } else { Duration::MAX };
            let late = |sent: &Sent| match sent.repeats {
                ..MAX_QUICK_REPEATS => sent.last + link.round_trip.backoff(sent.repeats),
                _ => Duration::MAX,
            };
            if base.began < late(sent).min(overdue) {
                due = due.min(late(sent)).min(overdue);
            } else if sent.addressee.is_some() && !may_repeat(base, peer, sent) {
                sent.left = now + MIN_SLACK;
                due = due.min(now + link.round_trip.patience());
            } else if link.confirmed >= late(sent).max(sent.left) || base.began >= overdue {
                base.endpoint.counters.count("messages-repeated");
                match sent.addressee {
                    Some(addressee) => base.send_addressed(peer, addressee, &sent.frame),
                    None => sent.addressee = aliases.send_first_copy(base, peer, &sent.frame),
                }
                (sent.last, sent.left, sent.repeats) = (now, now, sent.repeats + 1);
                due = due.min(late(sent));
            } else {
                is_any_late = true;
                due = due.min(overdue);
            }
        }
        if is_any_late && now >= link.next_ping {
            base.send(peer, &base.detector.ping(now));
            link.next_ping = now + link.round_trip.backoff(link.pings);
            link.pings += 1;
        }
        link.due = if is_any_late { due.min(link.next_ping) } else { due };
    }

    /// Whether the message `sent` to `peer` still needs an answer, and is recent enough to be
    /// retransmitted. A put that already has its quorum still needs the answers of the other
    /// replicas, because the core would suspect a replica that does not answer.
    fn is_awaited(&self, base: &Base, id: RequestId, peer: NodeId, sent: &Sent) -> bool {
        let is_put = matches!(sent.role(), Some(Role::Write(_)));
        // A forwarded put that still waits for the peer's alias has not been sent yet. It is kept
        // for as long as the core waits for its answer, up to `max_delay`.
        let Repeats { interval, max_delay, .. } = *self;
        let window = if sent.addressee.is_some() { interval * ATTEMPTS } else { max_delay };
        base.now.at < sent.first + window
            && !base.is_replaying()
            && (base.node.needs_answer(id, peer)
                || base.node.holds(id)
                || (is_put && base.node.is_answered(id)))
    }

    /// Sends the stored answer to `address` again, if `put` is a duplicate of a put that this node
    /// has already answered for the same sender.
    pub(crate) fn repeat_answer(
        &self,
        base: &mut Base,
        put: RequestId,
        asker: Asker,
        address: SocketAddr,
    ) {
        if let Some((sequence, first, frame)) = self.answers.get(&put.client)
            && (*sequence, *first) == (put.sequence, asker)
            && !base.is_replaying()
        {
            base.endpoint.counters.count("messages-repeated");
            base.endpoint.queue(address, frame, base.now.at);
        }
    }
}

/// Whether `sent` may be retransmitted to `peer` now.
///
/// While a transfer (a frame of several datagrams) to or from the peer is in progress, a late
/// answer is more likely slow than lost. So the node then repeats no message that could start
/// another transfer: a large message, or a request for an object. If the cluster removes
/// tombstones (`reap`), a large message is never repeated, because one transfer may use up the
/// whole allowed message delay.
fn may_repeat(base: &Base, peer: NodeId, sent: &mut Sent) -> bool {
    let is_small = *sent.is_small.get_or_insert_with(|| {
        value_bytes(&sent.frame) <= codec::MAX_PIECE_BYTES
            && codec::pack_stamped(base.endpoint.cluster(), &sent.frame)
                .is_ok_and(|packed| packed.count() == 1)
    });
    let asks_for_copy = matches!(sent.role(), Some(Role::Read(_) | Role::Confirm(_)));
    let is_idle = || !base.book.of(peer).iter().any(|at| base.endpoint.has_transfer_with(*at));
    (is_small || !base.config.settings().reap) && ((is_small && !asks_for_copy) || is_idle())
}
