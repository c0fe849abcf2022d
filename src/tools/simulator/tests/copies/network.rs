//! Simulates the machines of two clusters on one network that loses datagrams. Each machine has its
//! own configuration file.

use super::sockets::Sockets;
use dynamo_fixtures::Disk;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::Start;
use dynamo_protocol::ids::{ClientId, NodeId};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::{Layout, Member, Strategy};
use dynamo_protocol::settings::Settings;
use dynamo_protocol::versions::Incarnation;
use dynamo_server::Server;
use dynamo_server::delays::Lengths;
use dynamo_server::driver::{Commit, Driver as _, InMemory};
use dynamo_server::gossip::Pace;
use dynamo_server::node::{About, Boot, FirstStep, Now, Started};
use dynamo_transport::codec::{Datagram, Frame};
use dynamo_transport::encryption::{Encryption, Role, Secret, Secrets};
use dynamo_transport::endpoint::{Endpoint, QUEUE_BYTES};
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

pub(super) const TICK_MS: usize = 10;
/// The index in `Network::clients` of the client that sends the operator's commands.
const OPERATOR: usize = 0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Original,
    Copy,
    /// An unrelated cluster. It has a different name, but the same node ids and ring as the
    /// original.
    Neighbour,
}

impl Side {
    /// Whether one side is the original cluster and the other is its copy. These two have the same
    /// cluster identity, so their nodes cannot tell them apart by it.
    pub(super) fn is_twin_of(self, other: Side) -> bool {
        self != other && ![self, other].contains(&Side::Neighbour)
    }
}

pub(super) struct Client {
    /// The cluster that this client belongs to. `None` for the operator, who talks to all clusters.
    side: Option<Side>,
    address: SocketAddr,
    pub(super) endpoint: Endpoint,
}

/// A datagram in flight, with its sender's cluster and address. The tests use `side` to detect
/// traffic between clusters.
pub(super) struct Flight {
    pub(super) side: Option<Side>,
    pub(super) from: SocketAddr,
    pub(super) datagram: Datagram,
}

#[derive(Clone, Default)]
pub(super) struct File {
    pub(super) founders: BTreeMap<NodeId, SocketAddr>,
    pub(super) hosts: BTreeMap<NodeId, SocketAddr>,
}

pub(super) struct Machine {
    pub(super) side: Side,
    pub(super) id: NodeId,
    pub(super) address: SocketAddr,
    /// An optional second address of the machine. The node listens on both addresses.
    pub(super) second: Option<SocketAddr>,
    /// Chooses from which of the machine's addresses a datagram is sent, as a real node's socket
    /// does. It remembers to which address each peer has sent.
    pub(super) sources: dynamo_server::Sources<SocketAddr>,
    /// Whether `sources` is cleared after each tick. Then only an immediate answer comes from the
    /// address to which the peer has sent, as behind some NATs.
    pub(super) forgets_callers: bool,
    pub(super) file: File,
    /// The node's disk while the node is stopped. While the node runs, `server` owns the disk.
    pub(super) disk: Disk,
    pub(super) server: Option<Server<Disk>>,
}

#[derive(Clone, Copy)]
pub(super) enum Flag {
    None,
    Bootstrap,
    Restored,
}

pub(super) struct Network {
    pub(super) machines: Vec<Machine>,
    /// Whether the original cluster and its copy may send datagrams to each other. If false, such a
    /// datagram fails the test.
    pub(super) may_cross: bool,
    pub(super) now: Now,
    pub(super) random: Xoshiro256PlusPlus,
    pub(super) secrets: Option<Secrets>,
    pub(super) in_flight: Vec<Flight>,
    pub(super) sockets: Sockets,
    pub(super) clients: Vec<Client>,
    /// An address that a moved node has given up. If set, `new_address` returns it next.
    pub(super) vacated: Option<SocketAddr>,
    last_port: u16,
}

fn at(port: u16) -> SocketAddr {
    ([10, 0, 0, 1], port).into()
}

pub(super) fn member(id: NodeId, address: SocketAddr) -> Member {
    Member { id, name: id.to_string(), weight: 1, zone: None, address: address.to_string() }
}

