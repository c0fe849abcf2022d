//! Names the intended receiver (the *addressee*) in the id of a frame, so that no other node acts
//! on a client's put or a member's message.
//!
//! Behind a load balancer, one address leads to several nodes. A client can send a put more than
//! once: when the answer is late, when pieces are not acknowledged, or after a new handshake. A
//! node recognises only the duplicates of puts that it has seen itself. So the id of each frame
//! names the one node that may coordinate the put. Every other node answers "maybe applied".
//!
//! A put names its node by the node's *alias*, an id that changes when the node may have lost its
//! record of puts (`alias.rs`). Such a node therefore counts as a different node. Other
//! frames name a node by its ordinary id.
//!
//! An address can also pass from one node to another. The new node drops the messages for the old
//! one. Otherwise it could store a *rollback counter* that was meant for the old node. A sender's
//! neighbours store these counters, and the sender compares them with its disk after a restart. A
//! wrong counter could make that disk look like an old backup.
//!
//! The id of an addressed frame has these bits. The tag is derived from the node's id or alias.
//!
//! ```text
//! 63    60             31        0
//! | 111 | node's tag   | counter |
//! ```
//!
//! No other frame has all of the first three bits.

use super::Endpoint;
use crate::alias::INTRODUCTION;
use crate::codec::{Frame, OUTLINES, Refused, SHARES};
use crate::traffic::Traffic;
use crate::uploads::PutBody;
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::membership::View;
use dynamo_protocol::message::{Answer, AnyLayout, Message, Operation};
use std::net::SocketAddr;
use std::time::Duration;

const ADDRESSED: u64 = SHARES | OUTLINES | 1 << 61;

const COUNTER: u64 = u32::MAX as u64;

/// The number of different node tags, which is the largest prime of 29 bits. A node's tag is its id
/// modulo this number, so two nodes share a tag only if their ids differ by a multiple of it.
const TAGS: u64 = (1 << 29) - 3;

/// The address to which a frame is sent, and the id or alias of the node that should receive it.
/// `None` means that any receiver at that address may act on the frame.
pub(crate) type Destination = (SocketAddr, Option<NodeId>);

/// Whether the frame with this id names a receiver.
pub(super) fn is_addressed(id: u64) -> bool {
    id & ADDRESSED == ADDRESSED
}

/// Returns the id for the frame with the sequence number `counter`. If there is an `addressee`, the
/// id includes that node's tag.
pub(super) fn frame_id(addressee: Option<&NodeId>, counter: u64) -> u64 {
    addressee.map_or(counter, |node| ADDRESSED | (node.0 % TAGS) << 32 | counter & COUNTER)
}

impl Endpoint {
    /// Lets only `node` coordinate the puts that are queued for `address` from now on.
    pub fn address_puts(&mut self, address: SocketAddr, node: NodeId) {
        self.addressees.insert(address, node);
    }

    /// Queues a frame for the next [`Endpoint::release`]. If the frame is dropped instead, returns
    /// the reason.
    pub fn queue(&mut self, to: SocketAddr, frame: &Frame, now: Duration) -> Option<Refused> {
        self.queue_for((to, self.addressees.get(&to).copied()), frame, now)
    }

    /// Like [`Endpoint::queue`], but for a large put whose body is already encoded.
    pub fn queue_put(
        &mut self,
        to: SocketAddr,
        id: RequestId,
        body: &PutBody,
        now: Duration,
    ) -> Option<Refused> {
        let destination = (to, self.addressees.get(&to).copied());
        match body.pack(self.stamp_of_call(to, now), id) {
            Ok(packed) => self.queue_large(destination, packed, Traffic::Request, now),
            Err(why) => Some(why),
        }
    }

    pub(super) fn is_for_other_node(&self, id: u64) -> bool {
        let names = |me: &NodeId| frame_id(Some(me), id) == id;
        is_addressed(id)
            && self.node.as_ref().is_some_and(|node| !names(node))
            && !self.alias.as_ref().is_some_and(names)
    }

    /// Handles `frames` that are addressed to a different node. Removes the puts, the imports and
    /// the members' messages, and keeps the rest. Each put is answered with "maybe applied". A
    /// refusal would be wrong, because the intended node may have applied a duplicate of the put.
    pub(super) fn turn_away(&mut self, from: SocketAddr, frames: &mut Vec<Frame>, now: Duration) {
        frames.retain(|frame| match frame {
            Frame::Request(put) if put.operation != Operation::Get => {
                let (view, answer) = (View::default(), Answer::TimedOut);
                self.counters.count("puts-for-other-nodes");
                self.queue(from, &Frame::Reply { id: put.id, view, answer }, now);
                false
            }
            // Keep gossip. Its content does not depend on the receiver, and it is how the sender
            // learns the members' new addresses.
            Frame::Peer {
                message: Message::AnyLayout(AnyLayout::Gossip { .. } | AnyLayout::News(_)),
                ..
            } => true,
            Frame::Peer { .. } | Frame::Outline(_) | Frame::AskWhole { .. } => {
                self.counters.count("messages-for-other-nodes");
                // The put may be addressed to an earlier alias of this node. Send the present
                // alias, so that the forwarder ends its put as "maybe applied" without waiting for
                // a timeout.
                if frame.forwards_a_put()
                    && let Some(node) = self.alias
                {
                    self.queue(from, &Frame::Pong { nonce: INTRODUCTION, node, clock_ms: 0 }, now);
                }
                false
            }
            // Drop an import without an answer. The answer does not name its sender, so the client
            // would think that the intended node has stored the objects.
            Frame::Import { .. } => false,
            _ => true,
        });
    }
}
