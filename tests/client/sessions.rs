//! Tests client sessions when the clock of a client or a node is wrong.

use crate::support::{Cluster, PATIENCE};
use dynamo_client::wire::caller::Caller;
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_transport::codec::{self, Frame, HEADER_BYTES, MAX_DATAGRAM_BYTES};
use dynamo_udp::client::{Client, PutError};
use dynamo_udp::disk::Disk;
use std::net::{SocketAddr, UdpSocket};
use std::thread;
use std::time::UNIX_EPOCH;

/// A session id whose start time is thousands of years in the future.
const FAR: ClientId = ClientId(u64::MAX / 2);

/// Simulates a node whose clock was once far in the future. Its disk says that all sessions up to
/// that future time have expired. The node must still serve new clients.
#[test]
fn a_node_recovers_from_a_clock_that_was_far_ahead() {
    let mut cluster = Cluster::start(2, 1, 1, 1);
    cluster.kill(0);
    let mut disk = Disk::open(&cluster.configs[0].data).unwrap();
    let record = Record::Sessions { count: 0, forgotten: Some(FAR) };
    disk.put(RecordKey::Sessions, record, Durability::Durable);
    disk.commit().unwrap();
    drop(disk);
    cluster.restart(0);
    for i in 0..20 {
        let key = Key::from(format!("k{i}").as_str());
        cluster.client(0).put(&key, Value::from("v"), None).unwrap();
    }
    assert!(cluster.log(0).contains("while its clock was ahead"), "{}", cluster.log(0));
}

#[test]
fn a_client_with_a_clock_far_ahead_gets_a_session_that_is_served() {
    let cluster = Cluster::start(1, 1, 1, 1);
    let mut caller = Caller::towards(cluster.address(0)).unwrap();
    let mut put = |client| {
        let id = RequestId { client, sequence: 1 };
        let operation = Operation::Put { context: None, value: Some(Value::from("v")) };
        let request = Request { id, key: Key::from("k"), operation, quorum: None };
        let answer = caller.ask(cluster.address(0), request, PATIENCE).unwrap();
        answer.expect("an answer").0
    };
    let Answer::OtherSession { after } = put(FAR) else { panic!("it is served") };
    let answer = put(ClientId(after.0 + 1));
    assert!(matches!(answer, Answer::Stored { .. }), "{answer}");
}

/// A session id contains the session's start time. If a client's clock is behind, the client must
/// use the node's clock for the id. Otherwise the node would treat the new session as expired.
#[test]
fn a_client_with_a_clock_far_behind_uses_the_nodes() {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let node = socket.local_addr().unwrap();
    let clock_ms = 1 << 41;
    let node_s = thread::spawn(move || {
        loop {
            let (frame, client) = receive(&socket);
            match frame {
                Frame::Ping { nonce } => {
                    send(&socket, client, &Frame::Pong { nonce, node: NodeId(0), clock_ms });
                }
                Frame::Request(Request { id, .. }) => {
                    let answer = Answer::Stored { replicas: Default::default() };
                    send(&socket, client, &Frame::Reply { id, view: Default::default(), answer });
                    return id.client;
                }
                other => panic!("{other:?}"),
            }
        }
    });
    let mut client = Client::connect(&[node]).unwrap().with_timeout(PATIENCE);
    client.put(&Key::from("k"), Value::from("v"), None).unwrap();
    let began_ms = node_s.join().unwrap().0 >> 22;
    assert!((clock_ms..clock_ms + 10_000).contains(&began_ms), "{began_ms}");
}

fn receive(socket: &UdpSocket) -> (Frame, SocketAddr) {
    let mut buffer = [0; MAX_DATAGRAM_BYTES];
    let (length, from) = socket.recv_from(&mut buffer).unwrap();
    match codec::decode(&buffer[HEADER_BYTES..length]).unwrap() {
        Frame::Examine { .. } => receive(socket),
        frame => (frame, from),
    }
}

fn send(socket: &UdpSocket, to: SocketAddr, frame: &Frame) {
    for datagram in codec::encode(frame, 1).unwrap() {
        socket.send_to(&datagram, to).unwrap();
    }
}

/// Acts as a node that answers pings, and answers every put with `TimedOut`. The client then cannot
/// know whether the put was applied.
fn doubtful_node(socket: &UdpSocket) {
    loop {
        let (frame, client) = receive(socket);
        let answer = match frame {
            Frame::Ping { nonce } => {
                let clock_ms = UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
                Frame::Pong { nonce, node: NodeId(0), clock_ms }
            }
            Frame::Request(Request { id, .. }) => {
                Frame::Reply { id, view: Default::default(), answer: Answer::TimedOut }
            }
            other => panic!("{other:?}"),
        };
        send(socket, client, &answer);
    }
}

#[test]
fn a_client_changes_the_node_after_an_uncertain_put() {
    let cluster = Cluster::start(1, 1, 1, 1);
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let nodes = [socket.local_addr().unwrap(), cluster.address(0)];
    thread::spawn(move || doubtful_node(&socket));
    let mut client = Client::connect(&nodes).unwrap().with_timeout(PATIENCE);
    let mut put = || client.put(&Key::from("k"), Value::from("v"), None);
    assert!(matches!(put(), Err(PutError::MaybeApplied(_))));
    put().unwrap();
}
