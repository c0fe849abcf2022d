//! Computes the difference between two layouts: the members that change, and the ranges that move.
//! Does no I/O.

use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::{Layout, Member, Position, PreferenceList, Ring};
use std::collections::{BTreeMap, BTreeSet};

/// Converts a number of positions on the ring to a fraction of the ring.
pub(super) fn share(positions: u128) -> f64 {
    positions as f64 / 2f64.powi(128)
}

/// The ranges that move from one node to another.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Move {
    pub(super) ranges: u64,
    /// The fraction of the ring that the moving ranges cover.
    pub(super) share: f64,
}

impl Move {
    fn add(&mut self, share: f64) {
        (self.ranges, self.share) = (self.ranges + 1, self.share + share);
    }
}

/// A member before and after the change: `None` before it joins and after it leaves.
pub(super) type Changed<'a> = (Option<&'a Member>, Option<&'a Member>);

/// The members that join, leave, or change.
pub(super) fn changes<'a>(before: &'a Layout, after: &'a Layout) -> Vec<Changed<'a>> {
    let mut all: BTreeMap<NodeId, Changed<'_>> = BTreeMap::new();
    before.members().iter().for_each(|member| all.entry(member.id).or_default().0 = Some(member));
    after.members().iter().for_each(|member| all.entry(member.id).or_default().1 = Some(member));
    all.into_values().filter(|(before, after)| before != after).collect()
}

/// A range of the ring, from `start` up to `end`, whose replica moves from node `from` to node
/// `to`.
pub(super) struct Moved {
    pub(super) start: Position,
    pub(super) end: Position,
    pub(super) from: NodeId,
    pub(super) to: NodeId,
}

impl Moved {
    /// Returns the fraction of the ring that this range covers.
    pub(super) fn share(&self) -> f64 {
        share_between(self.start, self.end)
    }
}

fn share_between(start: Position, end: Position) -> f64 {
    // A length of 0 means that a single range covers the whole ring.
    let length = end.0.wrapping_sub(start.0);
    if length == 0 { 1.0 } else { share(length) }
}

/// Splits the ring at every range boundary of `old` and of `new`. Within each resulting range, all
/// keys have the same old owners and the same new owners. Returns the start and the end of each
/// range.
fn common_ranges(old: &Ring, new: &Ring) -> Vec<(Position, Position)> {
    let starts = BTreeSet::from_iter(old.starts().chain(new.starts()));
    starts.iter().copied().zip(starts.iter().copied().cycle().skip(1)).collect()
}

/// The data that nodes must fetch and may delete because of a layout change.
#[derive(Default)]
pub(super) struct Traffic {
    /// For each pair `(from, to)`, the ranges that node `to` fetches from node `from`.
    pub(super) fetches: BTreeMap<(NodeId, NodeId), Move>,
    /// The ranges that each node stops storing.
    pub(super) drops: BTreeMap<NodeId, Move>,
}

/// Computes which ranges each node fetches and drops when the ring changes from `old` to `new`. A
/// new owner of a range fetches it from all old owners. If N, R or W changes (`is_resize`), the
/// remaining owners also fetch the range from the other old owners.
pub(super) fn traffic(old: &Ring, new: &Ring, is_resize: bool) -> Traffic {
    let mut traffic = Traffic::default();
    for (start, end) in common_ranges(old, new) {
        let [had, has] = [old, new].map(|ring| ring.preference_list_at(start).primaries());
        let share = share_between(start, end);
        for from in had {
            for to in has.iter().filter(|to| *to != from && (is_resize || !had.contains(to))) {
                traffic.fetches.entry((*from, *to)).or_default().add(share);
            }
            if !has.contains(from) {
                traffic.drops.entry(*from).or_default().add(share);
            }
        }
    }
    traffic
}

/// Returns each range whose replica moves when the ring changes from `old` to `new`, with the node
/// that it moves from and the node that it moves to. `members` has the members of the old ring and
/// of the new ring, and supplies their zones.
pub(super) fn moved_ranges(old: &Ring, new: &Ring, members: [&[Member]; 2]) -> Vec<Moved> {
    let [old_zones, new_zones] =
        members.map(|all| BTreeMap::from_iter(all.iter().map(|it| (it.id, &it.zone))));
    let owners = |list: PreferenceList<'_>| -> BTreeSet<NodeId> {
        list.primaries().iter().copied().collect()
    };
    let mut moved = Vec::new();
    for (start, end) in common_ranges(old, new) {
        let before = old.preference_list_at(start);
        let first = before.primaries()[0];
        let (had, has) = (owners(before), owners(new.preference_list_at(start)));
        // Pair each new owner of this range with a former owner, preferably one in the same zone.
        // If N grows, there are more new owners than former ones. The range's first owner is then
        // shown as the source of the rest.
        let (mut leaving, mut joining) = (&had - &has, &has - &had);
        joining.retain(|&to| {
            let near =
                leaving.iter().copied().find(|from| old_zones.get(from) == new_zones.get(&to));
            moved.extend(near.map(|from| Moved { start, end, from, to }));
            near.is_none_or(|from| !leaving.remove(&from))
        });
        let pairs = leaving.into_iter().chain(std::iter::repeat(first)).zip(joining);
        moved.extend(pairs.map(|(from, to)| Moved { start, end, from, to }));
    }
    moved
}

