//! A cluster of real nodes for the page of `dynamo web`: processes on this machine that talk over
//! UDP.
//!
//! Requests from the web page must not block. One thread therefore kills and starts nodes, a second
//! thread polls their status, and each client request has its own thread. The threads communicate
//! through `Shared`.

mod load;
mod results;

use crate::processes::{Adjust, Processes, examine};
use anyhow::{Context as _, Result, ensure};
use dynamo_latency::{Delay, Latency};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::Membership;
use dynamo_protocol::message::{Answer, Operation};
use dynamo_server::gossip::Pace;
use dynamo_simulator::live::LatestRing;
use dynamo_transport::status::{Digests, Status, disagreements};
use dynamo_udp::client::{Client, Key};
use dynamo_udp::config::{MAX_TIMEOUT_MS, NodeConfig};
use dynamo_udp::faults::FaultConfig;
use dynamo_udp::local::{self, MAX_LOCAL_NODES};
use dynamo_web::cluster::{
    Change, Finished, NodeState, Plan, Reply, Running, Snapshot, Unanswered,
};
use load::LoadState;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Sender};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// Interval between status polls of all nodes.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Every `COUNT_EVERY`-th status poll also asks the nodes to count their stored objects.
const COUNT_EVERY: u32 = 5;
/// How long a node may take to report its status.
const STATUS_TIMEOUT: Duration = Duration::from_millis(150);

/// A cluster of real node processes, and the threads that control and poll them.
struct RealCluster {
    shared: Arc<Shared>,
    setup: dynamo_simulator::Simulation,
    changes: Option<Sender<Change>>,
    threads: Vec<JoinHandle<()>>,
    began: Instant,
    ring: LatestRing,
    asked: u64,
}

/// The state that the threads share.
struct Shared {
    nodes: Mutex<Vec<NodeSnapshot>>,
    answers: Mutex<Vec<Reply>>,
    loaded: Mutex<LoadState>,
    has_ended: AtomicBool,
}

/// The last known state of a node.
struct NodeSnapshot {
    address: SocketAddr,
    is_running: bool,
    is_paused: bool,
    copies: Option<u64>,
    status: Option<Status>,
}

impl NodeSnapshot {
    fn new(address: SocketAddr) -> NodeSnapshot {
        NodeSnapshot { address, is_running: true, is_paused: false, copies: None, status: None }
    }
}

/// The newest membership that any node reports.
fn latest(nodes: &[NodeSnapshot]) -> Option<Arc<Membership>> {
    let all = nodes.iter().filter_map(|seen| seen.status.as_ref()?.members.as_ref());
    let latest = all.max_by_key(|members| members.membership.version())?;
    Some(Arc::clone(&latest.membership))
}

