//! A simulated cluster whose caller supplies the clients, and begins and ends each fault.
//! `tests/conformance/` uses it to run a model-checking scenario on the shipped server.
//!
//! The nodes, the network and the disks are simulated as in any other run. The caller exchanges raw
//! datagrams with the nodes, and records the history itself.

use crate::base::queue::Time;
use crate::base::random::uniform;
use crate::file::changes::Changes;
use crate::file::setup::{Library, Load, Machines, Network, Simulation};
use crate::parts::places::Place;
use crate::parts::sockets::Sockets;
use crate::world::{Happening, Prepared, World};
use anyhow::Result;
use dynamo_protocol::config::Config;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::Step;
use dynamo_protocol::ring::Member;
use dynamo_protocol::versions::Written;
use dynamo_server::node::Now;
use dynamo_transport::codec::Datagram;
use std::net::SocketAddr;
use std::time::Duration;

/// The id under which the simulated network stores the one partition of a scripted run.
const PARTITION: usize = usize::MAX;

/// After a partition has healed, the datagrams that it has held arrive within this time.
const RELEASE_MS: f64 = 200.0;

pub struct Scripted {
    world: World,
    /// Whether the present partition delays the datagrams that cross it, instead of losing them.
    is_holding: bool,
    held: Vec<Happening>,
}

impl Scripted {
    /// Starts `nodes` nodes, and runs them until they are ready for requests. The nodes beyond the
    /// members of `config` wait to join.
    pub fn new(
        config: Config,
        nodes: u32,
        (network, machines): (Network, Machines),
        seed: u64,
    ) -> Result<Scripted> {
        let spares = nodes - config.ring().nodes().len() as u32;
        let setup = Simulation {
            title: String::new(),
            nodes,
            names: Vec::new(),
            ids: Vec::new(),
            cluster: (*config.settings()).into(),
            sealed: false,
            timers: Default::default(),
            network,
            machines,
            load: Load { clients: 0, keys: 1, ..Load::default() },
            faults: Default::default(),
            settle_ms: 0,
            holds: Vec::new(),
            may_fail: Vec::new(),
            changes: Some(Changes { spares, ..Changes::default() }),
            steady: None,
            library: Some(Library::default()),
            protocol: Default::default(),
            folder: Default::default(),
        };
        let mut world = World::new(&Prepared::new(&setup)?.with_config(config), seed);
        // Set `has_ended`, so that a restart draws no random clock skew. The caller sets the skews.
        world.has_ended = true;
        while !world.are_in_touch() && world.step(Time(u64::MAX)) {}
        Ok(Scripted { world, is_holding: false, held: Vec::new() })
    }

    /// The simulated time, and the reading of a correct clock.
    pub fn now(&self) -> Now {
        self.world.clock(0)
    }

    /// Handles the next event. If no event is due by `end`, advances the time to `end` and returns
    /// false.
    pub fn step(&mut self, end: Duration) -> bool {
        let end = Time::after_start(end).max(self.world.now);
        let Some((now, happening)) = self.world.queue.pop_until(end) else {
            self.world.now = end;
            return false;
        };
        self.world.now = now;
        if self.is_holding && self.crosses_partition(&happening) {
            self.held.push(happening);
        } else {
            self.world.happen(happening);
        }
        true
    }

    fn crosses_partition(&self, happening: &Happening) -> bool {
        let Happening::Datagram { from, datagram, .. } = happening else { return false };
        match (Place::of(*from), Place::of(datagram.to)) {
            (Place::Node(from), Place::Node(to)) => self.world.network.is_cut(&[from], &[to]),
            _ => false,
        }
    }

    pub fn address(&self, node: u32) -> SocketAddr {
        self.world.address_of(node)
    }

    fn sockets(&mut self) -> &mut Sockets {
        self.world.sockets.as_mut().expect("a scripted run has [library]")
    }

    /// Opens a client's socket, which reaches every running node.
    pub fn open_socket(&mut self) -> SocketAddr {
        Place::Client(self.sockets().open()).address()
    }

    pub fn send(&mut self, socket: SocketAddr, datagram: Datagram) {
        self.world.carry(Place::of(socket), datagram);
    }

    /// Takes the datagrams that have arrived at `socket`, each with its sender.
    pub fn receive(&mut self, socket: SocketAddr) -> Vec<(SocketAddr, Vec<u8>)> {
        let (Place::Client(number) | Place::Node(number)) = Place::of(socket);
        self.sockets().inbox(number).drain(..).collect()
    }

    pub fn is_up(&self, node: u32) -> bool {
        self.world.hosts[node as usize].is_up()
    }

    /// Crashes a running node. With `erases`, its disk is lost too.
    pub fn crash(&mut self, node: u32, erases: bool) {
        self.world.crash(node, erases);
    }

    /// Restarts a node that has crashed.
    pub fn restart(&mut self, node: u32) {
        if self.world.hosts[node as usize].recovers() {
            self.world.restart(node);
        }
    }

    /// Separates the nodes that `far` marks from the others. With `holds`, the datagrams between
    /// the two sides arrive after [`Scripted::heal`]. Otherwise they are lost.
    pub fn partition(&mut self, far: Vec<bool>, holds: bool) {
        self.world.network.cut(PARTITION, far, true, true);
        self.is_holding = holds;
    }

    pub fn heal(&mut self) {
        self.world.network.heal(PARTITION);
        for happening in std::mem::take(&mut self.held) {
            let delay_ms = RELEASE_MS * uniform(&mut self.world.random.network);
            self.world.queue.push(self.world.now.after_ms(delay_ms), happening);
        }
    }

    /// Sets how far the clock of `node` is ahead of the true time.
    pub fn set_skew(&mut self, node: u32, skew: Duration) {
        self.world.hosts[node as usize].skew = skew.as_micros() as i64;
    }

    /// Describes `node` as a layout lists it.
    pub fn member(&self, node: u32) -> Member {
        self.world.joiner(node)
    }

    /// Commits a layout change at `contact`. Returns false if that node does not accept it now.
    pub fn change_layout(&mut self, contact: u32, steps: &[Step]) -> bool {
        let host = &self.world.hosts[contact as usize];
        let answers = host.is_up() && !host.is_busy && !host.node().is_verifying();
        answers && self.world.commit(contact, steps).is_ok()
    }

    /// Whether a layout change has ended at some node.
    pub fn has_changed_layout(&self) -> bool {
        self.count("changes-ended") > 0
    }

    /// Returns the versions of `key` in all copies and hints, also on the nodes that are down.
    pub fn versions(&self, key: &Key) -> Vec<Written> {
        let homes = (0..self.world.hosts.len() as u64).map(NodeId);
        let mut versions = Vec::new();
        for host in &self.world.hosts {
            let store = host.node().store();
            let hints = homes.clone().filter_map(|home| store.hint(home, key));
            for object in store.object(key).into_iter().chain(hints) {
                versions.extend(object.siblings().cloned());
            }
        }
        versions
    }

    /// Returns a counter of the simulator or of the nodes, such as `suspects`.
    pub fn count(&self, name: &str) -> u64 {
        self.world.count(name)
    }
}
