//! This node's own addresses.

use super::entry::is_real;
use std::net::{IpAddr, SocketAddr};

/// The socket of a real node.
#[derive(Clone, Copy, Debug)]
pub struct Socket {
    pub bound: SocketAddr,
    /// Tests whether an IP address belongs to this machine. If `bound` is a wildcard address, the
    /// socket receives on all such addresses.
    pub is_local: fn(IpAddr) -> bool,
}

#[derive(Debug)]
pub(super) struct Own {
    pub(super) file: Option<SocketAddr>,
    pub(super) socket: Option<Socket>,
}

impl Own {
    pub(super) fn is_at(&self, address: SocketAddr) -> bool {
        if !is_real(&address) {
            return false;
        }
        let receives = |Socket { bound, is_local }| {
            bound == address
                || (!is_real(&bound) && bound.port() == address.port() && is_local(address.ip()))
        };
        self.file == Some(address) || self.socket.is_some_and(receives)
    }

    /// Returns this node's address as `peer` sees it, or `None` if this node cannot know it. A
    /// machine may resolve its own name to a loopback address, which is wrong for a peer on another
    /// machine.
    pub(super) fn heard_by(&self, peer: Option<SocketAddr>) -> Option<SocketAddr> {
        let address = match self.socket.map(|it| it.bound) {
            Some(bound) if is_real(&bound) => bound,
            Some(wildcard) => SocketAddr::new(self.file.filter(is_real)?.ip(), wildcard.port()),
            None => self.file.filter(is_real)?,
        };
        let is_hidden = address.ip().is_loopback() && peer.is_some_and(|it| !it.ip().is_loopback());
        (!is_hidden).then_some(address)
    }
}
