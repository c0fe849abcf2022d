//! The ring: which nodes store which key (paper §4.2, §4.3 and §6.2).
//!
//! A [`Layout`] names the members and one of the paper's three partitioning strategies. A [`Ring`]
//! is computed from a layout, and finds the owners of keys. A key belongs to the first token
//! *strictly greater* than its position, wrapping around. So a key exactly on a token belongs to
//! the next token, and a token owns the range `[previous token, token)`. Equal partitions also
//! exclude their ends. Mixing different rules would give a key on a boundary two owners, or none.

mod error;
mod layout;
mod owners;
mod position;
mod preference;
mod replication;
mod strategy;

pub use error::{LayoutError, MAX_MEMBERS, MAX_NAME_BYTES, MAX_PARTITIONS, MAX_TOKENS_PER_NODE};
pub use layout::Layout;
pub use position::Position;
pub use preference::PreferenceList;
pub use replication::Replication;
pub use strategy::{Member, Strategy};

use crate::ids::{Key, NodeId};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use position::EqualPartitions;
use preference::{Lists, Nodes};
use serde::{Deserialize, Serialize};

/// Identifies a range of the ring. All keys in a range have the same preference list. An id is
/// valid only within one layout. Under partitioning strategies 2 and 3, it is the partition's
/// number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RangeId(pub u32);

/// The hash ring of a layout, with the owners of every range precomputed. Every node uses it to
/// find the preference list of any key (paper §4.3).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ring {
    ranges: Ranges,
    lists: Lists,
    /// The layout's own N, R and W, if they were ever changed. See [`Layout::replication`].
    pub(crate) replication: Option<Replication>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Ranges {
    /// The tokens in ascending order. Each token is the end of one range.
    Tokens(Vec<Position>),
    Equal(EqualPartitions),
}

impl Ring {
    /// Computes the ring of `layout`. Let T be the number of tokens or partitions. The time is
    /// proportional to T times the number of members, which `MAX_PREFERENCE_PLACES` limits. The
    /// memory is proportional to T times N.
    pub fn new(layout: &Layout) -> Ring {
        let nodes = nodes_of(layout);
        let (ranges, lists) = match layout.strategy() {
            Strategy::RandomTokens { tokens } => {
                between_tokens(strategy::random_tokens(layout.members(), tokens), nodes)
            }
            Strategy::RandomTokensEqualPartitions { tokens, partitions } => {
                let tokens = strategy::random_tokens(layout.members(), tokens);
                over_partitions(tokens, EqualPartitions(partitions), nodes)
            }
            Strategy::EqualPartitions { partitions } | Strategy::EvenZones { partitions } => {
                let index = |id| nodes.ids.binary_search(id).expect("owners are members") as u16;
                let owners = layout.owners().iter().map(index).collect();
                (Ranges::Equal(EqualPartitions(partitions)), Lists::of_walks(owners, nodes))
            }
        };
        Ring { ranges, lists, replication: layout.replication() }
    }

    /// A ring of explicit tokens, for the paper's figures and for tests. Zones are ignored.
    pub fn from_tokens(n: u8, tokens: &[(Position, NodeId)]) -> Result<Ring, LayoutError> {
        let mut ids: Vec<NodeId> = tokens.iter().map(|(_, node)| *node).collect();
        ids.sort_unstable();
        ids.dedup();
        match ids.len() {
            0 => return Err(LayoutError::NoMembers),
            1..=MAX_MEMBERS => strategy::check_replicas(n, ids.len())?,
            members => return Err(LayoutError::TooManyMembers(members)),
        }
        strategy::check_places(tokens.len() as u64, ids.len())?;
        let index = |id| ids.binary_search(&id).expect("every id was collected above") as u16;
        let mut tokens: Vec<_> = tokens.iter().map(|(at, node)| (*at, index(*node))).collect();
        tokens.sort_unstable();
        let zones = (0..).take(ids.len()).collect();
        let nodes = Nodes { zones, ids, n: usize::from(n), is_even: false };
        let (ranges, lists) = between_tokens(tokens, nodes);
        Ok(Ring { ranges, lists, replication: None })
    }

    /// N: the number of owners of each key.
    pub fn n(&self) -> u8 {
        self.lists.nodes.n as u8
    }

    /// Whether `node` is a member.
    pub fn contains(&self, node: NodeId) -> bool {
        self.nodes().binary_search(&node).is_ok()
    }

    /// The number of members.
    pub fn members(&self) -> usize {
        self.nodes().len()
    }

    /// The members, ascending.
    pub fn nodes(&self) -> &[NodeId] {
        &self.lists.nodes.ids
    }

