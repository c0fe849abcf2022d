//! Keeps two clusters apart when a network address passes from one cluster to the other.
//!
//! Each *call* (a request, a ping or a member's message) carries a *stamp*, the id of the sender's
//! cluster. The receiver checks the stamp before it acts. A check of the answer would be too late,
//! for example after a delete in the wrong cluster. So an answer needs no stamp. `Examine` has none
//! either: it changes nothing, and its answer names the cluster. `addressee.rs` checks that a frame
//! has reached the right node within the cluster.
//!
//! Versions up to 0.1.2 cannot read stamped datagrams, and drop them silently. But a node may also
//! be silent for other reasons. So the sender *probes* a new or silent address with an `Examine`
//! that has the nonce [`PROBE`]:
//!
//! | answer to the probe | its sender | calls are then sent |
//! |---|---|---|
//! | none | unknown | with a stamp |
//! | a stamped `Pong` | this version | with a stamp |
//! | `Examined`, of this cluster | an earlier version | without a stamp; recent ones are resent |
//! | `Examined`, of another cluster | an earlier version | with a stamp, so that it drops them |
//!
//! A starting node of those versions answers no probe until it has checked whether its disk is an
//! old backup. That check needs two messages (`AskMark` and `KnownMark`), which carry no data. So
//! they are sent without a stamp to a member whose own calls have no stamp.

#[cfg(test)]
mod tests;

use super::Endpoint;
use super::addressee::Destination;
use crate::codec::{self, Frame};
use crate::status::Digests;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::LayoutHash;
use dynamo_protocol::message::{AnyLayout, Message};
use std::net::SocketAddr;
use std::time::Duration;

const PROBE: u64 = u64::from_le_bytes(*b"stamps?\0");

/// If calls to an address get no answer for this long, the endpoint sends a probe, which asks for
/// the cluster and the version of the process there. This is also the interval between such probes.
const PATIENCE: Duration = Duration::from_millis(250);

/// The interval between probes of a node that runs an earlier version without stamps. The probes go
/// on because that node may be upgraded, or another node may take over its address.
const PROBE_UNSTAMPED_EVERY: Duration = Duration::from_secs(3);

/// Limits on the number and the age of the calls that are kept in `Identity::unread`, to be sent
/// again without a stamp. The age limit is shorter than the time that any transfer may take. So a
/// resent call stays within the bound on message delay that tombstone removal needs (`reap-ms`).
const MAX_UNREAD: usize = 64;
const MAX_UNREAD_AGE: Duration = Duration::from_secs(1);

/// Which cluster an endpoint may talk to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Binding {
    /// The endpoint talks to every cluster. It sends neither stamps nor probes.
    Any,
    FirstMet,
    Only(LayoutHash),
}

#[derive(Debug)]
pub(super) struct Stamps {
    binding: Binding,
    has_met_other_cluster: bool,
}

impl Stamps {
    pub(super) const NONE: Stamps = Stamps { binding: Binding::Any, has_met_other_cluster: false };
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Kind {
    #[default]
    Unknown,
    Stamped,
    /// A node of this cluster that runs an earlier version, which cannot read stamps.
    Unstamped,
    Foreign,
}

/// What the endpoint knows about the process at one address: whether it belongs to this cluster,
/// and whether it can read stamps.
#[derive(Debug, Default)]
pub(super) struct Identity {
    kind: Kind,
    /// Whether a member's message without a stamp has come from this address since the last probe
    /// was answered.
    calls_unstamped: bool,
    /// The time from which the next call to this address also sends a probe. `None` if no call has
    /// been made since the last answer.
    next_probe: Option<Duration>,
    /// The small stamped calls that were sent while `kind` was `Unknown`, each with its send time
    /// and its addressee. If the receiver turns out to be unable to read stamps, they are sent
    /// again without one.
    unread: Vec<(Duration, Option<NodeId>, Frame)>,
}

impl Identity {
    fn needs_stamp(&self, call: &Frame) -> bool {
        match self.kind {
            Kind::Stamped | Kind::Foreign => true,
            Kind::Unknown => !(self.calls_unstamped && is_check_of_disk(call)),
            Kind::Unstamped => false,
        }
    }

