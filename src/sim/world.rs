//! The state of one run, and its event loop.

use super::backlog::WorkTimes;
use super::bandwidth::Bandwidth;
use super::clients::Client;
use super::faults;
use super::host::Host;
use super::judge::Judge;
use super::load::Load;
use super::network::Network;
use super::operator::Operator;
use super::outcome::Outcome;
use super::places::{Line, Place};
use super::procedures::Moves;
use super::queue::{Queue, Time};
use super::refinement::{Deviation, Refiner};
use super::setup::{Event, Property, Setup};
use super::simulation::{Changes, Simulation};
use super::sockets::Sockets;
use super::steady::Writers;
use anyhow::Result;
use dynamo_latency::{Draws, stream};
use dynamo_proofs::refinement::Tally;
use dynamo_protocol::config::Config;
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::level::Level;
use dynamo_protocol::membership::Membership;
use dynamo_protocol::message::Answer;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::ring::Ring;
use dynamo_protocol::versions::Versioning;
use dynamo_shell::counters::Counters;
use dynamo_shell::wire::codec::Datagram;
use rand_xoshiro::Xoshiro256PlusPlus;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The id of the random number stream from which the faults are drawn.
const FAULTS: u64 = 3;

/// A setup, together with the data that all its runs share: the hash ring, and the delay
/// distributions that were read from files.
pub(super) struct Prepared {
    setup: Arc<Setup>,
    config: Arc<Config>,
    network: Network,
    load: Load,
    writers: Option<Writers>,
    client_link: Draws,
    processing: Draws,
    commits: Draws,
    lengths: faults::Lengths,
    changes: Changes,
    levels: Vec<Level>,
    has_library: bool,
}

pub(super) struct World {
    pub(super) seed: u64,
    pub(super) setup: Arc<Setup>,
    pub(super) config: Arc<Config>,
    /// The latest membership that any node has committed, and the ring of its current layout.
    pub(super) latest: Arc<Membership>,
    pub(super) ring: Arc<Ring>,
    pub(super) operator: Operator,
    /// The consistency levels that requests may ask for.
    pub(super) levels: Vec<Level>,
    pub(super) now: Time,
    pub(super) queue: Queue<Happening>,
    pub(super) hosts: Vec<Host>,
    /// The node at each address. Links and partitions belong to addresses.
    pub(super) residents: Vec<u32>,
    pub(super) moves: Moves,
    /// Whether any node has run with `reap = "on"`.
    pub(super) has_reaped: bool,
    pub(super) network: Network,
    pub(super) bandwidth: Option<Bandwidth>,
    pub(super) clients: Vec<Client>,
    /// `Some` if the clients send their requests through the client library.
    pub(super) sockets: Option<Sockets>,
    /// The client of each session. Sessions are numbered from 1.
    pub(super) sessions: Vec<u32>,
    /// The idle clients. With a fixed request rate, they wait until the next request is due. With
    /// the setting `batches`, they wait until all other clients are idle too.
    pub(super) idle: Vec<u32>,
    pub(super) load: Load,
    /// The steady load, as long as it goes on.
    pub(super) writers: Option<Writers>,
    pub(super) judge: Judge,
    pub(super) refiner: Refiner,
    pub(super) random: Randoms,
    pub(super) client_link: Draws,
    pub(super) processing: Draws,
    pub(super) commits: Draws,
    /// All hints on all disks, each as (key, node that stores the hint, owner that it is meant
    /// for).
    pub(super) hints: BTreeSet<(u32, u32, NodeId)>,
    /// When the latest write of each key was acknowledged.
    pub(super) acknowledged: Vec<Option<Time>>,
    /// For the gets that measure staleness: maps (get, node) to whether the node already had the
    /// new value when the get first reached it.
    pub(super) fresh: BTreeMap<(RequestId, NodeId), bool>,
    pub(super) asked: u64,
    /// The clients stop after this many tasks. A task is one request, or a pair such as a get and a
    /// put.
    pub(super) requests: Option<u64>,
    pub(super) has_ended: bool,
    /// The last incarnation number that was assigned.
    pub(super) given: u64,
    pub(super) plan: Vec<Event>,
    pub(super) outcome: Outcome,
    pub(super) counters: Counters,
    /// Clients with a number below this one have stopped permanently. `live.rs` raises it when a
    /// new load replaces the old clients.
    pub(super) retired: u32,
    /// The endpoint for requests that belong to no simulated client, such as those of the web
    /// page's user (`live.rs`).
    pub(super) console: Line,
    /// The answers to the requests that were sent through `console`, and not by a simulated client.
    pub(super) by_hand: Vec<(RequestId, Answer)>,
    /// The total number of changes on all disks so far.
    pub(super) written: u64,
    /// A log of all finished client requests; `None` if this run keeps no such log.
    pub(super) finished: Option<Vec<Finished>>,
}

