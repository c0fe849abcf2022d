//! The *alias* of a node: a second id, which changes whenever the node may have lost its record of
//! the puts that it has applied.
//!
//! A node needs that record to recognise a repeated put. So the sender of a put first asks for the
//! alias, and addresses the put and all its retransmissions to that alias
//! (`endpoint/addressee.rs`). After losing the record, the node has a different alias, and applies
//! none of them. So no put is applied twice, and this does not depend on any clock.
//!
//! A ping asks for the alias with the first 32 bits of its nonce, and the pong has the alias in
//! place of the node's id.

use dynamo_protocol::ids::NodeId;

const LOW_BITS: u64 = u32::MAX as u64;
const ASKS_FOR_ALIAS: u64 = u64::from_be_bytes(*b"now?\0\0\0\0");
const ASKS_FOR_ID: u64 = u64::from_be_bytes(*b"who?\0\0\0\0");

/// The nonce of the ping with which a member asks for the alias of another member. The nonce is
/// fixed, so a pong needs no matching ping. A node therefore also sends such a pong unasked, to
/// announce its alias.
pub const INTRODUCTION: u64 = ASKS_FOR_ALIAS;

/// Which name of the node the sender of a ping wants to get in the pong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PingFor {
    /// The alias, to which the sender will address puts.
    Alias,
    /// The id that the node has in the layout.
    Id,
}

impl PingFor {
    /// Returns the nonce for a ping with this request. The upper 32 bits encode the request, and
    /// the lower 32 bits come from `random`.
    pub fn nonce(self, random: u64) -> u64 {
        let question = match self {
            PingFor::Alias => ASKS_FOR_ALIAS,
            PingFor::Id => ASKS_FOR_ID,
        };
        question | random & LOW_BITS
    }

    /// Reads from a ping's nonce whether the sender asks for the node's alias or for its id.
    /// Returns `None` if the nonce encodes neither request.
    pub fn of(nonce: u64) -> Option<PingFor> {
        match nonce & !LOW_BITS {
            ASKS_FOR_ALIAS => Some(PingFor::Alias),
            ASKS_FOR_ID => Some(PingFor::Id),
            _ => None,
        }
    }
}

/// Returns the alias of `node`. `lifetime` is a number that changes whenever the node may have lost
/// its record of puts. The alias has the same lower 32 bits as the id, which shows whose alias it
/// is.
pub fn alias_of(node: NodeId, lifetime: u64) -> NodeId {
    // The multiplication spreads small numbers, such as the simulator's incarnations, over all
    // bits.
    NodeId(node.0 ^ lifetime.wrapping_mul(0x9e37_79b9_7f4a_7c15) & !LOW_BITS)
}

/// Whether two ids or aliases may belong to the same node. A node's id and all its aliases have the
/// same lower 32 bits.
pub fn is_same_node(one: NodeId, other: NodeId) -> bool {
    one.0 & LOW_BITS == other.0 & LOW_BITS
}
