//! One step of anti-entropy: compares a node of a peer's Merkle tree with the local tree.

use super::tree::{leaf_after, node};
use super::{Child, Hash, Path, TreeNode};
use crate::ids::Key;
use crate::ring::RangeId;
use crate::store::Store;
use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

/// The maximum number of differing subtrees that one comparison examines further. The limit keeps
/// anti-entropy between very different trees from saturating the network.
pub const MAX_DESCEND: usize = 4;

/// After one comparison, a node sends at most this many objects and requests at most this many.
pub const MAX_KEYS: usize = 64;

/// The result of comparing two Merkle tree nodes: the subtrees to compare next, and the objects to
/// send and to request. Each list has a size limit. If more differences exist, a later round of
/// anti-entropy finds them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// The paths of the subtrees to compare next, at most [`MAX_DESCEND`]. For each path, the
    /// caller sends its own tree node to the peer.
    pub descend: Vec<Path>,
    /// The keys whose objects to send, because the peer lacks them or has a different version. The
    /// peer merges each object, and replies with its own copy if that copy has more versions.
    ///
    /// The list has at most [`MAX_KEYS`] keys, ordered by leaf and then by key.
    pub mine: Vec<Key>,
    /// The keys whose objects to request from the peer, because the local replica lacks them. The
    /// list has at most [`MAX_KEYS`] keys.
    pub theirs: Vec<Key>,
}

/// Compares `theirs`, the peer's Merkle tree node at `path`, with the local tree (paper §4.7). The
/// result may list only some of the differences, but each complete round of anti-entropy repairs at
/// least one.
///
/// If `theirs` is a leaf, the result lists the differing keys. If both tree nodes are branches, it
/// lists the differing children. If `theirs` is a branch and the local tree node is a leaf, the
/// caller sends that leaf, and the peer finds the differing keys.
pub fn compare<S: Store + ?Sized>(
    store: &S,
    range: RangeId,
    path: &Path,
    theirs: &TreeNode,
) -> Comparison {
    // Ignore a malformed tree node. It comes from a broken peer, and is no reliable description of
    // that peer's objects.
    if !theirs.is_sound_with(store.leaf_keys(), path) {
        return Comparison::default();
    }
    let mine = node(store, range, path);
    match (mine, theirs) {
        (TreeNode::Leaf(mine), TreeNode::Leaf(theirs)) => Comparison {
            theirs: lacking(theirs, |key| mine.contains_key(key)),
            mine: missing(mine, theirs),
            ..Comparison::default()
        },
        (TreeNode::Branch(_), TreeNode::Leaf(theirs)) => Comparison {
            mine: missing(items_under(store, range, *path), theirs),
            theirs: lacking(theirs, |key| holds(store, range, key)),
            ..Comparison::default()
        },
        (TreeNode::Leaf(_), TreeNode::Branch(_)) => {
            Comparison { descend: vec![*path], ..Comparison::default() }
        }
        (TreeNode::Branch(mine), TreeNode::Branch(theirs)) => {
            let descend = differing(&mine, theirs).filter_map(|nibble| path.child(nibble));
            let hashes = theirs.values().map(|child| child.hash);
            let descend = choose(descend.collect(), MAX_DESCEND, hashes);
            Comparison { descend, ..Comparison::default() }
        }
    }
}

/// Picks at most `most` of the `differences`. The choice depends on `hashes`, so it varies as new
/// puts arrive.
///
/// A fixed choice would be wrong, because a put that is still in flight also looks like a
/// difference. Under constant load, such puts could be picked every time, and lasting differences
/// would never be repaired.
pub(crate) fn choose<T>(
    mut differences: Vec<T>,
    most: usize,
    hashes: impl Iterator<Item = Hash>,
) -> Vec<T> {
    let count = differences.len();
    if count > most {
        let turn = hashes.fold(0, |turn, hash| turn ^ hash.0[0]);
        differences.rotate_left(usize::from(turn) % count);
        differences.truncate(most);
    }
    differences
}

fn differing(mine: &BTreeMap<u8, Child>, theirs: &BTreeMap<u8, Child>) -> impl Iterator<Item = u8> {
    (0..16).filter(|nibble| mine.get(nibble) != theirs.get(nibble))
}

/// Returns the keys of `mine` that are absent from `theirs` or have a different hash there.
fn missing(mine: impl IntoIterator<Item = (Key, Hash)>, theirs: &BTreeMap<Key, Hash>) -> Vec<Key> {
    let missing = mine.into_iter().filter(|(key, hash)| theirs.get(key) != Some(hash));
    missing.map(|(key, _)| key).take(MAX_KEYS).collect()
}

/// The keys of `theirs` that this node does not hold.
fn lacking(theirs: &BTreeMap<Key, Hash>, holds: impl Fn(&Key) -> bool) -> Vec<Key> {
    theirs.keys().filter(|key| !holds(key)).take(MAX_KEYS).cloned().collect()
}

fn holds<S: Store + ?Sized>(store: &S, range: RangeId, key: &Key) -> bool {
    match node(store, range, &Path::of(key)) {
        TreeNode::Leaf(items) => items.contains_key(key),
        TreeNode::Branch(_) => false,
    }
}

/// All entries of the branch at `path`. Leaves are read one by one, as the caller needs them.
fn items_under<S: Store + ?Sized>(
    store: &S,
    range: RangeId,
    path: Path,
) -> impl Iterator<Item = (Key, Hash)> {
    let first = leaf_after(store, range, &path);
    let pages = core::iter::successors(first, move |(last, _)| leaf_after(store, range, last));
    pages.take_while(move |(last, _)| path.contains(last)).flat_map(|(_, items)| items)
}
