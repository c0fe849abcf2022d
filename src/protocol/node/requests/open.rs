//! The table of a node's open requests. Every access goes through this file, so the model checker
//! can tell whether a step has read any request other than the one that it handles.
//!
//! The core is deterministic. So a step that has read no other request has the same result
//! whichever other requests are open. The exception is a full table ([`Open::is_full`]).

use super::Pending;
use crate::ids::RequestId;
use crate::limits;
use crate::node::Node;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use core::hash::{Hash, Hasher};
use core::sync::atomic::{AtomicBool, Ordering};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Open {
    requests: BTreeMap<RequestId, Pending>,
    /// The total size of the values in `requests`, in bytes. Cached, because each new request
    /// checks it against a limit.
    #[serde(skip)]
    bytes: usize,
    /// Records which requests a step accesses. Only the model checker sets it. Not node state.
    #[serde(skip)]
    watch: Option<Arc<Watch>>,
}

#[derive(Debug)]
struct Watch {
    /// The request that the step belongs to, if any.
    own: Option<RequestId>,
    has_read_others: AtomicBool,
}

impl Open {
    pub(super) fn get(&self, id: RequestId) -> Option<&Pending> {
        self.note_access(Some(id));
        self.requests.get(&id)
    }

    pub(super) fn has(&self, id: RequestId) -> bool {
        self.get(id).is_some()
    }

    pub(super) fn insert(&mut self, id: RequestId, pending: Pending) {
        self.note_access(Some(id));
        self.bytes += pending.bytes();
        if let Some(old) = self.requests.insert(id, pending) {
            self.bytes -= old.bytes();
        }
    }

    pub(super) fn remove(&mut self, id: RequestId) -> Option<Pending> {
        self.note_access(Some(id));
        let pending = self.requests.remove(&id)?;
        self.bytes -= pending.bytes();
        Some(pending)
    }

    /// Whether the requests have reached the limit on their number or on their size.
    pub(super) fn is_full(&self) -> bool {
        self.requests.len() >= limits::MAX_IN_FLIGHT || self.bytes >= limits::MAX_IN_FLIGHT_BYTES
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn scan(&self) -> &BTreeMap<RequestId, Pending> {
        self.note_access(None);
        &self.requests
    }

    pub(super) fn take_all(&mut self) -> BTreeMap<RequestId, Pending> {
        self.note_access(None);
        self.bytes = 0;
        core::mem::take(&mut self.requests)
    }

    /// Recomputes `bytes` after decoding, because that field is not serialized.
    pub(super) fn recount(&mut self) {
        self.bytes = self.requests.values().map(Pending::bytes).sum();
    }

    /// Records an access to the request `id`, or to all requests if `id` is `None`.
    fn note_access(&self, id: Option<RequestId>) {
        if let Some(watch) = &self.watch
            && (id.is_none() || id != watch.own)
        {
            watch.has_read_others.store(true, Ordering::Relaxed);
        }
    }
}

impl PartialEq for Open {
    fn eq(&self, other: &Open) -> bool {
        (self.scan(), self.bytes) == (other.scan(), other.bytes)
    }
}

impl Eq for Open {}

impl Hash for Open {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.scan(), self.bytes).hash(hasher);
    }
}

/// Starts to record whether `node` reads or changes any open request other than `own`.
pub fn watch_requests(node: &mut Node, own: Option<RequestId>) {
    let watch = Watch { own, has_read_others: AtomicBool::new(false) };
    node.requests.open.watch = Some(Arc::new(watch));
}

/// Ends the watch of [`watch_requests`], and returns whether `node` has touched another request.
pub fn has_read_other_requests(node: &mut Node) -> bool {
    // If the watch is gone, the step has replaced the whole table, and so touched every request.
    let watch = node.requests.open.watch.take();
    watch.is_none_or(|watch| watch.has_read_others.load(Ordering::Relaxed))
}

/// Removes the open request `id` from `node`, without sending an answer or cancelling a timer. The
/// model checker's abstraction uses this to merge states that behave alike.
pub fn forget_request(node: &mut Node, id: RequestId) {
    node.requests.open.remove(id);
}
