//! Avoids transferring a large object more than once during a refill. In a refill, a node fetches
//! its missing data, and gets the same object from every other owner.
//!
//! Instead of a page with a large object, a node sends an [`Outline`], which has only the last key
//! and a hash of the objects. If the receiver already stores these objects, it rebuilds the
//! original page for its core. Otherwise the receiver repeats its request as [`Frame::AskWhole`].
//! In the checked model, that is just a lost page and a duplicated request.
//!
//! The receiver delays an outline while it is fetching the same page from another member.

use crate::node::base::Base;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::inspect::expects_in_page;
use dynamo_protocol::limits::{MAX_PAGE_BYTES, MAX_PAGE_RECORDS};
use dynamo_protocol::membership::View;
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Object;
use dynamo_transport::codec::{Frame, Outline};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// A page of a refill may be replaced by its hash (an outline) only if one of its objects has more
/// than this many bytes.
const MIN_OBJECT_BYTES: usize = 8 * 1024;

/// The assumed link speed, 10 Mbit/s. A node may send an object's hash first, in case the receiver
/// already has the object. That can cost an extra round trip. So the node does it only if sending
/// the object at this speed would take longer than a round trip.
const BYTES_PER_MS: u128 = 1_250;

/// The longest wait for an object that this node has requested from one member. Meanwhile the node
/// does not request the same object from other members. If that member sends the object's hash
/// again, the node repeats its request, and the time starts again.
const MAX_WAIT: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Outlines {
    /// Whether the core is answering a [`Frame::AskWhole`]. The answer must then contain the whole
    /// object, not just its hash.
    pub(crate) sends_whole: bool,
    /// For each member, the hash of the object that this node last requested from it, and when.
    asked: BTreeMap<NodeId, (Hash, Duration)>,
    waiting: BTreeMap<NodeId, (SocketAddr, Box<Outline>)>,
}

impl Outlines {
    /// Wraps a message of the core in a frame. If the message is a refill page with a large object,
    /// the frame may be an `Outline`, which has a hash in place of the objects. The outline is
    /// chosen if it is likely to save time.
    pub(crate) fn frame_for(&self, base: &Base, to: NodeId, view: View, message: Message) -> Frame {
        let from = base.node.id();
        if let Message::SameLayout(SameLayout::RefillPage { refill, after, objects, next, lost }) =
            &message
            && let Some((key, _)) = objects.last()
            && self.outline_pays(base, to, objects)
        {
            let (refill, lost, hash) = (*refill, *lost, hash_of(objects));
            let (after, key, next) = (after.clone(), key.clone(), next.clone());
            let outline = Outline { from, view, refill, after, key, hash, next, lost };
            return Frame::Outline(Box::new(outline));
        }
        Frame::Peer { from, view, message }
    }

    fn outline_pays(&self, base: &Base, to: NodeId, objects: &[(Key, Object)]) -> bool {
        let sizes = objects.iter().map(|(_, object)| object.value_bytes());
        let bytes: usize = sizes.filter(|bytes| *bytes > MIN_OBJECT_BYTES).sum();
        let pays = |address: &SocketAddr| {
            let round_trip = base.endpoint.round_trip(*address).unwrap_or_default();
            bytes as u128 >= round_trip.as_millis() * BYTES_PER_MS
        };
        !self.sends_whole && bytes > 0 && base.book.of(to).iter().all(pays)
    }

    /// Rebuilds the refill page that `outline` describes from this node's store. If that fails,
    /// asks for the whole page, or waits if another member was already asked for the same page.
    pub(crate) fn page_of(
        &mut self,
        base: &mut Base,
        address: SocketAddr,
        outline: Box<Outline>,
    ) -> Option<Frame> {
        let (from, hash, now) = (outline.from, outline.hash, base.now.at);
        if !base.book.of(from).contains(&address) {
            base.refuse_address(from, address);
            return None;
        }
        if !base.node.is_refilling() {
            base.endpoint.counters.count("ignored-stale");
            return None;
        }
        self.waiting.remove(&from);
        if let Some(objects) = stored_page(base, &outline) {
            let Outline { view, refill, after, next, lost, .. } = *outline;
            let page = SameLayout::RefillPage { refill, after, objects, next, lost };
            base.endpoint.counters.count("pages-not-fetched");
            return Some(Frame::Peer { from, view, message: page.into() });
        }
        self.asked.retain(|member, (_, at)| *member != from && now < *at + MAX_WAIT);
        if self.asked.values().any(|(asked, _)| *asked == hash) {
            self.waiting.insert(from, (address, outline));
            return None;
        }
        self.asked.insert(from, (hash, now));
        let Outline { view, refill, after, .. } = *outline;
        base.send_to(address, &Frame::AskWhole { from: base.node.id(), view, refill, after });
        None
    }

    /// Returns the delayed outlines (pages with only a hash) that must be tried again. Call it after
    /// the core has handled a page from `member`, which may have contained the missing object.
    pub(crate) fn take_delayed(&mut self, member: NodeId) -> Vec<(SocketAddr, Box<Outline>)> {
        if self.asked.remove(&member).is_none() {
            return Vec::new();
        }
        std::mem::take(&mut self.waiting).into_values().collect()
    }
}

/// Rebuilds the page that `outline` describes from this node's own store. Returns the page's
/// objects, or `None` if the stored objects do not match the outline's hash.
fn stored_page(base: &Base, outline: &Outline) -> Option<Vec<(Key, Object)>> {
    let store = base.node.store();
    let load = |key: Key| match store.get(&RecordKey::Object(key.clone()))? {
        Record::Object(object) => Some((key, object)),
        _ => None,
    };
    let last = vec![load(outline.key.clone())?];
    if hash_of(&last) == outline.hash {
        return Some(last);
    }
    let (mut objects, mut bytes) = (Vec::new(), 0);
    let after = RecordKey::Object(outline.after.clone().unwrap_or_default());
    for name in store.names_after(&after, MAX_PAGE_RECORDS) {
        let RecordKey::Object(key) = name else { break };
        if key >= outline.key || bytes > MAX_PAGE_BYTES {
            break;
        }
        if expects_in_page(&base.node, outline.from, outline.refill, &key) {
            let (key, object) = load(key)?;
            bytes += object.value_bytes();
            objects.push((key, object));
        }
    }
    objects.extend(last);
    (hash_of(&objects) == outline.hash).then_some(objects)
}

/// Returns the hash of a page's objects. For a single object, it equals that object's hash.
fn hash_of(objects: &[(Key, Object)]) -> Hash {
    let hashes = objects.iter().map(|(key, object)| Hash::of_object(key, object));
    let chain = |earlier: Hash, next: Hash| {
        let both = blake3::hash([earlier.0, next.0].as_flattened());
        Hash(std::array::from_fn(|index| both.as_bytes()[index]))
    };
    hashes.reduce(chain).unwrap_or(Hash::EMPTY)
}
