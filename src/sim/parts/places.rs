//! The addresses of simulated nodes and clients.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The client number of the requests that the simulator itself sends.
pub(crate) const NO_CLIENT: u32 = (1 << 24) - 1;

/// The source or destination of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Node(u32),
    Client(u32),
}

/// The first byte of every node's IPv4 address.
const NODES: u8 = 10;
/// The first byte of every client's IPv4 address.
const CLIENTS: u8 = 11;

impl Place {
    pub(crate) fn address(self) -> SocketAddr {
        let (first, number) = match self {
            Place::Node(number) => (NODES, number),
            Place::Client(number) => (CLIENTS, number),
        };
        let [_, b, c, d] = number.to_be_bytes();
        SocketAddr::new(Ipv4Addr::new(first, b, c, d).into(), 7400)
    }

    /// Returns the node or client that has this address. In a simulation, every address belongs to
    /// one of them.
    pub(crate) fn of(address: SocketAddr) -> Place {
        let IpAddr::V4(ip) = address.ip() else { return Place::Client(NO_CLIENT) };
        let [first, b, c, d] = ip.octets();
        let number = u32::from_be_bytes([0, b, c, d]);
        if first == NODES { Place::Node(number) } else { Place::Client(number) }
    }
}