    /// Returns whether the caller must send a probe to this address now. If so, also schedules the
    /// next probe, and stops assuming that the process there can read stamps.
    fn starts_probe(&mut self, now: Duration) -> bool {
        let first = if self.kind == Kind::Stamped { now + PATIENCE } else { now };
        if now < *self.next_probe.get_or_insert(first) {
            return false;
        }
        self.next_probe = Some(now + PATIENCE);
        self.unread.retain(|(at, ..)| now < *at + MAX_UNREAD_AGE);
        if self.kind == Kind::Stamped {
            self.kind = Kind::Unknown;
        }
        true
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    MembersCall,
    OtherCall,
    Answer,
    Status,
}

fn purpose(frame: &Frame) -> Purpose {
    match frame {
        Frame::Peer { .. } | Frame::Outline(_) | Frame::AskWhole { .. } => Purpose::MembersCall,
        Frame::Request(_)
        | Frame::Ping { .. }
        | Frame::Command { .. }
        | Frame::Scan { .. }
        | Frame::SeenWhole { .. }
        | Frame::Import { .. } => Purpose::OtherCall,
        Frame::Reply { .. } | Frame::Pong { .. } | Frame::Obeyed { .. } | Frame::Scanned { .. } => {
            Purpose::Answer
        }
        Frame::Examine { .. } | Frame::Examined { .. } => Purpose::Status,
    }
}

fn is_call(frame: &Frame) -> bool {
    matches!(purpose(frame), Purpose::MembersCall | Purpose::OtherCall)
}

fn is_check_of_disk(frame: &Frame) -> bool {
    let Frame::Peer { message: Message::AnyLayout(message), .. } = frame else { return false };
    matches!(message, AnyLayout::AskMark { .. } | AnyLayout::KnownMark { .. })
}

impl Endpoint {
    /// Restricts this endpoint to `cluster` from now on. With `None`, the endpoint restricts itself
    /// to the first cluster that answers.
    pub fn bind(&mut self, cluster: Option<LayoutHash>) {
        let binding = cluster.map_or(Binding::FirstMet, Binding::Only);
        if self.stamps.binding != binding {
            self.stamps.binding = binding;
            for contact in self.contacts.values_mut() {
                contact.identity = Identity::default();
            }
        }
    }

    pub fn cluster(&self) -> Option<LayoutHash> {
        match self.stamps.binding {
            Binding::Only(cluster) => Some(cluster),
            Binding::Any | Binding::FirstMet => None,
        }
    }

    /// Whether the process that last answered at `address` belongs to a different cluster.
    pub fn is_foreign(&self, address: SocketAddr) -> bool {
        self.has_met_other_cluster()
            && self.contacts.get(&address).is_some_and(|it| it.identity.kind == Kind::Foreign)
    }

    pub fn has_met_other_cluster(&self) -> bool {
        self.stamps.has_met_other_cluster
    }

    pub(super) fn is_other_cluster(&self, stamp: Option<LayoutHash>) -> bool {
        stamp.zip(self.cluster()).is_some_and(|(theirs, ours)| theirs != ours)
    }

    /// Encodes `frame`, with a stamp (the cluster's id) if it needs one, and queues a probe if one
    /// is due. Also returns whether the receiver can read datagrams with several frames.
    pub(super) fn pack(
        &mut self,
        (to, node): Destination,
        frame: &Frame,
        now: Duration,
    ) -> Result<(codec::Packed, bool), codec::Refused> {
        if self.stamps.binding == Binding::Any || !is_call(frame) {
            return Ok((codec::pack(frame)?, self.contacts.get(&to).is_some_and(|it| it.shares)));
        }
        let cluster = self.cluster();
        let contact = self.contact(to);
        let (identity, shares) = (&mut contact.identity, contact.shares);
        let stamp = cluster.filter(|_| identity.needs_stamp(frame));
        let packed = codec::pack_stamped(stamp, frame)?;
        let must_probe = identity.starts_probe(now);
        let may_be_unread = identity.kind == Kind::Unknown && stamp.is_some();
        if may_be_unread && packed.count() == 1 && identity.unread.len() < MAX_UNREAD {
            identity.unread.push((now, node, frame.clone()));
        }
        if must_probe {
            self.probe(to);
        }
        Ok((packed, shares))
    }

    /// Returns the stamp (the cluster's id) for a request of several datagrams to `to`, and queues
    /// a probe if one is due. It does the work of [`Endpoint::pack`] for a request that is already
    /// encoded.
    pub(super) fn stamp_of_large_request(
        &mut self,
        to: SocketAddr,
        now: Duration,
    ) -> Option<LayoutHash> {
        if self.stamps.binding == Binding::Any {
            return None;
        }
        let identity = &mut self.contact(to).identity;
        let reads_stamps = identity.kind != Kind::Unstamped;
        if identity.starts_probe(now) {
            self.probe(to);
        }
        if reads_stamps { self.cluster() } else { None }
    }

