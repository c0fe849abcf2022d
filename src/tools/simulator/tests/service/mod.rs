//! Tests which errors and delays clients see when the network loses datagrams and one node is
//! faulty. The clients are the library's real `Client`, running in simulated time.
//!
//! The environment variable `RUNS` sets the number of seeds, and `SEED` sets the first seed.

mod forwards;
mod routing;
mod story;

use dynamo_client::{Client, Count, Key, Level, PutError, Read, Value};
use dynamo_protocol::message::Refusal;
use dynamo_simulator::{LibraryCluster, NodeFault};
use std::time::Duration;
use story::{Findings, Story};

const SECOND: Duration = Duration::from_secs(1);

/// Starts a cluster with N=3 and R=W=2, and waits until its nodes have met. A datagram takes 0.2 to
/// 1.5 ms, so a later one can overtake it.
fn started(seed: u64, nodes: u32) -> LibraryCluster {
    started_with(seed, nodes, "")
}

/// Like [`started`], but appends the TOML text `keys` to the table `[cluster]`. Each setting must
/// start with a comma, as in `", partitions = 16"`.
fn started_with(seed: u64, nodes: u32, keys: &str) -> LibraryCluster {
    let setup = format!(
        "nodes = {nodes}
        cluster = {{ n = 3, r = 2, w = 2{keys} }}
        network.latency.uniform = {{ low = 0.2, high = 1.5 }}
        network.client.uniform = {{ low = 0.2, high = 1.5 }}"
    );
    let cluster = LibraryCluster::new(toml::from_str(&setup).unwrap(), seed).unwrap();
    cluster.wait(SECOND);
    cluster
}

/// Returns a client that knows the addresses of all nodes. `node` is first in its list, so the
/// client prefers that node.
fn client(cluster: &LibraryCluster, node: u32) -> Client {
    let given =
        (0..cluster.nodes()).map(|next| LibraryCluster::address((node + next) % cluster.nodes()));
    Client::connect(&Vec::from_iter(given)).unwrap()
}

fn client_of_first_node() -> Client {
    Client::connect(&[LibraryCluster::address(0)]).unwrap()
}

/// Drops all datagrams from clients to nodes other than n0, so that clients can reach only n0.
fn hide_other_nodes(cluster: &LibraryCluster) {
    (1..cluster.nodes()).for_each(|node| cluster.lose_from_clients(node, u64::MAX));
}

fn put(client: &mut Client, number: usize) -> Result<(), PutError> {
    client.put(&Key::from(number.to_string().as_str()), Value::from("v"), None).map(drop)
}

fn seeds(quick: u64) -> std::ops::Range<u64> {
    let number = |name| std::env::var(name).map(|text| text.parse::<u64>().unwrap());
    let first = number("SEED").unwrap_or(0);
    let runs = number("RUNS").unwrap_or(crate::sample(quick, 1_000));
    assert!(runs > 0, "RUNS must be at least 1");
    first..first + runs
}

