//! The share of the keys that each node stores, and the shares that move when a node joins.

use super::{NamedRing, Scale};
use crate::operate::motion::{Moved, moved_ranges, share};
use crate::operate::{percent, table};
use dynamo_protocol::ids::NodeId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Returns two fractions of all keys for each member. The first counts the keys for which the
/// member is the first owner. The second counts all keys that the member stores.
fn first_and_stored(named: &NamedRing) -> impl Iterator<Item = (f64, f64)> {
    let shares = named.ring.ownership().into_values().zip(named.ring.load().into_values());
    shares.map(|(first, stored)| (share(first), share(stored)))
}

pub(super) fn ownership_json(named: &NamedRing) -> Value {
    let members = named.members.iter().zip(first_and_stored(named));
    members
        .map(|(it, (first, stored))| json!({ "node": it.name, "share": first, "stores": stored }))
        .collect()
}

pub(super) fn ownership_table(named: &NamedRing) -> String {
    let total: f64 = named.members.iter().map(|member| f64::from(member.weight)).sum();
    let mut table = table(["node", "weight", "zone", "owns", "fair share", "stores"]);
    for (member, (first, stored)) in named.members.iter().zip(first_and_stored(named)) {
        table.add_row(crate::cells([
            member.name.clone(),
            member.weight.to_string(),
            member.zone.clone().unwrap_or("-".to_string()),
            percent(first),
            percent(f64::from(member.weight) / total),
            percent(stored),
        ]));
    }
    let legend = "A node owns the keys whose first replica it has, and stores the keys of which it has any replica.";
    format!("{table}\n{legend}{}", crowding(named))
}

/// Returns a sentence about the worst zone placement: the largest number of one key's replicas in
/// the same zone, and how many keys are placed that way. Empty if there are no zones.
fn crowding(named: &NamedRing) -> String {
    let zone = |node: &NodeId| named.members[node.0 as usize].zone.as_ref();
    let mut shares: BTreeMap<usize, f64> = BTreeMap::new();
    for (size, list) in named.ring.ranges() {
        let zones = || list.primaries().iter().filter_map(zone);
        let most = zones().map(|zone| zones().filter(|other| *other == zone).count()).max();
        *shares.entry(most.unwrap_or(0)).or_default() += share(size);
    }
    match shares.pop_last() {
        Some((1, _)) => "\nNo key has two replicas in one zone.".into(),
        Some((most @ 2.., keys)) => {
            format!(
                "\n{} of the keys have {most} replicas in one zone, and none has more.",
                percent(keys)
            )
        }
        _ => String::new(),
    }
}

/// Groups the keys by how many of their owners are up. Returns each such number with its fraction
/// of all keys, highest number first.
fn owners_up(named: &NamedRing, down: &[NodeId]) -> impl Iterator<Item = (usize, f64)> {
    let mut shares: BTreeMap<usize, f64> = BTreeMap::new();
    for (size, list) in named.ring.ranges() {
        let up = list.primaries().iter().filter(|node| !down.contains(node)).count();
        *shares.entry(up).or_default() += share(size);
    }
    shares.into_iter().rev()
}

pub(super) fn owners_up_json(named: &NamedRing, down: &[NodeId]) -> Value {
    owners_up(named, down).map(|(up, keys)| json!({ "owners": up, "share": keys })).collect()
}

/// Formats two tables on the effect of the nodes in `down`: how many owners of the keys are still
/// up, and which share of the keys each remaining node serves. Empty if no node is down.
pub(super) fn owners_up_table(named: &NamedRing, down: &[NodeId]) -> String {
    if down.is_empty() {
        return String::new();
    }
    let mut table = table(["owners up", "keys"]);
    for (up, keys) in owners_up(named, down) {
        table.add_row(crate::cells([format!("{up} of {}", named.ring.n()), percent(keys)]));
    }
    let names = Vec::from_iter(down.iter().map(|node| named.name(*node)));
    let mut load = crate::operate::table(["node", "serves", "as a fallback"]);
    for (node, (all, extra)) in serving(named, down) {
        load.add_row(crate::cells([named.name(node), percent(all), percent(extra)]));
    }
    format!(
        "\n\nWith {} down:\n{table}\n{load}\nFallbacks serve only with sloppy quorums.",
        names.join(", ")
    )
}

/// Returns two fractions of all keys for each node that is up: the keys that it serves, and the
/// keys that it serves as a fallback for an owner in `down`.
fn serving(named: &NamedRing, down: &[NodeId]) -> BTreeMap<NodeId, (f64, f64)> {
    let mut shares: BTreeMap<NodeId, (f64, f64)> = BTreeMap::new();
    for (size, list) in named.ring.ranges() {
        for node in list.healthy(|node| !down.contains(&node)) {
            let (all, extra) = shares.entry(node).or_default();
            *all += share(size);
            if !list.contains_primary(node) {
                *extra += share(size);
            }
        }
    }
    shares
}

pub(super) fn serving_json(named: &NamedRing, down: &[NodeId]) -> Value {
    let row = |(node, (all, extra))| json!({ "node": named.name(node), "share": all, "as-fallback": extra });
    serving(named, down).into_iter().map(row).collect()
}

/// Groups the moving ranges by their old owner and their new owner.
fn moves(before: &NamedRing, after: &NamedRing) -> BTreeMap<(NodeId, NodeId), Vec<Moved>> {
    let mut moves: BTreeMap<_, Vec<Moved>> = BTreeMap::new();
    for range in moved_ranges(&before.ring, &after.ring, [&before.members, &after.members]) {
        moves.entry((range.from, range.to)).or_default().push(range);
    }
    moves
}

fn total(ranges: &[Moved]) -> f64 {
    ranges.iter().map(Moved::share).sum()
}

pub(super) fn moves_json(before: &NamedRing, after: &NamedRing) -> Value {
    let row = |((from, to), ranges): ((NodeId, NodeId), Vec<Moved>)| {
        let bounds = ranges.iter().map(|it| [after.show(it.start), after.show(it.end)]);
        let bounds = Vec::from_iter(bounds);
        json!({ "from": after.name(from), "to": after.name(to), "share": total(&ranges), "ranges": bounds })
    };
    moves(before, after).into_iter().map(row).collect()
}

/// Formats a table of the replicas that move when a node joins. With `--token` the table lists the
/// ranges. Otherwise it only counts them, because there are too many.
pub(super) fn moves_table(before: &NamedRing, after: &NamedRing) -> String {
    let mut table = table(["from", "to", "keys", "ranges"]);
    for ((from, to), ranges) in moves(before, after) {
        let interval = |it: &Moved| {
            let (start, end) = (after.show(it.start), after.show(it.end));
            match after.scale {
                Some(Scale::Signed) => format!("({start}, {end}]"),
                _ => format!("[{start}, {end})"),
            }
        };
        let listed = match after.scale {
            Some(_) => Vec::from_iter(ranges.iter().map(interval)).join(" "),
            None => ranges.len().to_string(),
        };
        table.add_row(crate::cells([
            after.name(from),
            after.name(to),
            percent(total(&ranges)),
            listed,
        ]));
    }
    let joiner = after.name(NodeId(before.members.len() as u64));
    format!("\n\nWhen {joiner} joins, these replicas move:\n{table}")
}
