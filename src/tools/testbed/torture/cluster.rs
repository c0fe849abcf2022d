//! Runs three nodes in one process, with real disks, a simulated network and a simulated clock. The
//! nodes start within milliseconds, so a test can try thousands of damaged disks.

use anyhow::{Result, anyhow};
use dynamo_client::wire::now_ms;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::{ClientId, Key, RequestId};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::Strategy;
use dynamo_protocol::settings::{Quorum, ReadRepair, Settings};
use dynamo_protocol::versions::Incarnation;
use dynamo_server::Server;
use dynamo_server::driver::{Commit, Driver as _, InMemory};
use dynamo_server::node::{FirstStep, Now};
use dynamo_transport::codec::Datagram;
use dynamo_transport::codec::Frame;
use dynamo_transport::endpoint::{Endpoint, QUEUE_BYTES};
use dynamo_transport::last_session_of;
use dynamo_udp::config::NodeConfig;
use dynamo_udp::disk::DiskError;
use dynamo_udp::local::Plan;
use dynamo_udp::start::{RecordedDisk, boot, start};
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

pub(super) const NODES: usize = 3;

/// The time limit for refilling, in which a node that lost data fetches it again from the other
/// replicas.
const PATIENCE: Duration = Duration::from_secs(40);

/// The step by which the simulated clock advances.
const STEP: Duration = Duration::from_millis(500);

/// The maximum number of attempts to start a node. A node with a damaged store may need two.
const STARTS: u32 = 4;

/// The three nodes, and the simulated network between them.
pub(super) struct Cluster {
    configs: Vec<NodeConfig>,
    protocol: Arc<Config>,
    nodes: [Option<Server<RecordedDisk>>; NODES],
    /// The client's endpoint of the wire protocol.
    client: Endpoint,
    /// The datagrams in flight, each with its sender.
    network: VecDeque<(SocketAddr, Datagram)>,
    answers: BTreeMap<RequestId, Answer>,
    now: Duration,
    pub(super) cut_off: Option<usize>,
    /// Whether a restarting node asks the other nodes if its disk was rolled back.
    pub(super) asks: bool,
    requests: u64,
    /// The error message of each node that has stopped or failed to start.
    pub(super) failures: Vec<String>,
}

fn client() -> SocketAddr {
    ([127, 0, 0, 1], 1).into()
}

impl Cluster {
    pub(super) fn new(folder: &Path) -> Result<Cluster> {
        let configs = configs(folder)?;
        let protocol = configs[0].protocol().map_err(anyhow::Error::msg)?;
        Ok(Cluster {
            configs,
            protocol: Arc::new(protocol),
            nodes: Default::default(),
            client: Endpoint::new(rand::random(), QUEUE_BYTES),
            network: VecDeque::new(),
            answers: BTreeMap::new(),
            now: Duration::ZERO,
            cut_off: None,
            asks: true,
            requests: 0,
            failures: Vec::new(),
        })
    }

    fn clock(&self) -> Now {
        Now { at: self.now, clock_us: 1000 * now_ms() }
    }

    /// Starts a node, with several attempts if necessary.
    pub(super) fn start(&mut self, node: usize, bootstrap: bool) -> Result<()> {
        for _ in 0..STARTS {
            let (config, protocol) = (&self.configs[node], &self.protocol);
            let (life, latest) = (Incarnation(rand::random()), last_session_of(now_ms()));
            let begin = || start(config, protocol, bootstrap, life, latest);
            if let Some(started) = guarded(&mut self.failures, begin) {
                let is_checked = self.asks && !bootstrap;
                let first_step =
                    if is_checked { FirstStep::CheckDisk(life, latest) } else { FirstStep::Serve };
                let boot = boot(config, protocol.clone(), started, self.clock(), first_step)?;
                self.nodes[node] = Some(Server::start(boot, |_| {}));
                self.turn(node, |_| {});
                self.deliver();
                return Ok(());
            }
        }
        Err(anyhow!("n{node} does not start: {:?}", self.failures.last()))
    }

    /// Increments every node's rollback counter. If a disk is later restored to its state before
    /// this call, the node can detect that.
    pub(super) fn mark(&mut self) {
        (0..NODES).for_each(|node| self.turn(node, |server| server.step(Input::Mark)));
        self.deliver();
    }

    /// Stops all nodes without syncing their buffered writes.
    pub(super) fn stop_all(&mut self) {
        self.nodes = Default::default();
        self.network.clear();
    }

    pub(super) fn node(&self, node: usize) -> Option<&Node<RecordedDisk>> {
        self.nodes[node].as_ref().map(Server::node)
    }

    /// Sends a request to a node, and returns its answer.
    pub(super) fn ask(&mut self, node: usize, key: &Key, operation: Operation) -> Option<Answer> {
        let request = self.request(key, operation);
        let (id, to) = (request.id, self.configs[node].listen().ok()?);
        self.client.queue(to, &Frame::Request(request), self.now);
        self.deliver();
        let end = self.now + Duration::from_secs(3);
        while !self.answers.contains_key(&id) && self.now < end {
            self.pass();
        }
        self.answers.remove(&id)
    }

