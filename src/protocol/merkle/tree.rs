//! Reads and updates a Merkle tree, whose nodes are records of the store.

use super::{Hash, Path, TreeNode, is_leaf};
use crate::ids::Key;
use crate::ring::RangeId;
use crate::store::{Durability, Record, RecordKey, Store};
use alloc::collections::BTreeMap;

/// The new hash of one key; `None` removes the key's entry.
struct Change<'a> {
    key: &'a Key,
    path: Path,
    hash: Option<Hash>,
}

struct Editor<'s, S: ?Sized> {
    store: &'s mut S,
    range: RangeId,
    durability: Durability,
}

/// Sets the entry of `key` to `hash`, or removes it. Writes nothing if nothing changes. An empty
/// tree has no record.
///
/// The update reads and writes one record for each level of the tree. Splitting a leaf, or merging
/// several leaves into one, touches up to 16 more records.
pub fn update<S: Store + ?Sized>(
    store: &mut S,
    range: RangeId,
    key: &Key,
    hash: Option<Hash>,
    durability: Durability,
) {
    let change = Change { key, path: Path::of(key), hash };
    let mut editor = Editor { store, range, durability };
    if let Some(node) = editor.changed(Path::ROOT, &change) {
        editor.write(Path::ROOT, node);
    }
}

/// Returns the tree node at `path`. If `path` lies inside a stored leaf, returns a leaf with just
/// the keys that are under `path`; that leaf may be empty. Reads one record for each level of the
/// tree.
pub fn node<S: Store + ?Sized>(store: &S, range: RangeId, path: &Path) -> TreeNode {
    if let Some(node) = read(store, range, *path) {
        return node;
    }
    match deepest(store, range, path) {
        Some((_, TreeNode::Leaf(mut items))) => {
            items.retain(|key, _| path.contains(&Path::of(key)));
            TreeNode::Leaf(items)
        }
        _ => TreeNode::EMPTY,
    }
}

/// Returns the root hash of the tree. Two replicas have the same root hash if they hold equal
/// copies of all keys in the range.
pub fn root<S: Store + ?Sized>(store: &S, range: RangeId) -> Hash {
    read(store, range, Path::ROOT).map_or(Hash::EMPTY, |node| node.hash())
}

/// The root hashes of all trees that are not empty, by range. Reads one record for each tree.
pub fn roots<S: Store + ?Sized>(store: &S) -> impl Iterator<Item = (RangeId, Hash)> + '_ {
    let first = || {
        let range = RangeId(0);
        let node = read(store, range, Path::ROOT).map(|node| (range, node));
        node.or_else(|| root_after(store, range))
    };
    let trees = core::iter::successors(first(), |(range, _)| root_after(store, *range));
    trees.map(|(range, node)| (range, node.hash()))
}

/// Returns the next leaf's keys whose paths sort after `after`. Also returns the greatest of these
/// keys' paths.
///
/// To iterate over a tree, start with [`Path::ROOT`] and pass each returned path to the next call.
/// The tree may change between calls. Every key that stays in the tree is returned exactly once.
pub fn leaf_after<S: Store + ?Sized>(
    store: &S,
    range: RangeId,
    after: &Path,
) -> Option<(Path, BTreeMap<Key, Hash>)> {
    if let Some((_, TreeNode::Leaf(mut items))) = deepest(store, range, after) {
        items.retain(|key, _| Path::of(key) > *after);
        if !items.is_empty() {
            return page(items);
        }
    }
    // The store orders records so that a branch comes right before its first child. So reading the
    // following records in order finds the next leaf.
    let next = |path: &Path| next(store, range, *path).filter(|(found, ..)| *found == range);
    let mut nodes = core::iter::successors(next(after), |(_, path, _)| next(path));
    nodes.find_map(|(_, _, node)| match node {
        TreeNode::Leaf(items) => page(items),
        TreeNode::Branch(_) => None,
    })
}

fn page(items: BTreeMap<Key, Hash>) -> Option<(Path, BTreeMap<Key, Hash>)> {
    items.keys().map(Path::of).max().map(|last| (last, items))
}