impl Network {
    /// Creates a network without machines. With every fourth seed, traffic is encrypted, and both
    /// clusters use the same secrets.
    pub(super) fn new(seed: u64) -> Network {
        let secrets = Secrets::new(vec![Secret::new(Role::Member, [1; 32])]).unwrap();
        let secrets = seed.is_multiple_of(4).then_some(secrets);
        let mut network = Network {
            machines: Vec::new(),
            may_cross: false,
            now: Now::default(),
            random: Xoshiro256PlusPlus::seed_from_u64(seed),
            secrets,
            in_flight: Vec::new(),
            sockets: Sockets::new(),
            clients: Vec::new(),
            vacated: None,
            last_port: 0,
        };
        network.add_client(None);
        network
    }

    fn add_client(&mut self, side: Option<Side>) -> usize {
        let (client, address) = (self.clients.len(), self.new_address());
        let mut endpoint = Endpoint::new(0, QUEUE_BYTES);
        let seal = |it| Box::new(Encryption::new(it, u64::MAX - client as u64, [client as u8; 32]));
        endpoint.encryption = self.secrets.clone().map(seal);
        self.clients.push(Client { side, address, endpoint });
        client
    }

    /// Adds a client, and lets it ping `machine`, so that the client binds itself to that machine's
    /// cluster.
    pub(super) fn connect(&mut self, machine: usize) {
        let client = self.add_client(Some(self.machines[machine].side));
        self.clients[client].endpoint.bind(None);
        for nonce in 0..8 {
            self.clients[client].endpoint.queue(
                self.machines[machine].address,
                &Frame::Ping { nonce },
                self.now.at,
            );
            self.wait(300);
        }
    }

    pub(super) fn draw(&mut self, count: usize) -> usize {
        self.random.next_u64() as usize % count
    }

    pub(super) fn new_address(&mut self) -> SocketAddr {
        self.last_port += 1;
        self.vacated.take().unwrap_or(at(self.last_port))
    }

    pub(super) fn stop(&mut self, machine: usize) {
        let machine = &mut self.machines[machine];
        if let Some(server) = machine.server.take() {
            machine.disk = server.into_store().crashed();
        }
    }

    /// Starts or restarts a node.
    pub(super) fn start(&mut self, machine: usize, flag: Flag) {
        self.stop(machine);
        let Machine { side, id, address, sources, file, disk, server, .. } =
            &mut self.machines[machine];
        *sources = Default::default();
        let founders = file.founders.iter().map(|(id, at)| member(*id, *at)).collect();
        let strategy = Strategy::EqualPartitions { partitions: 16 };
        let layout = Layout::new(strategy, 3, founders).unwrap();
        let settings = Settings { strategy, ..Settings::new(3, 2, 2) };
        let name = (*side == Side::Neighbour).then_some("neighbour");
        let config = Arc::new(Config::founded_as(name, settings, layout).unwrap());
        let (incarnation, latest) = (Incarnation(self.random.next_u64()), ClientId(0));
        let start = match flag {
            Flag::Bootstrap => Start::Bootstrap { incarnation },
            _ if disk.seen.is_empty() => Start::Amnesia { incarnation, latest },
            Flag::Restored => Start::Restored { incarnation, latest },
            Flag::None => Start::Restart { latest },
        };
        let started = Started::new(Node::new(config.clone(), *id, std::mem::take(disk)), start);
        let about = About {
            me: member(*id, *address),
            config,
            founders: file.founders.clone(),
            lengths: Lengths::DEFAULT,
            pace: Pace::default(),
            queue_bytes: QUEUE_BYTES,
        };
        let random = Xoshiro256PlusPlus::seed_from_u64(self.random.next_u64());
        let secrets = self.secrets.clone().map(|secrets| {
            let mut seed = [0; 32];
            self.random.fill_bytes(&mut seed);
            (secrets, seed)
        });
        let check = FirstStep::CheckDisk(incarnation, latest);
        let boot = Boot { random, secrets, ..Boot::bare(about, started, self.now, check) };
        *server = Some(Server::start(boot, |server| {
            for (node, address) in &file.hosts {
                dynamo_server::resolve_host(server, &node.to_string(), *address);
            }
        }));
    }

