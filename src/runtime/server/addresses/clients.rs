//! Chooses the members' addresses that a node gives to its clients, in the cases where the
//! addresses in the layouts are wrong.

use super::entry::Entry;
use super::layouts::Layouts;
use super::{AddressBook, NOWHERE};
use dynamo_protocol::ids::NodeId;
use std::net::SocketAddr;

impl AddressBook {
    /// Returns the members whose addresses in the layouts a client must not use, each with the
    /// address to use instead.
    pub(crate) fn moved(&self) -> Vec<(NodeId, SocketAddr)> {
        let are_ours = self.are_ours();
        let has_foreign_layout = are_ours != Layouts::BOTH;
        let mut moved = Vec::new();
        if are_ours.present && !are_ours.next {
            moved.extend(self.heard(self.me).map(|at| (self.me, at)));
        }
        for (node, entry) in self.entries.iter().filter(|it| it.1.is_member && *it.0 != self.me) {
            let address = match entry.heard {
                // This cluster may have been restored from backups on other machines. Its layouts
                // then have the addresses of the original cluster, and the configuration file may
                // too. So give clients only an address from which the member's messages have come.
                heard if !are_ours.present => Some(heard.unwrap_or(NOWHERE)),
                _ if has_foreign_layout => Some(self.without_next_layout(entry)),
                Some(heard) => instead_of_listed(entry, heard),
                None => self.instead_of_taken(entry),
            };
            if let Some(address) = address.filter(|at| entry.all_listed() != [*at].into()) {
                moved.push((*node, address));
            }
        }
        moved
    }

    /// Returns the address that clients get for a member if the next layout cannot be trusted. The
    /// next layout may have the addresses of the original cluster from which this one was restored
    /// (`are_ours`). The result is the address from which the member's messages come, or else an
    /// address to which this node sends the member's messages.
    fn without_next_layout(&self, entry: &Entry) -> SocketAddr {
        entry.heard.unwrap_or_else(|| self.if_free(entry.called.first().copied()))
    }

    /// Returns a replacement address for a member that this node has not heard from, if other nodes
    /// now use all of that member's addresses in the layouts. Otherwise a client would reach one
    /// node under two ids, and count it twice.
    fn instead_of_taken(&self, entry: &Entry) -> Option<SocketAddr> {
        let are_taken = entry.all_listed().iter().all(|at| self.is_taken(*at));
        are_taken.then(|| self.if_free(entry.file()))
    }

    fn if_free(&self, address: Option<SocketAddr>) -> SocketAddr {
        address.filter(|at| !self.is_taken(*at)).unwrap_or(NOWHERE)
    }

    /// Whether `address` is in use: it is this node's own address, or a member's messages come from
    /// it.
    fn is_taken(&self, address: SocketAddr) -> bool {
        self.heard(self.me) == Some(address)
            || self.entries.values().any(|it| it.heard == Some(address))
    }
}

/// Returns `heard`, the address that a member's messages come from, if clients should use it
/// instead of the layouts. That is so if no layout lists it, because the member has moved without a
/// layout change. It is also so if the configuration file confirms it, which tells clients which of
/// two listed addresses is right.
fn instead_of_listed(entry: &Entry, heard: SocketAddr) -> Option<SocketAddr> {
    (!entry.lists(heard) || entry.file() == Some(heard)).then_some(heard)
}
