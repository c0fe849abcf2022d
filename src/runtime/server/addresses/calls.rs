//! Chooses the addresses to which this node sends messages (*calls* its peers).
//!
//! A cluster that was restored from backups on other machines (a *copy*) still has the addresses of
//! the original cluster in its layout. [`AddressBook::assert_calls_are_safe`] states the rule that
//! keeps such a copy from sending to the original.

use super::AddressBook;
use super::entry::{Entry, is_real};
use super::layouts::Layouts;
use std::collections::BTreeSet;
use std::net::SocketAddr;

impl AddressBook {
    /// Returns for each layout whether it is *near*, that is, whether its addresses match what this
    /// node observes. A layout is near if it lists this node at its real address, or lists some
    /// member at the address that this member's messages come from.
    fn are_near(&self) -> Layouts<bool> {
        let mut are_near = self.is_placed;
        for entry in self.entries.values().filter(|it| it.heard.is_some()) {
            are_near.present |= entry.heard == entry.listed.present;
            are_near.next |= entry.heard == entry.listed.next;
        }
        are_near
    }

    pub(crate) fn is_away(&self) -> bool {
        !self.are_near().present
    }

    /// Returns for each layout whether its addresses belong to this cluster, and not to an original
    /// cluster from which this one was restored. A layout qualifies if it is near (`are_near`).
    ///
    /// The next layout also qualifies if the present one does, unless it gives all remaining
    /// members new addresses. That exception is for version 0, whose layout comes from the
    /// configuration files: a merge can combine a restored copy's layout with a change that the
    /// original has proposed.
    pub(super) fn are_ours(&self) -> Layouts<bool> {
        let both = |it: &Entry| it.listed.present.zip(it.listed.next);
        let staying = Vec::from_iter(self.entries.values().filter_map(both));
        let moves_all = !staying.is_empty() && staying.iter().all(|(old, new)| old != new);
        let Layouts { present, next } = self.are_near();
        Layouts { present, next: next || (present && !moves_all) }
    }

    /// Whether this node's configuration file has addresses of members, and none of them matches a
    /// layout. That is typical of a cluster that was restored on other machines.
    fn file_contradicts(&self) -> bool {
        let members = self.entries.values().filter(|it| it.is_member);
        let agrees = Vec::from_iter(members.filter_map(|it| Some(it.lists(it.file()?))));
        !agrees.is_empty() && !agrees.contains(&true)
    }

    /// Whether this node must send to the layout's addresses, even if nothing shows that they are
    /// its own cluster's. That is so for a former member that still has hints to deliver, because
    /// nobody contacts it. The exception is a configuration file that contradicts the layout.
    fn must_call(&self) -> bool {
        self.has_left_with_hints && !self.file_contradicts()
    }

    /// Whether this node is a former member that does not deliver its hints. Its configuration file
    /// contradicts the layout, so it may be a restored copy, and the hints could reach the original
    /// cluster.
    pub(crate) fn withholds_hints(&self) -> bool {
        self.has_left_with_hints && self.file_contradicts() && self.is_away()
    }

    pub(super) fn choose_calls(&mut self) {
        let follows = if self.must_call() { Layouts::BOTH } else { self.are_ours() };
        let all = Vec::from_iter(self.entries.values().map(|it| self.calls(it, follows)));
        for (entry, called) in self.entries.values_mut().zip(all) {
            entry.called = called;
        }
        self.assert_calls_are_safe();
    }

    fn calls(&self, entry: &Entry, follows: Layouts<bool>) -> BTreeSet<SocketAddr> {
        if !entry.is_member {
            return BTreeSet::from_iter(entry.founder.and(entry.file()));
        }
        let mut called = BTreeSet::from_iter(entry.heard.or(entry.host));
        if entry.heard.is_some_and(|at| !entry.lists(at)) {
            return called;
        }
        let Layouts { present, next } = entry.listed;
        for (listed, is_followed) in [(present, follows.present), (next, follows.next)] {
            if is_followed || listed == entry.file() {
                called.extend(listed.filter(|at| is_real(at) && !self.has_lost(entry, *at)));
            }
        }
        called
    }

    /// Asserts the rule that keeps a restored copy of a cluster from sending to the original.
    ///
    /// The rule applies to a node that is *away*: its present layout does not match the addresses
    /// that it observes. Such a node may send to a peer only at the address in its configuration
    /// file, at the address that the peer's messages come from, or at the address in a next layout
    /// that does match. The exception is [`AddressBook::must_call`]. Any other address may belong
    /// to the original cluster, and a panic does less harm than a write to that cluster.
    pub(super) fn assert_calls_are_safe(&self) {
        let are_near = self.are_near();
        if are_near.present || self.must_call() {
            return;
        }
        for (node, entry) in &self.entries {
            let next = entry.listed.next.filter(|_| are_near.next);
            let allowed = [entry.host, entry.founder, entry.heard, next];
            for address in &entry.called {
                assert!(
                    allowed.contains(&Some(*address)),
                    "an away node calls {node} at {address}"
                );
            }
        }
    }
}
