//! The messages of a scan, which reads a node's copies page by page in key order. The client merges
//! the pages of all nodes (`src/client/bulk.rs`).

use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::View;
use dynamo_protocol::versions::{Object, Versioning};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The maximum number of objects in one page of a scan, or in one frame of an import. A node
/// handles this many objects in about a millisecond.
pub const MAX_OBJECTS: usize = 256;

/// A page of a scan is full once its values total this many bytes.
pub const MAX_BYTES: usize = 128 * 1024;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scan {
    pub span: Span,
    /// Whether to read the node's hints instead of its own copies.
    pub hints: bool,
}

/// The range of keys that a scan still has to read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub prefix: Key,
    /// The smallest key that is still to be read.
    pub from: Key,
    /// The number of objects to request from each node, at most [`MAX_OBJECTS`].
    pub count: usize,
    /// Whether to send the values. If false, each value is replaced by an empty one.
    pub values: bool,
}

impl Span {
    /// Returns the span of all keys that begin with `prefix`. Their values are requested too.
    pub fn of(prefix: Key) -> Span {
        Span { prefix, from: Key::default(), count: MAX_OBJECTS, values: true }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    pub node: NodeId,
    pub view: View,
    /// Whether the node is fetching its lost data again. If so, it may lack writes that it has
    /// acknowledged.
    pub lacks: bool,
    /// The minimum number of nodes that store each acknowledged write.
    pub holders: u8,
    pub versioning: Versioning,
    pub copies: Copies,
}

/// One page of a scan: all objects of the scanned span whose keys are smaller than `next`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Copies {
    pub objects: BTreeMap<Key, Object>,
    /// The key at which the next page starts; `None` if this is the last page.
    pub next: Option<Key>,
}

impl Copies {
    /// Takes objects from the start of `sorted` until the page is full.
    pub fn first(sorted: &mut dyn Iterator<Item = (Key, Object)>, count: usize) -> Copies {
        let (mut objects, mut bytes) = (BTreeMap::new(), 0);
        for (key, object) in sorted {
            if objects.len() >= count.clamp(1, MAX_OBJECTS) || bytes >= MAX_BYTES {
                return Copies { objects, next: Some(key) };
            }
            bytes += object.value_bytes();
            objects.insert(key, object);
        }
        Copies { objects, next: None }
    }

    /// Merges another page of the same key range into this one. If the two pages end at different
    /// keys, the result ends at the smaller key.
    pub fn merge(&mut self, other: Copies) {
        for (key, object) in other.objects {
            match self.objects.get_mut(&key) {
                Some(known) if *known == object => {}
                Some(known) => *known = known.merge(&object),
                None => _ = self.objects.insert(key, object),
            }
        }
        self.next = self.next.take().into_iter().chain(other.next).min();
        if let Some(next) = &self.next {
            self.objects.split_off(next);
        }
    }
}
