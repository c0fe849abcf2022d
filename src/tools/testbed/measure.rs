//! Measures how stale the reads of real nodes are. The results can be compared with the predictions
//! of the PBS model (probabilistically bounded staleness). The nodes run on this machine with
//! injected latency.
//!
//! A client puts a new key through a random owner. It waits t ms after the acknowledgement, picks a
//! random owner again, and gets the key there. There are N nodes, so each of them owns every key.

use crate::processes::Processes;
use anyhow::{Context, Result, ensure};
use clap::Args;
use dynamo_latency::Latency;
use dynamo_protocol::ids::{Key, Value};
use dynamo_protocol::settings::{self, DurabilityMode, ReadRepair, Settings};
use dynamo_simulator::pbs::{Histogram, Quorum};
use dynamo_udp::carrier::be_punctual;
use dynamo_udp::client::{Client, Read};
use dynamo_udp::config::{MAX_TIMEOUT_MS, NodeConfig};
use dynamo_udp::faults::FaultConfig;
use dynamo_udp::local::{MAX_LOCAL_NODES, Plan};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// The longest time between a put and its get, in milliseconds.
pub(crate) const MAX_AFTER_MS: f64 = 10_000.0;

#[derive(Args, Clone, Debug)]
pub struct Options {
    /// Replicas of a key, which is also the number of nodes
    #[arg(long, default_value_t = 3)]
    pub n: u8,
    /// Answers that a get waits for
    #[arg(long, default_value_t = 1)]
    pub r: u8,
    /// Acknowledgements that a put waits for
    #[arg(long, default_value_t = 1)]
    pub w: u8,
    /// Delays from a put's acknowledgement to the following get, in milliseconds
    #[arg(long, value_name = "MS", num_args = 1.., allow_negative_numbers = true,
        default_values_t = [0.0, 1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0])]
    pub t: Vec<f64>,
    /// Number of puts. Each is followed by one get
    #[arg(long, default_value_t = 20_000, value_parser = clap::value_parser!(u64).range(1..))]
    pub puts: u64,
    /// Number of concurrent clients
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u64).range(1..=256))]
    pub clients: u64,
}

impl Options {
    pub fn check(&self) -> Result<()> {
        Quorum::new(self.n.into(), self.r.into(), self.w.into())?;
        let most = MAX_LOCAL_NODES;
        ensure!(u16::from(self.n) <= most, "{} nodes on one machine; use 1 to {most}", self.n);
        ensure!(!self.t.is_empty(), "no t is given; use one or more");
        for t in &self.t {
            ensure!((0.0..=MAX_AFTER_MS).contains(t), "t is {t}; use 0 to {MAX_AFTER_MS} ms");
        }
        Ok(())
    }
}

#[derive(Clone, Debug, Default)]
pub struct Measurement {
    /// One result for each delay in `Options::t`, in the same order.
    pub probes: Vec<Probe>,
    /// Latency of puts as clients see it, in milliseconds.
    pub put: Histogram,
    /// Latency of gets as clients see it, in milliseconds.
    pub get: Histogram,
    /// Round-trip time of pings, in milliseconds. It shows how much latency the machine itself
    /// adds.
    pub ping: Histogram,
    /// Number of puts, gets and pings that failed.
    pub failed: u64,
    pub interrupted: bool,
}

/// The results for one delay t: the totals of all gets that were sent t ms after their put was
/// acknowledged.
#[derive(Clone, Copy, Debug, Default)]
pub struct Probe {
    /// Number of answered gets.
    pub gets: u64,
    /// Number of gets that returned the value of the preceding put.
    pub fresh: u64,
    /// The sum of the actual delays between puts and their gets, in milliseconds. A delay starts
    /// when the put's coordinator acknowledges it, and ends when the get reaches its coordinator.
    /// It is estimated as the client's waiting time plus a ping's round trip.
    pub after_ms: f64,
}

