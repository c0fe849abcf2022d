//! Replaces the operating system for the client library: the library's clocks, random numbers and
//! sockets come from the simulation. Simulated time advances while the library waits for a
//! datagram.

// The simulator normally forbids `Instant`, but the client library measures time with it. The real
// clock is read only once, as an arbitrary start, so runs stay deterministic.
#![allow(clippy::disallowed_types)]

use crate::base::queue::Time;
use crate::parts::places::Place;
use crate::parts::sockets::Sockets;
use crate::world::World;
use dynamo_client::system::{SimulatedSystem, SimulationGuard, simulate};
use dynamo_transport::codec::{Datagram, Frame};
use dynamo_transport::endpoint::{Endpoint, QUEUE_BYTES};
use rand_xoshiro::rand_core::Rng as _;
use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Instant;

/// A simulation that is shared with the client library. While this value exists, the library's
/// clients on this thread use the simulated clock and network.
pub(super) struct SharedWorld {
    system: Rc<RefCell<System>>,
    _guard: SimulationGuard,
}

struct System {
    world: World,
    /// The `Instant` that represents the start of the simulated run.
    start: Instant,
    /// How far the clock of the calling client is ahead of the true time, in microseconds.
    skew: i64,
    /// An extra endpoint that decodes a copy of each datagram that a client sends. It reassembles
    /// large requests, so that the history checker sees every request.
    tap: Endpoint,
    /// For each node's address, how many of the next datagrams from clients are lost on their way
    /// there.
    losses: BTreeMap<SocketAddr, u64>,
}

impl SharedWorld {
    pub(super) fn new(world: World) -> SharedWorld {
        let (start, tap) = (Instant::now(), Endpoint::new(0, QUEUE_BYTES));
        let system =
            Rc::new(RefCell::new(System { world, start, skew: 0, tap, losses: BTreeMap::new() }));
        SharedWorld { _guard: simulate(system.clone()), system }
    }

    /// Borrows the simulation's state. End the borrow before you call the client library, because
    /// the library borrows that state too, and a second borrow panics.
    pub(super) fn world(&self) -> RefMut<'_, World> {
        RefMut::map(self.system.borrow_mut(), |system| &mut system.world)
    }

    /// Sets how far the clock is ahead of the true time for the following calls of the client
    /// library, in microseconds.
    pub(super) fn set_skew(&self, skew: i64) {
        self.system.borrow_mut().skew = skew;
    }

    /// Makes the network drop the next `count` datagrams that clients send to `address`.
    pub(super) fn lose(&self, address: SocketAddr, count: u64) {
        self.system.borrow_mut().losses.insert(address, count);
    }
}

impl World {
    pub(super) fn sockets(&mut self) -> &mut Sockets {
        self.sockets.as_mut().expect("the simulation has [library]")
    }
}

fn number_of(socket: SocketAddr) -> u32 {
    let (Place::Client(number) | Place::Node(number)) = Place::of(socket);
    number
}

impl SimulatedSystem for System {
    fn now(&self) -> Instant {
        self.start + self.world.now.since_start()
    }

    fn clock_us(&self) -> u64 {
        self.world.clock(self.skew).clock_us
    }

    fn random(&mut self) -> u64 {
        self.world.random.load.next_u64()
    }

    fn bind(&mut self) -> SocketAddr {
        Place::Client(self.world.sockets().open()).address()
    }

    fn send(&mut self, socket: SocketAddr, datagram: Datagram) {
        let now = self.world.now.since_start();
        for frame in self.tap.receive(socket, &datagram.bytes, now) {
            if let Frame::Request(request) = frame {
                self.world.judge.library_sends(&request);
            }
        }
        // Discard the acknowledgements that `tap` wants to send, because it only observes. Polling
        // it also makes it drop incomplete frames that have expired.
        while self.tap.next(now).is_some() {}
        match self.losses.get_mut(&datagram.to) {
            Some(left) if *left > 0 => *left -= 1,
            _ => self.world.carry(Place::of(socket), datagram),
        }
    }

    fn receive(&mut self, socket: SocketAddr) -> Option<(SocketAddr, Vec<u8>)> {
        self.world.sockets().inbox(number_of(socket)).pop_front()
    }

    fn sleep(&mut self, socket: SocketAddr, deadline: Instant) {
        let end = Time::after_start(deadline - self.start).max(self.world.now);
        while self.world.sockets().inbox(number_of(socket)).is_empty() {
            if !self.world.step(end) {
                self.world.now = end;
                return;
            }
        }
    }
}
