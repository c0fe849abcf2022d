//! A simulated cluster for tests that call the client library themselves, and choose each fault.

use super::system::SharedWorld;
use crate::base::random::pick;
use crate::file::setup::Library;
use crate::file::setup::Simulation;
use crate::parts::places::Place;
use crate::parts::sockets::SentDatagrams;
use crate::world::host::Stalls;
use crate::world::{Prepared, World};
use anyhow::Result;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

/// A simulated cluster. While this value exists, each `Client` that the same thread creates talks
/// to this cluster in simulated time, instead of using the real network and clock.
pub struct LibraryCluster(SharedWorld);

/// A fault of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NodeFault {
    /// The node crashes, and stays down.
    Dead,
    /// The node repeatedly pauses for this long, and runs for 50 ms between two pauses.
    Stalls(Duration),
    /// The node receives no datagrams from other nodes, but its own datagrams still arrive.
    Deaf {
        /// Whether the datagrams of clients still arrive.
        hears_clients: bool,
    },
}

impl LibraryCluster {
    /// Starts the cluster that `setup` describes. The setup's simulated clients are left out,
    /// because the test makes its own requests.
    pub fn new(setup: Simulation, seed: u64) -> Result<LibraryCluster> {
        let mut simulation = Simulation { library: Some(Library::default()), ..setup };
        simulation.load.clients = 0;
        Ok(LibraryCluster(SharedWorld::new(World::new(&Prepared::new(&simulation)?, seed))))
    }

    /// Returns the address of `node`.
    pub fn address(node: u32) -> SocketAddr {
        Place::Node(node).address()
    }

    /// The number of nodes.
    pub fn nodes(&self) -> u32 {
        self.0.world().setup.nodes
    }

    /// The simulated time since the start.
    pub fn now(&self) -> Duration {
        self.0.world().now.since_start()
    }

    /// Runs the simulation for the duration `time`.
    pub fn wait(&self, time: Duration) {
        let mut world = self.0.world();
        let end = world.now + time;
        while world.step(end) {}
        world.now = end;
    }

    /// Returns a random number below `count`. The run's seed determines the sequence of these
    /// numbers.
    pub fn draw(&self, count: usize) -> usize {
        pick(&mut self.0.world().random.changes, count)
    }

    /// Sets the probability that a datagram is lost.
    pub fn set_loss(&self, loss: f64) {
        self.0.world().network.set_loss(loss);
    }

    /// Makes the network drop the next `count` datagrams that clients send to `node`.
    pub fn lose_from_clients(&self, node: u32, count: u64) {
        self.0.lose(LibraryCluster::address(node), count);
    }

    /// Injects `fault` into `node`. The fault is permanent, except that
    /// [`LibraryCluster::replace_disk`] restarts a dead node.
    pub fn set_fault(&self, node: u32, fault: NodeFault) {
        if fault == (NodeFault::Deaf { hears_clients: false }) {
            self.lose_from_clients(node, u64::MAX);
        }
        let world = &mut *self.0.world();
        match fault {
            NodeFault::Dead => world.kill(node),
            NodeFault::Stalls(length) => {
                world.hosts[node as usize].stalls = Some(Stalls { since: world.now, length });
            }
            NodeFault::Deaf { .. } => {
                let far = (0..world.setup.nodes).map(|other| other == node).collect();
                world.network.cut(node as usize, far, false, true);
            }
        }
    }

    /// Sets the clock of `node` ahead by `seconds`, or back if they are negative.
    pub fn shift_clock(&self, node: u32, seconds: i64) {
        self.0.world().hosts[node as usize].skew += seconds * 1_000_000;
    }

    /// Restarts `node` on an empty disk.
    pub fn replace_disk(&self, node: u32) {
        let mut world = self.0.world();
        world.kill(node);
        world.erase(node);
        world.boot(node);
    }

    /// Returns the sum of the counter `name` over all nodes.
    pub fn count(&self, name: &str) -> u64 {
        self.0.world().count(name)
    }

    /// Returns, for each source address, the number and size of the datagrams sent since the last
    /// call.
    pub fn take_sent(&self) -> BTreeMap<SocketAddr, SentDatagrams> {
        std::mem::take(&mut self.0.world().sockets().sent)
    }

    /// Returns all pairs (node, peer) in which the node has suspected the peer at some time.
    pub fn suspicions(&self) -> BTreeSet<(u32, u32)> {
        self.0.world().sockets().suspicions.clone()
    }
}
