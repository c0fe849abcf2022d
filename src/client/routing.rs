//! Routing by the layout (paper §6.4): a client sends a request directly to an owner of the key. Puts
//! then need no forwarding, so the client can choose a live coordinator. The coordinator of a get
//! has one of the copies locally.
//!
//! A client with an old layout (`table.rs`) is slower but still correct, because any node can
//! coordinate or forward any request.

use crate::Candidates;
use crate::table::Table;
use dynamo_protocol::ids::Key;
use dynamo_protocol::membership::View;
use dynamo_protocol::ring::PreferenceList;
use dynamo_transport::status::Status;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// After a node has failed to answer, the client tries it last for this period.
const SILENT_FOR: Duration = Duration::from_secs(10);

/// The maximum number of fallbacks that a client tries after the key's owners and the given nodes.
const MAX_FALLBACKS: usize = 16;

/// A routing table for the clients of one cluster. Clones refer to the same table.
#[derive(Clone, Debug, Default)]
pub struct SharedTable(Arc<Mutex<Table>>);

/// The layout that a client knows, and the nodes that did not answer.
#[derive(Debug, Default)]
pub(super) struct Routing {
    table: SharedTable,
    /// Nodes that did not answer, each with a deadline. Until its deadline, the client tries such a
    /// node only after all other nodes.
    silent: BTreeMap<SocketAddr, Instant>,
    refreshes: u64,
}

impl Routing {
    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes this client use the shared `table` from now on. If `table` is `None`, sets it to this
    /// client's own table, so that other clients can share that.
    pub(super) fn share(&mut self, table: &mut Option<SharedTable>) {
        let table = table.get_or_insert_with(|| self.table.clone());
        if !Arc::ptr_eq(&self.table.0, &table.0) {
            self.table = table.clone();
        }
    }

    /// Returns the nodes to ask for `key`: its owners, then `others`, then the rest of its preference
    /// list. The owners that are among `preferred` come first, in that order. Nodes that recently failed
    /// to answer come last.
    pub(super) fn order_from(
        &self,
        preferred: &[SocketAddr],
        key: &Key,
        others: &[SocketAddr],
        now: Instant,
    ) -> Candidates {
        let table = self.table();
        let list = table.list(key);
        let mut order = Candidates::with_capacity(others.len());
        for &owner in list.map_or(&[][..], PreferenceList::primaries) {
            order.extend(table.addresses.of(owner));
        }
        order.sort_by_key(|owner| preferred.iter().take_while(|node| *node != owner).count());
        let fallbacks = list.into_iter().flat_map(|list| list.fallbacks().take(MAX_FALLBACKS));
        let fallbacks = fallbacks.flat_map(|node| table.addresses.of(node));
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
    pub(super) fn owns(&self, address: SocketAddr, key: &Key) -> bool {
        let table = self.table();
        let owners = table.list(key).map_or(&[][..], PreferenceList::primaries);
        owners.iter().flat_map(|owner| table.addresses.of(*owner)).any(|other| other == address)
    }

    /// Returns whether the client needs a fresh layout: it has never requested one, or it knows
    /// that a node has a newer one.
    pub(super) fn is_outdated(&self) -> bool {
        self.table().is_outdated()
    }

    pub(super) fn is_silent(&self, node: SocketAddr, now: Instant) -> bool {
        self.silent.get(&node).is_some_and(|until| *until > now)
    }

    /// Records that `node` has not answered in time.
    pub(super) fn silent(&mut self, node: SocketAddr, now: Instant) {
        self.silent.insert(node, now + SILENT_FOR);
    }

    /// Records that `node` has answered.
    pub(super) fn heard(&mut self, node: SocketAddr) {
        self.silent.remove(&node);
    }

    /// Handles the `view` (the layouts in use) that `node` reported in an answer.
    pub(super) fn compare(&mut self, node: SocketAddr, view: View, now: Instant) {
        self.table().compare(node, view, now);
    }

    /// Returns the node to ask for the layout, or `None` if it is not yet time to ask. `draw(n)`
    /// must return a random number below `n`.
    pub(super) fn next_poll(
        &mut self,
        others: &[SocketAddr],
        now: Instant,
        draw: impl FnOnce(usize) -> usize,
    ) -> Option<SocketAddr> {
        let mut table = self.table();
        if !table.is_poll_due(now) {
            return None;
        }
        table.polls(now);
        if let Some(ahead) = table.ahead.take() {
            return Some(ahead);
        }
        let all = BTreeSet::from_iter(table.addresses.all().chain(others.iter().copied()));
        let (silent, heard): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|node| self.is_silent(*node, now));
        let nodes = if heard.is_empty() { silent } else { heard };
        nodes.get(draw(nodes.len())).copied()
    }

    /// Updates the routing table with the layout in `status`, the answer of the node at `asked`.
    /// Updates the members' addresses too only if `takes_addresses` is true.
    pub(super) fn learn(
        &mut self,
        asked: SocketAddr,
        status: &Status,
        takes_addresses: bool,
        now: Instant,
    ) {
        self.refreshes += u64::from(status.members.is_some());
        self.table().learn(asked, status, takes_addresses, now);
    }

