//! *Inquiries* are the requests with which a client scans keys or compares replicas. They let a
//! node omit new records, so that the scan or comparison ends even while other clients write.
//!
//! On the wire, an inquiry is a [`Scan`] that asks for zero keys with the prefix `TAG`. Its result
//! is encoded in the field `next` of a page without objects.

use super::scan::{Copies, Page, Scan, Span};
use dynamo_protocol::encoding;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::merkle::{Hash, Path, TreeNode};
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::versions::Object;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const TAG: &[u8] = b"\xffinquiry";

/// Identifies the moment at which a scan began in one node's store. The scan's pages may omit the
/// records that were created later (`node/background/bulk/eras.rs`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Horizon {
    pub era: u64,
    /// The id under which the node's store remembers this moment. It is not the id of a real node.
    pub reader: NodeId,
}

/// A request of a scan or of a replica comparison. Each variant is answered by the [`Excerpt`]
/// variant of the same name. Add new variants only at the end, because the wire format uses their
/// positions.
#[derive(Debug, Serialize, Deserialize)]
pub enum Inquiry {
    Copies(Scan),
    Hashes { from: Key, ranges: BTreeSet<RangeId> },
    Subtrees(Vec<(RangeId, Path)>),
    Versions(Vec<Key>),
}

/// The result of an inquiry. If the inquiry has a list of items, the result may cover only the
/// first of them, because an answer's size is limited.
#[derive(Debug, Serialize, Deserialize)]
pub enum Excerpt {
    Copies(Copies),
    /// The hashes of the requested objects, computed from the store and not from the Merkle trees.
    /// `next` is the key at which the following page starts, or `None` on the last page.
    Hashes {
        hashes: BTreeMap<Key, Hash>,
        next: Option<Key>,
    },
    /// The requested nodes of the Merkle trees. The list is empty if the answering node has no
    /// complete trees.
    Subtrees(Vec<TreeNode>),
    /// The objects of the requested keys, with each value replaced by its hash.
    Versions(Vec<Object>),
}

impl Inquiry {
    /// Decodes the inquiry that is hidden in a scan request, and the horizon that the client has
    /// sent with it. Returns `None` for an ordinary scan.
    pub fn inside(Scan { span, .. }: &Scan) -> Option<(Option<Horizon>, Inquiry)> {
        if span.count != 0 || span.prefix.0 != TAG {
            return None;
        }
        postcard::from_bytes(&span.from.0).ok()
    }
}

impl Excerpt {
    pub fn wrap(&self, horizon: Horizon) -> Copies {
        Copies { objects: BTreeMap::new(), next: Some(as_key(&(horizon, self))) }
    }
}

fn as_key(content: &impl Serialize) -> Key {
    let mut key = Key::default();
    encoding::append(content, &mut key.0);
    key
}

/// The client's state for one scan or comparison: for each node, the *horizon* after which that
/// node may omit new records. Never reuse it for a second scan, which would miss the keys that were
/// created between the two.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Horizons {
    known: BTreeMap<NodeId, Horizon>,
    /// The nodes that are sent a plain [`Scan`] instead of an inquiry, and so omit no records.
    ordinary: BTreeSet<NodeId>,
}

impl Horizons {
    /// Creates a state in which `nodes` get ordinary scan requests, without a horizon. Use it for a
    /// scan of a single page. Such a scan needs no horizon, and a node can keep only a limited
    /// number of them.
    pub fn without(nodes: impl Iterator<Item = NodeId>) -> Horizons {
        Horizons { known: BTreeMap::new(), ordinary: nodes.collect() }
    }

    pub fn wrap(&self, node: NodeId, inquiry: &Inquiry) -> Scan {
        let from = as_key(&(self.known.get(&node), inquiry));
        // Set `hints` if the inquiry scans hints. A node serves such a scan at once, whereas it may
        // defer all other scans as heavy background work.
        let hints = matches!(inquiry, Inquiry::Copies(scan) if scan.hints);
        Scan { span: Span { prefix: Key(TAG.into()), from, count: 0, values: false }, hints }
    }

    /// Decodes the result of an inquiry from `page`, and remembers the node's horizon for the next
    /// request. Returns `None` if the node has not understood the inquiry.
    pub fn open(&mut self, page: &Page) -> Option<Excerpt> {
        if !page.copies.objects.is_empty() {
            return None;
        }
        let (horizon, excerpt) = postcard::from_bytes(&page.copies.next.as_ref()?.0).ok()?;
        self.known.insert(page.node, horizon);
        Some(excerpt)
    }

    /// Returns the request that asks `node` for a page of `scan`.
    pub fn request(&self, node: NodeId, scan: &Scan) -> Scan {
        if self.ordinary.contains(&node) {
            return scan.clone();
        }
        self.wrap(node, &Inquiry::Copies(scan.clone()))
    }

    /// Decodes the answer to [`Horizons::request`]. Returns `None` if the page is not such an answer.
    pub fn answer(&mut self, page: Page) -> Option<Page> {
        if self.ordinary.contains(&page.node) {
            return Some(page);
        }
        let Some(Excerpt::Copies(copies)) = self.open(&page) else { return None };
        Some(Page { copies, ..page })
    }
}
