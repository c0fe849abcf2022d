//! Implements [`Driver`] for a simulated node. The node's clock, network and disk commits come from
//! the simulation ([`World`]).

use crate::parts::places::Place;
use crate::world::World;
use crate::world::host::Host;
use dynamo_server::Server;
use dynamo_server::driver::{Commit, Driver};
use dynamo_server::node::Now;
use dynamo_transport::codec::Datagram;
use std::convert::Infallible;
use std::net::SocketAddr;

/// One simulated node, borrowed for one event-loop iteration.
pub(crate) struct Machine<'a> {
    world: &'a mut World,
    node: u32,
    /// How many tombstones the node had removed before the iteration.
    reaped: u64,
}

impl Machine<'_> {
    pub(crate) fn new(world: &mut World, node: u32) -> Machine<'_> {
        let reaped = world.hosts[node as usize].server.reaped();
        Machine { world, node, reaped }
    }

    fn host(&self) -> &Host {
        &self.world.hosts[self.node as usize]
    }

    /// Makes the node handle `datagrams`. As on a real node, an answer that does not depend on a
    /// write is sent before the commit.
    pub(crate) fn receive(&mut self, datagrams: &[(SocketAddr, Vec<u8>)]) {
        datagrams.iter().for_each(|(from, datagram)| self.server().receive(*from, datagram));
        if !self.host().node().store().has_uncommitted() {
            let at = self.now().at;
            self.server().release(at);
        }
    }
}

impl Driver for Machine<'_> {
    type Error = Infallible;

    fn server(&mut self) -> &mut Server {
        &mut self.world.hosts[self.node as usize].server
    }

    fn now(&self) -> Now {
        self.world.clock(self.host().skew)
    }

    fn send(&mut self, datagram: Datagram) {
        self.world.carry(Place::Node(self.host().place), datagram);
    }

    /// Begins the commit, which takes simulated time. When the commit finishes,
    /// [`World::committed`] sends the datagrams that waited for it.
    fn commit(&mut self) -> Result<Commit, Infallible> {
        let reaps = self.host().server.reaped() > self.reaped;
        self.world.begin_commit(self.node, reaps);
        Ok(Commit::Pending)
    }

    fn is_drained(&self) -> bool {
        self.host().inbox.is_empty()
    }
}
