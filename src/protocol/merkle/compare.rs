//! One step of an exchange: compares a peer's tree node with this node's own.

use super::tree::{leaf_after, node};
use super::{Child, Hash, Path, TreeNode};
use crate::ids::Key;
use crate::ring::RangeId;
use crate::store::Store;
use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

/// Most differing children that one comparison descends into. The limit keeps an exchange between
/// very different trees from saturating the network.
pub const MAX_DESCEND: usize = 4;

/// Most keys that one comparison sends. It asks for at most as many.
pub const MAX_KEYS: usize = 64;

/// What to send to the peer after a comparison. Each list is cut at its limit; the next exchange
/// finds the rest.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// The paths of the subtrees to compare next. This node sends the peer its own tree node at
    /// each path. At most [`MAX_DESCEND`].
    pub descend: Vec<Path>,
    /// Keys whose objects this node sends, because the peer lacks them or has a different version.
    /// The peer merges each object, and sends its own copy back if that copy has more versions. The
    /// list has at most [`MAX_KEYS`] keys, ordered by leaf and then by key.
    pub mine: Vec<Key>,
    /// Keys whose objects to ask for, because this node lacks them: at most [`MAX_KEYS`].
    pub theirs: Vec<Key>,
}

/// Compares the peer's tree node at `path` with this node's own (paper §4.7). The result may be
/// truncated, but each complete exchange still reduces the number of differences.
///
/// If the peer's node is a leaf, its keys are known, and the comparison ends here. If both nodes
/// are branches, their differing children come next. If only the peer's node is a branch, this node
/// sends its leaf, and the peer ends the comparison.
pub fn compare<S: Store + ?Sized>(
    store: &S,
    range: RangeId,
    path: &Path,
    theirs: &TreeNode,
) -> Comparison {
    // Ignore a malformed tree node. Only a broken peer sends one, so it does not show which objects
    // the peer has.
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

/// Picks at most `most` of the `differences`. The choice depends on `hashes`, so it changes as new
/// puts arrive. This is needed because puts in flight also look like differences. Under constant
/// load, a fixed choice could pick only those and never reach the real differences.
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
