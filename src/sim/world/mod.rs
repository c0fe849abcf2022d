//! The state of one run, and its event loop. Each file adds methods to [`World`].
//!
//! | file | purpose |
//! |---|---|
//! | `host.rs` | a machine, and the iterations of its node's event loop |
//! | `driver.rs` | connects a node to the world's clock, network and disk |
//! | `restarts.rs` | starts and crashes nodes |
//! | `datagrams.rs` | carries datagrams between nodes and clients |
//! | `clients.rs` | the requests of clients, and what they remember |
//! | `mending.rs` | begins and ends faults, and checks convergence |
//! | `operator.rs` | joins, leaves, replacements, and changes of N, R and W |
//! | `procedures/` | the manual's procedures: dead nodes, addresses, backups, full disks, reaping |
//! | `backlog.rs` | checks that background work ends under a steady load |
//! | `ending.rs` | what must be true at the end of a run |

pub(crate) mod backlog;
pub(crate) mod clients;
pub(crate) mod datagrams;
mod driver;
mod ending;
pub(crate) mod host;
mod mending;
mod operator;
mod procedures;
mod restarts;

use crate::base::queue::{Queue, Time};
use crate::file::setup::{Event, Setup};
use crate::file::simulation::{Changes, Simulation};
use crate::parts::bandwidth::Bandwidth;
use crate::parts::faults;
use crate::parts::judge::Judge;
use crate::parts::load::Load;
use crate::parts::network::Network;
use crate::parts::places::Place;
use crate::parts::refiner::Refiner;
use crate::parts::sockets::Sockets;
use crate::parts::writers::Writers;
use crate::results::outcome::Outcome;
use crate::results::refinement::Deviation;
use crate::world::clients::Client;
use crate::world::datagrams::Line;
use crate::world::host::Host;
use crate::world::operator::Operator;
use crate::world::procedures::Moves;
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

/// The id of the random number stream from which the faults are drawn.
const FAULTS: u64 = 3;

