//! Packs small frames for the same receiver into one datagram.

use super::Endpoint;
use super::addressee::Destination;
use crate::codec::{Frame, Packed};
use crate::leg::Leg;

/// A class of small frames. Two frames may share a datagram only if they have the same `Lane`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Lane {
    /// Forwarded puts. They need their own datagrams, because a datagram names only one receiver:
    /// these puts name the receiver's alias, and other frames name its id.
    Forwards,
    Others(Leg),
}

impl Lane {
    pub(super) fn of(frame: &Frame) -> Lane {
        if frame.forwards_a_put() { Lane::Forwards } else { Lane::Others(frame.leg()) }
    }
}

impl Endpoint {
    /// Queues a frame that fits into one datagram. If possible, appends it to a datagram that is
    /// already queued for the same receiver.
    pub(super) fn queue_small(&mut self, (to, node): Destination, packed: Packed, lane: Lane) {
        let way = (to, lane);
        if let Some(index) = self.open.get(&way)
            && let ((_, addressee), datagram) = &mut self.queued[*index]
            && addressee.zip(node).is_none_or(|(one, other)| one == other)
            && datagram.share(&packed)
        {
            *addressee = addressee.or(node);
            return;
        }
        self.open.insert(way, self.queued.len());
        self.queued.push(((to, node), packed));
    }
}
