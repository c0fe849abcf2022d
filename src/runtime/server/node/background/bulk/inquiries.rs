//! Answers *inquiries*, the requests with which a client scans keys or compares replicas
//! (`src/transport/inquiry.rs`). Each answer reads only a limited number of records and bytes.

use super::eras::Pages;
use crate::node::base::Base;
use dynamo_protocol::ids::{Key, NodeId, Value};
use dynamo_protocol::merkle::{self, Hash, Path, TreeNode};
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Object;
use dynamo_transport::inquiry::{Excerpt, Inquiry};
use dynamo_transport::scan::{MAX_BYTES, MAX_OBJECTS};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of keys that the node examines for one page of object hashes.
const MAX_NAMES: usize = 4 * MAX_OBJECTS;

/// The node stops adding objects to an answer once it has hashed this many bytes for that answer.
const MAX_HASHED_BYTES: usize = 8 * MAX_BYTES;

impl Pages {
    pub(crate) fn excerpt(
        &self,
        base: &Base,
        inquiry: &Inquiry,
        reader: Option<NodeId>,
    ) -> Excerpt {
        match inquiry {
            Inquiry::Copies(scan) => Excerpt::Copies(self.scanned(base, scan, reader)),
            Inquiry::Hashes { from, ranges } => self.object_hashes(base, from, ranges, reader),
            Inquiry::Subtrees(_) if !base.has_trees() => Excerpt::Subtrees(Vec::new()),
            Inquiry::Subtrees(paths) => {
                Excerpt::Subtrees(first(paths.iter().map(|path| subtree(base, path)), MAX_BYTES))
            }
            Inquiry::Versions(keys) => Excerpt::Versions(first(
                keys.iter().map(|key| versions(base, key)),
                MAX_HASHED_BYTES,
            )),
        }
    }

    fn object_hashes(
        &self,
        base: &Base,
        from: &Key,
        ranges: &BTreeSet<RangeId>,
        reader: Option<NodeId>,
    ) -> Excerpt {
        let (mut hashes, mut bytes) = (BTreeMap::new(), 0);
        for (seen, name) in
            self.old_names(base, RecordKey::Object(from.clone()), reader).enumerate()
        {
            let RecordKey::Object(key) = &name else { break };
            if seen >= MAX_NAMES || bytes >= MAX_HASHED_BYTES {
                return Excerpt::Hashes { hashes, next: Some(key.clone()) };
            }
            if ranges.contains(&base.node.ring().range_of(key))
                && let Some(object) = load(base, &name)
            {
                bytes += key.0.len() + object.value_bytes();
                hashes.insert(key.clone(), Hash::of_object(key, &object));
            }
        }
        Excerpt::Hashes { hashes, next: None }
    }
}

pub(crate) fn load(base: &Base, name: &RecordKey) -> Option<Object> {
    let Record::Object(object) = base.node.store().get(name)? else { return None };
    Some(object)
}

/// Returns the node at `path` in the Merkle tree of `range`, and its size. The size is the
/// total length of the keys in a leaf, and 0 for any other tree node.
fn subtree(base: &Base, (range, path): &(RangeId, Path)) -> (TreeNode, usize) {
    let subtree = merkle::node(base.node.store(), *range, path);
    let TreeNode::Leaf(hashes) = &subtree else { return (subtree, 0) };
    let bytes = hashes.keys().map(|key| key.0.len()).sum();
    (subtree, bytes)
}

/// Returns the stored object of `key`, with each value replaced by its hash. Also returns the
/// total size of the original values, in bytes.
fn versions(base: &Base, key: &Key) -> (Object, usize) {
    let stored = load(base, &RecordKey::Object(key.clone()));
    let mut object = stored.unwrap_or_else(|| base.config.versioning().empty_object());
    let (bytes, values) = (object.value_bytes(), object.replace_values(Vec::new()));
    let hash = |value: &Value| Value(blake3::hash(&value.0).as_bytes().into());
    object.replace_values(values.iter().map(hash).collect());
    (object, bytes)
}

/// Returns the first items, each of which comes with its size. Stops after [`MAX_OBJECTS`] items,
/// or as soon as the sizes add up to `max_bytes`.
fn first<T>(items: impl Iterator<Item = (T, usize)>, max_bytes: usize) -> Vec<T> {
    let (mut taken, mut total) = (Vec::new(), 0);
    for (item, bytes) in items.take(MAX_OBJECTS) {
        taken.push(item);
        total += bytes;
        if total >= max_bytes {
            break;
        }
    }
    taken
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_has_one_item_at_least_and_ends_at_either_limit() {
        let count = |bytes| first(std::iter::repeat(((), bytes)), 10).len();
        assert_eq!([0, 9, 10, 11].map(count), [MAX_OBJECTS, 2, 1, 1]);
    }
}
