//! Tests the alias of a node: the id to which clients address their puts. It changes when the node
//! may have lost its record of applied puts, so that a repeated put is not applied twice.

use dynamo_fixtures::Disk;
use dynamo_protocol::door::Start;
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_protocol::node::Node;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::versions::Incarnation;
use dynamo_server::Server;
use dynamo_server::node::{Boot, FirstStep, Now, Started};
use dynamo_transport::alias::PingFor;
use dynamo_transport::codec::Frame;
use dynamo_transport::endpoint::{Endpoint, QUEUE_BYTES};
use dynamo_transport::last_session_of;
use dynamo_transport::notice::Notice;
use dynamo_udp::local::Plan;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const ID: NodeId = NodeId(0);
const CLOCK_MS: u64 = 1 << 40;
const NOW: Now = Now { at: Duration::ZERO, clock_us: 1000 * CLOCK_MS };

/// Starts the only node of a cluster on an empty disk.
fn started(start: Start) -> Server<Disk> {
    let plan = Plan { nodes: 1, cluster: Settings::new(1, 1, 1), ..Plan::default() };
    let config = plan.configs(Path::new("unused")).unwrap().remove(0);
    let protocol = Arc::new(config.protocol().unwrap());
    let started = Started::new(Node::new(protocol.clone(), ID, Disk::default()), start);
    let about = config.about(protocol, ID).unwrap();
    let (Start::Bootstrap { incarnation } | Start::Amnesia { incarnation, .. }) = start else {
        panic!("{start:?} needs a disk with data");
    };
    let check = FirstStep::CheckDisk(incarnation, last_session_of(CLOCK_MS));
    Server::start(Boot::bare(about, started, NOW, check), |_| {})
}

fn first_start() -> Server<Disk> {
    started(Start::Bootstrap { incarnation: Incarnation(1) })
}

fn after_lost_disk() -> Server<Disk> {
    started(Start::Amnesia { incarnation: Incarnation(2), latest: last_session_of(CLOCK_MS) })
}

fn address(port: u16) -> SocketAddr {
    ([10, 0, 0, 1], port).into()
}

/// A bare client endpoint, through which a test sends hand-made frames to a node.
struct Sender(Endpoint);

impl Sender {
    fn new() -> Sender {
        Sender(Endpoint::new(0, QUEUE_BYTES))
    }

    /// Sends `frame` to the node, and returns its answer. Skips the notices that the node sends
    /// unasked.
    fn ask(&mut self, server: &mut Server<Disk>, frame: &Frame) -> Frame {
        let (client, node) = (address(1), address(2));
        self.0.queue(node, frame, NOW.at);
        self.0.release(NOW.at);
        server.receive(client, &self.0.next(NOW.at).unwrap().bytes);
        while server.handle_next() {}
        server.release(NOW.at);
        let mut answers = Vec::new();
        while let Some(datagram) = server.next_datagram() {
            answers.extend(self.0.receive(node, &datagram.bytes, NOW.at));
        }
        answers.into_iter().find(|answer| Notice::of(answer).is_none()).unwrap()
    }

    fn ping(&mut self, server: &mut Server<Disk>, nonce: u64) -> NodeId {
        match self.ask(server, &Frame::Ping { nonce }) {
            Frame::Pong { node, .. } => node,
            other => panic!("{other:?}"),
        }
    }

    /// Sends a put addressed to `addressee`, and returns the answer. The put's session starts five
    /// seconds ahead of the node's clock, so a node that has just lost its disk does not refuse the
    /// session as too old.
    fn put(&mut self, server: &mut Server<Disk>, addressee: NodeId) -> Answer {
        let id = RequestId { client: last_session_of(CLOCK_MS + 5_000), sequence: 1 };
        let operation = Operation::Put { context: None, value: Some("v".into()) };
        let put = Frame::Request(Request { id, key: "k".into(), operation, quorum: None });
        self.0.address_puts(address(2), addressee);
        match self.ask(server, &put) {
            Frame::Reply { answer, .. } => answer,
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_new_disk_answers_a_put_for_the_lost_one_with_maybe_applied() {
    let (mut client, mut old, mut new) = (Sender::new(), first_start(), after_lost_disk());
    let alias = client.ping(&mut old, PingFor::Alias.nonce(1));
    assert!(matches!(client.put(&mut old, alias), Answer::Stored { .. }));
    assert_eq!(client.put(&mut new, alias), Answer::TimedOut);
    assert_eq!(new.counters().get("puts-for-other-nodes"), 1);
    assert_eq!(client.ping(&mut new, PingFor::Id.nonce(1)), ID);
}
