//! Tests puts that one node forwards to a coordinator. The forwarding node must know the
//! coordinator's *alias*, an id that changes whenever the coordinator may have lost its record of
//! applied puts. In a healthy cluster, an unknown or outdated alias must not make a put fail.

use super::{SECOND, client_of_first_node, put, started, started_with};
use dynamo_client::{Count, Key};
use dynamo_simulator::NodeFault;

/// A restarted node announces itself only to its neighbours, the nodes with which it shares keys.
/// With 16 partitions and 12 nodes, many pairs of nodes are not neighbours.
#[test]
fn a_forwarder_learns_the_new_alias_of_a_node_that_is_not_its_neighbour() {
    let cluster = started_with(0, 12, ", partitions = 16");
    let mut client = client_of_first_node().server_driven();
    (0..200).for_each(|number| put(&mut client, number).unwrap());
    for node in 1..cluster.nodes() {
        cluster.replace_disk(node);
        cluster.wait(5 * SECOND);
    }
    let mut client = client_of_first_node().server_driven();
    (0..200).for_each(|number| put(&mut client, number).unwrap());
}

/// The owners stall for 1.1 s. That is longer than the request timeout, but shorter than the time
/// for which a node waits for the answer to a forwarded put.
#[test]
fn a_forwarded_put_waits_for_the_alias_of_a_stalled_coordinator() {
    let mut forwarded = 0;
    for number in 0..20 {
        let cluster = started(0, 4);
        let mut client = client_of_first_node().server_driven();
        // Let all owners answer a get just before they stall. The failure detector then suspects
        // them only after 1.25 s, which is after the stall has ended.
        client.set_read_level(Count::All);
        client.get(&Key::from(number.to_string().as_str())).unwrap();
        (1..4).for_each(|node| cluster.set_fault(node, NodeFault::Stalls(SECOND * 11 / 10)));
        client.set_write_level(Count::Number(1));
        put(&mut client, number).unwrap();
        forwarded += cluster.count("forwarded-puts");
    }
    assert!(forwarded > 0);
}
