//! Runs a real cluster under load, injects faults, kills nodes, and checks that no acknowledged
//! write is lost.
//!
//! | module | purpose |
//! |---|---|
//! | [`plan`] | draws load and kills from a seed |
//! | `nodes`, `load` | processes and clients |
//! | `changes` | joins, leaves, replacements, and changes of N, R and W |
//! | `quiet` | waits until the cluster has converged |
//! | [`judge`] | checks the final reads against the history |
//! | [`torture_disks`] | damaged disks and power cuts, with all nodes in one process |

mod changes;
mod cluster;
pub(crate) mod damage;
mod disks;
pub mod judge;
mod load;
mod nodes;
pub mod plan;
mod quiet;

pub use disks::{DiskReport, torture_disks};
pub use load::siblings;
pub use quiet::Unrest;

use crate::processes::{Processes, examine};
use anyhow::{Context, Result, anyhow};
use changes::Operator;
use dynamo_protocol::config::Quorum;
use dynamo_protocol::ids::{RequestId, Value};
use dynamo_transport::status::Digests;
use dynamo_udp::client::{Client, Recorder};
use judge::{Seen, WriteResult, Wrongs};
use load::{ClientLog, Worker};
use plan::{Kind, Options, Outage};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The name of the subfolder that holds all nodes' journals, inside the folder of a run.
pub const JOURNALS: &str = "journals";

const READ_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Report {
    pub seed: u64,
    pub load_ms: u64,
    /// The number of operations, by their result.
    pub operations: BTreeMap<String, u64>,
    /// The nodes that were killed or paused, and the changes of the layout, each with its time.
    pub outages: Vec<String>,
    /// The sum of each counter over all nodes. A killed process contributes the values that it
    /// reported just before the kill.
    pub counters: BTreeMap<String, u64>,
    /// How long the cluster needed to converge after the load and the faults stopped. `None` if it
    /// did not converge before the deadline.
    pub rest_after_ms: Option<u64>,
    /// The conditions that still prevented convergence at the deadline.
    pub unrest: Option<Unrest>,
    pub acknowledged: usize,
    /// The number of reads at the end of the run. Every key is read from every node.
    pub reads: usize,
    /// The number of reads at the end of the run that got no answer.
    pub unread: usize,
    pub wrongs: Wrongs,
    /// Keys for which nodes return different versions.
    pub differing: Vec<String>,
    pub interrupted: bool,
}

impl Report {
    /// Whether the run passed: the cluster converged, no write was lost, and every node gave the
    /// same answer to the final reads.
    pub fn is_good(&self) -> bool {
        let is_complete = self.rest_after_ms.is_some() && self.unread == 0;
        self.wrongs.is_empty() && self.differing.is_empty() && is_complete
    }
}

struct Run<'a> {
    options: &'a Options,
    stop: &'a AtomicBool,
    tell: &'a dyn Fn(&str),
    nodes: Processes,
    faults_until: Instant,
    operator: Option<Operator>,
    report: Report,
}

