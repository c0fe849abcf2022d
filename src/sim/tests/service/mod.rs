//! What clients notice of a lossy network and one faulty node. The clients are the library's own
//! `Client`, in simulated time. `RUNS` sets the number of seeds, and `SEED` the first.

mod network;
mod story;

use dynamo_client::{Client, Count, Key, Level, PutError, Read, Value};
use dynamo_protocol::message::Refusal;
use network::{Fault, Network, address};
use std::time::Duration;
use story::{Findings, Story};

const SECOND: Duration = Duration::from_secs(1);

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
    // With the last seed, the first pings to both healthy owners of a key are lost.
    for seed in seeds(24).chain([987]) {
        let findings = Story::run(seed);
        if findings != Findings::default() {
            wrong.push(format!("seed {seed}: {findings:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_slow_replica_gets_pings_in_place_of_repetitions() {
    let story = Story::new(0, 5);
    story.network().set_fault(2, Fault::Slow(Duration::from_millis(400)));
    let mut client = story.client(0);
    (0..500).for_each(|number| put(&mut client, number).unwrap());
    let repeated = story.network().count("messages-repeated");
    assert!(repeated < 25, "{repeated}");
}

#[test]
fn a_large_put_that_waits_for_its_replicas_is_uploaded_once() {
    const BYTES: usize = 1 << 20;
    let story = Story::new(0, 3);
    let mut client = Client::connect(&[address(0)]).unwrap().server_driven();
    (1..3).for_each(|node| story.network().set_fault(node, Fault::Dead));
    let result = client.put(&Key::from("k"), Value(vec![0; BYTES]), None);
    assert!(matches!(result, Err(PutError::MaybeApplied(_))), "{result:?}");
    let sent = story.network().sockets.last().unwrap().sent_bytes;
    assert!(sent < BYTES * 3 / 2, "{sent}");
}

#[test]
fn a_node_that_is_cut_off_refuses_only_what_it_cannot_finish() {
    let story = Story::new(0, 5);
    story.network().set_fault(0, Fault::Deaf { hears_clients: true });
    story.network().wait(2 * SECOND);
    let mut client = Client::connect(&[address(0)]).unwrap().server_driven();
    for number in 0..20 {
        let (key, began) = (Key::from(number.to_string().as_str()), story.network().now);
        client.set_write_level(Level::default());
        assert!(matches!(put(&mut client, number), Err(PutError::Refused(Refusal::Busy))));
        client.set_read_level(Count::Quorum);
        assert_eq!(client.get(&key).unwrap(), Read::QuorumUnavailable { got: 1, need: 2 });
        assert!(story.network().now < began + SECOND / 10);
        client.set_write_level(Count::Number(1));
        put(&mut client, number).unwrap();
        client.set_read_level(Count::Number(1));
        assert!(matches!(client.get(&key), Ok(Read::Found { .. })));
    }
}

#[test]
fn a_client_that_reaches_only_one_node_lets_it_forward() {
    let story = Story::new(0, 9);
    story.network().entrance = Some(0);
    let mut client = Client::connect(&[address(0)]).unwrap();
    let mut slowest = |numbers: std::ops::Range<usize>| {
        let took = |number| {
            let began = story.network().now;
            put(&mut client, number).unwrap();
            story.network().now - began
        };
        numbers.map(took).max().unwrap()
    };
    assert!(slowest(0..100) < SECOND * 3 / 10);
    assert!(slowest(100..200) < SECOND / 50);
}

/// The node owns some keys of each batch, and forwards the others.
#[test]
fn all_lost_puts_of_a_batch_are_repeated_to_the_only_node_within_reach() {
    let story = Story::new(0, 5);
    story.network().entrance = Some(0);
    story.network().loss_per_mille = 20;
    let mut client = story.client(0);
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
        let story = Story::new(0, nodes);
        let network = &mut *story.network();
        network.wait(SECOND);
        network.sockets.iter_mut().for_each(|socket| socket.sent_datagrams = 0);
        network.wait(4 * SECOND);
        let most = network.sockets.iter().map(|socket| socket.sent_datagrams).max().unwrap();
        assert!(most <= 4 * 130, "{nodes} nodes: {most}");
        network.set_fault(0, Fault::Dead);
        network.wait(Duration::from_millis(notices_ms));
        assert_eq!(network.suspicions, (1..nodes).map(|node| (node, 0)).collect());
    }
}