/// A setup, together with the data that all its runs share: the hash ring, and the delay
/// distributions that were read from files.
pub(crate) struct Prepared {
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

pub(crate) struct World {
    pub(crate) seed: u64,
    pub(crate) setup: Arc<Setup>,
    pub(crate) config: Arc<Config>,
    /// The latest membership that any node has committed, and the ring of its current layout.
    pub(crate) latest: Arc<Membership>,
    pub(crate) ring: Arc<Ring>,
    pub(crate) operator: Operator,
    /// The consistency levels that requests may ask for.
    pub(crate) levels: Vec<Level>,
    pub(crate) now: Time,
    pub(crate) queue: Queue<Happening>,
    pub(crate) hosts: Vec<Host>,
    /// The node at each address. Links and partitions belong to addresses.
    pub(crate) residents: Vec<u32>,
    pub(crate) moves: Moves,
    /// Whether any node has run with `reap = "on"`.
    pub(crate) has_reaped: bool,
    pub(crate) network: Network,
    pub(crate) bandwidth: Option<Bandwidth>,
    pub(crate) clients: Vec<Client>,
    /// `Some` if the clients send their requests through the client library.
    pub(crate) sockets: Option<Sockets>,
    /// The client of each session. Sessions are numbered from 1.
    pub(crate) sessions: Vec<u32>,
    /// The idle clients. With a fixed request rate, they wait until the next request is due. With
    /// the setting `batches`, they wait until all other clients are idle too.
    pub(crate) idle: Vec<u32>,
    pub(crate) load: Load,
    /// The steady load, as long as it goes on.
    pub(crate) writers: Option<Writers>,
    pub(crate) judge: Judge,
    pub(crate) refiner: Refiner,
    pub(crate) random: Randoms,
    pub(crate) client_link: Draws,
    pub(crate) processing: Draws,
    pub(crate) commits: Draws,
    /// All hints on all disks, each as (key, node that stores the hint, owner that it is meant
    /// for).
    pub(crate) hints: BTreeSet<(u32, u32, NodeId)>,
    /// When the latest write of each key was acknowledged.
    pub(crate) acknowledged: Vec<Option<Time>>,
    /// For the gets that measure staleness: maps (get, node) to whether the node already had the
    /// new value when the get first reached it.
    pub(crate) fresh: BTreeMap<(RequestId, NodeId), bool>,
    pub(crate) asked: u64,
    /// The clients stop after this many tasks. A task is one request, or a pair such as a get and a
    /// put.
    pub(crate) requests: Option<u64>,
    pub(crate) has_ended: bool,
    /// The last incarnation number that was assigned.
    pub(crate) given: u64,
    pub(crate) plan: Vec<Event>,
    pub(crate) outcome: Outcome,
    pub(crate) counters: Counters,
    /// Clients with a number below this one have stopped permanently. `live.rs` raises it when a
    /// new load replaces the old clients.
    pub(crate) retired: u32,
    /// The endpoint for requests that belong to no simulated client, such as those of the web
    /// page's user (`live.rs`).
    pub(crate) console: Line,
    /// The answers to the requests that were sent through `console`, and not by a simulated client.
    pub(crate) by_hand: Vec<(RequestId, Answer)>,
    /// The total number of changes on all disks so far.
    pub(crate) written: u64,
    /// A log of all finished client requests; `None` if this run keeps no such log.
    pub(crate) finished: Option<Vec<Finished>>,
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

/// One stream of random numbers for each purpose. With separate streams, a change in one part of
/// the setup, such as one fault less, does not alter the random choices in the other parts.
pub(crate) struct Randoms {
    pub(crate) load: Xoshiro256PlusPlus,
    pub(crate) network: Xoshiro256PlusPlus,
    pub(crate) nodes: Xoshiro256PlusPlus,
    pub(crate) changes: Xoshiro256PlusPlus,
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
pub(crate) enum Happening {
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
    pub(crate) fn node(&self) -> Option<u32> {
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
    pub(crate) fn new(simulation: &Simulation) -> Result<Prepared> {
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

    pub(crate) fn with_policy(self, policy: Policy) -> Prepared {
        let config = Config::clone(&self.config).with_policy(policy);
        self.with_config(config)
    }

    pub(crate) fn with_config(self, config: Config) -> Prepared {
        Prepared { config: Arc::new(config), ..self }
    }

    pub(crate) fn plan(&self, seed: u64) -> Vec<Event> {
        self.lengths.plan(&self.setup, &mut stream(seed, FAULTS))
    }
}

impl World {
    pub(crate) fn new(prepared: &Prepared, seed: u64) -> World {
        World::refining(prepared, seed, 0)
    }

    pub(crate) fn refining(prepared: &Prepared, seed: u64, steps: u64) -> World {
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

    /// Stops the clients, which began at `begin` and had time until `end`, and ends all faults.
    pub(crate) fn end_load(&mut self, begin: Time, end: Time) {
        if !self.has_ended {
            self.now = self.now.max(end);
        }
        self.has_ended = true;
        self.outcome.load_ns = self.now.0 - begin.0;
        self.mend();
    }

    pub(crate) fn finish(&mut self) -> (Outcome, Tally<Deviation>) {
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
    pub(crate) fn count(&self, name: &str) -> u64 {
        let of_nodes = self.hosts.iter().map(|host| host.shell.counters().get(name));
        self.counters.get(name) + of_nodes.sum::<u64>()
    }

    /// Handles the next event. Returns false if no event is due at or before `end`.
    pub(crate) fn step(&mut self, end: Time) -> bool {
        let Some((now, happening)) = self.queue.pop_until(end) else { return false };
        self.now = now;
        self.happen(happening);
        true
    }

    pub(crate) fn happen(&mut self, happening: Happening) {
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
