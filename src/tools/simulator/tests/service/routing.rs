//! Tests to which nodes a client sends its requests when the nodes differ. For example, the client
//! was given only some of the nodes, one node is cut off, or one has a wrong clock.

use super::{SECOND, client, client_of_first_node, put, seeds, started};
use dynamo_client::{Client, Count, Key, Read, Value};
use dynamo_simulator::{LibraryCluster, NodeFault};

fn key(number: usize) -> Key {
    Key::from(number.to_string().as_str())
}

/// The client is given three of five nodes. With N=3, each key has at least one owner among them.
#[test]
fn a_client_asks_the_owners_that_it_was_given() {
    let _cluster = started(0, 5);
    let given = [0, 2, 3].map(LibraryCluster::address);
    let mut client = Client::connect(&given).unwrap();
    for number in 0..100 {
        client.get(&key(number)).unwrap();
        assert!(given.contains(&client.node()), "key {number}");
    }
}

#[test]
fn a_client_that_only_reads_avoids_a_node_that_is_cut_off() {
    let cluster = started(0, 5);
    cluster.set_fault(2, NodeFault::Deaf { hears_clients: true });
    cluster.wait(10 * SECOND);
    let (mut writer, mut reader) = (client(&cluster, 0), client(&cluster, 2));
    reader.set_read_level(Count::Number(1));
    let mut answers_of_the_lonely = 0;
    for number in 0..200 {
        writer.put(&key(number), Value::from("v"), None).unwrap();
        cluster.wait(SECOND / 20);
        let read = reader.get(&key(number)).unwrap();
        if reader.node() == LibraryCluster::address(2) {
            answers_of_the_lonely += 1;
        } else {
            assert!(matches!(read, Read::Found { .. }), "key {number}: {read:?}");
        }
    }
    // The cut-off node answers exactly one get. That answer carries a warning that the node reaches
    // too few members, and the client then avoids the node.
    assert_eq!(answers_of_the_lonely, 1);
}

/// A node warns its clients only if it reaches fewer than half of the members, so one node of two
/// does not warn. If it did, the client would switch to the other node, which is no better, only
/// because that node has not warned it yet.
#[test]
fn a_client_stays_with_its_node_if_that_is_half_of_the_cluster() {
    let setup = toml::from_str("nodes = 2\ncluster = { n = 2, r = 1, w = 1 }").unwrap();
    let cluster = LibraryCluster::new(setup, 0).unwrap();
    cluster.wait(SECOND);
    cluster.set_fault(0, NodeFault::Deaf { hears_clients: true });
    cluster.wait(10 * SECOND);
    let mut client = client_of_first_node();
    for number in 0..20 {
        client.get(&key(number)).unwrap();
        assert_eq!(client.node(), LibraryCluster::address(0));
    }
}

#[test]
fn one_node_with_a_wrong_clock_makes_no_put_fail() {
    for seed in seeds(12) {
        let cluster = started(seed, 5);
        let seconds = [7, 30, 3600][seed as usize % 3] * if seed % 2 == 0 { 1 } else { -1 };
        cluster.shift_clock(cluster.draw(5) as u32, seconds);
        let mut client = client_of_first_node();
        for number in 0..200 {
            put(&mut client, number).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        }
    }
}
