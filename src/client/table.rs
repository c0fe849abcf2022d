//! The layout that a client knows, and when to ask for it again.
//!
//! As in the paper, the client asks a random node for the layout every [`POLL_EVERY`]. It usually
//! learns of a change sooner, because every answer says which layout the node uses.
//!
//! The layout determines only the order in which to ask the nodes. Their addresses come from the
//! address book of the node that sent the layout.

use crate::book::Addresses;
use dynamo_protocol::ids::Key;
use dynamo_protocol::membership::{Membership, Phase, View};
use dynamo_protocol::ring::{Layout, PreferenceList, Ring};
use dynamo_transport::status::Status;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

/// Interval between requests for the layout (§6.4).
pub const POLL_EVERY: Duration = Duration::from_secs(10);

/// The time before the client asks for the layout again, if its last request got no answer.
pub(super) const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The layout of one cluster, with the addresses of its members. Several clients can share it.
#[derive(Debug, Default)]
pub(super) struct Table {
    pub(super) known: Option<Arc<Known>>,
    pub(super) addresses: Arc<Addresses>,
    /// When to ask for the layout next; `None` before the first request for it.
    due: Option<Instant>,
    /// A node whose answer showed that it has a newer layout than this table. It gets the next request
    /// for the layout.
    pub(super) ahead: Option<SocketAddr>,
}

/// A membership, with the ring computed from it.
#[derive(Debug)]
pub(super) struct Known {
    pub(super) membership: Arc<Membership>,
    view: View,
    /// The ring that serves gets. During a layout change, this is the old or the new ring,
    /// depending on the phase. The client routes puts by this ring too. If a node that does not own
    /// the key in this ring coordinates a strict put, a replica that loses its disk may refill
    /// without that put.
    ring: Ring,
}

impl Known {
    /// Builds the ring for `membership`. Rings are large and slow to build, so the clients of a
    /// process share them: the ring that was built last is reused if it has the same membership and
    /// is still in use. The cache holds only a `Weak` pointer, so it keeps no unused ring in
    /// memory.
    fn new(membership: Arc<Membership>) -> Arc<Known> {
        static LATEST: Mutex<Weak<Known>> = Mutex::new(Weak::new());
        let mut latest = LATEST.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = latest.upgrade().filter(|known| known.membership == membership) {
            return known;
        }
        let view = membership.view();
        let read: &Layout = match membership.change() {
            Some(change) if view.phase == Phase::Reading => &change.layout,
            _ => membership.current(),
        };
        let known = Arc::new(Known { view, ring: Ring::new(read), membership });
        *latest = Arc::downgrade(&known);
        known
    }
}

/// Wraps `addresses` in an `Arc`, and reuses the latest one of this process if it is equal. Many
/// clients then read the same memory, which stays in the CPU cache.
fn shared(addresses: Addresses) -> Arc<Addresses> {
    static LATEST: LazyLock<Mutex<Arc<Addresses>>> = LazyLock::new(Mutex::default);
    let mut latest = LATEST.lock().unwrap_or_else(PoisonError::into_inner);
    if **latest != addresses {
        *latest = Arc::new(addresses);
    }
    latest.clone()
}

impl Table {
    /// Returns the preference list of `key`, if the layout is known.
    pub(super) fn list(&self, key: &Key) -> Option<PreferenceList<'_>> {
        self.known.as_ref().map(|known| known.ring.preference_list(key))
    }

    pub(super) fn view(&self) -> Option<View> {
        self.known.as_ref().map(|known| known.view)
    }

    /// Whether no client has asked for the layout yet, or a node is known to have a newer one.
    pub(super) fn is_outdated(&self) -> bool {
        self.due.is_none() || self.ahead.is_some()
    }

    pub(super) fn is_poll_due(&self, now: Instant) -> bool {
        self.due.is_none_or(|due| now >= due)
    }

    /// Records that a request for the layout is sent now, and schedules a retry in case it gets no
    /// answer.
    pub(super) fn polls(&mut self, now: Instant) {
        self.due = Some(now + RETRY_AFTER);
    }

    /// Handles the `view` (the layouts in use) that `node` reported in an answer.
    ///
    /// If that view is the next phase of a layout change that the client knows, the client computes
    /// the layout itself. For any other newer view, the client immediately asks `node` for the
    /// layout, because other nodes may not have it yet.
    pub(super) fn compare(&mut self, node: SocketAddr, view: View, now: Instant) {
        let Some(known) = &self.known else { return };
        if view != known.view && !view.is_before(&known.view) && self.ahead.is_none() {
            tracing::debug!("{node} acts on {view}, this client on {}", known.view);
            match known.membership.advance() {
                next if next.view() == view => self.known = Some(Known::new(Arc::new(next))),
                _ => (self.ahead, self.due) = (Some(node), Some(now)),
            }
        }
    }

    /// Stores the layout in `status`, the answer of the node at `asked`, unless it is older than
    /// the known layout. Stores the members' addresses too only if `takes_addresses` is true.
    pub(super) fn learn(
        &mut self,
        asked: SocketAddr,
        status: &Status,
        takes_addresses: bool,
        now: Instant,
    ) {
        let Some(membership) = status.members.as_ref().map(|it| &it.membership) else { return };
        self.due = Some(now + POLL_EVERY);
        if self.view().is_none_or(|view| !membership.view().is_before(&view)) {
            self.known = Some(Known::new(membership.clone()));
            if takes_addresses {
                self.addresses = shared(Addresses::told_by(asked, status));
            }
        }
    }
}
