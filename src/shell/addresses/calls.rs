//! Chooses the addresses to which messages go. [`AddressBook::assert_calls_are_safe`] states the rule
//! that keeps a copy from calling its original.

use super::AddressBook;
use super::entry::{Entry, is_real};
use super::layouts::Layouts;
use std::collections::BTreeSet;
use std::net::SocketAddr;

impl AddressBook {
    /// Whether each layout lists this node where it is, or a member where this node hears it.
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

    /// Whether the addresses of each layout belong to this cluster. At version 0, a merge can join the
    /// layout from a copy's files with a change of the original.
    pub(super) fn are_ours(&self) -> Layouts<bool> {
        let both = |it: &Entry| it.listed.present.zip(it.listed.next);
        let staying = Vec::from_iter(self.entries.values().filter_map(both));
        let moves_all = !staying.is_empty() && staying.iter().all(|(old, new)| old != new);
        let Layouts { present, next } = self.are_near();
        Layouts { present, next: next || (present && !moves_all) }
    }

    /// Whether the file has members, and none of them where a layout has it, as in a copy.
    fn file_contradicts(&self) -> bool {
        let members = self.entries.values().filter(|it| it.is_member);
        let agrees = Vec::from_iter(members.filter_map(|it| Some(it.lists(it.file()?))));
        !agrees.is_empty() && !agrees.contains(&true)
    }

    /// Whether this former member follows the layout although it is away.
    fn must_call(&self) -> bool {
        self.has_left_with_hints && !self.file_contradicts()
    }

    /// Whether a former member keeps its hints, because it cannot tell its cluster from the original of a copy.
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

    /// A node that is away calls a node only where its file has it, where it has heard it, or where a
    /// near next layout lists it. The exception is [`AddressBook::must_call`]. Any other address may
    /// belong to the original of this copy, and a stop does less harm than a write there.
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