/// Starts nodes from the program `binary`, and measures how stale their reads are. Messages between
/// the nodes are delayed by `latency`. `goes_on` is called with the number of puts started so far.
/// If it returns false, the measurement stops and returns its partial results.
pub fn run(
    binary: &Path,
    latency: Latency,
    options: &Options,
    goes_on: &(dyn Fn(u64) -> bool + Sync),
) -> Result<Measurement> {
    options.check()?;
    let folder = tempfile::tempdir().context("cannot make a folder for the data")?;
    let nodes = start(binary, latency, options, folder.path())?;
    let clients = (0..options.clients).map(|_| connect(&nodes.addresses()));
    let clients = clients.collect::<Result<Vec<_>>>()?;
    let begun = AtomicU64::new(0);
    let probes = vec![Probe::default(); options.t.len()];
    let report = Mutex::new(Measurement { probes, ..Measurement::default() });
    let work = |mut clients: Vec<Client>| {
        be_punctual();
        loop {
            let put = begun.fetch_add(1, Ordering::Relaxed);
            if put >= options.puts {
                return;
            }
            if !goes_on(put) {
                report.lock().expect("no client panics with it").interrupted = true;
                return;
            }
            let time = (put % options.t.len() as u64) as usize;
            let sample = sample(&mut clients, put, options.t[time]);
            report.lock().expect("no client panics with it").add(time, sample);
        }
    };
    thread::scope(|scope| {
        for clients in clients {
            scope.spawn(|| work(clients));
        }
    });
    Ok(report.into_inner().expect("no client panics with it"))
}

/// Starts N nodes. Read repair and anti-entropy are off, because they would hide stale copies.
/// Writes do not wait for the disk.
fn start(binary: &Path, latency: Latency, options: &Options, folder: &Path) -> Result<Processes> {
    let Options { n, r, w, .. } = *options;
    let cluster = Settings {
        quorum: settings::Quorum::Strict,
        read_repair: ReadRepair::Off,
        anti_entropy: false,
        durability: DurabilityMode::Buffered,
        ..Settings::new(n, r, w)
    };
    let plan = Plan { nodes: n.into(), cluster, ..Plan::default() };
    let faults =
        FaultConfig { latency: Some(latency), seed: rand::random(), ..FaultConfig::default() };
    let adjust = move |config: &mut NodeConfig| {
        config.faults = Some(faults.clone());
        // Flush as rarely as possible, because a disk sync would delay all of the node's messages.
        config.flush_ms = MAX_TIMEOUT_MS;
    };
    Processes::start(binary, folder, &plan, Box::new(adjust), &AtomicBool::new(false))
}

/// Creates one `Client` for each node.
fn connect(nodes: &[SocketAddr]) -> Result<Vec<Client>> {
    let connect = |node: &SocketAddr| -> Result<Client> {
        let mut client = Client::connect(&[*node])?.server_driven();
        // Ping now. Otherwise the client library would ping each node before its first request, and
        // the measured latency would include that.
        client.ping()?;
        Ok(client)
    };
    nodes.iter().map(connect).collect()
}

/// The timings of one put, the get that follows it, and a ping that serves as a baseline.
struct Sample {
    put: Duration,
    /// The time that the client actually waited between the put and the get.
    waited: Duration,
    get: Duration,
    ping: Duration,
    is_fresh: bool,
}

/// Puts a new key, waits `after_ms`, gets the key, and pings the node. Returns the timings, or
/// `None` if a request fails.
fn sample(clients: &mut [Client], put: u64, after_ms: f64) -> Option<Sample> {
    let name = put.to_string();
    let (key, value) = (Key::from(name.as_str()), Value::from(name.as_str()));
    let asked = Instant::now();
    owner(clients).put(&key, value.clone(), None).ok()?;
    let acknowledged = Instant::now();
    let due = acknowledged + Duration::from_secs_f64(after_ms / 1000.0);
    thread::sleep(due.saturating_duration_since(Instant::now()));
    let owner = owner(clients);
    let sent = Instant::now();
    let read = owner.get(&key).ok()?;
    let answered = Instant::now();
    let is_fresh = match read {
        Read::Found { siblings, .. } => siblings.iter().any(|s| s.value.as_ref() == Some(&value)),
        Read::NotFound { .. } => false,
        Read::QuorumUnavailable { .. } | Read::TimedOut => return None,
    };
    owner.ping().ok()??;
    let ping = answered.elapsed();
    let (put, waited, get) = (acknowledged - asked, sent - acknowledged, answered - sent);
    Some(Sample { put, waited, get, ping, is_fresh })
}

/// Returns the client of a random node. Every node owns every key.
fn owner(clients: &mut [Client]) -> &mut Client {
    let node = rand::random_range(0..clients.len());
    &mut clients[node]
}

impl Measurement {
    fn add(&mut self, time: usize, sample: Option<Sample>) {
        let Some(Sample { put, waited, get, ping, is_fresh }) = sample else {
            self.failed += 1;
            return;
        };
        let ms = |duration: Duration| duration.as_secs_f64() * 1000.0;
        self.put.record(ms(put));
        self.get.record(ms(get));
        self.ping.record(ms(ping));
        let probe = &mut self.probes[time];
        probe.gets += 1;
        probe.fresh += u64::from(is_fresh);
        probe.after_ms += ms(waited + ping);
    }
}
