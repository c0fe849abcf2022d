//! Throughput and latency of three nodes on this machine, with N=3, R=W=2 and durable puts on a
//! real disk. Run `cargo bench --bench loopback [-- SECONDS]`.
//!
//! Prints one line for each operation and number of concurrent requests. Latency is measured from
//! sending a request to its answer, in microseconds. Each session has one request at a time.
//!
//! With the argument `journal` in place of SECONDS, the bench measures the cost of journals. Two
//! clusters take turns under the same load, one with journals and one without. The bench prints the
//! ratio of their throughputs, and then the speed of re-executing the journals.

use dynamo_harness::bench::sized;
use dynamo_journal::run::{Event, Run};
use dynamo_node::local::Plan;
use dynamo_node::wire::caller::Caller;
use dynamo_node::wire::codec::Frame;
use dynamo_node::{Server, Stopper};
use dynamo_protocol::ids::{ClientId, Key, RequestId, Value};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_protocol::settings::Settings;
use hdrhistogram::Histogram;
use std::collections::HashMap;
use std::io::BufReader;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

const VALUE_BYTES: usize = 100;

/// A request counts as lost if it has no answer after this time.
const LOST_AFTER: Duration = Duration::from_secs(5);

fn main() {
    if std::env::args().any(|argument| argument == "journal") {
        return compare();
    }
    // Use the first argument that is a number, because Cargo adds arguments of its own.
    let given = std::env::args().skip(1).find_map(|argument| argument.parse().ok());
    let turn = Duration::from_millis(sized(1_000 * given.unwrap_or(3), 50));
    let folder = tempfile::tempdir().expect("a folder");
    let (addresses, nodes) = start(folder.path(), 17400, None);
    let mut load = Load::new(addresses);
    println!(
        "{:>4} {:>11} {:>9} {:>8} {:>8} {:>8} {:>6} {:>6}",
        "", "outstanding", "ops/s", "p50 us", "p99 us", "max us", "failed", "lost"
    );
    for outstanding in [1, 8, 64, 256] {
        for is_put in [true, false] {
            load.run(is_put, outstanding, turn);
        }
    }
    for (stopper, node) in nodes {
        stopper.stop();
        println!("{}", node.join().expect("the node's thread"));
    }
}

/// The number of rounds in the comparison of two clusters.
const ROUNDS: usize = 11;
/// How long each cluster runs in one round.
const TURN: Duration = Duration::from_secs(2);

/// Compares the throughput of nodes that record a journal with that of nodes that do not.
fn compare() {
    let folder = tempfile::tempdir().expect("a folder");
    let clusters = [(17400, None), (17410, Some(folder.path().join("journals")))];
    let mut loads = clusters.map(|(port, journal)| {
        let data = folder.path().join(port.to_string());
        let (addresses, nodes) = start(&data, port, journal);
        (Load::new(addresses), nodes)
    });
    for (is_put, outstanding) in [(true, 64), (false, 64), (false, 1)] {
        let (mut rates, mut costs) = (Vec::new(), Vec::new());
        for round in 0..ROUNDS {
            let (mut rate, mut cost) = ([0.0; 2], [0.0; 2]);
            for turn in [round % 2, 1 - round % 2] {
                let before = processor_seconds();
                rate[turn] = loads[turn].0.run(is_put, outstanding, TURN);
                cost[turn] = (processor_seconds() - before) / rate[turn];
            }
            rates.push(rate[1] / rate[0]);
            costs.push(cost[1] / cost[0]);
        }
        for (what, mut ratios) in [("operations a second", rates), ("processor time", costs)] {
            ratios.sort_by(f64::total_cmp);
            let [low, middle, high] = [1, 2, 3].map(|quarter| ratios[ROUNDS * quarter / 4]);
            println!("{what}, with journals / without: {middle:.3} ({low:.3} to {high:.3})");
        }
    }
    for (_, nodes) in loads {
        nodes.iter().for_each(|(stopper, _)| stopper.stop());
        nodes.into_iter().for_each(|(_, node)| drop(node.join().expect("the node's thread")));
    }
    re_execute(&folder.path().join("journals"));
}

/// Returns the CPU time of all threads except the current one, which generates the load. Unlike
/// wall-clock time, it barely depends on other programs on the machine.
fn processor_seconds() -> f64 {
    let me = std::process::id().to_string();
    let threads = std::fs::read_dir("/proc/self/task").expect("Linux").flatten();
    let others = threads.filter(|thread| *thread.file_name() != *me);
    let ns = |thread: std::fs::DirEntry| {
        let text = std::fs::read_to_string(thread.path().join("schedstat")).ok()?;
        text.split(' ').next()?.parse::<f64>().ok()
    };
    others.filter_map(ns).sum::<f64>() / 1e9
}

