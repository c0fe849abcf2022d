//! The three partitioning strategies (paper §6.2), the members, and the checks of a layout's
//! parameters.

use super::Position;
use super::error::{
    LayoutError, MAX_MEMBERS, MAX_NAME_BYTES, MAX_PARTITIONS, MAX_PREFERENCE_PLACES,
    MAX_TOKENS_PER_NODE,
};
use crate::ids::NodeId;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// How the ring is divided into ranges, and which members own them (paper §6.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Strategy {
    /// Strategy 1: nodes have random tokens, and neighbouring tokens delimit a range. Each token
    /// owns the range before it: `[previous token, token)`.
    RandomTokens {
        /// T: the number of tokens for each unit of a member's weight.
        tokens: u32,
    },
    /// Strategy 2: the ring is cut into equal partitions, and nodes have random tokens as in
    /// strategy 1. To find a partition's owners, walk the tokens clockwise from the partition's
    /// end, including a token exactly at that end. So the whole partition gets the owners that its
    /// last position would have under strategy 1.
    RandomTokensEqualPartitions {
        /// T: the number of tokens for each unit of a member's weight.
        tokens: u32,
        /// Q: the number of partitions. It should be much larger than the total number of tokens.
        partitions: u32,
    },
    /// Strategy 3: the ring is cut into equal partitions, and a table gives each partition's first
    /// owner. With equal weights, every node has about the same number of partitions. A partition's
    /// other replicas are on the first owners of the following partitions.
    EqualPartitions {
        /// Q: the number of partitions. It should be much larger than the number of nodes.
        partitions: u32,
    },
    /// Strategy 3 with `placement = "even"`, which spreads a key's replicas evenly over the zones.
    /// Each replica goes to a zone with the fewest replicas so far, among the zones that still have
    /// an unused node.
    EvenZones {
        /// Q: the number of partitions.
        partitions: u32,
    },
}

impl Strategy {
    /// The paper's number of the strategy: 1, 2 or 3.
    pub fn number(self) -> u8 {
        match self {
            Strategy::RandomTokens { .. } => 1,
            Strategy::RandomTokensEqualPartitions { .. } => 2,
            Strategy::EqualPartitions { .. } | Strategy::EvenZones { .. } => 3,
        }
    }

    /// Returns the tokens per unit of weight (T) and the number of partitions (Q). Each is `None`
    /// if the strategy does not use it.
    pub fn sizes(self) -> (Option<u32>, Option<u32>) {
        match self {
            Strategy::RandomTokens { tokens } => (Some(tokens), None),
            Strategy::RandomTokensEqualPartitions { tokens, partitions } => {
                (Some(tokens), Some(partitions))
            }
            Strategy::EqualPartitions { partitions } | Strategy::EvenZones { partitions } => {
                (None, Some(partitions))
            }
        }
    }
}

/// A member of a layout: one machine (paper §4.2).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Member {
    /// The node's id. It does not change when the node's address changes.
    pub id: NodeId,
    /// The member's name. Its tokens are hashes of the name, so a different name gives it different
    /// ranges.
    pub name: String,
    /// The member's relative share of the ring, at least 1. A member of weight 2 gets about twice
    /// as many tokens or partitions as a member of weight 1.
    pub weight: u32,
    /// The part of the infrastructure that fails as a whole: a rack or a data centre (paper §4.6).
    /// A member without a zone counts as a zone of its own.
    pub zone: Option<String>,
    /// The node's network address; may be empty. It does not affect which keys the node owns.
    pub address: String,
}

/// Returns the tokens of all members in ring order, each with its member's index. If two tokens are
/// equal, the one with the smaller index comes first and owns the range. The other token's range is
/// empty.
pub(super) fn random_tokens(members: &[Member], tokens: u32) -> Vec<(Position, u16)> {
    let mut ring = Vec::new();
    for (index, member) in (0..).zip(members) {
        let count = tokens * member.weight;
        ring.extend((0..count).map(|token| (Position::of_token(&member.name, token), index)));
    }
    ring.sort_unstable();
    ring
}

/// Checks the parameters of a layout. `members` must be sorted by id.
pub(super) fn check(strategy: Strategy, n: u8, members: &[Member]) -> Result<(), LayoutError> {
    check_members(members)?;
    check_replicas(n, members.len())?;
    let (tokens, partitions) = strategy.sizes();
    if let Some(tokens) = tokens {
        check_tokens(tokens, members)?;
    }
    if let Some(partitions) = partitions {
        check_partitions(partitions, members.len())?;
    }
    Ok(())
}

fn check_members(members: &[Member]) -> Result<(), LayoutError> {
    match members.len() {
        0 => return Err(LayoutError::NoMembers),
        1..=MAX_MEMBERS => {}
        many => return Err(LayoutError::TooManyMembers(many)),
    }
    if let Some(pair) = members.windows(2).find(|pair| pair[0].id == pair[1].id) {
        return Err(LayoutError::DuplicateId(pair[0].id));
    }
    let mut names = BTreeSet::new();
    for member in members {
        check_text(&member.name, member.id)?;
        member.zone.iter().try_for_each(|zone| check_text(zone, member.id))?;
        if member.address.len() > MAX_NAME_BYTES {
            return Err(LayoutError::BadName(member.address.clone(), member.id));
        }
        if !names.insert(&member.name) {
            return Err(LayoutError::DuplicateName(member.name.clone()));
        }
        if member.weight == 0 {
            return Err(LayoutError::ZeroWeight(member.name.clone()));
        }
    }
    Ok(())
}

fn check_text(text: &str, id: NodeId) -> Result<(), LayoutError> {
    match text.len() {
        1..=MAX_NAME_BYTES => Ok(()),
        _ => Err(LayoutError::BadName(text.into(), id)),
    }
}

pub(super) fn check_replicas(n: u8, members: usize) -> Result<(), LayoutError> {
    match usize::from(n) {
        0 => Err(LayoutError::ZeroReplicas),
        replicas if replicas <= members => Ok(()),
        _ => Err(LayoutError::TooFewMembers { n, members }),
    }
}

fn check_tokens(tokens: u32, members: &[Member]) -> Result<(), LayoutError> {
    if tokens == 0 {
        return Err(LayoutError::ZeroTokens);
    }
    let mut total = 0;
    for member in members {
        let tokens = u64::from(tokens) * u64::from(member.weight);
        if tokens > u64::from(MAX_TOKENS_PER_NODE) {
            return Err(LayoutError::TooManyTokens { name: member.name.clone(), tokens });
        }
        total += tokens;
    }
    check_places(total, members.len())
}

pub(super) fn check_places(tokens: u64, members: usize) -> Result<(), LayoutError> {
    match tokens.saturating_mul(members as u64) {
        ..=MAX_PREFERENCE_PLACES => Ok(()),
        _ => Err(LayoutError::RingTooLarge { tokens, members }),
    }
}

fn check_partitions(partitions: u32, members: usize) -> Result<(), LayoutError> {
    match partitions {
        0 => Err(LayoutError::ZeroPartitions),
        1..=MAX_PARTITIONS if partitions as usize >= members => Ok(()),
        1..=MAX_PARTITIONS => Err(LayoutError::TooFewPartitions { partitions, members }),
        _ => Err(LayoutError::TooManyPartitions(partitions)),
    }
}
