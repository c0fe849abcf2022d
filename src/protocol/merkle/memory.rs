//! In-memory Merkle trees, for stores that do not write trees to disk.
//!
//! Changing a key rehashes its leaf at once, because postponing that work would stall the node in
//! each round of anti-entropy. Branches are hashed lazily, when anti-entropy needs them. These
//! trees have the same nodes as the stored trees that [`super::update`] builds.

use super::leaf::Leaf;
use super::{Child, Hash, LEAF_MAX, Path, TreeNode, is_leaf};
use crate::ids::Key;
use crate::ring::RangeId;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use core::cell::Cell;
use core::mem;

/// The Merkle trees of a node: one for each ring range in which the node stores keys.
#[derive(Clone, Debug, Default)]
pub struct Trees(BTreeMap<RangeId, Subtree>);

#[derive(Clone, Debug)]
struct Subtree {
    content: Content,
    count: u64,
    /// The cached hash; `None` if the subtree has changed since it was computed.
    hash: Cell<Option<Hash>>,
}

#[derive(Clone, Debug)]
enum Content {
    Leaf(Leaf),
    /// The 16 children, including empty ones. The next nibble (4 bits) of a path selects one.
    Branch(Box<[Subtree; 16]>),
}

impl Trees {
    /// Sets the entry of `key` to `hash`, or removes it.
    pub fn set(&mut self, range: RangeId, key: &Key, hash: Option<Hash>) {
        let tree = self.0.entry(range).or_default();
        tree.set(Path::ROOT, &Path::of(key), key, hash);
        if tree.count == 0 {
            self.0.remove(&range);
        }
    }

    /// Returns the tree node that is stored at exactly this path, if there is one.
    pub fn get(&self, range: RangeId, path: &Path) -> Option<TreeNode> {
        let (mut at, mut tree) = (Path::ROOT, self.0.get(&range)?);
        while at != *path {
            let Content::Branch(children) = &tree.content else { return None };
            let (nibble, below) = at.toward(path)?;
            (at, tree) = (below, &children[usize::from(nibble)]);
        }
        (tree.count > 0).then(|| tree.node())
    }

    /// The hash of the whole tree.
    pub fn root(&self, range: RangeId) -> Hash {
        self.0.get(&range).map_or(Hash::EMPTY, |tree| tree.summary().hash)
    }

    /// Returns the tree node that follows the position (`range`, `path`). Tree nodes are ordered by
    /// range and then by path, so the result may be the root of a later range's tree.
    pub fn next(&self, range: RangeId, path: &Path) -> Option<(RangeId, Path, TreeNode)> {
        let here = self.0.get(&range).and_then(|tree| tree.next(Path::ROOT, path));
        let found = here.map(|(path, tree)| (range, path, tree));
        let after = || self.0.range(RangeId(range.0.checked_add(1)?)..).next();
        let found = found.or_else(|| after().map(|(range, tree)| (*range, Path::ROOT, tree)));
        found.map(|(range, path, tree)| (range, path, tree.node()))
    }

    /// Returns the first tree node of all: the root of the tree with the lowest range id.
    pub fn first(&self) -> Option<(RangeId, Path, TreeNode)> {
        self.0.first_key_value().map(|(range, tree)| (*range, Path::ROOT, tree.node()))
    }

    /// Removes the tree of a range.
    pub fn remove(&mut self, range: RangeId) {
        self.0.remove(&range);
    }
}

impl Default for Subtree {
    fn default() -> Subtree {
        Subtree { content: Content::Leaf(Leaf::default()), count: 0, hash: Cell::new(None) }
    }
}

impl Subtree {
    /// Changes an entry of the subtree at `path`. `target` is the path of `key`.
    fn set(&mut self, path: Path, target: &Path, key: &Key, hash: Option<Hash>) {
        self.hash.set(None);
        match &mut self.content {
            Content::Leaf(leaf) => {
                leaf.set(key, hash);
                self.count = leaf.count();
                if is_leaf(self.count, LEAF_MAX, &path) {
                    return self.hash.set(Some(leaf.hash()));
                }
                let leaf = mem::take(leaf);
                (self.content, self.count) = (Content::Branch(Box::default()), 0);
                for (key, hash) in leaf.items() {
                    self.set(path, &Path::of(&key), &key, Some(hash));
                }
            }
            Content::Branch(children) => {
                let (nibble, below) = path.toward(target).expect("a branch is above its keys");
                let child = &mut children[usize::from(nibble)];
                let before = child.count;
                child.set(below, target, key, hash);
                self.count = self.count - before + child.count;
                // Collapse a small branch into a leaf after a removal, but never after an
                // insertion. Splitting a leaf inserts its keys one by one into a new branch, which
                // is small at first and must stay a branch.
                if hash.is_none() && is_leaf(self.count, LEAF_MAX, &path) {
                    let mut all = Leaf::default();
                    self.copy_into(&mut all);
                    // Clone to drop the spare capacity, so that a removal never uses more memory.
                    self.content = Content::Leaf(all.clone());
                }
            }
        }
    }

    fn copy_into(&self, all: &mut Leaf) {
        match &self.content {
            Content::Leaf(leaf) => leaf.items().for_each(|(key, hash)| all.set(&key, Some(hash))),
            Content::Branch(children) => children.iter().for_each(|child| child.copy_into(all)),
        }
    }

    /// The children that have keys, with their nibbles.
    fn children(&self) -> impl Iterator<Item = (u8, &Subtree)> {
        let all = match &self.content {
            Content::Leaf(_) => &[][..],
            Content::Branch(children) => &children[..],
        };
        (0..).zip(all).filter(|(_, child)| child.count > 0)
    }

    fn node(&self) -> TreeNode {
        match &self.content {
            Content::Leaf(leaf) => TreeNode::Leaf(leaf.items().collect()),
            Content::Branch(_) => TreeNode::Branch(
                self.children().map(|(nibble, child)| (nibble, child.summary())).collect(),
            ),
        }
    }

    fn summary(&self) -> Child {
        let hash = self.hash.get().unwrap_or_else(|| self.node().hash());
        self.hash.set(Some(hash));
        Child { count: self.count, hash }
    }

    /// Returns the first tree node whose path sorts after `after`. `path` is this subtree's path.
    fn next(&self, path: Path, after: &Path) -> Option<(Path, &Subtree)> {
        if path > *after {
            return Some((path, self));
        }
        if !path.contains(after) {
            return None;
        }
        self.children().find_map(|(nibble, child)| child.next(path.child(nibble)?, after))
    }
}