/// Starts a new cluster, runs load and faults on it, and checks the result. Setting `stop` ends the
/// run early with a partial report. `tell` receives progress messages. Violations are returned in
/// the report, not as an error. All node processes have exited when this function returns.
///
/// With `changes`, the members and the quorums keep changing during the load, and some clients ask
/// for consistency levels.
pub fn run(
    options: &Options,
    changes: bool,
    stop: &AtomicBool,
    tell: &dyn Fn(&str),
) -> Result<Report> {
    let (mut nodes, faults_until) = nodes::start(options, stop)?;
    if changes {
        (0..changes::SPARES).try_for_each(|_| nodes.add().map(drop))?;
    }
    let operator = changes.then(|| Operator::new(options));
    let report = Report { seed: options.seed, ..Report::default() };
    tell(&format!("{} nodes are up, seed {}", options.nodes, options.seed));
    let mut run = Run { options, stop, tell, nodes, faults_until, operator, report };
    let started = Instant::now();
    let done = run.load_and_fail()?;
    run.report.load_ms = started.elapsed().as_millis() as u64;
    for (what, count) in done.iter().flat_map(|done| &done.operations) {
        *run.report.operations.entry(what.clone()).or_default() += count;
    }
    let returned = done.iter().flat_map(|done| &done.returned).copied().collect();
    let writes: Vec<_> = done.into_iter().flat_map(|done| done.writes).collect();
    let is_acknowledged = |write: &&judge::Write| write.outcome == WriteResult::Acknowledged;
    run.report.acknowledged = writes.iter().filter(is_acknowledged).count();
    tell("load and faults have ended");
    let (since, addresses) = (Instant::now(), run.nodes.addresses());
    if !run.is_stopped() {
        match quiet::wait(&addresses, since, since + options.settle, stop)? {
            Ok(took) => run.report.rest_after_ms = Some(took.as_millis() as u64),
            Err(unrest) => run.report.unrest = Some(unrest),
        }
    }
    if !run.is_stopped() {
        tell("reading every key from every node");
        let seen = run.read_all();
        run.report.wrongs = judge::judge(&writes, &seen);
        run.report.wrongs.invented.extend(judge::altered(&writes, &returned));
        run.report.differing = differing(&seen);
    }
    (0..addresses.len()).for_each(|node| run.collect(node));
    run.report.interrupted = run.is_stopped();
    run.nodes.stop()?;
    Ok(run.report)
}