    pub(super) fn request(&mut self, key: &Key, operation: Operation) -> Request {
        self.requests += 1;
        let client = ClientId(last_session_of(now_ms()).0 + self.requests);
        let id = RequestId { client, sequence: 1 };
        Request { id, key: key.clone(), operation, quorum: None }
    }

    /// Ends any partition, and advances the simulated clock until no node is still refilling
    /// (fetching lost data from other replicas).
    pub(super) fn settle(&mut self) -> Result<()> {
        self.cut_off = None;
        let end = self.now + PATIENCE;
        while self.now < end {
            for node in 0..NODES {
                if self.nodes[node].is_none() {
                    self.start(node, false)?;
                }
            }
            self.pass();
        }
        match (0..NODES).find(|node| self.node(*node).is_none_or(|node| node.is_refilling())) {
            Some(node) => Err(anyhow!("n{node} does not recover: {:?}", self.failures)),
            None => Ok(()),
        }
    }

    /// Advances the simulated clock by one step.
    fn pass(&mut self) {
        self.now += STEP;
        (0..NODES).for_each(|node| self.turn(node, |_| ()));
        self.deliver();
    }

    /// Runs one event-loop iteration of node `at`, with `act` as its input. Commits the writes and
    /// sends the resulting datagrams.
    fn turn(&mut self, at: usize, act: impl FnOnce(&mut Server<RecordedDisk>)) {
        self.iterate(at, act, |disk| disk.commit().map(|_| Commit::Done));
    }

    /// Runs one event-loop iteration of node `at`, and commits its writes. The node is not told
    /// that the commit has finished. It therefore does not send the datagrams that depend on the
    /// commit.
    pub(super) fn commit(&mut self, at: usize, act: impl FnOnce(&mut Server<RecordedDisk>)) {
        self.iterate(at, act, |disk| disk.commit().map(|_| Commit::Pending));
    }

    /// Runs one event-loop iteration of node `at`: `act` supplies the input, and `commit` commits
    /// the writes. If the iteration fails or panics, the node stops.
    fn iterate(
        &mut self,
        at: usize,
        act: impl FnOnce(&mut Server<RecordedDisk>),
        commit: fn(&mut RecordedDisk) -> Result<Commit, DiskError>,
    ) {
        let (now, Some(mut server)) = (self.clock(), self.nodes[at].take()) else { return };
        let mut sent = Vec::new();
        let mut driver = InMemory { server: &mut server, now, commit, sent: &mut sent };
        let receive = |driver: &mut InMemory<'_, _, _>| {
            act(driver.server);
            Ok(())
        };
        self.nodes[at] = guarded(&mut self.failures, || driver.iterate(receive)).map(|()| server);
        if let Ok(from) = self.configs[at].listen() {
            self.network.extend(sent.into_iter().map(|datagram| (from, datagram)));
        }
    }

    fn deliver(&mut self) {
        loop {
            self.client.release(self.now);
            let sent = std::iter::from_fn(|| self.client.next(self.now));
            self.network.extend(sent.map(|datagram| (client(), datagram)));
            let Some((from, datagram)) = self.network.pop_front() else { return };
            if datagram.to == client() {
                for frame in self.client.receive(from, &datagram.bytes, self.now) {
                    if let Frame::Reply { id, answer, .. } = frame {
                        self.answers.insert(id, answer);
                    }
                }
                continue;
            }
            let place = |address| {
                self.configs.iter().position(|config| config.listen().ok() == Some(address))
            };
            let (sender, receiver) = (place(from), place(datagram.to));
            let is_cut = |node| self.cut_off.is_some() && node == self.cut_off;
            // The partition affects only traffic between nodes. The client can reach every node.
            let arrives = sender.is_none() || !(is_cut(sender) || is_cut(receiver));
            if let Some(receiver) = receiver.filter(|_| arrives) {
                self.turn(receiver, |server| server.receive(from, &datagram.bytes));
            }
        }
    }
}

/// Calls `turn` and returns its result. If it fails or panics, adds the reason to `failures` and
/// returns `None`.
fn guarded<T, E: ToString>(
    failures: &mut Vec<String>,
    turn: impl FnOnce() -> Result<T, E>,
) -> Option<T> {
    let why = match catch_unwind(AssertUnwindSafe(turn)) {
        Ok(Ok(done)) => return Some(done),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "panic".into(),
    };
    failures.push(why);
    None
}

pub(super) fn data(folder: &Path, node: usize) -> PathBuf {
    folder.join(format!("n{node}"))
}

/// Returns the configurations of three nodes with N=3 and R=W=2. Read repair is off, because it
/// would hide data that a disk has lost.
fn configs(folder: &Path) -> Result<Vec<NodeConfig>> {
    let cluster = Settings {
        quorum: Quorum::Strict,
        read_repair: ReadRepair::Off,
        strategy: Strategy::EqualPartitions { partitions: 8 },
        ..Settings::new(3, 2, 2)
    };
    Plan { nodes: NODES as u16, cluster, ..Plan::default() }.configs(folder)
}