/// A finished request of a client.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Finished {
    /// When the request was sent, in simulated milliseconds.
    pub at_ms: f64,
    /// The request's latency, in simulated milliseconds.
    pub took_ms: f64,
    /// The number of the request's key.
    pub key: u32,
    /// True for a get, and false for a put or a delete.
    pub is_get: bool,
    /// The result, such as `puts-stored` or `timed-out`.
    pub result: &'static str,
}

/// The client number of requests that the simulator itself sends. Their answers go to
/// [`World::by_hand`].
pub(super) const NO_CLIENT: u32 = (1 << 24) - 1;

/// One stream of random numbers for each purpose. With separate streams, a change in one part of
/// the setup, such as one fault less, does not alter the random choices in the other parts.
pub(super) struct Randoms {
    pub(super) load: Xoshiro256PlusPlus,
    pub(super) network: Xoshiro256PlusPlus,
    pub(super) nodes: Xoshiro256PlusPlus,
    pub(super) changes: Xoshiro256PlusPlus,
}

/// An event in the simulator's queue.
///
/// - `Worked`: a node has spent the processing time for `count` datagrams.
/// - `Committed`: the writes of a node's event-loop iteration are on disk.
/// - `Wake`: one of a node's timers may be due.
/// - `Probe`: a client must send a get that measures staleness.
///
/// An event that a node has scheduled is ignored if that node has crashed in the meantime.
#[derive(Debug)]
pub(super) enum Happening {
    Begin { client: u32 },
    Arrive,
    Datagram { from: SocketAddr, sent: Time, datagram: Datagram },
    Worked { node: u32, process: u32, count: usize },
    Committed { node: u32, process: u32 },
    Wake { node: u32, process: u32 },
    WakeClient { client: u32 },
    Flush { node: u32, process: u32 },
    Probe { client: u32, key: u32, probe: usize },
    GiveUp { id: RequestId },
    FaultBegins { event: usize },
    FaultEnds { event: usize },
    Operate,
}

impl Happening {
    /// The node that must be running for this event to happen.
    pub(super) fn node(&self) -> Option<u32> {
        match self {
            Happening::Datagram { datagram, .. } => match Place::of(datagram.to) {
                Place::Node(node) => Some(node),
                Place::Client(_) => None,
            },
            Happening::Worked { node, .. }
            | Happening::Committed { node, .. }
            | Happening::Wake { node, .. }
            | Happening::Flush { node, .. } => Some(*node),
            _ => None,
        }
    }

    /// Returns the node that scheduled this event, and how often that node had crashed by then.
    fn process(&self) -> Option<(u32, u32)> {
        match self {
            Happening::Worked { node, process, .. }
            | Happening::Committed { node, process }
            | Happening::Wake { node, process }
            | Happening::Flush { node, process } => Some((*node, *process)),
            _ => None,
        }
    }
}

impl Prepared {
    pub(super) fn new(simulation: &Simulation) -> Result<Prepared> {
        let setup = &simulation.setup;
        simulation.check_library()?;
        Ok(Prepared {
            setup: Arc::new(setup.clone()),
            config: Arc::new(simulation.config()?),
            changes: simulation.changes.clone().unwrap_or_default(),
            levels: simulation.levels()?,
            has_library: simulation.library.is_some(),
            network: Network::new(setup, simulation.steady.and_then(|steady| steady.links))?,
            load: Load::new(setup)?,
            writers: simulation.steady.map(|steady| Writers::new(steady, setup)).transpose()?,
            client_link: Draws::new(setup.network.client.delay(&setup.folder)?),
            processing: Draws::new(setup.machines.processing.delay(&setup.folder)?),
            commits: Draws::new(setup.machines.commit.delay(&setup.folder)?),
            lengths: faults::Lengths::new(setup)?,
        })
    }

