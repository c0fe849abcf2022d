//! The size limits of a cluster layout, and the errors for invalid layouts.

use super::Replication;
use crate::ids::NodeId;
use alloc::string::String;

/// The maximum number of members in a layout. The paper's clusters have "a couple of hundred" nodes
/// (§6.6). A layout of this size fits into one network frame, even with the longest names
/// (`tests/codec.rs`).
pub const MAX_MEMBERS: usize = 1024;

/// The maximum number of tokens of one node under partitioning strategies 1 and 2. A node's token
/// count is its weight times the setting `tokens`.
pub const MAX_TOKENS_PER_NODE: u32 = 4096;

/// The largest Q, which is the number of equal partitions under strategies 2 and 3.
pub const MAX_PARTITIONS: u32 = 65_536;

/// The limit on a ring's size: its tokens (or partitions) multiplied by its members.
///
/// This product is the total length of all preference lists, and the number of steps needed to
/// compute a [`Ring`](super::Ring). A ring stores twelve bytes for each of the N owners in each
/// list. At the limit, that is 768 MiB if every member stores every key. The limit allows 100 nodes
/// of 4096 tokens each, 1000 nodes of 64, and any permitted number of partitions.
pub(crate) const MAX_PREFERENCE_PLACES: u64 = 1 << 26;
const _: () = assert!(MAX_MEMBERS as u64 * MAX_PARTITIONS as u64 <= MAX_PREFERENCE_PLACES);

/// The maximum length of a member's name, zone or address, in bytes.
pub const MAX_NAME_BYTES: usize = 255;

/// Why a layout is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LayoutError {
    /// The layout has no members.
    #[error("the layout has no members; name at least one")]
    NoMembers,
    /// The layout has more than [`MAX_MEMBERS`] members.
    #[error("{0} members are too many; a layout has at most {MAX_MEMBERS}")]
    TooManyMembers(usize),
    /// Two members have the same id.
    #[error("two members have the id {0}; give each its own")]
    DuplicateId(NodeId),
    /// Two members have the same name, and so would have the same tokens.
    #[error("two members are called {0:?}; give each its own name")]
    DuplicateName(String),
    /// A member's name, zone or address is invalid.
    #[error("the name, zone or address {0:?} of {1} is unusable; use 1 to {MAX_NAME_BYTES} bytes")]
    BadName(String, NodeId),
    /// The named member has weight 0.
    #[error("member {0:?} has weight 0; use 1 or more, or leave it out")]
    ZeroWeight(String),
    /// N is 0.
    #[error("N is 0; store each key on at least one node")]
    ZeroReplicas,
    /// The layout has fewer than N members, but N copies need N machines (paper §4.3).
    #[error("N is {n}, which needs {n} members, not {members}; add members, or lower N")]
    TooFewMembers {
        /// N, the number of owners of a key.
        n: u8,
        /// The number of members.
        members: usize,
    },
    /// The number of tokens is 0.
    #[error("T is 0; give each node at least one token")]
    ZeroTokens,
    /// A member would have more than [`MAX_TOKENS_PER_NODE`] tokens.
    #[error(
        "member {name:?} would have {tokens} tokens, the limit is {MAX_TOKENS_PER_NODE}; lower T or its weight"
    )]
    TooManyTokens {
        /// The member's name.
        name: String,
        /// The member's number of tokens.
        tokens: u64,
    },
    /// Tokens times members exceeds `MAX_PREFERENCE_PLACES`.
    #[error("{tokens} tokens for {members} members are too many; lower T or the weights")]
    RingTooLarge {
        /// The number of tokens of the whole ring.
        tokens: u64,
        /// The number of members.
        members: usize,
    },
    /// The number of partitions is 0.
    #[error("Q is 0; cut the ring into at least as many partitions as there are members")]
    ZeroPartitions,
    /// There are fewer partitions than members, so that some member would own none.
    #[error("{partitions} partitions are too few for {members} members; raise Q")]
    TooFewPartitions {
        /// The number of partitions.
        partitions: u32,
        /// The number of members.
        members: usize,
    },
    /// There are more than [`MAX_PARTITIONS`] partitions.
    #[error("{0} partitions are too many; a layout has at most {MAX_PARTITIONS}")]
    TooManyPartitions(u32),
    /// The layout has no member with this id.
    #[error("{0} is not a member, so it cannot leave")]
    UnknownMember(NodeId),
    /// The table of partition owners does not match the members or the strategy.
    #[error("the table of owners does not name one member for each partition; ask for it again")]
    BadOwners,
    /// R or W is 0, or more than N.
    #[error("{0} is impossible; choose R and W from 1 to N")]
    BadQuorum(Replication),
}
