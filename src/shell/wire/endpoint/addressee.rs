//! Addresses a client's puts to one node.
//!
//! Behind a load balancer, one address leads to several nodes. A put can leave the client more than
//! once: as a late request, as unacknowledged pieces, or after a new handshake. A node recognises
//! only the duplicates of puts that it has seen itself. So the id of each frame names the node that
//! may coordinate the put. Every other node answers "maybe applied".
//!
//! ```text
//! 63    60             31        0
//! | 111 | node's tag   | counter |
//! ```
//!
//! No other sender of any release sets all of the first three bits. Nodes up to the release
//! 426f05fb ignore the tag.

use super::Endpoint;
use crate::wire::codec::{Frame, OUTLINES, SHARES};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::View;
use dynamo_protocol::message::{Answer, Operation};
use std::net::SocketAddr;
use std::time::Duration;

const ADDRESSED: u64 = SHARES | OUTLINES | 1 << 61;

const COUNTER: u64 = u32::MAX as u64;

/// The largest prime of 29 bits. Two nodes share a tag only if their ids differ by a multiple of it.
const TAGS: u64 = (1 << 29) - 3;

/// Returns the id of the frame number `counter`.
pub(super) fn frame_id(addressee: Option<&NodeId>, counter: u64) -> u64 {
    addressee.map_or(counter, |node| ADDRESSED | (node.0 % TAGS) << 32 | counter & COUNTER)
}

impl Endpoint {
    /// Lets only `node` coordinate the puts that are queued for `address` from now on. This is for
    /// clients only, because it releases the queued frames.
    #[doc(hidden)]
    pub fn address_puts(&mut self, address: SocketAddr, node: NodeId, now: Duration) {
        if self.addressees.get(&address) != Some(&node) {
            // A small frame gets its id when it is released, and must keep its addressee.
            self.release(now);
            self.addressees.insert(address, node);
        }
    }

    pub(super) fn is_for_other_node(&self, id: u64) -> bool {
        id & ADDRESSED == ADDRESSED && frame_id(self.node.as_ref(), id) != id
    }

    /// Removes the puts from `frames`, and answers them. A refusal would be wrong, because the
    /// addressee may have applied them.
    pub(super) fn turn_puts_away(
        &mut self,
        from: SocketAddr,
        frames: &mut Vec<Frame>,
        now: Duration,
    ) {
        frames.retain(|frame| match frame {
            Frame::Request(put) if put.operation != Operation::Get => {
                let (view, answer) = (View::default(), Answer::TimedOut);
                self.counters.count("puts-for-other-nodes");
                self.queue(from, &Frame::Reply { id: put.id, view, answer }, now);
                false
            }
            _ => true,
        });
    }
}
