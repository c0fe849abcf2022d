//! Routing by the layout (paper §6.4): a client sends a request directly to an owner of the key. Puts
//! then need no forwarding, so the client can choose a live coordinator. The coordinator of a get
//! has one of the copies locally.
//!
//! As in the paper, the client asks a random node for the layout every [`POLL_EVERY`]. It usually
//! learns of a change sooner, because every answer says which layout the node uses. A client with
//! an old layout is slower but still correct, because any node can coordinate or forward any
//! request.
//!
//! The layout only orders the nodes. Their addresses come from the address book of the polled node.

use crate::Candidates;
use crate::book::Addresses;
use crate::wire::status::Status;
use dynamo_protocol::ids::Key;
use dynamo_protocol::membership::{Membership, Phase, View};
use dynamo_protocol::ring::{Layout, PreferenceList, Ring};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

/// Interval between requests for the layout (§6.4).
pub const POLL_EVERY: Duration = Duration::from_secs(10);

/// The time before the client asks for the layout again, if its last request got no answer.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// After a node has failed to answer, the client tries it last for this period.
const SILENT_FOR: Duration = Duration::from_secs(10);

/// The number of further members that a client tries after the owners and the given nodes.
const MAX_FALLBACKS: usize = 16;

/// The layout that a client knows, and the nodes that did not answer.
#[derive(Clone, Debug)]
pub struct Routing {
    known: Option<Arc<Known>>,
    addresses: Arc<Addresses>,
    /// When to ask for the layout next.
    due: Instant,
    /// A node whose answer showed that it has a newer layout than this client. The client sends its
    /// next request for the layout to this node.
    ahead: Option<SocketAddr>,
    /// Nodes that did not answer, each with a deadline. Until its deadline, the client tries such a
    /// node only after all other nodes.
    silent: BTreeMap<SocketAddr, Instant>,
    has_polled: bool,
    refreshes: u64,
}

/// A membership, with the rings computed from it.
#[derive(Debug)]
struct Known {
    membership: Arc<Membership>,
    view: View,
    /// The ring used to route get requests. During a layout change, this is the old or the new
    /// ring, depending on the phase of the change.
    gets: Ring,
    /// The ring used to route put requests. During a layout change this is the new ring, because
    /// the new owners will still store the key after the change. A put still needs a quorum in both
    /// layouts.
    puts: Ring,
}

impl Known {
    /// The clients of a process share the rings, which are large and take long to build.
    fn new(membership: Arc<Membership>) -> Arc<Known> {
        static LATEST: Mutex<Weak<Known>> = Mutex::new(Weak::new());
        let mut latest = LATEST.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = latest.upgrade().filter(|known| known.membership == membership) {
            return known;
        }
        let view = membership.view();
        let change = membership.change().filter(|_| view.phase != Phase::Settled);
        let next: &Layout = change.map_or(membership.current(), |change| &change.layout);
        let read = if view.phase == Phase::Reading { next } else { membership.current() };
        let known =
            Arc::new(Known { view, gets: Ring::new(read), puts: Ring::new(next), membership });
        *latest = Arc::downgrade(&known);
        known
    }

    fn list(&self, key: &Key, is_put: bool) -> PreferenceList<'_> {
        if is_put { &self.puts } else { &self.gets }.preference_list(key)
    }
}

/// The clients of a process share equal address books, which then stay in the processor's cache.
fn shared(addresses: Addresses) -> Arc<Addresses> {
    static LATEST: LazyLock<Mutex<Arc<Addresses>>> = LazyLock::new(Mutex::default);
    let mut latest = LATEST.lock().unwrap_or_else(PoisonError::into_inner);
    if **latest != addresses {
        *latest = Arc::new(addresses);
    }
    latest.clone()
}

impl Routing {
    /// Creates the routing state with no layout. The first poll for the layout is due at once.
    pub fn new(now: Instant) -> Routing {
        let (addresses, silent) = Default::default();
        Routing {
            known: None,
            addresses,
            due: now,
            ahead: None,
            silent,
            has_polled: false,
            refreshes: 0,
        }
    }

