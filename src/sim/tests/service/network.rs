//! Production shells on a lossy network, with one faulty node. Time passes while a client waits.

use dynamo_client::internal::SimulatedSystem;
use dynamo_fixtures::Disk;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Input, Start};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::{Layout, Member};
use dynamo_protocol::settings::Settings;
use dynamo_protocol::versions::Incarnation;
use dynamo_shell::Shell;
use dynamo_shell::delays::Lengths;
use dynamo_shell::driver::{Commit, Driver as _, InMemory};
use dynamo_shell::gossip::Pace;
use dynamo_shell::node::{About, Now};
use dynamo_shell::trees::WithTrees;
use dynamo_shell::wire::codec::Datagram;
use dynamo_shell::wire::endpoint::QUEUE_BYTES;
use dynamo_shell::wire::last_session_of;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The clock of all machines at the start of a run.
const BEGINNING_US: u64 = 1 << 50;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Dead,
    /// The node is stopped for this time, then runs for 50 ms, and so on.
    Slow(Duration),
    /// The node hears no other node, but it still sends.
    Deaf {
        hears_clients: bool,
    },
}

#[derive(Default)]
pub(super) struct Socket {
    inbox: VecDeque<(SocketAddr, Vec<u8>)>,
    pub(super) sent_datagrams: u64,
    pub(super) sent_bytes: usize,
}

struct Machine {
    shell: Shell<WithTrees<Disk>>,
    /// When the node has work next.
    due: Duration,
    fault: Option<(Fault, Duration)>,
}

pub(super) struct Network {
    epoch: Instant,
    pub(super) now: Duration,
    random: Xoshiro256PlusPlus,
    config: Arc<Config>,
    machines: Vec<Machine>,
    /// Indexed by port. The nodes come first.
    pub(super) sockets: Vec<Socket>,
    /// Datagrams with their senders, by arrival time and number.
    in_flight: BTreeMap<(Duration, u64), (SocketAddr, Datagram)>,
    flights: u64,
    pub(super) loss_per_mille: u64,
    /// The only node that clients can reach, if they cannot reach all.
    pub(super) entrance: Option<usize>,
    /// Each node that has ever suspected another, with that other.
    pub(super) suspicions: BTreeSet<(usize, usize)>,
}

pub(super) fn address(socket: usize) -> SocketAddr {
    ([10, 0, 0, 1], 1 + socket as u16).into()
}

fn socket_at(address: SocketAddr) -> usize {
    usize::from(address.port()) - 1
}

fn member(node: usize) -> Member {
    let (id, address) = (NodeId(node as u64), address(node).to_string());
    Member { id, name: id.to_string(), weight: 1, zone: None, address }
}

impl Network {
    /// Starts a cluster with N=3, R=W=2 and the default timers.
    pub(super) fn new(seed: u64, nodes: usize) -> Network {
        let settings = Settings::new(3, 2, 2);
        let layout = Layout::new(settings.strategy, 3, (0..nodes).map(member).collect()).unwrap();
        let mut network = Network {
            epoch: Instant::now(),
            now: Duration::ZERO,
            random: Xoshiro256PlusPlus::seed_from_u64(seed),
            config: Arc::new(Config::founded_as(None, settings, layout).unwrap()),
            machines: Vec::new(),
            sockets: (0..nodes).map(|_| Socket::default()).collect(),
            in_flight: BTreeMap::new(),
            flights: 0,
            loss_per_mille: 0,
            entrance: None,
            suspicions: BTreeSet::new(),
        };
        network.machines = (0..nodes).map(|node| network.start(node, nodes, true)).collect();
        network
    }

    fn start(&mut self, node: usize, nodes: usize, is_first: bool) -> Machine {
        let (incarnation, now) = (Incarnation(self.random()), self.clock());
        let latest = last_session_of(now.clock_us / 1000);
        let start = if is_first {
            Start::Bootstrap { incarnation }
        } else {
            Start::Amnesia { incarnation, latest }
        };
        let disk = WithTrees::new(Disk::default());
        let mut core = Node::new(self.config.clone(), member(node).id, disk);
        let effects = core.handle(Input::Start(start));
        let about = About {
            me: member(node),
            config: self.config.clone(),
            founders: (0..nodes).map(|founder| (member(founder).id, address(founder))).collect(),
            lengths: Lengths::DEFAULT,
            pace: Pace::default(),
            queue_bytes: QUEUE_BYTES,
        };
        let random = Xoshiro256PlusPlus::seed_from_u64(self.random());
        let mut shell = Shell::new(about, (core, effects), random, now);
        shell.step(Input::Verify { life: incarnation, latest });
        Machine { shell, due: self.now, fault: None }
    }

    pub(super) fn nodes(&self) -> usize {
        self.machines.len()
    }

    pub(super) fn count(&self, name: &str) -> u64 {
        self.machines.iter().map(|machine| machine.shell.counters().get(name)).sum()
    }

