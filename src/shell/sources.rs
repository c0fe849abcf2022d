//! Chooses the source address of outgoing datagrams, for a socket that listens on all addresses of
//! its machine.
//!
//! The kernel would choose the source address by the route. But a client accepts an answer only
//! from the address that it asked, and members accept a member's messages only from an address that
//! they know. So a node answers from the local address that the receiver has last called.

use crate::Shell;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The maximum number of senders in each of the two maps of `Sources::called`.
const MAX_SENDERS: usize = 1 << 15;

/// Remembers which local address, of the type `A`, each sender has called.
#[derive(Debug)]
pub struct Sources<A> {
    /// For each sender, where its latest datagram arrived. The first map has the recent
    /// senders. When it is full, it replaces the second map.
    called: [BTreeMap<SocketAddr, A>; 2],
}

impl<A> Default for Sources<A> {
    fn default() -> Sources<A> {
        Sources { called: Default::default() }
    }
}

impl<A: Copy> Sources<A> {
    /// Records that a datagram has arrived at the address `local`.
    pub fn received(&mut self, from: SocketAddr, local: A) {
        if self.called[0].len() >= MAX_SENDERS {
            self.called[1] = std::mem::take(&mut self.called[0]);
        }
        self.called[0].insert(without_scope(from), local);
    }

    /// The source address for `to`. `None` means the node's own address.
    ///
    /// Two members may each have called the other's former address. Each then drops the other's
    /// messages, until one of them sends from its own address again.
    pub fn choose(&mut self, to: SocketAddr, shell: &mut Shell) -> Option<A> {
        for member in shell.take_misheard() {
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