    pub(super) fn with_policy(self, policy: Policy) -> Prepared {
        let config = Config::clone(&self.config).with_policy(policy);
        self.with_config(config)
    }

    pub(super) fn with_config(self, config: Config) -> Prepared {
        Prepared { config: Arc::new(config), ..self }
    }

    pub(super) fn run(&self, seed: u64) -> Outcome {
        self.run_refining(seed, 0).0
    }

    /// Simulates a run, and compares its first `steps` steps with the proved model.
    pub(super) fn run_refining(&self, seed: u64, steps: u64) -> (Outcome, Tally<Deviation>) {
        self.run_unless(seed, steps, &AtomicBool::new(false)).expect("nothing interrupts the run")
    }

    /// Like [`Prepared::run_refining`]. Returns `None` if `interrupted` is set during the load.
    pub(super) fn run_unless(
        &self,
        seed: u64,
        steps: u64,
        interrupted: &AtomicBool,
    ) -> Option<(Outcome, Tally<Deviation>)> {
        let world = World::refining(self, seed, steps);
        #[cfg(unix)]
        if self.has_library {
            return super::library::run(world, interrupted);
        }
        let mut control = None;
        if self.writers.is_some() {
            control = Some(World::new(self, seed).run_faults(interrupted)?.work_off(None));
        }
        Some(world.run_faults(interrupted)?.run(control))
    }

    pub(super) fn plan(&self, seed: u64) -> Vec<Event> {
        self.lengths.plan(&self.setup, &mut stream(seed, FAULTS))
    }
}

impl World {
    pub(super) fn new(prepared: &Prepared, seed: u64) -> World {
        World::refining(prepared, seed, 0)
    }

    fn refining(prepared: &Prepared, seed: u64, steps: u64) -> World {
        let Prepared { setup, config, network, load, client_link, processing, commits, .. } =
            prepared;
        let [for_load, for_network, nodes, changes] =
            [0, 1, 2, 4].map(|purpose| stream(seed, purpose));
        let random = Randoms { load: for_load, network: for_network, nodes, changes };
        let asks = &setup.load;
        let is_register = config.versioning() == Versioning::LastWriterWins;
        let mut world = World {
            seed,
            setup: setup.clone(),
            config: config.clone(),
            latest: Arc::clone(config.founding().expect("a setup has members")),
            ring: Arc::clone(config.ring()),
            operator: Operator::new(prepared.changes.clone()),
            levels: prepared.levels.clone(),
            now: Time::default(),
            queue: Queue::default(),
            hosts: Vec::new(),
            residents: Vec::new(),
            moves: Moves::default(),
            has_reaped: config.settings().reap,
            network: network.clone(),
            bandwidth: setup.network.mbit.map(|mbit| Bandwidth::new(mbit, setup.nodes)),
            clients: (0..asks.clients).map(|_| Client::default()).collect(),
            sockets: prepared.has_library.then(Sockets::default),
            sessions: Vec::new(),
            idle: Vec::new(),
            load: load.clone(),
            writers: prepared.writers.clone(),
            judge: Judge::new(asks.keys, is_register),
            refiner: Refiner::new(seed, steps),
            random,
            client_link: client_link.clone(),
            processing: processing.clone(),
            commits: commits.clone(),
            hints: BTreeSet::new(),
            acknowledged: vec![None; asks.keys as usize],
            fresh: BTreeMap::new(),
            asked: 0,
            // Each measurement of staleness (probe) writes a new key, so there can be at most as
            // many probes as keys.
            requests: match asks.probes_ms.is_empty() {
                true => asks.requests,
                false => Some(asks.requests.unwrap_or(u64::MAX).min(asks.keys.into())),
            },
            has_ended: false,
            given: 0,
            plan: prepared.plan(seed),
            outcome: Outcome::default(),
            counters: Counters::default(),
            retired: 0,
            console: Line::default(),
            by_hand: Vec::new(),
            written: 0,
            finished: None,
        };
        world.found();
        world
    }

    fn found(&mut self) {
        let setup = Arc::clone(&self.setup);
        self.write_addresses();
        (0..setup.nodes).for_each(|node| self.bootstrap(node));
        self.grow();
        for (index, event) in self.plan.iter().enumerate() {
            let (begin, length) = (self.now.after_ms(event.at_ms), event.for_ms);
            self.queue.push(begin, Happening::FaultBegins { event: index });
            self.queue.push(begin.after_ms(length), Happening::FaultEnds { event: index });
        }
        let clients = 0..setup.load.clients;
        if self.load.is_open() {
            self.idle = clients.rev().collect();
            self.queue.push(self.now, Happening::Arrive);
        } else {
            clients.for_each(|client| self.think(client));
        }
    }

