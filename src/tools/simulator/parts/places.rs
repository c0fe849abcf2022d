//! The addresses of simulated nodes and clients.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The client number for requests that belong to no simulated client, such as those of a test or of
/// the web page's user.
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

/// Tracks which node runs at each *place*. A place is a numbered position in the network, with a
/// fixed IP address. Links and partitions belong to places, so they stay when a node moves.
#[derive(Default)]
pub(crate) struct Places {
    /// For each place (a position in the network), the number of the node that runs there.
    residents: Vec<u32>,
    /// For each place, how often its machine has been replaced. This number is added to the port,
    /// so a new machine has a new address but keeps the links of the old one.
    replacements: BTreeMap<u32, u16>,
}

impl Places {
    /// Adds a new place (a position in the network), at which `node` runs.
    pub(crate) fn add(&mut self, node: u32) {
        self.residents.push(node);
    }

    pub(crate) fn resident(&self, place: u32) -> u32 {
        self.residents[place as usize]
    }

    /// Swaps the nodes at two places, so that each node gets the other's address.
    pub(crate) fn swap(&mut self, one: u32, other: u32) {
        self.residents.swap(one as usize, other as usize);
    }

    /// Replaces the machine at `place` with a new one, which has a different address.
    pub(crate) fn replace(&mut self, place: u32) {
        *self.replacements.entry(place).or_default() += 1;
    }

    /// The address that the machine at `place` has now.
    pub(crate) fn address(&self, place: Place) -> SocketAddr {
        let mut address = place.address();
        if let Place::Node(place) = place {
            address.set_port(address.port() + self.replacements.get(&place).unwrap_or(&0));
        }
        address
    }
}
