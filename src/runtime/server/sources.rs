//! Chooses the source address of outgoing datagrams, for a socket that listens on all addresses of
//! its machine.
//!
//! The kernel would choose the source address by the route. But a client accepts an answer only
//! from the address that it asked, and members accept a member's messages only from an address that
//! they know. So a node sends from the local address at which the receiver last contacted it.

use crate::Server;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The maximum number of senders in each of the two maps of `Sources::called`.
const MAX_SENDERS: usize = 1 << 15;

/// Remembers for each sender the local address to which it last sent a datagram. `A` is the
/// driver's type for a local address.
#[derive(Debug)]
pub struct Sources<A> {
    /// For each sender, the local address at which its latest datagram arrived. New entries go into
    /// the first map. When that map is full, it replaces the second map, whose older entries are
    /// dropped.
    called: [BTreeMap<SocketAddr, A>; 2],
}

impl<A> Default for Sources<A> {
    fn default() -> Sources<A> {
        Sources { called: Default::default() }
    }
}

impl<A: Copy> Sources<A> {
    /// Records that a datagram from `from` has arrived at the local address `local`.
    pub fn received(&mut self, from: SocketAddr, local: A) {
        if self.called[0].len() >= MAX_SENDERS {
            self.called[1] = std::mem::take(&mut self.called[0]);
        }
        self.called[0].insert(without_scope(from), local);
    }

    /// Returns the source address for a datagram to `to`. `None` means the node's own address.
    ///
    /// This function first forgets the local address that it remembers for each member whose
    /// messages the server has dropped for a wrong source address. That breaks a deadlock: two
    /// members may each have contacted the other at an outdated address. Both then answer from
    /// these addresses and drop each other's messages, until one sends from its own address again.
    pub fn choose(&mut self, to: SocketAddr, server: &mut Server) -> Option<A> {
        for member in server.take_misheard() {
            for map in &mut self.called {
                map.remove(&without_scope(member));
            }
        }
        self.called.iter().find_map(|map| map.get(&without_scope(to))).copied()
    }
}

fn without_scope(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip(), address.port())
}
