//! A simulated run in which the caller sends the requests. `tests/conformance/` uses it to run the
//! clients and faults of a model-checking scenario on real nodes.
//!
//! Nodes, network, faults and history checker are those of every other run. All requests use the
//! key [`KEY`]. A client keeps its context and its own writes when it starts a new session.

use crate::base::queue::Time;
use crate::file::setup::{Event, Faults, Load, Property, Simulation};
use crate::parts::places::NO_CLIENT;
use crate::parts::versions::Version;
use crate::world::{Prepared, World};
use anyhow::Result;
use dynamo_properties::history::{Begun, Write};
use dynamo_protocol::config::Config;
use dynamo_protocol::ids::{NodeId, RequestId, Value};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_protocol::versions::{Context, Versioning};
use dynamo_transport::codec::Frame;

/// The key of all requests. The history checker knows it as key number 0.
pub const KEY: &str = "k0";

pub struct Scripted {
    world: World,
    clients: Vec<Client>,
}

#[derive(Default)]
struct Client {
    waiting: Option<(RequestId, Asks)>,
    /// The context of the last successful get, and the writes that the get returned.
    context: Option<Context>,
    read: Vec<Write>,
    /// The client's acknowledged writes.
    own: Vec<Write>,
}

enum Asks {
    Get(Begun),
    Put(Write),
}

impl Scripted {
    /// Starts a cluster with `clients` scripted clients. A message takes 1 to 10 ms, and is lost
    /// only because of the faults in `events`.
    pub fn new(config: Config, clients: usize, events: Vec<Event>, seed: u64) -> Result<Scripted> {
        let setup = Simulation {
            title: String::new(),
            nodes: config.ring().nodes().len() as u32,
            names: Vec::new(),
            ids: Vec::new(),
            cluster: (*config.settings()).into(),
            sealed: false,
            timers: Default::default(),
            network: Default::default(),
            machines: Default::default(),
            load: Load { clients: 0, keys: 1, ..Load::default() },
            faults: Faults { events, ..Faults::default() },
            settle_ms: 0,
            holds: Vec::new(),
            may_fail: Vec::new(),
            changes: None,
            steady: None,
            library: None,
            protocol: Default::default(),
            folder: Default::default(),
        };
        let world = World::new(&Prepared::new(&setup)?.with_config(config), seed);
        Ok(Scripted { world, clients: (0..clients).map(|_| Client::default()).collect() })
    }

    pub fn now_ms(&self) -> f64 {
        self.world.now.ms()
    }

    pub fn is_up(&self, node: NodeId) -> bool {
        self.world.hosts[node.0 as usize].is_up()
    }

    /// Whether `node` is up and suspects `peer`.
    pub fn suspects(&self, node: NodeId, peer: NodeId) -> bool {
        self.is_up(node) && self.world.hosts[node.0 as usize].node().suspects().any(|it| it == peer)
    }

    pub fn get(&mut self, client: usize, node: NodeId, id: RequestId) {
        self.clients[client].waiting = Some((id, Asks::Get(self.world.judge.history.begin(0))));
        self.send(node, id, Operation::Get);
    }

    /// Sends a put, or a delete if `value` is `None`. Unless it is blind, the put replaces the
    /// writes that the client's last successful get returned.
    pub fn put(
        &mut self,
        client: usize,
        node: NodeId,
        id: RequestId,
        value: Option<Value>,
        is_blind: bool,
    ) {
        let Client { context, read, .. } = &self.clients[client];
        let (context, mut replaced) =
            if is_blind { (None, Vec::new()) } else { (context.clone(), read.clone()) };
        if self.world.files.config.versioning() == Versioning::LastWriterWins {
            // Under last-writer-wins, the put replaces all acknowledged writes. The history checker
            // adds these itself, but it omits a write that it has reported as lost. A copy of that
            // write may still have been in flight, so add all acknowledged writes here.
            replaced.extend(self.clients.iter().flat_map(|client| &client.own));
        }
        let write = self.world.judge.call(Version::new(id, value.as_ref()), 0, &replaced);
        self.clients[client].waiting = Some((id, Asks::Put(write)));
        self.send(node, id, Operation::Put { context, value });
    }

    fn send(&mut self, node: NodeId, id: RequestId, operation: Operation) {
        // Register all sessions up to this one with the simulator. It tells a restarting node the
        // latest session id, so that the node knows which sessions it may have forgotten.
        while self.world.clients.latest_session() < id.client {
            self.world.clients.open_session(NO_CLIENT);
        }
        let request = Request { id, key: KEY.into(), operation, quorum: None };
        self.world.send_to_node(NO_CLIENT, node.0 as u32, &Frame::Request(request));
    }

    /// Abandons the client's request. A later answer to that request is ignored.
    pub fn give_up(&mut self, client: usize) {
        self.clients[client].waiting = None;
    }

    /// Runs the simulation until some client gets its answer. Returns that client's index and the
    /// answer, or `None` if the simulated time reaches `end_ms` first.
    pub fn next_answer(&mut self, end_ms: f64) -> Option<(usize, Answer)> {
        let end = Time::from_ms(end_ms).max(self.world.now);
        loop {
            if let Some(answered) = self.take_answer() {
                return Some(answered);
            }
            if !self.world.step(end) {
                self.world.now = end;
                return None;
            }
        }
    }

    fn take_answer(&mut self) -> Option<(usize, Answer)> {
        while let Some((id, answer)) = self.world.clients.by_hand.pop() {
            let waits = |client: &Client| client.waiting.as_ref().is_some_and(|it| it.0 == id);
            if let Some(client) = self.clients.iter().position(waits) {
                self.check(client, &answer);
                return Some((client, answer));
            }
        }
        None
    }

    /// Passes an answer to the history checker, and updates the client's memory.
    fn check(&mut self, client: usize, answer: &Answer) {
        let (client, world) = (&mut self.clients[client], &mut self.world);
        let (begun, returned, context) = match (client.waiting.take(), answer) {
            (Some((_, Asks::Put(write))), Answer::Stored { .. }) => {
                client.own.push(write);
                world.judge.acknowledge(0, write, world.now);
                return world.merge_all(0);
            }
            (Some((_, Asks::Get(begun))), Answer::Found { siblings, context, .. }) => {
                (begun, world.judge.read(0, siblings.iter().map(Version::of), world.now), context)
            }
            (Some((_, Asks::Get(begun))), Answer::NotFound { deletes, context, .. }) => {
                let tombstones = deletes.iter().copied().map(Version::tombstone);
                (begun, world.judge.read(0, tombstones, world.now), context)
            }
            _ => return,
        };
        world.judge.answered((0, &begun), &returned, &client.read, &client.own, world.now);
        (client.context, client.read) = (Some(context.clone()), returned);
    }

    /// The properties that the run has violated so far.
    pub fn violated(&self) -> Vec<Property> {
        self.world.judge.wrongs.keys().copied().collect()
    }

    /// Returns a counter of the simulator or of the nodes, such as `suspects`.
    pub fn count(&self, name: &str) -> u64 {
        self.world.count(name)
    }
}
