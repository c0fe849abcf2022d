//! Decides whether the client can use the members' addresses from the layout. That is in doubt if
//! the client has reached a node at an address that the node does not report as its own.
//!
//! The difference is harmless if the node just listens on several addresses. But behind a tunnel or
//! NAT, the members' addresses belong to another network. In the client's network they may lead to
//! a *twin*: a second cluster with the same ids (`twins.rs`). Only the aliases of the nodes tell
//! twins apart. So the client pings the node at both addresses, and uses the members' addresses
//! only if both pongs have the same alias. Requests do not wait for these pongs.

use super::Client;
use crate::system;
use dynamo_protocol::ids::NodeId;
use dynamo_transport::alias::PingFor;
use dynamo_transport::codec::Frame;
use dynamo_transport::status::Status;
use std::net::SocketAddr;

/// Two pings that are in flight to what may be one node.
#[derive(Debug)]
pub(super) struct AliasProbe {
    nonce: u64,
    /// The address at which the client has reached the node, and from which `status` came.
    asked: SocketAddr,
    /// The address that the node reports as its own.
    own: SocketAddr,
    status: Box<Status>,
    /// The source address and the alias of the first pong.
    first: Option<(SocketAddr, NodeId)>,
}

impl Client {
    /// Sends two pings that ask for an alias: one to `asked`, the address from which `status` came,
    /// and one to `own`, the address that the node reports as its own.
    pub(super) fn probe_aliases(&mut self, asked: SocketAddr, own: SocketAddr, status: &Status) {
        let nonce = PingFor::Alias.nonce(system::random());
        // If a ping cannot be sent or is lost, the next refresh of the layout tries again.
        for address in [asked, own] {
            let _ = self.caller.queue(address, &Frame::Ping { nonce });
        }
        let status = Box::new(status.clone());
        self.alias_probe = Some(AliasProbe { nonce, asked, own, status, first: None });
    }

    /// Handles `frame` if it answers a ping of [`Client::probe_aliases`], and returns whether it does.
    pub(super) fn takes_probed_alias(&mut self, from: SocketAddr, frame: &Frame) -> bool {
        let (Some(probe), &Frame::Pong { nonce, node: alias, .. }) = (&mut self.alias_probe, frame)
        else {
            return false;
        };
        if nonce != probe.nonce || (from != probe.asked && from != probe.own) {
            return false;
        }
        let (first_from, first_alias) = *probe.first.get_or_insert((from, alias));
        if first_from != from && first_alias == alias {
            if let Some(routing) = &mut self.routing {
                routing.learn(probe.asked, &probe.status, true, system::now());
            }
            self.alias_probe = None;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::UdpSocket;

    /// Whether a client accepts the members' addresses after these pongs. Each has the index of its
    /// source (0 is the given address, and 1 the node's own), and an alias.
    fn accepts(pongs: &[(usize, u64)]) -> bool {
        let sockets = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
        let addresses = sockets.each_ref().map(|socket| socket.local_addr().unwrap());
        let mut client = Client::connect(&addresses[..1]).unwrap();
        client.probe_aliases(addresses[0], addresses[1], &Status::default());
        let nonce = client.alias_probe.as_ref().unwrap().nonce;
        for &(source, alias) in pongs {
            let pong = Frame::Pong { nonce, node: NodeId(alias), clock_ms: 0 };
            assert!(client.takes_probed_alias(addresses[source], &pong));
        }
        client.alias_probe.is_none()
    }

    #[test]
    fn only_the_same_alias_at_both_addresses_is_accepted() {
        assert!(accepts(&[(0, 7), (1, 7)]) && accepts(&[(1, 7), (0, 7)]));
        assert!(!accepts(&[(0, 7), (1, 8)]), "a twin answers");
        assert!(!accepts(&[(0, 7), (0, 7)]), "a pong is duplicated");
    }
}
