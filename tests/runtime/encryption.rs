//! Tests real nodes that encrypt and authenticate (seal) their datagrams. The tests that need no
//! socket are in `src/transport/encryption/tests.rs`.

use crate::support::{Cluster, PATIENCE, patient, wait_until};
use dynamo_client::wire::caller::Caller;
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::message::{AnyLayout, Operation, Request};
use dynamo_transport::codec::{self, Datagram, Frame};
use dynamo_transport::encryption::{Encryption, MAX_SEALED_BYTES};
use dynamo_transport::leg::Leg;
use dynamo_udp::client::{Client, Key, Read, Secrets, Value};
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

fn sealed() -> Cluster {
    Cluster::start_changed(&patient(3), &Cluster::seal)
}

fn of_clients(cluster: &Cluster) -> Secrets {
    Secrets::read(&cluster.folder().join("client.secrets")).unwrap()
}

fn socket(node: SocketAddr) -> UdpSocket {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.connect(node).and(socket.set_read_timeout(Some(PATIENCE))).unwrap();
    socket
}

fn receive(socket: &UdpSocket) -> Option<Vec<u8>> {
    let mut buffer = [0; 2048];
    socket.recv(&mut buffer).ok().map(|length| buffer[..length].into())
}

/// Returns an unencrypted datagram that puts `number` to the key `k`.
fn put(number: u64) -> Vec<u8> {
    let operation = Operation::Put { context: None, value: Some(Value(number.to_string().into())) };
    let id = RequestId { client: ClientId(number), sequence: 1 };
    let request = Frame::Request(Request { id, key: "k".into(), operation, quorum: None });
    codec::encode(&request, number).unwrap().remove(0)
}

#[test]
fn no_wrong_datagram_gets_in_and_each_costs_its_counter() {
    let mut cluster = sealed();
    let (node, now) = (cluster.address(0), Duration::ZERO);
    let (line, stranger) = (socket(node), socket(node));
    let mut seal = Encryption::new(of_clients(&cluster), 77, [7; 32]);
    (1..=3).for_each(|number| {
        seal.send(Datagram { to: node, leg: Leg::Acknowledgement, bytes: put(number) }, now)
    });
    line.send(&seal.next(now).unwrap().bytes).unwrap();
    seal.open(node, &receive(&line).unwrap(), now).unwrap();
    let [first, second, third] = [(); 3].map(|()| seal.next(now).unwrap().bytes);
    // Reordered datagrams are accepted.
    let [answer, _] =
        [&second, &first].map(|it| line.send(it).map(|_| receive(&line)).unwrap().unwrap());
    let changed = |place: usize| [&third[..place], &[!third[place]], &third[place + 1..]].concat();
    for (datagram, counter) in [
        (put(4), "refused-unsealed"),
        (changed(4), "refused-other-secret"),
        (changed(20), "refused-forged"),
        (changed(70), "refused-forged"),
        (third[..third.len() - 1].into(), "refused-forged"),
        (third[..63].into(), "refused-truncated"),
        ([&third[..], &[0; MAX_SEALED_BYTES]].concat(), "refused-oversized"),
        (first.clone(), "refused-replayed"),
        (answer, "refused-reflected"),
    ] {
        let before = cluster.counter(0, counter);
        for socket in [&line, &stranger] {
            socket.send(&datagram).unwrap();
        }
        assert_eq!(cluster.counter(0, counter), before + 2, "{counter}");
    }
    for socket in [&line, &stranger] {
        socket.set_nonblocking(true).unwrap();
        assert_eq!(receive(socket), None);
        socket.set_nonblocking(false).unwrap();
    }
    // Send a captured datagram that the node has never received: first from a different address,
    // then after a restart of the node. The node must refuse it both times.
    for socket in [&stranger, &line] {
        socket.send(&third).unwrap();
        assert!(receive(socket).unwrap().len() <= third.len());
        assert!(cluster.counter(0, "refused-old-channel") > 0);
        cluster.kill(0);
        cluster.restart(0);
    }
    assert_eq!(cluster.values(0, "k"), ["1", "2"]);
}

#[test]
fn a_client_reads_and_writes_and_does_nothing_else() {
    let cluster = sealed();
    let (node, secrets, large) =
        (cluster.address(0), of_clients(&cluster), Value(vec![7; 1 << 20]));
    let mut client =
        Client::connect(&[node]).unwrap().with_secrets(&secrets).with_timeout(PATIENCE);
    client.put(&"k".into(), large.clone(), None).unwrap();
    let Read::Found { siblings, .. } = client.get(&"k".into()).unwrap() else {
        panic!("not found")
    };
    assert!(siblings[0].value == Some(large));
    cluster.succeeds("export all --secrets client.secrets");
    assert!(cluster.exits(1, "keys --timeout-ms 1").contains("secrets"));
    for verb in ["import all", "admin weight n0 2"] {
        let said = cluster.exits(1, &format!("{verb} --secrets client.secrets"));
        assert!(said.contains("clients may not"), "{said}");
        cluster.succeeds(&format!("{verb} --secrets member.secrets"));
    }
    let mut caller = Caller::towards(node).unwrap().sealed(Some(&secrets));
    caller.ping(node, PATIENCE).unwrap().unwrap();
    let before = cluster.counter(0, "refused-forbidden");
    let message = AnyLayout::Marked { mark: 1 }.into();
    caller.send(node, &Frame::Peer { from: NodeId(9), view: Default::default(), message }).unwrap();
    assert_eq!(cluster.counter(0, "refused-forbidden"), before + 1);
}

#[test]
fn a_burst_before_the_handshake_is_answered() {
    let cluster = sealed();
    let node = cluster.address(0);
    let mut caller = Caller::towards(node).unwrap().sealed(Some(&of_clients(&cluster)));
    (0..200).for_each(|nonce| caller.queue(node, &Frame::Ping { nonce }).unwrap());
    for asked in 0..200 {
        let (_, answer) = caller.receive(Instant::now() + PATIENCE).unwrap().unwrap();
        assert!(matches!(answer, Frame::Pong { nonce, .. } if nonce == asked), "{answer:?}");
    }
}

#[test]
fn secrets_rotate_and_a_node_joins_while_the_cluster_serves() {
    let mut cluster = sealed();
    let old = of_clients(&cluster);
    for step in ["--add", "--retire"] {
        cluster.succeeds(&format!("secrets . {step}"));
        cluster.exits(64, &format!("secrets . {step}"));
        for node in 0..3 {
            cluster.stop(node);
            cluster.restart(node);
            let key = format!("{step}{node}");
            cluster.client(node).put(&Key::from(&*key), "v".into(), None).unwrap();
            assert_eq!(cluster.values(2, &key), ["v"]);
        }
    }
    assert_eq!(cluster.client(0).with_secrets(&old).ping().unwrap(), None);
    let joiner = cluster.start_joiner();
    cluster
        .succeeds(&format!("admin join n3 {} --secrets member.secrets", cluster.address(joiner)));
    cluster.succeeds("admin commit --secrets member.secrets");
    wait_until("the change", || cluster.are_in_layout(&[0, 1, 2, 3], 1));
    assert_eq!(cluster.values(joiner, "--add0"), ["v"]);
}
