//! The state of one run, and its event loop. Each file adds methods to [`World`].
//!
//! | file | purpose |
//! |---|---|
//! | `host.rs` | a machine with its node |
//! | `iterations.rs` | the iterations of a node's event loop |
//! | `driver.rs` | connects a node to the world's clock, network and disk |
//! | `restarts.rs` | starts and crashes nodes |
//! | `datagrams.rs` | carries datagrams between nodes and clients |
//! | `clients.rs` | sends the requests of clients, and checks their answers |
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
mod iterations;
mod mending;
mod operator;
mod procedures;
mod restarts;

use crate::base::queue::{Queue, Time};
use crate::file::changes::Changes;
use crate::file::setup::{ScheduledFault, Simulation};
use crate::parts::clients::Clients;
use crate::parts::faults;
use crate::parts::files::Files;
use crate::parts::judge::Judge;
use crate::parts::layouts::Layouts;
use crate::parts::ledger::Ledger;
use crate::parts::network::Network;
use crate::parts::places::{Place, Places};
use crate::parts::refiner::Refiner;
use crate::parts::sockets::Sockets;
use crate::parts::timings::Timings;
use crate::parts::workload::Workload;
use crate::results::outcome::Outcome;
use crate::results::refinement::Deviation;
use crate::results::service::Service;
use crate::world::host::Host;
use crate::world::operator::Operator;
use anyhow::Result;
use dynamo_latency::stream;
use dynamo_proofs::refinement::Tally;
use dynamo_protocol::config::Config;
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::versions::Versioning;
use dynamo_transport::codec::Datagram;
use dynamo_transport::counters::Counters;
use rand_xoshiro::Xoshiro256PlusPlus;
use std::net::SocketAddr;
use std::sync::Arc;

/// The id of the random number stream from which the faults are drawn.
const FAULTS: u64 = 3;

/// A setup, together with the data that all its runs share: the hash ring, and the delay
/// distributions that were read from files.
pub(crate) struct Prepared {
    setup: Arc<Simulation>,
    config: Arc<Config>,
    network: Network,
    workload: Workload,
    timings: Timings,
    lengths: faults::Lengths,
    changes: Changes,
    has_library: bool,
}

/// The state of one run.
pub(crate) struct World {
    // The parameters of the run, its simulated time, and its pending events.
    pub(crate) seed: u64,
    pub(crate) setup: Arc<Simulation>,
    pub(crate) random: Randoms,
    pub(crate) now: Time,
    pub(crate) queue: Queue<Happening>,
    /// All faults that are scheduled for this run.
    pub(crate) plan: Vec<ScheduledFault>,
    /// When the clients began, after the cluster had grown to its size.
    pub(crate) load_began: Time,
    /// Whether the first phase of the run, with the client load and the faults, has ended.
    pub(crate) has_ended: bool,

    // The simulated machines, their network and their operator.
    pub(crate) hosts: Vec<Host>,
    /// The last incarnation number that was assigned.
    pub(crate) incarnations: u64,
    pub(crate) timings: Timings,
    pub(crate) places: Places,
    pub(crate) network: Network,
    pub(crate) files: Files,
    pub(crate) layouts: Layouts,
    pub(crate) operator: Operator,

    // The simulated clients and the requests that they send.
    pub(crate) workload: Workload,
    pub(crate) clients: Clients,
    /// `Some` if the clients send their requests through the client library.
    pub(crate) sockets: Option<Sockets>,

    // The checkers that watch the run, and the results that they collect.
    pub(crate) ledger: Ledger,
    pub(crate) judge: Judge,
    pub(crate) refiner: Refiner,
    pub(crate) outcome: Outcome,
    pub(crate) counters: Counters,
}

