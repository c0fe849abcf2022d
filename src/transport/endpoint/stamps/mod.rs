//! Keeps two clusters apart when a network address passes from one cluster to the other.
//!
//! Each *call* (a request, a ping or a member's message) carries a *stamp*, the id of the sender's
//! cluster. The receiver checks the stamp before it acts. A check of the answer would be too late,
//! for example after a delete in the wrong cluster. So an answer needs no stamp. `Examine` has none
//! either: it changes nothing, and its answer names the cluster. `addressee.rs` checks that a frame
//! has reached the right node within the cluster.
//!
//! The sender *probes* a new or silent address with an `Examine` that has the nonce [`PROBE`]. The
//! process there answers with a stamped `Pong`, which names its cluster.

#[cfg(test)]
mod tests;

use super::Endpoint;
use super::addressee::Destination;
use crate::codec::{self, Frame};
use crate::status::Digests;
use dynamo_protocol::membership::LayoutHash;
use std::net::SocketAddr;
use std::time::Duration;

const PROBE: u64 = u64::from_le_bytes(*b"stamps?\0");

/// If calls to an address get no answer for this long, the endpoint sends a probe, which asks for
/// the cluster of the process there. This is also the interval between such probes.
const PATIENCE: Duration = Duration::from_millis(250);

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
    Ours,
    Foreign,
}

/// What the endpoint knows about the cluster of the process at one address.
#[derive(Debug, Default)]
pub(super) struct Identity {
    kind: Kind,
    /// The time from which the next call to this address also sends a probe. `None` if no call has
    /// been made since the last answer.
    next_probe: Option<Duration>,
}

impl Identity {
    /// Returns whether the caller must send a probe to this address now. If so, also schedules the
    /// next probe, and stops assuming that the process there belongs to this cluster.
    fn starts_probe(&mut self, now: Duration) -> bool {
        let first = if self.kind == Kind::Ours { now + PATIENCE } else { now };
        if now < *self.next_probe.get_or_insert(first) {
            return false;
        }
        self.next_probe = Some(now + PATIENCE);
        if self.kind == Kind::Ours {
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
    /// is due.
    pub(super) fn pack(
        &mut self,
        (to, _): Destination,
        frame: &Frame,
        now: Duration,
    ) -> Result<codec::Packed, codec::Refused> {
        if self.stamps.binding == Binding::Any || !is_call(frame) {
            return codec::pack(frame);
        }
        codec::pack_stamped(self.stamp_of_call(to, now), frame)
    }

    /// Returns the stamp (the cluster's id) for a call to `to`, and queues a probe if one is due.
    pub(super) fn stamp_of_call(&mut self, to: SocketAddr, now: Duration) -> Option<LayoutHash> {
        if self.stamps.binding != Binding::Any && self.contact(to).identity.starts_probe(now) {
            self.probe(to);
        }
        self.cluster()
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
        if let Some(cluster) = stamp {
            self.identify(from, cluster);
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
        if self.demands_stamps {
            frames.retain(|frame| purpose(frame) != Purpose::MembersCall);
        }
        let has = |wanted| frames.iter().any(|it| purpose(it) == wanted);
        let identity = &mut self.contact(from).identity;
        match identity.kind {
            Kind::Ours if has(Purpose::Answer) => identity.next_probe = None,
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

    /// Records that the process at `address` belongs to `cluster`.
    fn identify(&mut self, address: SocketAddr, cluster: LayoutHash) {
        if self.stamps.binding == Binding::FirstMet {
            self.stamps.binding = Binding::Only(cluster);
        }
        if self.is_other_cluster(Some(cluster)) {
            self.stamps.has_met_other_cluster = true;
            self.contact(address).identity.kind = Kind::Foreign;
        } else {
            self.contact(address).identity = Identity { kind: Kind::Ours, next_probe: None };
        }
    }
}