    pub(super) fn set_fault(&mut self, node: usize, fault: Fault) {
        self.machines[node].fault = Some((fault, self.now));
    }

    /// Ends the node's fault, and restarts it with an empty disk.
    pub(super) fn replace_disk(&mut self, node: usize) {
        self.machines[node] = self.start(node, self.nodes(), false);
    }

    pub(super) fn draw(&mut self, count: usize) -> usize {
        self.random() as usize % count
    }

    pub(super) fn wait(&mut self, time: Duration) {
        let end = self.now + time;
        while self.advance(end) {}
    }

    fn clock(&self) -> Now {
        Now { at: self.now, clock_us: BEGINNING_US + self.now.as_micros() as u64 }
    }

    /// Handles the next event. Returns false if the time has reached `end` instead.
    fn advance(&mut self, end: Duration) -> bool {
        let turns = self.machines.iter().enumerate();
        let turn = turns.map(|(node, machine)| (machine.next_turn(self.now), node)).min().unwrap();
        let arrival = self.in_flight.first_key_value().map_or(Duration::MAX, |((at, _), _)| *at);
        if arrival.min(turn.0) > end {
            self.now = self.now.max(end);
            return false;
        }
        self.now = arrival.min(turn.0);
        if arrival <= turn.0 {
            let (_, (from, datagram)) = self.in_flight.pop_first().unwrap();
            self.deliver(from, datagram);
        } else {
            self.work(turn.1);
        }
        true
    }

    fn deliver(&mut self, from: SocketAddr, datagram: Datagram) {
        let (to, is_of_client) = (socket_at(datagram.to), socket_at(from) >= self.nodes());
        if is_of_client && self.entrance.is_some_and(|entrance| entrance != to) {
            return;
        }
        if let Some(machine) = self.machines.get_mut(to) {
            match machine.fault {
                Some((Fault::Dead, _)) => return,
                Some((Fault::Deaf { hears_clients }, _)) if !(hears_clients && is_of_client) => {
                    return;
                }
                _ => machine.due = self.now,
            }
        }
        self.sockets[to].inbox.push_back((from, datagram.bytes));
    }

    fn work(&mut self, node: usize) {
        let (now, mut sent) = (self.clock(), Vec::new());
        let (machine, inbox) = (&mut self.machines[node], &mut self.sockets[node].inbox);
        let commit = |_: &mut WithTrees<Disk>| Ok::<_, Infallible>(Commit::Done);
        let shell = &mut machine.shell;
        let Ok(()) = InMemory { shell, now, commit, sent: &mut sent }.iterate(|driver| {
            inbox.drain(..).for_each(|(from, bytes)| driver.shell().receive(from, &bytes));
            Ok(())
        });
        machine.due = machine.shell.next_deadline().unwrap_or(Duration::MAX);
        let suspects = machine.shell.node().suspects();
        self.suspicions.extend(suspects.map(|suspect| (node, suspect.0 as usize)));
        sent.into_iter().for_each(|datagram| self.send(address(node), datagram));
    }
}

impl Machine {
    fn next_turn(&self, now: Duration) -> Duration {
        let due = self.due.max(now);
        match self.fault {
            Some((Fault::Dead, _)) => Duration::MAX,
            Some((Fault::Slow(stopped), since)) => {
                let period = stopped + Duration::from_millis(50);
                let phase =
                    Duration::from_nanos(((due - since).as_nanos() % period.as_nanos()) as u64);
                due + stopped.saturating_sub(phase)
            }
            Some((Fault::Deaf { .. }, _)) | None => due,
        }
    }
}

impl SimulatedSystem for Network {
    fn now(&self) -> Instant {
        self.epoch + self.now
    }

    fn clock_us(&self) -> u64 {
        self.clock().clock_us
    }

    fn random(&mut self) -> u64 {
        self.random.next_u64()
    }

    fn bind(&mut self) -> SocketAddr {
        self.sockets.push(Socket::default());
        address(self.sockets.len() - 1)
    }

    /// A datagram takes 0.2 to 1.5 ms, so a later one can overtake it.
    fn send(&mut self, socket: SocketAddr, datagram: Datagram) {
        let sender = &mut self.sockets[socket_at(socket)];
        sender.sent_datagrams += 1;
        sender.sent_bytes += datagram.bytes.len();
        if self.random() % 1000 >= self.loss_per_mille {
            let arrival = self.now + Duration::from_micros(200 + self.random() % 1300);
            self.flights += 1;
            self.in_flight.insert((arrival, self.flights), (socket, datagram));
        }
    }

    fn receive(&mut self, socket: SocketAddr) -> Option<(SocketAddr, Vec<u8>)> {
        self.sockets[socket_at(socket)].inbox.pop_front()
    }

    fn sleep(&mut self, socket: SocketAddr, deadline: Instant) {
        let end = deadline - self.epoch;
        while self.sockets[socket_at(socket)].inbox.is_empty() && self.advance(end) {}
    }
}
