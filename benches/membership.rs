//! Measures how fast a layout change spreads, with fixed and with adaptive gossip. Run
//! `cargo bench --bench membership [-- ROUNDS]`.
//!
//! It runs real processes on this machine with N=3 and R=W=2. The two kinds of gossip alternate
//! within a round, so that other load on the machine affects them equally.

use dynamo_harness::bench::{is_short, sized};
use dynamo_harness::{Cluster, wait_until};
use dynamo_server::gossip::Pace;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// How long the datagrams of an idle cluster are counted.
const IDLE: Duration = Duration::from_secs(10);

/// How long to wait after a change until gossip has slowed down to its idle rate.
const CALM: Duration = Duration::from_secs(3);

fn main() {
    let rounds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(sized(3, 1));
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
