//! Tests puts through a UDP load balancer that moves the client from one node to another.

use crate::support::{Cluster, patient, wait_until};
use dynamo_udp::client::{Client, PutError};
use std::net::{SocketAddr, UdpSocket};
use std::thread;

/// The mock balancer assumes that a datagram larger than this many bytes belongs to a put.
const PUT_BYTES: usize = 400;

/// Runs a mock load balancer that switches nodes in the middle of a put. It forwards the first
/// `pieces` put datagrams to n0, and drops n0's answers to them. It forwards all later datagrams to
/// n1. If `pings_stay` is true, small datagrams such as pings keep going to n0. An empty datagram
/// stops the balancer.
fn balance(socket: &UdpSocket, cluster: &[SocketAddr], pieces: usize, pings_stay: bool) {
    let (mut buffer, mut client, mut seen) = ([0; 2000], cluster[0], 0);
    // With `pings_stay`, n0's answers to pings must reach the client, but its answer to the put
    // must not. So the put is sent to n0 from this second socket, which is never read.
    let unread = UdpSocket::bind("127.0.0.1:0").unwrap();
    while let Ok((length @ 1.., from)) = socket.recv_from(&mut buffer) {
        let (datagram, is_put) = (&buffer[..length], length > PUT_BYTES);
        if !cluster.contains(&from) {
            let moves = seen >= pieces && (is_put || !pings_stay);
            let exit = if is_put && pings_stay && !moves { &unread } else { socket };
            exit.send_to(datagram, cluster[usize::from(moves)]).unwrap();
            (client, seen) = (from, seen + usize::from(is_put));
        } else if from != cluster[0] || seen == 0 || pings_stay {
            socket.send_to(datagram, client).unwrap();
        }
    }
}

fn assert_applied_once(cluster: &Cluster, pieces: usize, pings_stay: bool) {
    let (socket, nodes) = (UdpSocket::bind("127.0.0.1:0").unwrap(), cluster.addresses());
    let address = socket.local_addr().unwrap();
    let balancer = thread::spawn(move || balance(&socket, &nodes, pieces, pings_stay));
    let client = Client::connect(&[address]).unwrap();
    let mut client = cluster.secrets().iter().fold(client, Client::with_secrets);
    let value = "v".repeat(900 * pieces);
    let result = client.put(&"k".into(), value.as_str().into(), None);
    assert!(matches!(result, Err(PutError::MaybeApplied(_))), "{result:?}");
    wait_until("the put", || !cluster.values(1, "k").is_empty());
    assert_eq!(cluster.values(1, "k"), [value]);
    client.put(&"next".into(), "v".into(), None).unwrap();
    UdpSocket::bind("127.0.0.1:0").unwrap().send_to(&[], address).unwrap();
    balancer.join().unwrap();
}

#[test]
fn a_put_is_not_repeated_when_another_node_answers_the_pings() {
    let cluster = Cluster::start(3, 3, 2, 2);
    assert_applied_once(&cluster, 1, false);
    assert_eq!(cluster.counter(1, "puts-for-other-nodes"), 0);
}

#[test]
fn another_node_does_not_apply_a_repeated_put() {
    let cluster = Cluster::start(3, 3, 2, 2);
    assert_applied_once(&cluster, 1, true);
    assert!(cluster.counter(1, "puts-for-other-nodes") > 0);
}

#[test]
fn another_node_does_not_apply_repeated_pieces() {
    assert_applied_once(&Cluster::start(3, 3, 2, 2), 2, false);
}

#[test]
fn another_node_does_not_apply_a_put_after_a_new_handshake() {
    for pieces in [1, 2] {
        assert_applied_once(&Cluster::start_changed(&patient(3), &Cluster::seal), pieces, false);
    }
}
