//! Avoids transferring a large object more than once during a refill. In a refill, a node fetches
//! its missing data, and gets the same object from every other owner.
//!
//! Instead of a page with one large object, a node sends an [`Outline`], which has only the
//! object's hash. If the receiver already stores an object with this hash, it rebuilds the original
//! page for its core. Otherwise the receiver repeats its request as [`Frame::AskWhole`]. In the
//! checked model, that is just a lost page and a duplicated request.
//!
//! The receiver delays an outline while it is fetching the same object from another member.

use super::Shell;
use crate::wire::codec::{Frame, Outline};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::limits::MAX_PAGE_BYTES;
use dynamo_protocol::membership::View;
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_protocol::store::{Record, RecordKey};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// When a node fetches its missing data page by page, an object above this size may be sent as just
/// its hash (an *outline*). Two such objects never fit on one page.
const MIN_OBJECT_BYTES: usize = MAX_PAGE_BYTES / 2;

/// The assumed link speed, 10 Mbit/s. A node may send an object's hash first, in case the receiver
/// already has the object. That can cost an extra round trip. So the node does it only if sending
/// the object at this speed would take longer than a round trip.
const BYTES_PER_MS: u128 = 1_250;

/// The longest wait for an object that this node has requested from one member. Meanwhile the node
/// does not request the same object from other members. If that member sends the object's hash
/// again, the node repeats its request, and the time starts again.
const MAX_WAIT: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Outlines {
    /// Whether the core is answering a [`Frame::AskWhole`]. The answer must then contain the whole
    /// object, not just its hash.
    sends_whole: bool,
    /// For each member, the hash of the object that this node last requested from it, and when.
    asked: BTreeMap<NodeId, (Hash, Duration)>,
    waiting: BTreeMap<NodeId, (SocketAddr, Box<Outline>)>,
}

impl Shell {
    /// Wraps a message of the core in a frame. If the message is a page with one large object, the
    /// frame may be an `Outline`, with only the object's hash. That is done if it is likely to save
    /// time.
    pub(super) fn frame_for(&self, to: NodeId, view: View, message: Message) -> Frame {
        let from = self.node.id();
        if let Message::SameLayout(SameLayout::RefillPage { refill, after, objects, next, lost }) =
            &message
            && let [(key, object)] = &objects[..]
            && self.outline_pays(to, object.value_bytes())
        {
            let (refill, lost, hash) = (*refill, *lost, Hash::of_object(key, object));
            let (after, key, next) = (after.clone(), key.clone(), next.clone());
            let outline = Outline { from, view, refill, after, key, hash, next, lost };
            return Frame::Outline(Box::new(outline));
        }
        Frame::Peer { from, view, message }
    }

    fn outline_pays(&self, to: NodeId, bytes: usize) -> bool {
        let pays = |address: &SocketAddr| {
            let round_trip = self.endpoint.least_round_trip(*address).unwrap_or_default();
            self.endpoint.reads_outlines(*address)
                && bytes as u128 >= round_trip.as_millis() * BYTES_PER_MS
        };
        !self.outlines.sends_whole && bytes > MIN_OBJECT_BYTES && self.book.of(to).iter().all(pays)
    }

    pub(super) fn serve_whole(&mut self, address: SocketAddr, question: Frame) {
        self.outlines.sends_whole = true;
        self.frame(address, question);
        self.outlines.sends_whole = false;
    }

    pub(super) fn take_outline(&mut self, address: SocketAddr, outline: Box<Outline>) {
        let (from, hash, now) = (outline.from, outline.hash, self.now.at);
        if !self.book.of(from).contains(&address) {
            return self.refuse_address(from, address);
        }
        if !self.node.is_refilling() {
            return self.endpoint.counters.count("ignored-stale");
        }
        self.outlines.waiting.remove(&from);
        if let Some(Record::Object(object)) =
            self.node.store().get(&RecordKey::Object(outline.key.clone()))
            && Hash::of_object(&outline.key, &object) == hash
        {
            let Outline { view, refill, after, key, next, lost, .. } = *outline;
            let page =
                SameLayout::RefillPage { refill, after, objects: vec![(key, object)], next, lost };
            self.endpoint.counters.count("pages-not-fetched");
            return self.frame(address, Frame::Peer { from, view, message: page.into() });
        }
        self.outlines.asked.retain(|member, (_, at)| *member != from && now < *at + MAX_WAIT);
        if self.outlines.asked.values().any(|(asked, _)| *asked == hash) {
            self.outlines.waiting.insert(from, (address, outline));
            return;
        }
        self.outlines.asked.insert(from, (hash, now));
        let Outline { view, refill, after, .. } = *outline;
        self.send_to(address, &Frame::AskWhole { from: self.node.id(), view, refill, after });
    }

    /// Retries the delayed outlines (pages with only an object's hash). Call it after the core has
    /// handled a page from `member`, which may have contained the missing object.
    pub(super) fn retry_outlines(&mut self, member: NodeId) {
        if self.outlines.asked.remove(&member).is_some() {
            for (address, outline) in std::mem::take(&mut self.outlines.waiting).into_values() {
                self.take_outline(address, outline);
            }
        }
    }
}
