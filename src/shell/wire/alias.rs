//! The *alias* of a node: an id that changes whenever the node may have lost its record of puts.
//!
//! A node recognises a repeated put by that record. So the sender of a put first asks for the alias,
//! and addresses every copy of the put to it (`endpoint/addressee.rs`). A node with another alias
//! applies none of these copies. No clock takes part in this decision.
//!
//! A ping asks for the alias with the first 32 bits of its nonce, and the pong has the alias in
//! place of the node's id. Nodes up to 0.1.6 answer with their id, which then serves as their alias.

use dynamo_protocol::ids::NodeId;

const LOW_BITS: u64 = u32::MAX as u64;
const ASKS_FOR_ALIAS: u64 = u64::from_be_bytes(*b"now?\0\0\0\0");
const ASKS_FOR_ID: u64 = u64::from_be_bytes(*b"who?\0\0\0\0");

/// The nonce with which a member asks for the alias of another member. The answer needs no match
/// with its ping, so a node also sends it unasked.
pub(crate) const INTRODUCTION: u64 = ASKS_FOR_ALIAS;

/// What the sender of a ping wants to find in the pong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PingFor {
    /// The alias, to which the sender will address puts.
    Alias,
    /// The id that the node has in the layout.
    Id,
}

impl PingFor {
    /// Returns a nonce that asks for this, and has 32 bits of `random`.
    pub fn nonce(self, random: u64) -> u64 {
        let question = match self {
            PingFor::Alias => ASKS_FOR_ALIAS,
            PingFor::Id => ASKS_FOR_ID,
        };
        question | random & LOW_BITS
    }

    /// Returns `None` for a ping that does not say, such as any ping of 0.1.6.
    pub(crate) fn of(nonce: u64) -> Option<PingFor> {
        match nonce & !LOW_BITS {
            ASKS_FOR_ALIAS => Some(PingFor::Alias),
            ASKS_FOR_ID => Some(PingFor::Id),
            _ => None,
        }
    }
}

/// Returns the alias of `node` for one `lifetime` of its record of puts. It keeps the last 32 bits
/// of the id.
pub(crate) fn alias_of(node: NodeId, lifetime: u64) -> NodeId {
    // The multiplication spreads small numbers, such as the simulator's incarnations, over all bits.
    NodeId(node.0 ^ lifetime.wrapping_mul(0x9e37_79b9_7f4a_7c15) & !LOW_BITS)
}

/// Whether two ids or aliases can be those of one node.
pub fn is_same_node(one: NodeId, other: NodeId) -> bool {
    one.0 & LOW_BITS == other.0 & LOW_BITS
}