    /// Returns the nodes to ask for `key`: its owners, then `others`, then the rest of its preference
    /// list. `preferred` is the first of the owners if it is one. Nodes that recently failed to answer
    /// come last.
    pub(super) fn order_from(
        &self,
        preferred: Option<SocketAddr>,
        (key, is_put): (&Key, bool),
        others: &[SocketAddr],
        now: Instant,
    ) -> Candidates {
        let list = self.known.as_ref().map(|known| known.list(key, is_put));
        let mut order = Candidates::with_capacity(others.len());
        for &owner in list.map_or(&[][..], PreferenceList::primaries) {
            order.extend(self.addresses.of(owner));
        }
        if let Some(place) = order.iter().position(|owner| Some(*owner) == preferred) {
            order[..=place].rotate_right(1);
        }
        let fallbacks = list.into_iter().flat_map(|list| list.fallbacks().take(MAX_FALLBACKS));
        let fallbacks = fallbacks.flat_map(|node| self.addresses.of(node));
        for node in others.iter().copied().chain(fallbacks) {
            if !order.contains(&node) {
                order.push(node);
            }
        }
        if !self.silent.is_empty() {
            order.sort_by_key(|node| self.is_silent(*node, now));
        }
        order
    }

    /// Whether the node at `address` owns `key`.
    pub(super) fn owns(&self, address: SocketAddr, key: &Key, is_put: bool) -> bool {
        let owners = self.known.iter().flat_map(|known| known.list(key, is_put).primaries());
        owners.flat_map(|owner| self.addresses.of(*owner)).any(|other| other == address)
    }

    /// Whether the client has never asked for the layout, or has seen that a node has a newer one.
    pub(super) fn is_outdated(&self) -> bool {
        !self.has_polled || self.ahead.is_some()
    }

    /// Forgets the loopback addresses, unless `polled` is a member's address. Through a tunnel or a
    /// published port, they are those of another machine, and may lead to a local cluster here.
    pub(super) fn distrust_loopback(&mut self, polled: SocketAddr) {
        if self.addresses.all().all(|member| member != polled) {
            self.addresses = Arc::new(self.addresses.without_loopback());
        }
    }

    pub(super) fn is_silent(&self, node: SocketAddr, now: Instant) -> bool {
        self.silent.get(&node).is_some_and(|until| *until > now)
    }

    /// Records that `node` has not answered in time.
    pub fn silent(&mut self, node: SocketAddr, now: Instant) {
        self.silent.insert(node, now + SILENT_FOR);
    }

    /// Records that `node` has answered.
    pub fn heard(&mut self, node: SocketAddr) {
        self.silent.remove(&node);
    }

    /// Handles the `view` (the layouts in use) that `node` reported in an answer.
    ///
    /// If that view is the next phase of a layout change that the client knows, the client computes
    /// the layout itself. For any other newer view, the client immediately asks `node` for the
    /// layout, because other nodes may not have it yet.
    pub fn compare(&mut self, node: SocketAddr, view: View, now: Instant) {
        let Some(known) = &self.known else { return };
        if view != known.view && !view.is_before(&known.view) && self.ahead.is_none() {
            tracing::debug!("{node} acts on {view}, this client on {}", known.view);
            match known.membership.advance() {
                next if next.view() == view => self.known = Some(Known::new(Arc::new(next))),
                _ => (self.ahead, self.due) = (Some(node), now),
            }
        }
    }