#[test]
fn one_faulty_node_and_a_lossy_network_are_invisible() {
    let mut wrong = Vec::new();
    // The seeds 201 and 216 are always added, because each has shown a bug in how the client
    // repeats a lost get.
    for seed in seeds(24).chain([201, 216]) {
        let findings = Story::run(seed);
        if findings != Findings::default() {
            wrong.push(format!("seed {seed}: {findings:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// After slow puts, the client waits longer before it repeats a ping. Even then, one lost ping must
/// not make the client leave its preferred node, because another node could forward the put to an
/// owner that is down.
#[test]
fn a_put_goes_to_the_preferred_node_although_the_first_ping_is_lost() {
    let cluster = started(0, 3);
    let mut client = client(&cluster, 0).server_driven();
    client.set_write_level(Count::All);
    put(&mut client, 0).unwrap();
    hide_other_nodes(&cluster);
    for number in 1..=3 {
        cluster.set_fault(2, NodeFault::Stalls(SECOND * 3 / 10));
        put(&mut client, number).unwrap();
    }
    // After this pause, the client has forgotten the stalls.
    cluster.wait(60 * SECOND);
    client.ping().unwrap();
    // Wait until the node has been silent for so long that the client pings it before a put.
    cluster.wait(SECOND / 10);
    (1..3).for_each(|node| cluster.lose_from_clients(node, 0));
    cluster.lose_from_clients(0, 1);
    put(&mut client, 4).unwrap();
    assert_eq!(client.node(), LibraryCluster::address(0));
}

/// A node's *alias* is an id that changes when its disk is replaced, and each put must name it.
/// This client gets answers all the time, so it sends no ping before the last put. It can learn the
/// new alias only from the answer to a get.
#[test]
fn the_answer_to_a_get_tells_the_alias_of_a_new_disk() {
    let cluster = started(0, 3);
    let mut client = client_of_first_node().server_driven();
    put(&mut client, 0).unwrap();
    cluster.replace_disk(0);
    let end = cluster.now() + SECOND;
    while cluster.now() < end {
        // Ignore errors: the node refuses the first gets while it is still checking its new disk.
        _ = client.get(&Key::from("0"));
    }
    put(&mut client, 1).unwrap();
}

#[test]
fn a_slow_replica_gets_pings_in_place_of_repetitions() {
    let cluster = started(0, 5);
    cluster.set_fault(2, NodeFault::Stalls(Duration::from_millis(400)));
    let mut client = client(&cluster, 0);
    (0..500).for_each(|number| put(&mut client, number).unwrap());
    let repeated = cluster.count("messages-repeated");
    assert!(repeated < 25, "{repeated}");
}

#[test]
fn a_large_put_that_waits_for_its_replicas_is_uploaded_once() {
    const BYTES: usize = 1 << 20;
    let cluster = started(0, 3);
    let mut client = client_of_first_node().server_driven();
    (1..3).for_each(|node| cluster.set_fault(node, NodeFault::Dead));
    let result = client.put(&Key::from("k"), Value(vec![0; BYTES]), None);
    assert!(matches!(result, Err(PutError::MaybeApplied(_))), "{result:?}");
    let mut senders = cluster.take_sent();
    senders.retain(|address, _| (0..3).all(|node| *address != LibraryCluster::address(node)));
    let sent: usize = senders.values().map(|sent| sent.bytes).sum();
    assert!((BYTES..BYTES * 3 / 2).contains(&sent), "{sent}");
}

#[test]
fn a_node_that_is_cut_off_refuses_only_what_it_cannot_finish() {
    let cluster = started(0, 5);
    cluster.set_fault(0, NodeFault::Deaf { hears_clients: true });
    cluster.wait(2 * SECOND);
    let mut client = client_of_first_node().server_driven();
    for number in 0..20 {
        let (key, began) = (Key::from(number.to_string().as_str()), cluster.now());
        client.set_write_level(Level::default());
        assert!(matches!(put(&mut client, number), Err(PutError::Refused(Refusal::Busy))));
        client.set_read_level(Count::Quorum);
        assert_eq!(client.get(&key).unwrap(), Read::QuorumUnavailable { got: 1, need: 2 });
        assert!(cluster.now() < began + SECOND / 10);
        client.set_write_level(Count::Number(1));
        put(&mut client, number).unwrap();
        client.set_read_level(Count::Number(1));
        assert!(matches!(client.get(&key), Ok(Read::Found { .. })));
    }
}

#[test]
fn a_client_that_reaches_only_one_node_lets_it_forward() {
    let cluster = started(0, 9);
    hide_other_nodes(&cluster);
    let mut client = client_of_first_node();
    let mut slowest = |numbers: std::ops::Range<usize>| {
        let took = |number| {
            let began = cluster.now();
            put(&mut client, number).unwrap();
            cluster.now() - began
        };
        numbers.map(took).max().unwrap()
    };
    assert!(slowest(0..100) < SECOND * 3 / 10);
    assert!(slowest(100..200) < SECOND / 50);
}

/// The client can reach only n0. That node coordinates some puts of each batch itself, and forwards
/// the others to their owners.
#[test]
fn all_lost_puts_of_a_batch_are_repeated_to_the_only_node_within_reach() {
    let cluster = started(0, 5);
    hide_other_nodes(&cluster);
    cluster.set_loss(0.02);
    let mut client = client(&cluster, 0);
    for batch in 0..100 {
        let puts = [0, 1, 2, 3].map(|number| dynamo_client::Put {
            key: format!("{batch}-{number}").as_str().into(),
            value: Some("new".into()),
            context: None,
            after: Vec::new(),
        });
        for (_, result) in client.put_all(&puts.each_ref()) {
            assert!(result.is_ok(), "batch {batch}: {result:?}");
        }
    }
}

#[test]
fn an_idle_node_sends_at_most_130_datagrams_a_second_and_notices_a_death() {
    for (nodes, notices_ms) in
        [(24, 1_510), (30, 1_510), (31, 2_510), crate::sample((60, 3_510), (200, 8_000))]
    {
        let cluster = started(0, nodes);
        cluster.wait(SECOND);
        cluster.take_sent();
        cluster.wait(4 * SECOND);
        let most = cluster.take_sent().values().map(|sent| sent.count).max().unwrap();
        assert!(most <= 4 * 130, "{nodes} nodes: {most}");
        cluster.set_fault(0, NodeFault::Dead);
        cluster.wait(Duration::from_millis(notices_ms));
        assert_eq!(cluster.suspicions(), (1..nodes).map(|node| (node, 0)).collect());
    }
}
