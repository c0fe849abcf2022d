//! Answers *inquiries*, the requests with which a client scans keys or compares replicas
//! (`src/transport/inquiry.rs`). Each answer reads only a limited number of records and bytes.

use super::Server;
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

impl Server {
    pub(super) fn excerpt(&self, inquiry: &Inquiry, reader: Option<NodeId>) -> Excerpt {
        match inquiry {
            Inquiry::Copies(scan) => Excerpt::Copies(self.scanned(scan, reader)),
            Inquiry::Hashes { from, ranges } => self.object_hashes(from, ranges, reader),
            Inquiry::Subtrees(_) if !self.has_trees() => Excerpt::Subtrees(Vec::new()),
            Inquiry::Subtrees(paths) => {
                Excerpt::Subtrees(first(paths.iter().map(|path| self.subtree(path)), MAX_BYTES))
            }
            Inquiry::Versions(keys) => Excerpt::Versions(first(
                keys.iter().map(|key| self.versions(key)),
                MAX_HASHED_BYTES,
            )),
        }
    }

    pub(super) fn load(&self, name: &RecordKey) -> Option<Object> {
        let Record::Object(object) = self.node.store().get(name)? else { return None };
        Some(object)
    }

    fn object_hashes(
        &self,
        from: &Key,
        ranges: &BTreeSet<RangeId>,
        reader: Option<NodeId>,
    ) -> Excerpt {
        let (mut hashes, mut bytes) = (BTreeMap::new(), 0);
        for (seen, name) in self.old_names(RecordKey::Object(from.clone()), reader).enumerate() {
            let RecordKey::Object(key) = &name else { break };
            if seen >= MAX_NAMES || bytes >= MAX_HASHED_BYTES {
                return Excerpt::Hashes { hashes, next: Some(key.clone()) };
            }
            if ranges.contains(&self.node.ring().range_of(key))
                && let Some(object) = self.load(&name)
            {
                bytes += key.0.len() + object.value_bytes();
                hashes.insert(key.clone(), Hash::of_object(key, &object));
            }
        }
        Excerpt::Hashes { hashes, next: None }
    }

    /// Returns the node at `path` in the Merkle tree of `range`, and its size. The size is the
    /// total length of the keys in a leaf, and 0 for any other tree node.
    fn subtree(&self, (range, path): &(RangeId, Path)) -> (TreeNode, usize) {
        let subtree = merkle::node(self.node.store(), *range, path);
        let TreeNode::Leaf(hashes) = &subtree else { return (subtree, 0) };
        let bytes = hashes.keys().map(|key| key.0.len()).sum();
        (subtree, bytes)
    }

    /// Returns the stored object of `key`, with each value replaced by its hash. Also returns the
    /// total size of the original values, in bytes.
    fn versions(&self, key: &Key) -> (Object, usize) {
        let stored = self.load(&RecordKey::Object(key.clone()));
        let mut object = stored.unwrap_or_else(|| self.config.versioning().empty_object());
        let (bytes, values) = (object.value_bytes(), object.replace_values(Vec::new()));
        let hash = |value: &Value| Value(blake3::hash(&value.0).as_bytes().into());
        object.replace_values(values.iter().map(hash).collect());
        (object, bytes)
    }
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
