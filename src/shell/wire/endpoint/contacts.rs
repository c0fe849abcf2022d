//! The contacts of an endpoint: the identity and the wire features of the process at each address.

use super::Endpoint;
use super::addressee::is_addressed;
use super::stamps::Identity;
use crate::wire::codec::{OUTLINES, SHARES};
use std::net::SocketAddr;

/// At this many contacts, the endpoint forgets all except the members, and learns them again.
pub(super) const MAX_CONTACTS: usize = 4096;

#[derive(Debug, Default)]
pub(super) struct Contact {
    /// Whether it can read datagrams with several frames.
    pub(super) shares: bool,
    /// Whether it can read `Frame::Outline`.
    pub(super) reads_outlines: bool,
    /// Whether it has ever addressed a frame to a node. A client does so from its first put on.
    addresses_frames: bool,
    /// Whether it has pinged this process before its first addressed frame.
    is_newcomer: bool,
    pub(super) identity: Identity,
}

impl Contact {
    /// Reads the flags in `message`, the id of a frame from this contact.
    pub(super) fn learn(&mut self, message: u64) {
        self.shares = message & SHARES != 0;
        self.reads_outlines = self.shares && message & OUTLINES != 0;
        self.addresses_frames |= is_addressed(message);
    }
}

impl Endpoint {
    /// Whether the process at `address` has ever addressed a frame to a node.
    pub(crate) fn is_addressed_from(&self, address: SocketAddr) -> bool {
        self.contacts.get(&address).is_some_and(|contact| contact.addresses_frames)
    }

    /// Whether the client at `address` may have sent a put to an earlier process of this node. Call it
    /// for each ping: a client that has sent such a put addresses even its first ping to this process.
    pub(crate) fn may_repeat_earlier_put(&mut self, address: SocketAddr) -> bool {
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