impl Run<'_> {
    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::SeqCst)
    }

    /// Sleeps until the time `until`, or until the run is stopped. Meanwhile lets the simulated
    /// operator, if the run has one, make its layout changes.
    fn sleep_until(&mut self, until: Instant) {
        while Instant::now() < until && !self.is_stopped() {
            match self.operator.as_mut().and_then(|operator| operator.try_change(&self.nodes)) {
                Some(change) => self.note(change),
                None => sleep(LOOK_EVERY),
            }
        }
    }

    /// Runs the clients, while nodes fail and come back.
    fn load_and_fail(&mut self) -> Result<Vec<ClientLog>> {
        let (addresses, start) = (self.nodes.addresses(), Instant::now());
        let (options, stop, end) = (self.options, self.stop, self.faults_until);
        // This flag stops the clients early. It is set if an error occurs while an outage is being
        // injected.
        let over = AtomicBool::new(false);
        let changes = self.operator.is_some();
        thread::scope(|scope| {
            let spawn = |name| {
                let (addresses, over) = (&addresses, &over);
                scope.spawn(move || -> Result<ClientLog> {
                    let mut worker = Worker::new(name, addresses, options)?;
                    if changes {
                        worker.choose_level();
                    }
                    for step in options.steps(name) {
                        let is_over = over.load(Ordering::SeqCst) || stop.load(Ordering::SeqCst);
                        if is_over || Instant::now() >= end {
                            break;
                        }
                        worker.step(step);
                    }
                    Ok(worker.done)
                })
            };
            let clients: Vec<_> = (0..options.clients).map(spawn).collect();
            let mut outages =
                options.outages().into_iter().filter(|it| !(changes && it.kind == Kind::Join));
            let failed = outages.try_for_each(|outage| self.fail_one(outage, start));
            if failed.is_ok() {
                self.sleep_until(end);
            }
            over.store(failed.is_err(), Ordering::SeqCst);
            let join = |client: thread::ScopedJoinHandle<'_, Result<ClientLog>>| {
                client.join().map_err(|_| anyhow!("a client has panicked"))?
            };
            let done: Result<Vec<ClientLog>> = clients.into_iter().map(join).collect();
            failed.and(done)
        })
    }

    /// Makes one node fail at the planned time, and later restores the node. For an `Outage` of
    /// kind `Join`, adds a new node instead.
    fn fail_one(&mut self, outage: Outage, start: Instant) -> Result<()> {
        let (node, name) = (outage.node, format!("n{}", outage.node));
        self.sleep_until(start + outage.at);
        if self.is_stopped() {
            return Ok(());
        }
        let (done, back) = match outage.kind {
            Kind::Kill => ("killed", "back with its data"),
            Kind::Erase => ("killed", "back with its data erased"),
            Kind::Pause => ("paused", "goes on"),
            Kind::Split => ("cut off", "connected again"),
            Kind::Join => {
                // Add the node without waiting for its data. The data moves while the clients keep
                // running.
                let node = self.nodes.add()?;
                let (name, address) = (format!("n{node}"), self.nodes.address(node).to_string());
                let joined = self.nodes.change_members(0, &["join", &name, &address]);
                joined.with_context(|| format!("{name} cannot join"))?;
                self.note(format!("{name} joins after {:.1?}", start.elapsed()));
                return Ok(());
            }
        };
        let at = start.elapsed();
        match outage.kind {
            Kind::Pause => self.nodes.pause(node, true)?,
            _ if outage.restarts() => {
                // Read the node's counters before the kill, because they are lost with the process.
                self.collect(node);
                self.nodes.kill(node)?;
            }
            // Nothing to do for a network partition, because the nodes inject it themselves. It is
            // scheduled in the `[faults]` table of their configuration.
            _ => {}
        }
        (self.tell)(&format!("{name} is {done} after {at:.1?}"));
        // Bring the node back even if the run was stopped early, so that the final results cover
        // all nodes.
        self.sleep_until(start + outage.back);
        match outage.kind {
            Kind::Pause => self.nodes.pause(node, false)?,
            Kind::Erase => self.nodes.erase(node)?,
            _ => {}
        }
        if outage.restarts() {
            self.nodes.restart(node).with_context(|| format!("{name} does not start again"))?;
        }
        self.note(format!("{name} {done} after {at:.1?}, {back} after {:.1?}", start.elapsed()));
        Ok(())
    }

    fn note(&mut self, what: String) {
        (self.tell)(&what);
        self.report.outages.push(what);
    }

    fn collect(&mut self, node: usize) {
        let (address, timeout) = (self.nodes.address(node), Duration::from_millis(300));
        let status = (0..3).find_map(|_| examine(address, Digests::Roots, timeout).ok().flatten());
        for (name, value) in status.into_iter().flat_map(|status| status.counters) {
            *self.report.counters.entry(name).or_default() += value;
        }
    }

    /// Reads every key from every member with a strict quorum.
    fn read_all(&mut self) -> Vec<Seen> {
        let mut recorder = self.options.recorder.clone();
        if self.report.rest_after_ms.is_some() {
            recorder = recorder.map(Recorder::of_final_reads);
        }
        let mut all = Vec::new();
        for (node, address) in self.nodes.addresses().into_iter().enumerate() {
            if self.operator.is_some() && changes::is_outside(address) {
                continue;
            }
            for key in 0..self.options.keys {
                let client = Client::connect(&[address]).map(|client| {
                    let client = client.server_driven().with_quorum(Quorum::Strict);
                    load::recorded(recorder.as_ref(), &format!("reader {node}"), client)
                });
                let seen = client.ok().and_then(|client| self.read_one(client, key));
                self.report.reads += 1;
                self.report.unread += usize::from(seen.is_none());
                let key = load::name_of(key);
                all.extend(seen.map(|siblings| Seen { node, key, siblings }));
            }
        }
        all
    }

    fn read_one(&self, mut client: Client, key: u64) -> Option<BTreeMap<RequestId, Option<Value>>> {
        let deadline = Instant::now() + READ_TIMEOUT;
        while Instant::now() < deadline && !self.is_stopped() {
            let read = client.get(&load::name_of(key)).ok().and_then(siblings);
            if let Some((_, siblings)) = read {
                return Some(siblings);
            }
        }
        None
    }
}

/// The keys for which nodes return different versions.
fn differing(seen: &[Seen]) -> Vec<String> {
    let mut first: BTreeMap<_, &Seen> = BTreeMap::new();
    let mut differ = Vec::new();
    for seen in seen {
        let other = first.entry(&seen.key).or_insert(seen);
        if other.siblings != seen.siblings {
            differ.push(format!("{} at nodes {} and {}", seen.key, other.node, seen.node));
        }
    }
    differ
}