/// Whether any node reports that a membership change is still in progress.
fn is_changing(nodes: &[NodeSnapshot]) -> bool {
    let mut all = nodes.iter().filter_map(|seen| seen.status.as_ref()?.members.as_ref());
    all.any(|members| members.membership.change().is_some())
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Starts the cluster that `plan` describes. Each node is a child process of this program, with its
/// data in a temporary folder. Setting `stop` aborts the start.
pub fn start(plan: &Plan, stop: &AtomicBool) -> Result<Box<dyn Running>> {
    let setup = &plan.setup;
    let most = MAX_LOCAL_NODES;
    ensure!(setup.nodes <= most.into(), "{} nodes on one machine; use up to {most}", setup.nodes);
    let folder = tempfile::tempdir().context("cannot make a folder for the data")?;
    let binary = std::env::current_exe().context("this program does not know its own file")?;
    let shape = local::Plan {
        nodes: setup.nodes as u16,
        request_timeout_ms: setup.timers.request_timeout_ms,
        cluster: setup.cluster.settings,
        ..local::Plan::default()
    };
    let data = folder.path().join("nodes");
    let mut processes = Processes::start(&binary, &data, &shape, adjust(plan), stop)?;
    let shared = Arc::new(Shared {
        nodes: Mutex::new(processes.addresses().into_iter().map(NodeSnapshot::new).collect()),
        answers: Mutex::default(),
        loaded: Mutex::new(LoadState::new(setup.load.keys)),
        has_ended: AtomicBool::new(false),
    });
    let (changes, asked) = mpsc::channel();
    let (keeper, watcher) = (Arc::clone(&shared), Arc::clone(&shared));
    let obey = move || {
        for change in asked {
            if let Err(error) = keeper.obey(&mut processes, change) {
                let answer = Err(Unanswered::NotChanged(format!("{error:#}")));
                locked(&keeper.answers).push(Reply { ticket: None, answer, ended_ms: 0.0 });
            }
        }
        drop((processes, folder));
    };
    Ok(Box::new(RealCluster {
        shared,
        setup: setup.clone(),
        changes: Some(changes),
        threads: vec![thread::spawn(obey), thread::spawn(move || watcher.watch())],
        began: Instant::now(),
        ring: LatestRing::default(),
        asked: 0,
    }))
}

/// Returns a function that adapts each node's configuration to `plan`. It injects the plan's
/// network latency, and turns gossip off unless `plan.gossips` is set.
fn adjust(plan: &Plan) -> Adjust {
    let (latency, gossips) = (plan.setup.network.latency.clone(), plan.gossips);
    Box::new(move |config: &mut NodeConfig| {
        let none = Latency::All(Delay::Constant(0.0));
        let latency = Some(latency.clone()).filter(|latency| *latency != none);
        config.faults =
            latency.map(|latency| FaultConfig { latency: Some(latency), ..FaultConfig::default() });
        if !gossips {
            (config.gossip, config.gossip_ms) = (Pace::Fixed, MAX_TIMEOUT_MS);
        }
    })
}

impl Drop for RealCluster {
    fn drop(&mut self) {
        self.shared.has_ended.store(true, Ordering::Relaxed);
        self.changes = None;
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}

impl Shared {
    /// Polls the status of all nodes until the cluster stops.
    fn watch(&self) {
        for round in 0u32.. {
            // Read the length in a separate statement. A lock taken in the `for` header would be
            // held for the whole loop.
            let count = locked(&self.nodes).len();
            for node in 0..count {
                if self.has_ended.load(Ordering::Relaxed) {
                    return;
                }
                self.look_at(node, round % COUNT_EVERY == 0);
            }
            thread::sleep(LOOK_EVERY);
        }
    }

    /// Polls a node's status. If `counts` is true, also asks how many objects the node stores,
    /// which makes the node read them all.
    fn look_at(&self, node: usize, counts: bool) {
        let (address, is_there) = {
            let seen = &locked(&self.nodes)[node];
            (seen.address, seen.is_running && !seen.is_paused)
        };
        let ask = |digests| examine(address, digests, STATUS_TIMEOUT).ok()?;
        let status = is_there.then(|| ask(Digests::Roots)).flatten();
        let counted = (is_there && counts).then(|| ask(Digests::Objects)?.stored).flatten();
        let seen = &mut locked(&self.nodes)[node];
        // A busy node may answer late. Keep its previous status in that case.
        if status.is_some() || !is_there {
            seen.status = status;
        }
        if let Some((copies, _)) = counted {
            seen.copies = Some(copies);
        }
    }

    /// Kills, starts, adds and removes nodes.
    fn obey(&self, processes: &mut Processes, change: Change) -> Result<()> {
        let mark = |node: usize, is_running: bool, is_paused: bool| {
            let seen = &mut locked(&self.nodes)[node];
            (seen.is_running, seen.is_paused) = (is_running, is_paused);
        };
        match change {
            Change::Fail(node) | Change::Wipe(node) => {
                mark(node, false, false);
                processes.kill(node)?;
                if matches!(change, Change::Wipe(_)) {
                    processes.erase(node)?;
                }
            }
            Change::Restart(node) if !processes.is_running(node) => {
                processes.restart(node)?;
                mark(node, true, false);
            }
            Change::Pause(node) | Change::Resume(node) if processes.is_running(node) => {
                let is_paused = matches!(change, Change::Pause(_));
                processes.pause(node, is_paused)?;
                mark(node, true, is_paused);
            }
            Change::Join => {
                self.must_be_settled()?;
                let node = processes.add()?;
                let address = processes.address(node);
                locked(&self.nodes).push(NodeSnapshot::new(address));
                let (name, address) = (format!("n{node}"), address.to_string());
                processes.change_members(self.contact()?, &["join", &name, &address])?;
            }
            Change::Remove(node) => {
                self.must_be_settled()?;
                processes.change_members(self.contact()?, &["leave", &format!("n{node}")])?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Fails if a membership change is in progress, so that the caller does not start a second one.
    fn must_be_settled(&self) -> Result<()> {
        let is_changing = is_changing(&locked(&self.nodes));
        ensure!(!is_changing, "the members are changing; wait until the change is complete");
        Ok(())
    }

    /// Returns the index of the first member that is running and not paused.
    fn contact(&self) -> Result<usize> {
        let nodes = locked(&self.nodes);
        let membership = latest(&nodes);
        let is_member =
            |node: usize| membership.as_ref().is_none_or(|known| known.has(NodeId(node as u64)));
        let mut up = (0..).zip(nodes.iter()).filter(|(_, it)| it.is_running && !it.is_paused);
        let contact = up.find(|(node, _)| is_member(*node)).map(|(node, _)| node);
        contact.context("no member is up")
    }
}

/// Sends one request to the node at `address`, and waits for its result.
fn ask(
    address: SocketAddr,
    timeout: Duration,
    key: &Key,
    operation: Operation,
) -> Result<Answer, Unanswered> {
    let client =
        Client::connect(&[address]).map_err(|error| Unanswered::NotSent(error.to_string()))?;
    let mut client = client.server_driven().with_timeout(timeout);
    match operation {
        Operation::Get => results::of_get(&client.get(key)),
        Operation::Put { context, value: Some(value) } => {
            results::of_put(client.put(key, value, context))
        }
        Operation::Put { context, value: None } => results::of_put(client.delete(key, context)),
    }
}

impl Running for RealCluster {
    fn advance(&mut self, _ms: f64) {}

    fn look(&mut self) -> Snapshot {
        let nodes = locked(&self.shared.nodes);
        let membership = latest(&nodes);
        let ring = self.ring.look(membership.as_ref());
        let is_member = |node: u64| membership.as_ref().is_none_or(|known| known.has(NodeId(node)));
        let state = |(number, seen): (usize, &NodeSnapshot)| {
            let status = seen.status.clone().unwrap_or_default();
            NodeState {
                is_member: is_member(number as u64),
                is_up: seen.is_running,
                is_paused: seen.is_paused,
                is_far: false,
                is_refilling: status.refilling,
                hints: status.hints as usize,
                copies: seen.copies,
                suspects: status.suspects,
            }
        };
        // Compare the data of current members only. A node that has left may still store old
        // copies.
        let members = nodes.iter().enumerate().filter(|(number, _)| is_member(*number as u64));
        let statuses: Option<Vec<Status>> = members.map(|(_, seen)| seen.status.clone()).collect();
        let is_quiet = |statuses: &[Status]| statuses.iter().all(|status| status.hints == 0);
        let agree = statuses.map(|all| is_quiet(&all) && disagreements(&all).is_empty());
        let loaded = locked(&self.shared.loaded);
        Snapshot {
            ring,
            is_changing: is_changing(&nodes),
            now_ms: self.began.elapsed().as_secs_f64() * 1000.0,
            speed: None,
            nodes: nodes.iter().enumerate().map(state).collect(),
            flights: Vec::new(),
            agree,
            finished: loaded.finished.len() as u64,
            is_loaded: loaded.running > 0,
            latency: loaded.latency.clone(),
            staleness: loaded.staleness.clone(),
        }
    }

    fn change(&mut self, change: Change) -> Result<(), String> {
        let changes = self.changes.as_ref().ok_or("the cluster has stopped")?;
        changes.send(change).map_err(|_| "the cluster has stopped".into())
    }

    fn ask(&mut self, node: usize, key: Key, operation: Operation) -> u64 {
        self.asked += 1;
        let (ticket, shared, began) = (self.asked, Arc::clone(&self.shared), self.began);
        let address = locked(&shared.nodes)[node].address;
        let timeout = load::client_timeout(&self.setup);
        thread::spawn(move || {
            let answer = ask(address, timeout, &key, operation);
            let ended_ms = began.elapsed().as_secs_f64() * 1000.0;
            locked(&shared.answers).push(Reply { ticket: Some(ticket), answer, ended_ms });
        });
        ticket
    }

    fn answers(&mut self) -> Vec<Reply> {
        std::mem::take(&mut *locked(&self.shared.answers))
    }

    fn load(&mut self, load: &dynamo_simulator::Load, count: u64) -> Result<(), String> {
        let mut setup = self.setup.clone();
        let dynamo_simulator::Load { keys, timeout_ms, .. } = self.setup.load;
        setup.load = dynamo_simulator::Load { keys, timeout_ms, ..load.clone() };
        load::start(&self.shared, &setup, count).map_err(|error| format!("{error:#}"))
    }

    fn finished(&self) -> Vec<Finished> {
        locked(&self.shared.loaded).finished.clone()
    }
}
