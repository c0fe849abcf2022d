//! This store, Redis and etcd side by side: three servers each on this machine, and clients with
//! one request at a time. Run `cargo bench --bench stores [-- SECONDS [ROUNDS] [STORE...]]`. The
//! stores take turns, each figure is the median of the rounds, and a store that is not installed is
//! left out. `sealed` is this store with secrets, `raw` is sockets and a log without a store.
//!
//! Every put is on the disks of two servers before its answer (this store, N=3, R=W=2; etcd), or on
//! the disk of one and at a second one (Redis: `appendfsync always`, `SET` and `WAIT 1`). Values
//! have 100 bytes. Gets return the latest value, except that Redis asks one server. CPU time is
//! that of the servers only.

#[path = "../shared/mod.rs"]
mod shared;

mod dynamo;
mod etcd;
mod lines;
mod raw;
mod redis;
mod servers;

use hdrhistogram::Histogram;
use servers::Servers;
use shared::sized;
use std::collections::BTreeMap;
use std::time::Duration;

const VALUE: [u8; 100] = [b'v'; 100];

/// The results of one measurement of one store.
pub(crate) struct Measured {
    rate: f64,
    latency_us: Histogram<u64>,
}

/// One measurement: keeps a number of clients busy with puts or gets of the keys from `first` on.
pub(crate) struct Turn {
    is_put: bool,
    clients: usize,
    length: Duration,
    first: u64,
}

/// A store that can be measured: how its servers start, and how its clients work for a turn.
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

/// The figures of each round, by operation, clients and store.
type Rows = BTreeMap<(&'static str, usize, &'static str), Vec<[f64; 4]>>;

/// One round of a store, on new servers.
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