/// One stream of random numbers for each purpose. With separate streams, a change in one part of
/// the setup, such as one fault less, does not alter the random choices in the other parts.
pub(crate) struct Randoms {
    pub(crate) load: Xoshiro256PlusPlus,
    pub(crate) network: Xoshiro256PlusPlus,
    pub(crate) nodes: Xoshiro256PlusPlus,
    pub(crate) changes: Xoshiro256PlusPlus,
    /// Under a load with a fixed rate, a request is dropped if all clients are busy. This generator
    /// draws the kind of such a request, so that it counts as a failed get or put.
    pub(crate) dropped: Xoshiro256PlusPlus,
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
        simulation.check_library()?;
        Ok(Prepared {
            setup: Arc::new(simulation.clone()),
            config: Arc::new(simulation.founding_config()?.running(&simulation.protocol)),
            changes: simulation.changes.clone().unwrap_or_default(),
            workload: Workload::new(simulation)?,
            has_library: simulation.library.is_some(),
            network: Network::new(simulation, simulation.steady.and_then(|steady| steady.links))?,
            timings: Timings::new(simulation)?,
            lengths: faults::Lengths::new(simulation)?,
        })
    }

    pub(crate) fn with_policy(self, policy: Policy) -> Prepared {
        let config = Config::clone(&self.config).with_policy(policy);
        self.with_config(config)
    }

    pub(crate) fn with_config(self, config: Config) -> Prepared {
        Prepared { config: Arc::new(config), ..self }
    }

    pub(crate) fn plan(&self, seed: u64) -> Vec<ScheduledFault> {
        self.lengths.plan(&self.setup, &mut stream(seed, FAULTS))
    }
}

impl World {
    pub(crate) fn new(prepared: &Prepared, seed: u64) -> World {
        World::refining(prepared, seed, 0)
    }

    pub(crate) fn refining(prepared: &Prepared, seed: u64, steps: u64) -> World {
        let Prepared { setup, config, .. } = prepared;
        let [for_load, for_network, nodes, changes, dropped] =
            [0, 1, 2, 4, 5].map(|purpose| stream(seed, purpose));
        let random = Randoms { load: for_load, network: for_network, nodes, changes, dropped };
        // `steps` is the number of steps to compare with the proved model. Compare none if the
        // nodes run a user's variant of the protocol (only variants have a name), because the
        // proved model describes only the standard protocol.
        let steps = if setup.protocol.name().is_some() { 0 } else { steps };
        let is_register = config.versioning() == Versioning::LastWriterWins;
        let mut world = World {
            seed,
            setup: setup.clone(),
            random,
            now: Time::default(),
            queue: Queue::default(),
            plan: prepared.plan(seed),
            load_began: Time::default(),
            has_ended: false,
            hosts: Vec::new(),
            incarnations: 0,
            timings: prepared.timings.clone(),
            places: Places::default(),
            network: prepared.network.clone(),
            files: Files::new(config.clone(), setup.cluster.name.clone()),
            layouts: Layouts::new(config),
            operator: Operator::new(prepared.changes.clone()),
            workload: prepared.workload.clone(),
            clients: Clients::new(setup.load.clients, setup.sealed),
            sockets: prepared.has_library.then(Sockets::default),
            ledger: Ledger::new(setup.load.keys),
            judge: Judge::new(setup.load.keys, is_register),
            refiner: Refiner::new(seed, steps, setup.names.clone()),
            outcome: Outcome { service: Service::new(setup), ..Outcome::default() },
            counters: Counters::default(),
        };
        world.found();
        world
    }

    fn found(&mut self) {
        let setup = Arc::clone(&self.setup);
        self.write_addresses();
        (0..setup.nodes).for_each(|node| self.bootstrap(node));
        self.grow();
        self.load_began = self.now;
        for (index, event) in self.plan.iter().enumerate() {
            let (begin, length) = (self.now.after_ms(event.at_ms), event.for_ms);
            self.queue.push(begin, Happening::FaultBegins { event: index });
            self.queue.push(begin.after_ms(length), Happening::FaultEnds { event: index });
        }
        let clients = 0..setup.load.clients;
        if self.workload.load.is_open() {
            self.clients.idle = clients.rev().collect();
            self.queue.push(self.now, Happening::Arrive);
        } else {
            clients.for_each(|client| self.think(client));
        }
    }

    /// Ends the first phase of the run: stops the clients, records how long they ran, and ends all
    /// faults. `begin` is the start of that phase, and `end` is its planned end.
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
        self.outcome.requests = self.workload.begun;
        self.hosts.iter().for_each(|host| self.counters.add_all(host.server.counters()));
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

    /// Returns the value of the counter `name`, summed over the simulator and all nodes. The sum
    /// includes the counts of node processes that have crashed.
    pub(crate) fn count(&self, name: &str) -> u64 {
        let of_nodes = self.hosts.iter().map(|host| host.server.counters().get(name));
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
                place if self.places.address(place) != datagram.to => {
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
