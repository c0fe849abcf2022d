//! Compares this store with Redis and etcd. Each runs three servers on this machine, and
//! `dynamo bench` generates the load for all of them. Run
//! `cargo bench --bench stores [-- SECONDS [ROUNDS] [STORE...]]`. The stores take turns, and each
//! figure is the median of the rounds. A store that is not installed is skipped. `sealed` is this
//! store with encryption, and `journal` is this store while it records journals.
//!
//! This store (N=3, R=W=2) and etcd answer a put when it is on two servers' disks. Redis answers
//! when the put is on one server's disk and has reached a second server (`appendfsync always`,
//! `SET` and `WAIT 1`). Values have 100 bytes. Gets return the latest value, except that Redis asks
//! only one server. The reported CPU time is that of the servers, without the clients.

mod dynamo;
mod etcd;
mod redis;
mod servers;

use dynamo_harness::bench::sized;
use servers::Servers;
use std::collections::BTreeMap;

const STORES: [&str; 5] = ["dynamo", "sealed", "journal", "redis", "etcd"];

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let mut numbers = arguments.iter().filter_map(|argument| argument.parse::<u32>().ok());
    let seconds = sized(f64::from(numbers.next().unwrap_or(5)), 0.05);
    let is_named = |name: &&str| arguments.iter().any(|argument| argument == name);
    let is_asked = |name: &&str| is_named(name) || !STORES.iter().any(is_named);
    let mut rows = Rows::new();
    for _ in 0..numbers.next().unwrap_or(1) {
        STORES.into_iter().filter(is_asked).for_each(|store| measure(store, seconds, &mut rows));
    }
    println!("store           clients  a second   p50 ms   p99 ms  us of servers  rounds");
    for ((operation, clients, name), rounds) in rows {
        let [rate, p50, p99, spent] = std::array::from_fn(|column| {
            let mut all: Vec<f64> = rounds.iter().map(|round| round[column]).collect();
            all.sort_by(f64::total_cmp);
            all[all.len() / 2]
        });
        let rates: Vec<u64> = rounds.iter().map(|round| round[0] as u64).collect();
        println!(
            "{name:<8} {operation:<6} {clients:>7} {rate:>9.0} {p50:>8.1} {p99:>8.1} {spent:>14.1}  {rates:?}"
        );
    }
}

/// Maps (operation, number of clients, store) to the measured figures of each round.
type Rows = BTreeMap<(&'static str, usize, &'static str), Vec<[f64; 4]>>;

/// Starts new servers for a store, runs one round of measurements, and adds the results to `rows`.
fn measure(name: &'static str, seconds: f64, rows: &mut Rows) {
    let servers: Option<Servers> = match name {
        "redis" => redis::start(),
        "etcd" => etcd::start(),
        _ => dynamo::start(name == "sealed", name == "journal"),
    };
    let Some(servers) = servers else { return println!("{name:<8} is not installed") };
    // This first run writes the keys that the gets read.
    let keys = format!("--keys {} --distribution uniform", sized(10_000, 100));
    servers.load(&format!("{keys} --workload c --seconds 0.01"));
    for clients in [50, 200] {
        for (operation, workload) in [("insert", "insert"), ("read", "c")] {
            let before = servers.processor_seconds();
            let load = format!("--workload {workload} --clients {clients} --seconds {seconds}");
            let result = servers.load(&format!("{keys} --no-fill {load}"));
            let of = |figure: &str| result["operations"][operation][figure].as_f64().expect(figure);
            let spent = (servers.processor_seconds() - before) * 1e6 / of("succeeded");
            let figures =
                [result["rate"].as_f64().expect("a rate"), of("p50-ms"), of("p99-ms"), spent];
            rows.entry((operation, clients, name)).or_default().push(figures);
        }
    }
}
