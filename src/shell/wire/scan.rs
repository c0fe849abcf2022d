//! Pages of a node's copies, in the order of their keys. A client merges those of all nodes
//! (`client/bulk.rs` of the node).

use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::View;
use dynamo_protocol::versions::{Object, Versioning};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most objects in a page, and in a frame of an import. Either takes a node about a
/// millisecond.
pub const MAX_OBJECTS: usize = 256;

/// Bytes of values beyond which a page takes no further object.
pub const MAX_BYTES: usize = 128 * 1024;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scan {
    pub span: Span,
    /// Whether to read the node's hints instead of its own copies.
    pub hints: bool,
}

/// The keys that a scan has yet to read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub prefix: Key,
    /// The smallest key.
    pub from: Key,
    /// Objects that each node is to send, up to [`MAX_OBJECTS`].
    pub count: usize,
    /// If false, every value is sent empty.
    pub values: bool,
}

impl Span {
    /// All keys that begin with `prefix`, and their values.
    pub fn of(prefix: Key) -> Span {
        Span { prefix, from: Key::default(), count: MAX_OBJECTS, values: true }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    pub node: NodeId,
    pub view: View,
    /// Whether the node may lack writes that it has answered for, because it refills.
    pub lacks: bool,
    /// How many nodes certainly hold an acknowledged write.
    pub holders: u8,
    pub versioning: Versioning,
    pub copies: Copies,
}

/// All copies of a span before `next`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Copies {
    pub objects: BTreeMap<Key, Object>,
    /// The key to go on with; `None` at the end of the span.
    pub next: Option<Key>,
}

impl Copies {
    /// The first of `sorted` that fit a page.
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

    /// Merges other copies of the same span, as far as both reach.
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