    /// The preference list of a range; `None` if the layout has no such range.
    pub fn preference_list_of(&self, range: RangeId) -> Option<PreferenceList<'_>> {
        let range = range.0 as usize;
        (range < self.lists.len()).then(|| self.lists.get(range))
    }

    /// The preference list of `key` (paper §4.3).
    pub fn preference_list(&self, key: &Key) -> PreferenceList<'_> {
        self.preference_list_at(Position::of(&key.0))
    }

    /// The preference list of the keys at `position`.
    pub fn preference_list_at(&self, position: Position) -> PreferenceList<'_> {
        self.lists.get(self.ranges.holding(position))
    }

    /// The range, or partition, that contains `key` (paper §4.2).
    pub fn range_of(&self, key: &Key) -> RangeId {
        RangeId(self.ranges.holding(Position::of(&key.0)) as u32)
    }

    /// Returns all ranges in the order of their [`RangeId`], each with its size in ring positions
    /// and its preference list. The size of the whole ring, 2^128, is reported as [`u128::MAX`].
    pub fn ranges(&self) -> impl Iterator<Item = (u128, PreferenceList<'_>)> {
        (0..self.lists.len()).map(|range| (self.ranges.size(range), self.lists.get(range)))
    }

    /// Whether both rings have the same ranges, so that a [`RangeId`] means the same in both.
    pub(crate) fn has_ranges_of(&self, other: &Ring) -> bool {
        self.ranges == other.ranges
    }

    /// The first position of each range, in the order of [`Ring::ranges`].
    pub fn starts(&self) -> impl Iterator<Item = Position> + '_ {
        (0..self.lists.len()).map(|range| self.ranges.start(range))
    }

    /// For each member, returns the number of ring positions where it is the first owner (paper
    /// §6.2). The whole ring of 2^128 positions is reported as [`u128::MAX`].
    pub fn ownership(&self) -> BTreeMap<NodeId, u128> {
        self.positions_of(|list| &list.primaries()[..1])
    }

    /// For each member, returns the number of ring positions where it is one of the N owners (paper
    /// §6.2). This is the member's share of the requests, if all keys are equally popular. The
    /// whole ring of 2^128 positions is reported as [`u128::MAX`].
    pub fn load(&self) -> BTreeMap<NodeId, u128> {
        self.positions_of(PreferenceList::primaries)
    }

    /// For each member, sums the sizes of the ranges in which `chosen` selects that member.
    fn positions_of<'a>(
        &'a self,
        chosen: impl Fn(PreferenceList<'a>) -> &'a [NodeId],
    ) -> BTreeMap<NodeId, u128> {
        let mut positions: BTreeMap<NodeId, u128> =
            self.nodes().iter().map(|node| (*node, 0)).collect();
        for (size, list) in self.ranges() {
            for node in chosen(list) {
                let sum = positions.entry(*node).or_default();
                *sum = sum.saturating_add(size);
            }
        }
        positions
    }
}

impl Ranges {
    fn holding(&self, position: Position) -> usize {
        match self {
            Ranges::Tokens(tokens) => first_token_after(tokens, position),
            Ranges::Equal(partitions) => partitions.holding(position) as usize,
        }
    }

    fn size(&self, range: usize) -> u128 {
        match self.end(range).0.wrapping_sub(self.start(range).0) {
            // If all tokens are at the same position, every range has size 0 here. The first range
            // then covers the whole ring.
            0 if range == 0 => u128::MAX,
            size => size,
        }
    }

    fn start(&self, range: usize) -> Position {
        self.end(range.checked_sub(1).unwrap_or(self.len() - 1))
    }

    fn end(&self, range: usize) -> Position {
        match self {
            Ranges::Tokens(tokens) => tokens[range],
            Ranges::Equal(partitions) => partitions.end(range as u32),
        }
    }

    fn len(&self) -> usize {
        match self {
            Ranges::Tokens(tokens) => tokens.len(),
            Ranges::Equal(partitions) => partitions.0 as usize,
        }
    }
}

/// The index of the first token strictly greater than `position`, wrapping around (paper §4.2).
fn first_token_after(tokens: &[Position], position: Position) -> usize {
    tokens.partition_point(|token| *token <= position) % tokens.len()
}

/// Builds the ranges of partitioning strategy 1: one range between each two neighbouring tokens.
fn between_tokens(tokens: Vec<(Position, u16)>, nodes: Nodes) -> (Ranges, Lists) {
    let (positions, owners): (Vec<Position>, Vec<u16>) = tokens.into_iter().unzip();
    (Ranges::Tokens(positions), Lists::of_walks(owners, nodes))
}

/// Builds the ranges of strategy 2: equal partitions, with random tokens. A partition's preference
/// list is found by walking the tokens from the partition's last position.
fn over_partitions(
    tokens: Vec<(Position, u16)>,
    partitions: EqualPartitions,
    nodes: Nodes,
) -> (Ranges, Lists) {
    let (positions, owners): (Vec<Position>, Vec<u16>) = tokens.into_iter().unzip();
    let last = |partition| Position(partitions.end(partition).0.wrapping_sub(1));
    let place = |partition| first_token_after(&positions, last(partition)) as u32;
    let mut lists = Lists::of_walks(owners, nodes);
    lists.begins = (0..partitions.0).map(place).collect();
    (Ranges::Equal(partitions), lists)
}

/// Collects the layout's members and numbers their zones. A member without a zone gets a zone of
/// its own.
fn nodes_of(layout: &Layout) -> Nodes {
    let members = layout.members();
    let with_zone = |zone| members.iter().position(|member| member.zone == zone);
    let zone_of = |(index, member): (usize, &Member)| match &member.zone {
        None => index as u16,
        zone => with_zone(zone.clone()).unwrap_or(index) as u16,
    };
    Nodes {
        ids: members.iter().map(|member| member.id).collect(),
        zones: members.iter().enumerate().map(zone_of).collect(),
        n: layout.n() as usize,
        is_even: matches!(layout.strategy(), Strategy::EvenZones { .. }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    #[test]
    fn a_token_on_the_end_of_a_partition_is_the_first_one_met() {
        let half = 1 << 127;
        for (token, first) in [(half - 1, 1), (half, 0), (half + 1, 0)] {
            let tokens = vec![(Position(token), 0), (Position(half + 2), 1)];
            let nodes =
                Nodes { ids: vec![NodeId(0), NodeId(1)], zones: vec![0, 1], n: 1, is_even: false };
            let (_, lists) = over_partitions(tokens, EqualPartitions(2), nodes);
            assert_eq!(lists.get(0).primaries()[0], NodeId(first), "token at {token:x}");
        }
    }
}