    /// Discards the layout and the list of silent nodes. Called when the client switches to another
    /// cluster.
    pub(super) fn forget(&mut self) {
        *self = Routing { refreshes: self.refreshes, ..Routing::default() };
    }

    pub(super) fn refreshes(&self) -> u64 {
        self.refreshes
    }

    /// Returns the version of the layout that the client routes by, if it has fetched one.
    pub(super) fn view(&self) -> Option<View> {
        self.table().view()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::{POLL_EVERY, RETRY_AFTER};
    use dynamo_protocol::ids::NodeId;
    use dynamo_protocol::membership::Membership;
    use dynamo_protocol::ring::{Layout, Member, Ring, Strategy};
    use dynamo_transport::status::Members;

    fn at(id: u64) -> SocketAddr {
        ([10, 2, 0, 1], 100 + id as u16).into()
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

    /// Returns the status of the node `id`, which need not be a member.
    fn status(id: u64, membership: &Membership) -> Status {
        let members = Members {
            me: layout(&[id]).members()[0].clone(),
            membership: Arc::new(membership.clone()),
            staged: Vec::new(),
            awaited: BTreeSet::new(),
            has_done: false,
            is_settling: false,
            merged: None,
            hints: BTreeMap::new(),
        };
        Status { members: Some(Box::new(members)), ..Status::default() }
    }

    fn poll(routing: &mut Routing, membership: &Membership, now: Instant) {
        let id = membership.current().members()[0].id.0;
        routing.learn(at(id), &status(id, membership), true, now);
    }

    fn routing(membership: &Membership, now: Instant) -> Routing {
        let mut routing = Routing::default();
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
        let order = |routing: &Routing, now| routing.order_from(&[], &key, &given, now).into_vec();
        assert_eq!(order(&routing, now), expected);
        routing.silent(expected[0], now);
        let without: Vec<SocketAddr> = [&expected[1..], &expected[..1]].concat();
        assert_eq!(order(&routing, now), without);
        assert_eq!(order(&routing, now + SILENT_FOR), expected, "it is tried again");
        routing.heard(expected[0]);
        assert_eq!(order(&routing, now), expected);
    }

    #[test]
    fn a_client_routes_by_the_layout_that_another_has_put_into_their_table() {
        let (now, key, table) = (Instant::now(), Key::from("k"), &mut None);
        let [mut busy, mut idle] = [(); 2].map(|()| Routing::default());
        poll(&mut idle, &Membership::founding(layout(&[0, 1, 2]), &()), now);
        idle.share(table);
        busy.share(table);
        assert!(busy.view().is_some(), "the first client brings its layout");
        let new = layout(&[4, 5, 6]);
        poll(&mut busy, &Membership::founding(new.clone(), &()), now);
        assert_eq!(idle.order_from(&[], &key, &[], now)[..], list(&new, &key));
        busy.forget();
        assert!(busy.view().is_none() && idle.view().is_some());
    }

    #[test]
    fn a_client_takes_the_addresses_of_the_layout_only_from_a_node_at_its_own_address() {
        let (founding, key) = (layout(&[0, 1, 2]), Key::from("k"));
        let membership = Membership::founding(founding.clone(), &());
        let learnt = |asked: SocketAddr, id: u64| {
            let mut client = crate::Client::connect(&[([127, 0, 0, 1], 1).into()]).unwrap();
            client.learn_layout(asked, &status(id, &membership));
            client.routing.unwrap().order_from(&[], &key, &[], Instant::now()).into_vec()
        };
        assert_eq!(learnt(at(0), 0), list(&founding, &key));
        assert_eq!(learnt(at(7), 7), list(&founding, &key), "a former member is no tunnel");
        assert_eq!(learnt(([10, 9, 0, 2], 100).into(), 0), [], "a public address");
        assert_eq!(learnt(at(1), 0), [], "a tunnel at the address of another member");
    }

    #[test]
    fn without_a_layout_the_given_nodes_are_asked() {
        let now = Instant::now();
        let mut routing = Routing::default();
        assert_eq!(
            routing.order_from(&[], &Key::from("k"), &[at(2), at(1)], now)[..],
            [at(2), at(1)]
        );
        assert_eq!(routing.next_poll(&[at(2)], now, |_| 0), Some(at(2)));
        assert_eq!(routing.next_poll(&[at(2)], now, |_| 0), None, "not with every request");
        assert!(routing.next_poll(&[at(2)], now + RETRY_AFTER, |_| 0).is_some());
    }

    #[test]
    fn requests_use_the_layout_that_gets_read() {
        let (now, old, new) = (Instant::now(), layout(&[0, 1, 2]), layout(&[0, 1, 2, 3]));
        let key = moved(&old, &new);
        let first = |m: &Membership| routing(m, now).order_from(&[], &key, &[], now)[0];
        let (of_old, of_new) = (list(&old, &key)[0], list(&new, &key)[0]);
        let mut membership = Membership::founding(old, &()).propose(new);
        for (stage, expected) in
            [("proposed", of_old), ("moving", of_old), ("reading", of_new), ("settled", of_new)]
        {
            assert_eq!(first(&membership), expected, "{stage}");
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
