//! Compares this store with Redis and etcd. Each runs three servers on this machine, and each
//! client has one request at a time. Run
//! `cargo bench --bench stores [-- SECONDS [ROUNDS] [STORE...]]`. The stores take turns, and each
//! figure is the median of the rounds. A store that is not installed is skipped. `sealed` is this
//! store with encryption. `raw` is a baseline with only sockets and a log.
//!
//! This store (N=3, R=W=2) and etcd answer a put when it is on two servers' disks. Redis answers
//! when the put is on one server's disk and has reached a second server (`appendfsync always`,
//! `SET` and `WAIT 1`). Values have 100 bytes. Gets return the latest value, except that Redis asks
//! only one server. The reported CPU time is that of the servers, without the clients.

mod dynamo;
mod etcd;
mod lines;
mod raw;
mod redis;
mod servers;

use dynamo_harness::bench::sized;
use hdrhistogram::Histogram;
use servers::Servers;
use std::collections::BTreeMap;
use std::time::Duration;

const VALUE: [u8; 100] = [b'v'; 100];

/// The results of one measurement of one store.
pub(crate) struct Measured {
    rate: f64,
    latency_us: Histogram<u64>,
}

/// The parameters of one measurement, in which `clients` clients send requests for the time
/// `length`. Puts write new keys, numbered from `first`. Gets read keys with lower numbers.
pub(crate) struct Turn {
    is_put: bool,
    clients: usize,
    length: Duration,
    first: u64,
}

/// A store under test: its name, a function that starts its servers, and a function that runs one
/// measurement.
type Store = (&'static str, fn() -> Option<Servers>, fn(&Servers, &Turn) -> Measured);

const STORES: [Store; 5] = [
    ("dynamo", || dynamo::start(false), dynamo::run),
    ("sealed", || dynamo::start(true), dynamo::run),
    ("redis", redis::start, redis::run),
    ("etcd", etcd::start, etcd::run),
    ("raw", raw::start, raw::run),
];

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let [first, number, log] = &arguments[..]
        && first == raw::SERVE
    {
        return raw::serve(number.parse().expect("a number"), log).expect("a socket and a disk");
    }
    let mut numbers = arguments.iter().filter_map(|argument| argument.parse().ok());
    let length = Duration::from_millis(sized(1_000 * numbers.next().unwrap_or(5), 50));
    let named = |name: &str| arguments.iter().any(|argument| argument == name);
    let is_asked = |(name, ..): &Store| named(name) || !STORES.iter().any(|(name, ..)| named(name));
    let mut rows = Rows::new();
    for _ in 0..numbers.next().unwrap_or(1) {
        STORES.into_iter().filter(is_asked).for_each(|store| measure(store, length, &mut rows));
    }
    println!("store         clients  a second   p50 us   p99 us  us of servers  rounds");
    for ((operation, clients, name), rounds) in rows {
        let [rate, p50, p99, spent] = std::array::from_fn(|column| {
            let mut all: Vec<f64> = rounds.iter().map(|round| round[column]).collect();
            all.sort_by(f64::total_cmp);
            all[all.len() / 2]
        });
        let rates: Vec<u64> = rounds.iter().map(|round| round[0] as u64).collect();
        println!(
            "{name:<8} {operation:<4} {clients:>7} {rate:>9.0} {p50:>8} {p99:>8} {spent:>14.1}  {rates:?}"
        );
    }
}

/// Maps (operation, number of clients, store) to the measured figures of each round.
type Rows = BTreeMap<(&'static str, usize, &'static str), Vec<[f64; 4]>>;

/// Starts new servers for a store, runs one round of measurements, and adds the results to `rows`.
fn measure((name, start, run): Store, length: Duration, rows: &mut Rows) {
    let Some(servers) = start() else { return println!("{name:<8} is not installed") };
    let mut first = 0;
    for (operation, clients) in [("put", 50), ("get", 50), ("put", 200), ("get", 200)] {
        let is_put = operation == "put";
        if name == "raw" && !is_put {
            continue;
        }
        let before = servers.processor_seconds();
        let Measured { rate, latency_us } = run(&servers, &Turn { is_put, clients, length, first });
        let spent = (servers.processor_seconds() - before) * 1e6 / latency_us.len().max(1) as f64;
        let [p50, p99] = [0.5, 0.99].map(|share| latency_us.value_at_quantile(share) as f64);
        rows.entry((operation, clients, name)).or_default().push([rate, p50, p99, spent]);
        first += if is_put { latency_us.len() } else { 0 };
    }
}
