//! Tests that the ideal store allows every result that real nodes produce. It runs random
//! applications with the real client library, on simulated nodes with faults.

use super::drawn::{Drawn, Seen};
use dynamo_client::Client;
use dynamo_fixtures::sample::is_thorough;
use dynamo_simulator::{LibraryCluster, NodeFault};
use std::collections::BTreeSet;
use std::time::Duration;

const RUNS: u64 = 12;

/// Runs the application `drawn` once on three simulated nodes, and returns each client's result.
/// `quorums` sets R and W. The clients send their requests in a random order. One node gets a fault
/// at a random request, and the network loses up to 30% of the datagrams.
fn simulated_result(drawn: &Drawn, quorums: &str, seed: u64) -> Vec<Seen> {
    let setup = format!(
        "nodes = 3
        cluster = {{ n = 3, {quorums}, quorum = 'strict', partitions = 16 }}
        network.latency.uniform = {{ low = 1, high = 30 }}"
    );
    let cluster = LibraryCluster::new(toml::from_str(&setup).unwrap(), seed).unwrap();
    cluster.wait(Duration::from_secs(1));
    let connect = |_| {
        let node = LibraryCluster::address(cluster.draw(3) as u32);
        let timeout = Duration::from_millis(40 + cluster.draw(400) as u64);
        Client::connect(&[node]).unwrap().server_driven().with_timeout(timeout)
    };
    let mut clients = Vec::from_iter(drawn.lengths.iter().map(connect));
    let mut stores = Vec::from_iter(clients.iter_mut().map(Client::store));
    let mut seen = vec![Seen::new(); stores.len()];
    cluster.set_loss([0.0, 0.1, 0.3][cluster.draw(3)]);
    let (victim, faulty_turn) = (cluster.draw(3) as u32, cluster.draw(4));
    for turn in 0.. {
        let running =
            (0..seen.len()).filter(|client| drawn.next(*client, &seen[*client]).is_some());
        let mut running = Vec::from_iter(running);
        let Some(&first) = running.first() else { break };
        running.retain(|client| *client == first || *client < drawn.racing);
        if turn == faulty_turn {
            match cluster.draw(4) {
                0 => cluster.set_fault(victim, NodeFault::Dead),
                1 => cluster.set_fault(victim, NodeFault::Stalls(Duration::from_millis(300))),
                2 => cluster.set_fault(victim, NodeFault::Deaf { hears_clients: true }),
                _ => cluster.replace_disk(victim),
            }
        }
        let client = running[cluster.draw(running.len())];
        let call = drawn.next(client, &seen[client]).expect("the client runs");
        seen[client].push(call.send(&mut stores[client]));
    }
    seen
}

/// Simulates the application of `seed` several times. Returns the distinct results of these runs,
/// and the results among them that the ideal store cannot produce.
fn compare(seed: u64, quorums: &str) -> (BTreeSet<Vec<Seen>>, Vec<Vec<Seen>>) {
    let drawn = Drawn { has_two_keys: true, ..Drawn::new(seed) };
    let runs = (0..RUNS).map(|run| simulated_result(&drawn, quorums, seed * RUNS + run));
    let results = BTreeSet::from_iter(runs);
    let mut application = drawn.application();
    for result in &results {
        application = application.sometimes("a result", move |all| all == result);
    }
    let met = application.met_on_ideal_store().unwrap();
    let lacking = results.iter().enumerate().filter(|(index, _)| !met.contains(index));
    let lacking = lacking.map(|(_, result)| result.clone()).collect();
    drop(application);
    (results, lacking)
}

#[test]
fn each_result_of_simulated_nodes_is_one_of_the_ideal_store() {
    let (seeds, mut all, mut with_failure) = (if is_thorough() { 200 } else { 20 }, 0, 0);
    for seed in 0..seeds {
        let (results, lacking) = compare(seed, "r = 2, w = 2");
        assert!(lacking.is_empty(), "seed {seed}: {lacking:?}");
        all += results.len() as u64;
        let has_failure = |result: &&Vec<Seen>| result.iter().flatten().any(Result::is_err);
        with_failure += results.iter().filter(has_failure).count() as u64;
    }
    println!("{all} results, {with_failure} with a failure");
    assert!(all > 3 * seeds && with_failure > seeds);
}

#[test]
fn the_comparison_notices_the_stale_reads_of_small_quorums() {
    assert!((0..50).any(|seed| !compare(seed, "r = 1, w = 1").1.is_empty()));
}
