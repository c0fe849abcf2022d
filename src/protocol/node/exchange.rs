//! Anti-entropy (paper §4.7): two owners compare the roots of their Merkle trees over their shared
//! ranges, descend where the hashes differ, and swap the differing objects. Neither owner keeps
//! state between messages. If a lost message or a size limit ends an exchange early, the next
//! exchange finds the remaining differences.

use super::base::{Base, Place};
use crate::door::{Ignored, Note};
use crate::ids::{Key, NodeId};
use crate::limits;
use crate::merkle::{self, Hash, Path, TreeNode};
use crate::message::{AnyLayout, SameLayout};
use crate::policy::Wrong;
use crate::ring::{RangeId, Ring};
use crate::store::Durability;
use crate::versions::Object;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

/// Starts anti-entropy: sends `peer` the Merkle roots of all ranges that both nodes own. Each
/// message has at most `MAX_ROOTS` roots.
pub(super) fn begin(base: &mut Base, peer: NodeId) {
    let all = RangeId(0)..=RangeId(u32::MAX);
    let mut roots: Vec<(RangeId, Hash)> = shared_roots(base, peer, all).collect();
    let (mut from, most) = (RangeId(0), base.config.batch(limits::MAX_ROOTS));
    while roots.len() > most {
        let rest = roots.split_off(most);
        let to = roots[most - 1].0;
        base.send(peer, SameLayout::Roots { from, to, roots });
        (from, roots) = (RangeId(to.0 + 1), rest);
    }
    base.send(peer, SameLayout::Roots { from, to: RangeId(u32::MAX), roots });
}

/// Returns the Merkle root of each range in `ranges` that both this node and `peer` own. Skips
/// empty trees.
fn shared_roots(
    base: &Base,
    peer: NodeId,
    ranges: RangeInclusive<RangeId>,
) -> impl Iterator<Item = (RangeId, Hash)> + '_ {
    let exists = |range: &RangeId| base.rings.current.preference_list_of(*range).is_some();
    let next = |range: &RangeId| base.store.next_tree(RangeId(range.0.checked_add(1)?));
    let trees = core::iter::successors(base.store.next_tree(*ranges.start()), next);
    let asked = trees.take_while(move |range| ranges.contains(range)).take_while(exists);
    let shared = asked.filter(move |&range| share(base, range, peer));
    let roots = shared.map(|range| (range, base.store.root(range)));
    roots.filter(|(_, root)| *root != Hash::EMPTY)
}

fn share(base: &Base, range: RangeId, peer: NodeId) -> bool {
    stores(base, base.id, range) && stores(base, peer, range)
}

/// Whether `node` owns the keys of `range` in the current layout or, while data moves, in the next.
fn stores(base: &Base, node: NodeId, range: RangeId) -> bool {
    let owns = |ring: &Ring| {
        ring.preference_list_of(range).is_some_and(|list| list.contains_primary(node))
    };
    // A range id refers to the current layout. It is valid for the next layout only if both have
    // the same range boundaries, which partitioning strategy 1 does not guarantee.
    owns(&base.rings.current) || (base.rings.cut_alike && owns(base.rings.target()))
}

/// Compares the peer's Merkle root hashes with the local ones. For ranges that differ, sends the
/// peer the root node of the local tree.
pub(super) fn compare_roots(
    base: &mut Base,
    from: NodeId,
    ranges: RangeInclusive<RangeId>,
    roots: &[(RangeId, Hash)],
) {
    if !compares(base) || roots.len() > limits::MAX_ROOTS {
        return base.ignore(Ignored::Stale);
    }
    let spoken_of = |(range, _): &(RangeId, Hash)| ranges.contains(range);
    let mine: BTreeMap<_, _> = shared_roots(base, from, ranges.clone()).collect();
    let shared = |(range, _): &(RangeId, Hash)| share(base, *range, from);
    let theirs: BTreeMap<_, _> = roots.iter().copied().filter(spoken_of).filter(shared).collect();
    let both: BTreeMap<RangeId, Hash> = mine.iter().chain(&theirs).map(|(r, h)| (*r, *h)).collect();
    let differ = both.into_keys().filter(|range| mine.get(range) != theirs.get(range));
    let hashes = theirs.values().copied();
    for range in merkle::choose(differ.collect(), limits::MAX_COMPARED_RANGES, hashes) {
        send_subtree(base, from, range, Path::ROOT);
    }
}

/// Whether this node can run anti-entropy. It cannot during an index rebuild, because its Merkle
/// trees then lack most keys.
fn compares(base: &Base) -> bool {
    base.config.settings().anti_entropy && base.sweep.is_none()
}

fn send_subtree(base: &mut Base, to: NodeId, range: RangeId, path: Path) {
    let node = merkle::node(&base.store, range, &path);
    base.send(to, SameLayout::Subtree { range, path, node });
}

/// Compares a node of the peer's Merkle tree with the local tree. If they differ, sends the peer
/// the differing subtrees or objects.
pub(super) fn compare_subtree(
    base: &mut Base,
    from: NodeId,
    range: RangeId,
    path: &Path,
    theirs: &TreeNode,
) {
    if !compares(base) || !share(base, range, from) {
        return base.ignore(Ignored::Stale);
    }
    let found = merkle::compare(&base.store, range, path, theirs);
    for path in found.descend {
        send_subtree(base, from, range, path);
    }
    let mut bytes = 0;
    for key in found.mine {
        let object = base.copy(&key);
        bytes += object.as_ref().map_or(0, Object::value_bytes);
        base.send(from, SameLayout::Swap { key, object });
        if bytes > limits::MAX_BATCH_BYTES {
            return;
        }
    }
    for key in found.theirs {
        base.send(from, SameLayout::Swap { key, object: None });
    }
}

/// Merges an object that anti-entropy has received from the peer. Sends the result back if the peer
/// lacks some of its versions.
pub(super) fn swap(base: &mut Base, from: NodeId, key: Key, object: Option<Object>) {
    if !base.owns(&key) || !base.rings.owns(from, &key) {
        return base.ignore(Ignored::NotAReplica);
    }
    if let Some(object) = &object {
        if base.policy().has(Wrong::ExchangeCopies) {
            base.save(Place::Own, &key, object.clone(), Durability::Durable);
        }
        if !base.merge_sent(Place::Own, &key, object, base.usual_durability()) {
            return;
        }
    }
    let mine = base.copy(&key).filter(|mine| object.as_ref() != Some(mine));
    if let Some(mine) = mine {
        base.note(Note::Exchanged(from));
        base.send(from, AnyLayout::Repair { key, object: mine });
    }
    if object.is_some() {
        base.note(Note::Exchanged(base.id));
    }
}