    fn probe(&mut self, to: SocketAddr) {
        self.queue_alone(to, None, &Frame::Examine { nonce: PROBE, digests: Digests::Layout });
    }

    fn introduce_myself(&mut self, to: SocketAddr) {
        if let Some((node, cluster)) = self.node.zip(self.cluster()) {
            self.queue_alone(to, Some(cluster), &Frame::Pong { nonce: PROBE, node, clock_ms: 0 });
        }
    }

    fn queue_alone(&mut self, to: SocketAddr, stamp: Option<LayoutHash>, frame: &Frame) {
        self.queued.extend(codec::pack_stamped(stamp, frame).map(|packed| ((to, None), packed)));
    }

    /// Checks the stamp (the sender's cluster id) of the received `frames`, and updates what is
    /// known about the process at `from`. Answers probes. Removes from `frames` the probes, the
    /// answers to probes, and the frames of other clusters.
    pub(super) fn check_stamp(
        &mut self,
        from: SocketAddr,
        stamp: Option<LayoutHash>,
        frames: &mut Vec<Frame>,
        now: Duration,
    ) {
        if stamp.is_some() {
            self.identify(from, stamp, Kind::Stamped, now);
        }
        match &frames[..] {
            [Frame::Examine { nonce: PROBE, .. }] => self.introduce_myself(from),
            [Frame::Pong { nonce: PROBE, .. }] => {}
            _ if stamp.is_none() => return self.check_unstamped(from, frames, now),
            _ if !self.is_other_cluster(stamp) => return,
            // The frames come from another cluster. Drop them, and tell the sender which cluster
            // this is. Do not refuse a put, because a duplicate of it may have been applied by the
            // right node.
            _ => {
                self.counters.add("ignored-other-cluster", frames.len());
                self.introduce_myself(from);
            }
        }
        frames.clear();
    }

    fn check_unstamped(&mut self, from: SocketAddr, frames: &mut Vec<Frame>, now: Duration) {
        let is_probed = |it: &Frame| matches!(it, Frame::Examined { nonce: PROBE, .. });
        while let Some(index) = frames.iter().position(is_probed) {
            if let Frame::Examined { status, .. } = frames.remove(index) {
                let cluster = status.members.map(|it| it.membership.cluster());
                self.identify(from, cluster, Kind::Unstamped, now);
            }
        }
        let has = |wanted| frames.iter().any(|it| purpose(it) == wanted);
        let identity = &mut self.contact(from).identity;
        match identity.kind {
            Kind::Stamped if has(Purpose::Answer) => identity.next_probe = None,
            Kind::Stamped | Kind::Unknown if has(Purpose::MembersCall) => {
                // A member sends without a stamp, so it may run an earlier version. Clearing
                // `next_probe` makes the next call to it send a probe at once.
                (identity.kind, identity.calls_unstamped, identity.next_probe) =
                    (Kind::Unknown, true, None);
            }
            Kind::Foreign if has(Purpose::Answer) || has(Purpose::MembersCall) => {
                if identity.starts_probe(now) {
                    self.probe(from);
                }
                self.counters.count("ignored-other-cluster");
                frames.retain(|it| matches!(purpose(it), Purpose::OtherCall | Purpose::Status));
            }
            _ => {}
        }
    }

    /// Records that the process at `address` is of this `kind`, or is `Foreign` if `cluster` is not
    /// this endpoint's cluster. If the process cannot read stamps, sends it the recent calls again
    /// without a stamp.
    fn identify(
        &mut self,
        address: SocketAddr,
        cluster: Option<LayoutHash>,
        kind: Kind,
        now: Duration,
    ) {
        if let (Binding::FirstMet, Some(first)) = (self.stamps.binding, cluster) {
            self.stamps.binding = Binding::Only(first);
        }
        let kind = if self.is_other_cluster(cluster) { Kind::Foreign } else { kind };
        self.stamps.has_met_other_cluster |= kind == Kind::Foreign;
        let identity = &mut self.contact(address).identity;
        (identity.kind, identity.calls_unstamped) = (kind, false);
        match kind {
            Kind::Stamped => identity.next_probe = None,
            Kind::Unstamped => {
                identity.next_probe = Some(now + PROBE_UNSTAMPED_EVERY);
            }
            _ => {}
        }
        for (at, node, frame) in std::mem::take(&mut identity.unread) {
            if kind == Kind::Unstamped && now < at + MAX_UNREAD_AGE {
                self.queue_for((address, node), &frame, now);
            }
        }
    }
}
