//! Lets the client library use the simulated network in place of the operating system's sockets,
//! clocks and random numbers. Simulated time advances while a client waits for a datagram.

use super::network::{Flight, Network, Side};
use dynamo_client::system::SimulatedSystem;
use dynamo_transport::codec::Datagram;
use rand_xoshiro::rand_core::Rng as _;
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Instant;

pub(super) struct Sockets {
    /// The `Instant` that represents the simulated time zero.
    start: Instant,
    open: BTreeMap<SocketAddr, Socket>,
    /// The cluster to which the next opened socket belongs. A test sets it before it creates a
    /// client.
    pub(super) next_side: Side,
}

struct Socket {
    side: Side,
    inbox: VecDeque<(SocketAddr, Vec<u8>)>,
}

impl Sockets {
    pub(super) fn new() -> Sockets {
        Sockets { start: Instant::now(), open: BTreeMap::new(), next_side: Side::Original }
    }

    pub(super) fn deliver(&mut self, flight: &Flight) {
        if let Some(socket) = self.open.get_mut(&flight.datagram.to) {
            assert_eq!(flight.side, Some(socket.side), "another cluster answers");
            socket.inbox.push_back((flight.from, flight.datagram.bytes.clone()));
        }
    }
}

impl SimulatedSystem for Network {
    fn now(&self) -> Instant {
        self.sockets.start + self.now.at
    }

    fn clock_us(&self) -> u64 {
        self.now.clock_us
    }

    fn random(&mut self) -> u64 {
        self.random.next_u64()
    }

    fn bind(&mut self) -> SocketAddr {
        let (address, side) = (self.new_address(), self.sockets.next_side);
        self.sockets.open.insert(address, Socket { side, inbox: VecDeque::new() });
        address
    }

    fn send(&mut self, from: SocketAddr, datagram: Datagram) {
        self.in_flight.push(Flight { side: Some(self.sockets.open[&from].side), from, datagram });
    }

    fn receive(&mut self, socket: SocketAddr) -> Option<(SocketAddr, Vec<u8>)> {
        self.sockets.open.get_mut(&socket)?.inbox.pop_front()
    }

    fn sleep(&mut self, socket: SocketAddr, deadline: Instant) {
        while self.sockets.open[&socket].inbox.is_empty() && self.now() < deadline {
            self.tick();
        }
    }
}
