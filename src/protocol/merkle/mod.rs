//! Merkle trees: two replicas of a range use them to find the keys in which they differ (paper
//! §4.7).
//!
//! A node keeps one tree for each range that it owns. The tree maps the range's keys to hashes of
//! their objects. It is a radix tree of fan-out 16 over [`Path`]s: a subtree of at most
//! [`LEAF_MAX`] keys is one leaf, a larger one is a branch. So the shape depends only on the keys
//! and hashes, never on the order of updates, and replicas that agree have equal trees, record by
//! record.
//!
//! The tree's nodes are records in the node's [`Store`](crate::store::Store). They are committed
//! together with the object that they describe. If a tree missed a write, replicas with different
//! data would look equal forever and never be repaired. A store may keep the trees in memory
//! instead ([`Trees`]), but must then report after a restart that it has no trees.
//!
//! In an anti-entropy exchange, each message carries the sender's tree node at one path. The
//! receiver calls [`compare`], which needs nothing but the message and the store. So neither side
//! keeps state between messages, and a lost message only ends the exchange early. To find one
//! differing key takes one message for each level of the tree.

mod compare;
mod leaf;
mod memory;
mod path;
mod tree;

pub(crate) use compare::choose;
pub use compare::{Comparison, MAX_DESCEND, MAX_KEYS, compare};
pub use memory::Trees;
pub use path::{MAX_DEPTH, Path};
pub use tree::{leaf_after, node, root, roots, update};

use crate::encoding::{self, USUAL_BYTES};
use crate::ids::Key;
use crate::limits::MAX_KEY_BYTES;
use crate::versions::Object;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;
use serde::{Deserialize, Serialize};

/// Keys that a leaf may hold. A subtree with more keys is a branch.
pub const LEAF_MAX: usize = 16;

/// 128 bits of blake3 over a canonical encoding. Two different contents have the same hash by
/// accident with a probability of 2^-128; an attacker needs about 2^64 steps to find two.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Hash(pub [u8; 16]);

/// A value to hash. The encoding includes the variant, so the hash of an object never equals the
/// hash of a tree node.
#[derive(Serialize)]
pub(crate) enum Subject<'a> {
    Object(&'a Key, &'a Object),
    Node(&'a TreeNode),
    /// Museum bug G1: hashes the key, the previous copy and the new copy. Two replicas with equal
    /// copies can then have different hashes. Correct code never uses this variant.
    Arrival(&'a Key, Option<&'a Object>, &'a Object),
    /// Museum bug G5: hashes only the version stamps, and not the values.
    Clocks(&'a Key, crate::versions::Context),
}

impl Hash {
    /// The hash of a subtree without keys.
    pub const EMPTY: Hash = Hash([0; 16]);

    /// Hashes a copy of `key`, including its values and its version stamps. If only the stamps were
    /// hashed, two different values with the same stamp would look equal.
    pub fn of_object(key: &Key, object: &Object) -> Hash {
        Hash::of(&Subject::Object(key, object))
    }

    pub(crate) fn of(subject: &Subject<'_>) -> Hash {
        let mut bytes = Vec::with_capacity(USUAL_BYTES);
        encoding::append(subject, &mut bytes);
        Hash::of_encoding(&bytes)
    }

    fn of_encoding(bytes: &[u8]) -> Hash {
        let hash = blake3::hash(bytes);
        Hash(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes"))
    }
}

/// The content of a tree at one path.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum TreeNode {
    /// A subtree of few keys: the keys with the hashes of their objects.
    Leaf(BTreeMap<Key, Hash>),
    /// A subtree of many keys. Maps the next nibble (4 bits) of a path to the child for that
    /// nibble. Empty children are left out.
    Branch(BTreeMap<u8, Child>),
}

/// The summary of one child of a branch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Child {
    /// The number of keys in the child, at least 1.
    pub count: u64,
    /// The hash of the child's subtree.
    pub hash: Hash,
}

impl TreeNode {
    /// A subtree without keys.
    pub const EMPTY: TreeNode = TreeNode::Leaf(BTreeMap::new());

    /// The hash of all keys and object hashes in the subtree; [`Hash::EMPTY`] if there are none.
    pub fn hash(&self) -> Hash {
        if self.is_empty() { Hash::EMPTY } else { Hash::of(&Subject::Node(self)) }
    }

    /// The number of keys in the subtree.
    pub fn count(&self) -> u64 {
        match self {
            TreeNode::Leaf(items) => items.len() as u64,
            TreeNode::Branch(children) => {
                children.values().fold(0, |sum, child| sum.saturating_add(child.count))
            }
        }
    }

    /// Whether the subtree has no keys.
    pub fn is_empty(&self) -> bool {
        self.count() == 0
    }

    /// Whether a well-formed Merkle tree can have this tree node at `path`. If not, the peer that
    /// sent it is broken. Does not check that the keys belong to the tree's range, because that
    /// needs the ring.
    pub fn is_sound_at(&self, path: &Path) -> bool {
        self.is_sound_with(LEAF_MAX, path)
    }

    fn is_sound_with(&self, leaf_keys: usize, path: &Path) -> bool {
        match self {
            TreeNode::Leaf(items) => {
                let admitted = |key: &Key| key.0.len() <= MAX_KEY_BYTES;
                let belongs = |key| admitted(key) && path.contains(&Path::of(key));
                is_leaf(items.len() as u64, leaf_keys, path) && items.keys().all(belongs)
            }
            TreeNode::Branch(children) => {
                let sound = |(nibble, child): (&u8, &Child)| *nibble <= 0xf && child.count > 0;
                !is_leaf(self.count(), leaf_keys, path) && children.iter().all(sound)
            }
        }
    }

    fn summary(&self) -> Child {
        Child { count: self.count(), hash: self.hash() }
    }
}

/// Whether a subtree with `count` keys at `path` is a leaf. At the maximum depth it is always a
/// leaf, because no path bits are left to split the keys by.
fn is_leaf(count: u64, leaf_keys: usize, path: &Path) -> bool {
    count <= leaf_keys as u64 || path.depth() == MAX_DEPTH
}

impl fmt::Display for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

impl fmt::Debug for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