/// Sums up the moving ranges for each pair of an old and a new owner. The pairs are only for
/// display: a new owner fetches its data from all old owners.
pub(super) fn moves(before: &Layout, after: &Layout) -> BTreeMap<(NodeId, NodeId), Move> {
    let mut moves: BTreeMap<(NodeId, NodeId), Move> = BTreeMap::new();
    for range in
        moved_ranges(&Ring::new(before), &Ring::new(after), [before, after].map(Layout::members))
    {
        moves.entry((range.from, range.to)).or_default().add(range.share());
    }
    moves
}

/// Returns, for each member, the part of the ring for which it is the first owner. The part is
/// given as a number of partitions (strategy 3 only) and as a fraction.
pub(super) fn ownership(layout: &Layout) -> BTreeMap<NodeId, (usize, f64)> {
    let owned = Ring::new(layout).ownership();
    let partitions = |node| layout.owners().iter().filter(|owner| **owner == node).count();
    owned.into_iter().map(|(node, o)| (node, (partitions(node), share(o)))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ring::{Member, Strategy};

    fn member(id: u64) -> Member {
        let (name, address) = (format!("n{id}"), String::new());
        Member { id: NodeId(id), name, weight: 1, zone: None, address }
    }

    fn layout(strategy: Strategy, nodes: u64) -> Layout {
        Layout::new(strategy, 2, (0..nodes).map(member).collect()).unwrap()
    }

    #[test]
    fn what_a_joiner_gets_is_what_moves() {
        for strategy in
            [Strategy::EqualPartitions { partitions: 64 }, Strategy::RandomTokens { tokens: 16 }]
        {
            let before = layout(strategy, 3);
            let after = before.join(member(3)).unwrap();
            let moved = moves(&before, &after);
            let to_new = moved.iter().filter(|((_, to), _)| *to == NodeId(3));
            let share: f64 = to_new.map(|(_, m)| m.share).sum();
            // The new node is one of four, and N is 2, so it stores about half of the ring.
            assert!((0.3..0.7).contains(&share), "{strategy:?}: {share}");
            assert_eq!(moves(&after, &after), BTreeMap::new());
            let back = moves(&after, &before);
            let ranges = |moves: &BTreeMap<_, Move>| moves.values().map(|m| m.ranges).sum::<u64>();
            assert_eq!(ranges(&moved), ranges(&back));
        }
    }

    #[test]
    fn a_replica_moves_within_its_zone() {
        let zoned = |id| Member { zone: Some(format!("z{}", id % 3)), ..member(id) };
        let strategy = Strategy::EqualPartitions { partitions: 256 };
        let before = Layout::new(strategy, 3, (0..6).map(zoned).collect()).unwrap();
        let moved = moves(&before, &before.join(zoned(7)).unwrap());
        assert!(
            moved.len() > 2 && moved.keys().all(|(from, to)| from.0 % 3 == to.0 % 3),
            "{moved:?}"
        );
    }

    #[test]
    fn a_higher_n_moves_one_more_copy_of_every_key() {
        let strategy = Strategy::EqualPartitions { partitions: 64 };
        let [two, three] =
            [2, 3].map(|n| Layout::new(strategy, n, (0..4).map(member).collect()).unwrap());
        assert_eq!(moves(&two, &three).values().map(|it| it.share).sum::<f64>(), 1.0);
        assert_eq!(moves(&three, &two), BTreeMap::new());
    }

    #[test]
    fn a_change_of_n_lists_every_fetch_and_every_dropped_copy() {
        let strategy = Strategy::EqualPartitions { partitions: 64 };
        let ring = |n| Ring::new(&Layout::new(strategy, n, (0..6).map(member).collect()).unwrap());
        for (old, new, fetched, dropped) in [(3, 5, 12.0, 0.0), (3, 2, 4.0, 1.0), (3, 3, 6.0, 0.0)]
        {
            let Traffic { fetches, drops } = traffic(&ring(old), &ring(new), true);
            assert_eq!(fetches.values().map(|it| it.share).sum::<f64>(), fetched);
            assert_eq!(drops.values().map(|it| it.share).sum::<f64>(), dropped);
        }
        assert!(traffic(&ring(3), &ring(3), false).fetches.is_empty());
    }

    #[test]
    fn who_joins_leaves_or_is_another_is_a_change() {
        let before = layout(Strategy::EqualPartitions { partitions: 8 }, 3);
        assert_eq!(changes(&before, &before), []);
        let after = before.replace(NodeId(1), member(5)).unwrap();
        let after = after.rezone(NodeId(2), Some("east".into())).unwrap();
        let (old, new) = (before.members(), after.members());
        assert_eq!(
            changes(&before, &after),
            [(Some(&old[1]), None), (Some(&old[2]), Some(&new[1])), (None, Some(&new[2]))]
        );
    }

    #[test]
    fn ownership_is_even_under_strategy_3() {
        let all = ownership(&layout(Strategy::EqualPartitions { partitions: 64 }, 4));
        assert!(all.values().all(|(count, share)| (*count, *share) == (16, 0.25)), "{all:?}");
    }
}
