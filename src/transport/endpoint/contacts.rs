//! Records what an endpoint knows about the process at each remote address (a *contact*): whether
//! it belongs to this cluster, and which features of the wire format it supports.

use super::Endpoint;
use super::addressee::is_addressed;
use super::stamps::Identity;
use crate::codec::{OUTLINES, SHARES};
use std::net::SocketAddr;

/// The limit on the number of contacts. When it is reached, the endpoint forgets all contacts
/// except the members. It learns the others again from their next datagrams.
pub(super) const MAX_CONTACTS: usize = 4096;

#[derive(Debug, Default)]
pub(super) struct Contact {
    /// Whether the contact can read datagrams with several frames.
    pub(super) shares: bool,
    /// Whether the contact can read `Frame::Outline`.
    pub(super) reads_outlines: bool,
    /// Whether the contact has ever sent a frame whose id names the receiving node
    /// (`addressee.rs`). A client does that in all frames from its first put on.
    addresses_frames: bool,
    /// Whether the contact has pinged this process before it sent any frame that names the
    /// receiver. Such a client cannot have sent a put to an earlier process of this node.
    is_newcomer: bool,
    pub(super) identity: Identity,
}

impl Contact {
    /// Learns the contact's features from the flag bits in `message`, the id of a frame that the
    /// contact has sent.
    pub(super) fn learn(&mut self, message: u64) {
        self.shares = message & SHARES != 0;
        self.reads_outlines = self.shares && message & OUTLINES != 0;
        self.addresses_frames |= is_addressed(message);
    }
}

impl Endpoint {
    /// Whether the process at `address` has ever sent a frame whose id names the receiving node.
    /// For a client, this means that it has sent a put.
    pub fn is_addressed_from(&self, address: SocketAddr) -> bool {
        self.contacts.get(&address).is_some_and(|contact| contact.addresses_frames)
    }

    /// Whether the client at `address` may have sent a put to an earlier process of this node, and
    /// so may repeat that put.
    ///
    /// Call this for each ping, because the first ping decides. After a put, a client names the
    /// receiver in all its frames. So if one of its pings names no receiver, the client had sent no
    /// put before.
    pub fn may_repeat_earlier_put(&mut self, address: SocketAddr) -> bool {
        let contact = self.contact(address);
        contact.is_newcomer |= !contact.addresses_frames;
        !contact.is_newcomer
    }

    pub(super) fn contact(&mut self, address: SocketAddr) -> &mut Contact {
        if self.contacts.len() >= MAX_CONTACTS && !self.contacts.contains_key(&address) {
            self.contacts.retain(|at, _| self.trusted.as_ref().is_some_and(|it| it.contains(at)));
        }
        self.contacts.entry(address).or_default()
    }
}
