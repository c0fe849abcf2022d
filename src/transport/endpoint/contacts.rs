//! Records what an endpoint knows about the process at each remote address (a *contact*): whether
//! it belongs to this cluster, and whether its frames name the receiving node (`addressee.rs`).

use super::Endpoint;
use super::addressee::is_addressed;
use super::stamps::Identity;
use std::net::SocketAddr;

/// The limit on the number of contacts. When it is reached, the endpoint forgets all contacts
/// except the members. It learns the others again from their next datagrams.
pub(super) const MAX_CONTACTS: usize = 4096;

#[derive(Debug, Default)]
pub(super) struct Contact {
    /// Whether the contact has ever sent a frame whose id names the receiving node
    /// (`addressee.rs`). A client does that in all frames from its first put on.
    addresses_frames: bool,
    pub(super) identity: Identity,
}

impl Contact {
    /// Records whether `message`, the id of a frame from this contact, names the receiving node.
    pub(super) fn learn(&mut self, message: u64) {
        self.addresses_frames |= is_addressed(message);
    }
}

impl Endpoint {
    /// Whether the process at `address` has ever sent a frame whose id names the receiving node.
    /// For a client, this means that it has sent a put.
    pub fn is_addressed_from(&self, address: SocketAddr) -> bool {
        self.contacts.get(&address).is_some_and(|contact| contact.addresses_frames)
    }

    pub(super) fn contact(&mut self, address: SocketAddr) -> &mut Contact {
        if self.contacts.len() >= MAX_CONTACTS && !self.contacts.contains_key(&address) {
            self.contacts.retain(|at, _| self.trusted.as_ref().is_some_and(|it| it.contains(at)));
        }
        self.contacts.entry(address).or_default()
    }
}
