//! Compares clients that send each request to an owner with clients that pick any node (paper
//! §6.4). Also measures how fast a layout change spreads. Run
//! `cargo bench --bench membership [-- routing|gossip] [-- ROUNDS]`.
//!
//! Runs real processes on this machine with N=3 and R=W=2. The two compared methods alternate
//! within a round, so that other load on the machine affects them equally.

use dynamo_harness::bench::{is_short, sized};
use dynamo_harness::{Cluster, wait_until};
use dynamo_node::client::{Client, Read};
use dynamo_protocol::ids::{Key, Value};
use dynamo_shell::gossip::Pace;
use hdrhistogram::Histogram;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The number of requests in a round, for each operation and each routing method.
const REQUESTS: usize = 5000;

/// How long the datagrams of an idle cluster are counted.
const IDLE: Duration = Duration::from_secs(10);

/// How long to wait after a change until gossip has slowed down to its idle rate.
const CALM: Duration = Duration::from_secs(3);

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let is_asked = |what: &str| {
        arguments.iter().any(|argument| argument == what)
            || !arguments.iter().any(|argument| argument == "routing" || argument == "gossip")
    };
    let rounds = arguments.iter().find_map(|argument| argument.parse().ok()).unwrap_or(sized(3, 1));
    if is_asked("routing") {
        routing(rounds);
    }
    if is_asked("gossip") {
        gossip(rounds);
    }
}

fn routing(rounds: usize) {
    let cluster = Cluster::start(5, 3, 2, 2);
    // These connections imitate a load balancer, which sends each request to any node
    // (server-driven coordination).
    let mut any: Vec<Client> = (0..5).map(|node| cluster.client(node)).collect();
    let mut aware = Client::connect(&cluster.addresses()).expect("a socket").partition_aware();
    println!(
        "{:>5} {:>4} {:>16} {:>8} {:>8} {:>8} {:>8}  (us)",
        "round", "", "routing", "mean", "p50", "p99", "p99.9"
    );
    for round in 0..=rounds {
        for is_put in [true, false] {
            // Histograms of latencies, in microseconds.
            let new = || Histogram::new_with_max(60_000_000, 3).expect("a histogram");
            let mut latencies = [new(), new()];
            for i in 0..sized(REQUESTS, 20) {
                // Alternate which routing method goes first, because the first request of a pair
                // may warm up caches for the second.
                for side in [i % 2, (i + 1) % 2] {
                    let client = match side {
                        0 => &mut any[rand::random_range(0..5)],
                        _ => &mut aware,
                    };
                    let took = request(client, is_put, round, i, side);
                    latencies[side].saturating_record(took.as_micros() as u64);
                }
            }
            // Do not print round 0, because it only warms up the cluster.
            if round > 0 {
                print(round, is_put, &latencies);
            }
        }
    }
    println!("layout fetched {} times", aware.refreshes());
}

/// Sends one request, and returns its latency. Every put writes a new key. A get reads a key that
/// was put in this round with the same routing method (`side`).
fn request(client: &mut Client, is_put: bool, round: usize, i: usize, side: usize) -> Duration {
    let key = Key::from(format!("key-{round:03}-{i:06}-{side}").as_str());
    let started = Instant::now();
    if is_put {
        client.put(&key, Value(vec![7; 100]), None).expect("the put is stored");
    } else {
        assert!(matches!(client.get(&key), Ok(Read::Found { .. })));
    }
    started.elapsed()
}

fn print(round: usize, is_put: bool, latencies: &[Histogram<u64>; 2]) {
    let operation = if is_put { "put" } else { "get" };
    let [any, aware] = latencies.each_ref().map(|latencies| {
        let [p50, p99, p999] = [0.5, 0.99, 0.999].map(|q| latencies.value_at_quantile(q) as f64);
        [latencies.mean(), p50, p99, p999]
    });
    let ratios = std::array::from_fn(|index| aware[index] / any[index]);
    let lines = [("server-driven", any, 0), ("partition-aware", aware, 0), ("ratio", ratios, 2)];
    for (name, [mean, p50, p99, p999], decimals) in lines {
        println!(
            "{round:>5} {operation:>4} {name:>16} {mean:>8.decimals$} {p50:>8.decimals$} \
             {p99:>8.decimals$} {p999:>8.decimals$}"
        );
    }
}

fn gossip(rounds: usize) {
    for round in 1..=rounds {
        let mut paces = [Pace::Fixed, Pace::Adaptive];
        paces.rotate_left(round % 2);
        for pace in paces.into_iter().take(sized(2, 1)) {
            let mut cluster = Cluster::start(3, 3, 2, 2);
            for node in 0..3 {
                cluster.kill(node);
                cluster.configs[node].gossip = pace;
                cluster.write_config(&cluster.configs[node]);
                cluster.restart(node);
            }
            // Start the nodes that will join. They copy their gossip settings from the first node's
            // configuration file.
            let joiners: Vec<usize> = (0..sized(3, 1)).map(|_| cluster.start_joiner()).collect();
            print!("{round} {pace:?}: {:.1} datagrams/s when idle", idle(&cluster, 3));
            for (joiner, version) in joiners.into_iter().zip(1..) {
                let address = cluster.address(joiner).to_string();
                cluster.obeyed(0, &["join", &format!("n{joiner}"), &address]);
                let all: Vec<usize> = (0..=joiner).collect();
                print!(", to {} nodes {:.2} s", all.len(), change(&cluster, &all, version));
            }
            if is_short() {
                return println!();
            }
            cluster.obeyed(0, &["leave", "n4"]);
            cluster.obeyed(0, &["leave", "n5"]);
            println!(", to 4 nodes {:.2} s", change(&cluster, &[0, 1, 2, 3], 4));
        }
    }
}

/// Commits the membership change that was staged earlier. Returns the seconds until all of `nodes`
/// have finished the change.
fn change(cluster: &Cluster, nodes: &[usize], version: u64) -> f64 {
    sleep(sized(CALM, Duration::ZERO));
    let started = Instant::now();
    cluster.obeyed(0, &["commit"]);
    wait_until("the change is over", || cluster.are_in_layout(nodes, version));
    started.elapsed().as_secs_f64()
}

/// Returns how many datagrams per second the nodes send while there are no client requests.
fn idle(cluster: &Cluster, nodes: usize) -> f64 {
    sleep(sized(CALM, Duration::ZERO));
    let sent = || -> u64 { (0..nodes).map(|node| cluster.status(node).counters["sent"]).sum() };
    // Reading the counters makes the nodes send datagrams too. Read them twice in a row to measure
    // that overhead, and subtract it below.
    let (first, second, started) = (sent(), sent(), Instant::now());
    sleep(sized(IDLE, Duration::from_millis(10)));
    let all = sent() - second;
    all.saturating_sub(second - first) as f64 / started.elapsed().as_secs_f64()
}
