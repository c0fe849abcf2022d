//! Chooses the addresses that a node gives to its clients in place of those in the layouts.

use super::entry::Entry;
use super::layouts::Layouts;
use super::{AddressBook, NOWHERE};
use dynamo_protocol::ids::NodeId;
use std::net::SocketAddr;

impl AddressBook {
    /// The members that a client must not look for by the layouts, each with its address.
    pub(crate) fn moved(&self) -> Vec<(NodeId, SocketAddr)> {
        let are_ours = self.are_ours();
        let has_foreign_layout = are_ours != Layouts::BOTH;
        let mut moved = Vec::new();
        if are_ours.present && !are_ours.next {
            moved.extend(self.heard(self.me).map(|at| (self.me, at)));
        }
        for (node, entry) in self.entries.iter().filter(|it| it.1.is_member && *it.0 != self.me) {
            let address = match entry.heard {
                _ if has_foreign_layout => Some(self.without_layouts(entry)),
                Some(heard) => instead_of_listed(entry, heard),
                None => self.instead_of_taken(entry),
            };
            if let Some(address) = address.filter(|at| entry.all_listed() != [*at].into()) {
                moved.push((*node, address));
            }
        }
        moved
    }

    /// In a copy, a layout has the addresses of the original. So every member needs another address,
    /// even if that is [`NOWHERE`].
    fn without_layouts(&self, entry: &Entry) -> SocketAddr {
        let guess = entry.called.first().copied().or(entry.file());
        entry.heard.unwrap_or_else(|| self.if_free(guess))
    }

    /// Other members have taken over all listed addresses of a silent member. A client would count
    /// such a node twice.
    fn instead_of_taken(&self, entry: &Entry) -> Option<SocketAddr> {
        let are_taken = entry.all_listed().iter().all(|at| self.is_taken(*at));
        are_taken.then(|| self.if_free(entry.file()))
    }

    fn if_free(&self, address: Option<SocketAddr>) -> SocketAddr {
        address.filter(|at| !self.is_taken(*at)).unwrap_or(NOWHERE)
    }

    /// Whether this node, or a member that it has heard, is at `address`.
    fn is_taken(&self, address: SocketAddr) -> bool {
        self.heard(self.me) == Some(address)
            || self.entries.values().any(|it| it.heard == Some(address))
    }
}

/// A member has moved without a commit, or the file says which of its two listed addresses is right.
fn instead_of_listed(entry: &Entry, heard: SocketAddr) -> Option<SocketAddr> {
    (!entry.lists(heard) || entry.file() == Some(heard)).then_some(heard)
}