    /// Returns the node to ask for the layout, or `None` if it is not yet time to ask. `draw(n)`
    /// must return a random number below `n`.
    pub fn next_poll(
        &mut self,
        others: &[SocketAddr],
        now: Instant,
        draw: impl FnOnce(usize) -> usize,
    ) -> Option<SocketAddr> {
        if now < self.due {
            return None;
        }
        if let Some(ahead) = self.ahead.take() {
            return Some(ahead);
        }
        let all = BTreeSet::from_iter(self.addresses.all().chain(others.iter().copied()));
        let (silent, heard): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|node| self.is_silent(*node, now));
        let nodes = if heard.is_empty() { silent } else { heard };
        nodes.get(draw(nodes.len())).copied()
    }

    /// Handles the result of polling for the layout: the node that has answered, and its status.
    pub fn polled(&mut self, answer: Option<(SocketAddr, &Status)>, now: Instant) {
        (self.due, self.has_polled) = (now + RETRY_AFTER, true);
        let Some((node, status)) = answer else { return };
        let Some(membership) = status.members.as_ref().map(|it| &it.membership) else { return };
        self.due = now + POLL_EVERY;
        self.refreshes += 1;
        if self.known.as_ref().is_none_or(|known| !membership.view().is_before(&known.view)) {
            self.known = Some(Known::new(membership.clone()));
            self.addresses = shared(Addresses::told_by(node, status));
        }
    }

    /// Forgets the layout, because the client follows another cluster.
    pub(super) fn forget(&mut self, now: Instant) {
        *self = Routing { refreshes: self.refreshes, ..Routing::new(now) };
    }

    pub(super) fn refreshes(&self) -> u64 {
        self.refreshes
    }

    /// The layouts that the client routes by.
    pub fn view(&self) -> Option<View> {
        self.known.as_ref().map(|known| known.view)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::status::Members;
    use dynamo_protocol::ids::NodeId;
    use dynamo_protocol::ring::{Member, Strategy};

    fn at(id: u64) -> SocketAddr {
        ([127, 0, 0, 1], 100 + id as u16).into()
    }

    fn layout(ids: &[u64]) -> Layout {
        let member = |&id: &u64| Member {
            id: NodeId(id),
            name: format!("n{id}"),
            weight: 1,
            zone: None,
            address: at(id).to_string(),
        };
        let strategy = Strategy::EqualPartitions { partitions: 8 };
        Layout::new(strategy, 1, ids.iter().map(member).collect()).unwrap()
    }

    fn list(layout: &Layout, key: &Key) -> Vec<SocketAddr> {
        Ring::new(layout).preference_list(key).all().map(|node| at(node.0)).collect()
    }

    /// A key whose first owner differs between the two layouts.
    fn moved(old: &Layout, new: &Layout) -> Key {
        let keys = (0..1000).map(|i| Key::from(format!("{i}").as_str()));
        keys.into_iter().find(|key| list(old, key)[0] != list(new, key)[0]).unwrap()
    }

    fn poll(routing: &mut Routing, membership: &Membership, now: Instant) {
        let me = membership.current().members()[0].clone();
        let asked = at(me.id.0);
        let members = Members {
            me,
            membership: Arc::new(membership.clone()),
            staged: Vec::new(),
            awaited: BTreeSet::new(),
            has_done: false,
            is_settling: false,
            merged: None,
            hints: BTreeMap::new(),
        };
        let status = Status { members: Some(Box::new(members)), ..Status::default() };
        routing.polled(Some((asked, &status)), now);
    }

    fn routing(membership: &Membership, now: Instant) -> Routing {
        let mut routing = Routing::new(now);
        poll(&mut routing, membership, now);
        routing
    }

    #[test]
    fn the_owners_come_first_then_the_given_nodes_and_silent_nodes_last() {
        let (now, founding, key) = (Instant::now(), layout(&[0, 1, 2, 3]), Key::from("k"));
        let other = at(77);
        let mut routing = routing(&Membership::founding(founding.clone(), &()), now);
        let mut expected = list(&founding, &key);
        let given = [expected[0], other];
        expected.insert(1, other);
        let order =
            |routing: &Routing, now| routing.order_from(None, (&key, true), &given, now).into_vec();
        assert_eq!(order(&routing, now), expected);
        routing.silent(expected[0], now);
        let without: Vec<SocketAddr> = [&expected[1..], &expected[..1]].concat();
        assert_eq!(order(&routing, now), without);
        assert_eq!(order(&routing, now + SILENT_FOR), expected, "it is tried again");
        routing.heard(expected[0]);
        assert_eq!(order(&routing, now), expected);
    }

    #[test]
    fn without_a_layout_the_given_nodes_are_asked() {
        let now = Instant::now();
        let mut routing = Routing::new(now);
        assert_eq!(
            routing.order_from(None, (&Key::from("k"), false), &[at(2), at(1)], now)[..],
            [at(2), at(1)]
        );
        assert_eq!(routing.next_poll(&[at(2)], now, |_| 0), Some(at(2)));
        routing.polled(None, now);
        assert_eq!(routing.next_poll(&[at(2)], now, |_| 0), None, "not with every request");
        assert!(routing.next_poll(&[at(2)], now + RETRY_AFTER, |_| 0).is_some());
    }

    #[test]
    fn gets_and_puts_use_the_layout_of_their_phase() {
        let (now, old, new) = (Instant::now(), layout(&[0, 1, 2]), layout(&[0, 1, 2, 3]));
        let key = moved(&old, &new);
        let first =
            |m: &Membership, is_put| routing(m, now).order_from(None, (&key, is_put), &[], now)[0];
        let (of_old, of_new) = (list(&old, &key)[0], list(&new, &key)[0]);
        let mut membership = Membership::founding(old, &()).propose(new);
        for (stage, get, put) in [
            ("proposed", of_old, of_old),
            ("moving", of_old, of_new),
            ("reading", of_new, of_new),
            ("settled", of_new, of_new),
        ] {
            assert_eq!(first(&membership, false), get, "{stage}");
            assert_eq!(first(&membership, true), put, "{stage}");
            membership = membership.advance();
        }
    }

    #[test]
    fn only_a_node_with_a_newer_layout_is_asked_at_once() {
        let now = Instant::now();
        let old = Membership::founding(layout(&[0, 1, 2]), &()).propose(layout(&[0, 1, 2, 3]));
        let new = old.advance();
        let mut routing = routing(&new, now);
        for view in [old.view(), new.view()] {
            routing.compare(at(1), view, now);
            assert_eq!(routing.next_poll(&[], now, |_| 0), None);
        }
        routing.compare(at(1), new.advance().view(), now);
        assert_eq!(routing.view(), Some(new.advance().view()), "the next stage is worked out");
        assert_eq!(routing.next_poll(&[], now, |_| 0), None);
        let newer = new.advance().advance().propose(layout(&[0, 1, 2])).advance();
        routing.compare(at(1), newer.view(), now);
        routing.compare(at(2), newer.view(), now);
        assert_eq!(routing.next_poll(&[], now, |_| 0), Some(at(1)));
        poll(&mut routing, &newer, now);
        assert_eq!((routing.view(), routing.refreshes()), (Some(newer.view()), 2));
        assert_eq!(routing.next_poll(&[], now, |_| 0), None);
        // The periodic request for the layout goes to a node that still has the old layout.
        assert!(routing.next_poll(&[], now + POLL_EVERY, |count| count - 1).is_some());
        poll(&mut routing, &old, now + POLL_EVERY);
        assert_eq!(routing.view(), Some(newer.view()), "nothing older takes its place");
    }

    #[test]
    fn another_layout_of_the_same_version_is_noticed() {
        let now = Instant::now();
        let mut routing = routing(&Membership::founding(layout(&[0, 1, 2]), &()), now);
        let other = Membership::founding(layout(&[4, 5, 6]), &());
        routing.compare(at(4), other.view(), now);
        assert_eq!(routing.next_poll(&[], now, |_| 0), Some(at(4)));
        poll(&mut routing, &other, now);
        assert_eq!(routing.view(), Some(other.view()));
    }
}