    pub(super) fn wait(&mut self, ms: usize) {
        for _ in 0..ms / TICK_MS {
            self.tick();
        }
    }

    /// Sends `frame` from the operator to `machine`, and repeats it every 500 ms. Returns the first
    /// answer, or `None` after five seconds.
    pub(super) fn ask(&mut self, machine: usize, frame: &Frame) -> Option<Frame> {
        for tick in 0..500 {
            if tick % 50 == 0 {
                self.clients[OPERATOR].endpoint.queue(
                    self.machines[machine].address,
                    frame,
                    self.now.at,
                );
            }
            if let Some(answer) = self.tick().pop() {
                return Some(answer);
            }
        }
        None
    }

    pub(super) fn side_at(&self, address: SocketAddr) -> Option<Side> {
        self.machines.iter().find(|it| it.is_at(address)).map(|it| it.side)
    }

    /// Advances the time by `TICK_MS`, delivers the datagrams in flight (1 % are lost), and lets
    /// the nodes work. Returns the frames that the operator receives.
    pub(super) fn tick(&mut self) -> Vec<Frame> {
        self.now.at += Duration::from_millis(TICK_MS as u64);
        self.now.clock_us = self.now.at.as_micros() as u64;
        let mut arriving = std::mem::take(&mut self.in_flight);
        for Flight { side, from, datagram: Datagram { to, .. } } in &arriving {
            if let (Some(sender), Some(receiver)) = (side, self.side_at(*to)) {
                assert!(
                    !sender.is_twin_of(receiver) || self.may_cross,
                    "{sender:?} calls {to} from {from}"
                );
            }
        }
        arriving.retain(|_| self.draw(100) > 0);
        for machine in &mut self.machines {
            for datagram in machine.work(&arriving, self.now) {
                let server = machine.server.as_mut().expect("it has sent");
                let from = machine.sources.choose(datagram.to, server).unwrap_or(machine.address);
                self.in_flight.push(Flight { side: Some(machine.side), from, datagram });
            }
            if machine.forgets_callers {
                machine.sources = Default::default();
            }
        }
        let mut answers = Vec::new();
        arriving.iter().for_each(|flight| self.sockets.deliver(flight));
        for Client { side, address, endpoint } in &mut self.clients {
            for flight in arriving.iter().filter(|it| it.datagram.to == *address) {
                let frames = endpoint.receive(flight.from, &flight.datagram.bytes, self.now.at);
                if side.is_none() {
                    answers.extend(frames);
                    continue;
                }
                assert!(frames.is_empty() || flight.side == *side, "another cluster answers");
            }
            endpoint.release(self.now.at);
            while let Some(datagram) = endpoint.next(self.now.at) {
                self.in_flight.push(Flight { side: *side, from: *address, datagram });
            }
        }
        answers
    }
}

impl Machine {
    pub(super) fn is_at(&self, address: SocketAddr) -> bool {
        self.address == address || self.second == Some(address)
    }

    fn work(&mut self, arriving: &[Flight], now: Now) -> Vec<Datagram> {
        let mut sent = Vec::new();
        let mine = Vec::from_iter(arriving.iter().filter(|it| self.is_at(it.datagram.to)));
        let Some(server) = &mut self.server else { return sent };
        for flight in &mine {
            self.sources.received(flight.from, flight.datagram.to);
        }
        if mine.is_empty() && server.next_deadline().is_none_or(|due| now.at < due) {
            return sent;
        }
        let commit = |_: &mut Disk| Ok::<_, Infallible>(Commit::Done);
        let Ok(()) = InMemory { server, now, commit, sent: &mut sent }.iterate(|driver| {
            for Flight { side, from, datagram } in mine {
                let server = driver.server();
                let inputs = server.inputs();
                server.receive(*from, &datagram.bytes);
                while server.handle_next() {}
                let is_foreign =
                    side.is_some_and(|it| it != self.side && !it.is_twin_of(self.side));
                assert!(
                    !is_foreign || server.inputs() == inputs,
                    "{:?} acts for {side:?}",
                    self.side
                );
            }
            Ok(())
        });
        sent
    }
}