/// Re-executes each node's journal in turn, and prints the speed.
fn re_execute(journals: &Path) {
    let entries = std::fs::read_dir(journals).expect("journals");
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("a file").path()).collect();
    files.sort();
    for node in ["n0", "n1", "n2"] {
        let is_its = |path: &&PathBuf| {
            path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(node))
        };
        let mine: Vec<&PathBuf> = files.iter().filter(is_its).collect();
        let bytes: u64 = mine.iter().map(|path| path.metadata().expect("a file").len()).sum();
        let open = |path: &PathBuf| (String::new(), std::fs::File::open(path).map(BufReader::new));
        let start = Instant::now();
        let mut inputs = 0;
        for event in Run::new(mine.into_iter().map(open)) {
            assert!(matches!(event, Event::Step(_)), "{event:?}");
            inputs += 1;
        }
        let each = bytes / inputs;
        let rate = inputs as f64 / start.elapsed().as_secs_f64();
        println!("{node}: {inputs} inputs of {each} bytes re-executed, {rate:.0} a second");
    }
}

/// Starts three nodes, each in its own thread.
fn start(
    folder: &Path,
    port: u16,
    journal: Option<PathBuf>,
) -> (Vec<SocketAddr>, Vec<(Stopper, JoinHandle<String>)>) {
    let mut cluster = Settings::new(3, 2, 2);
    cluster.anti_entropy = std::env::var("TREES").is_err();
    let plan = Plan { nodes: 3, port, journal, cluster, ..Plan::default() };
    let nodes = plan.configs(folder).expect("a plan").into_iter().map(|config| {
        let server = Server::open(&config, true).expect("free ports from 17400 on");
        let stopper = server.stopper();
        let run = move || match server.run() {
            Ok(counters) => format!("{} {counters}", config.name()),
            Err(error) => format!("{} failed: {error}", config.name()),
        };
        (stopper, std::thread::spawn(run))
    });
    (plan.addresses().expect("a plan"), nodes.collect())
}

/// Sends the requests of many sessions from one socket.
struct Load {
    caller: Caller,
    nodes: Vec<SocketAddr>,
    /// Number of keys written.
    keys: u64,
    /// Number of sessions.
    sessions: u64,
    sent_at: HashMap<RequestId, Instant>,
}

impl Load {
    fn new(nodes: Vec<SocketAddr>) -> Load {
        let caller = Caller::towards(nodes[0]).expect("a socket");
        Load { caller, nodes, keys: 0, sessions: 0, sent_at: HashMap::new() }
    }

    /// Sends requests from `outstanding` concurrent sessions for the duration `time`. Prints a
    /// table row, and returns the operations per second.
    fn run(&mut self, is_put: bool, outstanding: u64, time: Duration) -> f64 {
        let mut latency = Histogram::<u64>::new_with_max(60_000_000, 3).expect("a histogram");
        let (mut failed, start) = (0, Instant::now());
        let mut end = start;
        for _ in 0..outstanding {
            self.sessions += 1;
            let client = ClientId(self.sessions);
            self.send(RequestId { client, sequence: 1 }, is_put);
        }
        while let Some((id, answer)) = self.answer() {
            let Some(sent_at) = self.sent_at.remove(&id) else { continue };
            end = Instant::now();
            latency.saturating_record(sent_at.elapsed().as_micros() as u64);
            failed += u64::from(!matches!(answer, Answer::Stored { .. } | Answer::Found { .. }));
            if start.elapsed() < time {
                self.send(RequestId { sequence: id.sequence + 1, ..id }, is_put);
            } else if self.sent_at.is_empty() {
                break;
            }
        }
        let lost = self.sent_at.drain().count();
        let rate = latency.len() as f64 / (end - start).as_secs_f64();
        println!(
            "{:>4} {:>11} {:>9.0} {:>8} {:>8} {:>8} {:>6} {:>6}",
            if is_put { "put" } else { "get" },
            outstanding,
            rate,
            latency.value_at_quantile(0.5),
            latency.value_at_quantile(0.99),
            latency.max(),
            failed,
            lost
        );
        rate
    }

    fn send(&mut self, id: RequestId, is_put: bool) {
        let (number, operation) = if is_put {
            self.keys += 1;
            let value = Some(Value(vec![7; VALUE_BYTES]));
            (self.keys, Operation::Put { context: None, value })
        } else {
            (id.sequence * 7919 % self.keys + 1, Operation::Get)
        };
        let key = Key::from(format!("key-{number:012}").as_str());
        let node = self.nodes[(number % self.nodes.len() as u64) as usize];
        let request = Frame::Request(Request { id, key, operation, quorum: None });
        self.sent_at.insert(id, Instant::now());
        self.caller.queue(node, &request).expect("within limits");
    }

    fn answer(&mut self) -> Option<(RequestId, Answer)> {
        match self.caller.receive(Instant::now() + LOST_AFTER).expect("a socket")?.1 {
            Frame::Reply { id, answer, .. } => Some((id, answer)),
            other => panic!("{other:?}"),
        }
    }
}