impl<S: Store + ?Sized> Editor<'_, S> {
    /// Applies `change` to the subtree at `path`. Returns the subtree's new root, or `None` if
    /// nothing changes. Writes the records below that root to the store. Does not write the root
    /// itself, because the caller may still collapse the subtree and its siblings into one leaf.
    fn changed(&mut self, path: Path, change: &Change<'_>) -> Option<TreeNode> {
        let mut children = match read(self.store, self.range, path).unwrap_or(TreeNode::EMPTY) {
            TreeNode::Leaf(mut items) => {
                let old = match change.hash {
                    Some(hash) => items.insert(change.key.clone(), hash),
                    None => items.remove(change.key),
                };
                return (old != change.hash).then(|| self.planted(path, items));
            }
            TreeNode::Branch(children) => children,
        };
        let (nibble, below) = path.toward(&change.path)?;
        let child = self.changed(below, change)?;
        if child.is_empty() {
            children.remove(&nibble)
        } else {
            children.insert(nibble, child.summary())
        };
        self.write(below, child);
        let node = TreeNode::Branch(children);
        if is_leaf(node.count(), self.store.leaf_keys(), &path) {
            return Some(TreeNode::Leaf(self.uprooted(path, node)));
        }
        Some(node)
    }

    /// Builds a subtree of `items` at `path`, and returns its root. Writes the records below the
    /// root.
    fn planted(&mut self, path: Path, items: BTreeMap<Key, Hash>) -> TreeNode {
        if is_leaf(items.len() as u64, self.store.leaf_keys(), &path) {
            return TreeNode::Leaf(items);
        }
        let mut parts: BTreeMap<(u8, Path), BTreeMap<Key, Hash>> = BTreeMap::new();
        for (key, hash) in items {
            let step = path.toward(&Path::of(&key)).expect("a branch is shorter than a key's path");
            parts.entry(step).or_default().insert(key, hash);
        }
        let mut children = BTreeMap::new();
        for ((nibble, below), items) in parts {
            let child = self.planted(below, items);
            children.insert(nibble, child.summary());
            self.write(below, child);
        }
        TreeNode::Branch(children)
    }

    /// Collects the entries of `node` at `path`, and removes the records below it.
    fn uprooted(&mut self, path: Path, node: TreeNode) -> BTreeMap<Key, Hash> {
        let children = match node {
            TreeNode::Leaf(items) => return items,
            TreeNode::Branch(children) => children,
        };
        let mut items = BTreeMap::new();
        for below in children.keys().filter_map(|nibble| path.child(*nibble)) {
            if let Some(child) = read(self.store, self.range, below) {
                items.append(&mut self.uprooted(below, child));
                self.write(below, TreeNode::EMPTY);
            }
        }
        items
    }

    /// Writes the record of a node, or removes it if the node has no keys.
    fn write(&mut self, path: Path, node: TreeNode) {
        let key = RecordKey::Tree { range: self.range, path };
        if node.is_empty() {
            self.store.remove(&key, self.durability);
        } else {
            self.store.put(key, Record::Tree(node), self.durability);
        }
    }
}

/// Follows the tree from the root towards `path`, and returns the deepest stored node with its
/// path.
fn deepest<S: Store + ?Sized>(store: &S, range: RangeId, path: &Path) -> Option<(Path, TreeNode)> {
    let at = |path: Path| read(store, range, path).map(|node| (path, node));
    let root = at(Path::ROOT);
    core::iter::successors(root, |(above, _)| at(above.toward(path)?.1)).last()
}

fn root_after<S: Store + ?Sized>(store: &S, range: RangeId) -> Option<(RangeId, TreeNode)> {
    // A tree's root sorts first among its records, so this finds the root of the next tree.
    next(store, range, Path::LAST).map(|(range, _, node)| (range, node))
}

fn next<S: Store + ?Sized>(
    store: &S,
    range: RangeId,
    path: Path,
) -> Option<(RangeId, Path, TreeNode)> {
    match store.next(Some(&RecordKey::Tree { range, path }))? {
        (RecordKey::Tree { range, path }, Record::Tree(node)) => Some((range, path, node)),
        _ => None,
    }
}

fn read<S: Store + ?Sized>(store: &S, range: RangeId, path: Path) -> Option<TreeNode> {
    match store.get(&RecordKey::Tree { range, path })? {
        Record::Tree(node) => Some(node),
        _ => None,
    }
}