    /// Runs for the duration of the load, and then ends all faults.
    fn run_faults(mut self, interrupted: &AtomicBool) -> Option<World> {
        let begin = self.now;
        let end = Time(begin.0 + self.setup.load.duration_ms * 1_000_000);
        while !self.has_ended && self.step(end) {
            if interrupted.load(Ordering::Relaxed) {
                return None;
            }
        }
        self.end_load(begin, end);
        Some(self)
    }

    /// Stops the clients, which began at `begin` and had time until `end`, and ends all faults.
    pub(super) fn end_load(&mut self, begin: Time, end: Time) {
        if !self.has_ended {
            self.now = self.now.max(end);
        }
        self.has_ended = true;
        self.outcome.load_ns = self.now.0 - begin.0;
        self.mend();
    }

    /// Runs from the last fault to the end. `control` is the result of the control run of a steady load.
    fn run(mut self, control: Option<Result<WorkTimes, String>>) -> (Outcome, Tally<Deviation>) {
        let mended = self.now;
        if let Some(control) = control {
            if let Err(what) = control.and_then(|times| self.work_off(Some(&times))) {
                self.judge.wrong(Property::Converges, self.now, what);
            }
            self.writers = None;
            self.outcome.load_ns += self.now.0 - mended.0;
        }
        if let Err(what) = self.end(mended) {
            self.judge.wrong(Property::Converges, self.now, what);
        }
        self.finish()
    }

    pub(super) fn finish(&mut self) -> (Outcome, Tally<Deviation>) {
        self.outcome.runs = 1;
        self.outcome.requests = self.asked;
        self.hosts.iter().for_each(|host| self.counters.add_all(host.shell.counters()));
        for (name, value) in self.counters.iter() {
            self.outcome.add(name, value);
        }
        for procedure in &self.operator.changes.procedures {
            self.outcome.add(procedure.name(), 0);
        }
        self.outcome.violations = std::mem::take(&mut self.judge.wrongs);
        self.outcome.violations.values_mut().for_each(|violation| violation.seed = self.seed);
        (std::mem::take(&mut self.outcome), std::mem::take(&mut self.refiner.tally))
    }

    /// Returns a counter of the simulator, or the sum of a counter over all processes of all nodes.
    pub(super) fn count(&self, name: &str) -> u64 {
        let of_nodes = self.hosts.iter().map(|host| host.shell.counters().get(name));
        self.counters.get(name) + of_nodes.sum::<u64>()
    }

    /// Handles the next event. Returns false if no event is due at or before `end`.
    pub(super) fn step(&mut self, end: Time) -> bool {
        let Some((now, happening)) = self.queue.pop_until(end) else { return false };
        self.now = now;
        self.happen(happening);
        true
    }

    pub(super) fn happen(&mut self, happening: Happening) {
        self.outcome.events += 1;
        if happening
            .process()
            .is_some_and(|(node, process)| self.hosts[node as usize].process != process)
        {
            return;
        }
        match happening {
            Happening::Begin { client } => self.begin(client),
            Happening::Arrive => self.arrive(),
            Happening::Datagram { from, datagram, .. } => match Place::of(datagram.to) {
                place if self.address(place) != datagram.to => {
                    self.counters.count("packets-to-nowhere")
                }
                Place::Node(place) => self.arrive_at(place, from, datagram.bytes),
                Place::Client(client) => self.arrive_at_client(client, from, &datagram.bytes),
            },
            Happening::Worked { node, count, .. } => self.work(node, count),
            Happening::Committed { node, .. } => self.committed(node),
            Happening::Wake { node, .. } => self.wake(node),
            Happening::WakeClient { client } => self.wake_client(client),
            Happening::Flush { node, .. } => self.flush(node),
            Happening::Probe { client, key, probe } => self.probe(client, key, probe),
            Happening::GiveUp { id } => self.give_up(id),
            Happening::FaultBegins { event } => self.begin_fault(event),
            Happening::FaultEnds { event } => self.end_fault(event),
            Happening::Operate => self.operate(),
        }
    }
}
