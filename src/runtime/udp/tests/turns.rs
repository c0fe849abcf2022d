//! Tests the order of work within one iteration (*turn*) of a node's event loop.

use dynamo_protocol::door::{Input, Start};
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::membership::{LayoutHash, View};
use dynamo_protocol::merkle::{self, Hash};
use dynamo_protocol::message::{
    Answer, AnyLayout, Message, Operation, RefillId, Request, SameLayout,
};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::{RangeId, Strategy};
use dynamo_protocol::settings::Settings;
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_protocol::versions::{Incarnation, Versioning};
use dynamo_server::Server;
use dynamo_server::node::{Boot, FirstStep, Now, Started};
use dynamo_server::trees::WithTrees;
use dynamo_transport::codec::{self, Frame};
use dynamo_transport::status::Digests;
use dynamo_udp::disk::Disk;
use dynamo_udp::local::Plan;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Commits and sends. Returns the number of committed records, and the frames that were sent.
fn end_turn(server: &mut Server<Disk>) -> (usize, Vec<Frame>) {
    let records = server.node_mut().store_mut().commit().unwrap();
    server.release(Duration::ZERO);
    let sent = std::iter::from_fn(|| server.next_datagram());
    (records, sent.flat_map(|it| codec::frames_of(&it.bytes).unwrap()).collect())
}

/// Starts node n0 of a new three-node cluster, and returns its server.
fn started(folder: &Path) -> Server<Disk> {
    // Use few partitions, so that the membership fits into one datagram.
    let cluster = Settings {
        strategy: Strategy::EqualPartitions { partitions: 8 },
        ..Plan::default().cluster
    };
    let config = Plan { nodes: 3, cluster, ..Plan::default() }.configs(folder).unwrap().remove(0);
    let protocol = Arc::new(config.protocol().unwrap());
    let node = Node::new(protocol.clone(), NodeId(0), Disk::open(&config.data).unwrap());
    let started = Started::new(node, Start::Bootstrap { incarnation: Incarnation(1) });
    let about = config.about(protocol, NodeId(0)).unwrap();
    let mut server =
        Server::start(Boot::bare(about, started, Now::default(), FirstStep::Serve), |_| {});
    end_turn(&mut server);
    server
}

fn id(client: u64) -> RequestId {
    RequestId { client: ClientId(client), sequence: 1 }
}

/// Delivers `frame` to the server as if it came from the address of n1.
fn receive(server: &mut Server<Disk>, frame: &Frame) {
    server.receive(Plan::default().addresses().unwrap()[1], &codec::encode(frame, 1).unwrap()[0]);
}

fn put(server: &mut Server<Disk>, client: u64) {
    let operation = Operation::Put { context: None, value: Some("v".into()) };
    receive(
        server,
        &Frame::Request(Request { id: id(client), key: "k".into(), operation, quorum: None }),
    );
}

#[test]
fn a_stored_put_is_answered_before_the_next_one_is_written() {
    let folder = tempfile::tempdir().unwrap();
    let server = &mut started(folder.path());
    put(server, 1);
    assert!(server.handle_next());
    let sent = end_turn(server).1;
    let messages = sent.iter().filter(|it| matches!(it, Frame::Peer { .. }));
    assert_eq!(messages.count(), 2, "the object goes to both other owners");

    put(server, 2);
    let (view, message) = (server.node().view(), AnyLayout::Replicated { id: id(1) }.into());
    receive(server, &Frame::Peer { from: NodeId(1), view, message });
    let (records, sent) = end_turn(server);
    assert_eq!(records, 0);
    assert!(matches!(sent[..], [Frame::Reply { answer: Answer::Stored { .. }, .. }]), "{sent:?}");

    assert!(server.handle_next() && !server.handle_next());
    assert_eq!(server.next_datagram(), None, "the second put waits for its commit");
    assert!(end_turn(server).0 > 0);
}

#[test]
fn marks_rise_for_writes_that_were_committed_earlier_in_the_turn() {
    let folder = tempfile::tempdir().unwrap();
    let server = &mut started(folder.path());
    server.tick(true);
    assert_eq!(end_turn(server).0, 0, "without a write no mark rises");
    put(server, 1);
    server.handle_next();
    end_turn(server);
    server.tick(true);
    assert_eq!(end_turn(server).0, 2, "a mark for each neighbour");
}

#[test]
fn a_slow_commit_lets_no_timer_fire_before_the_socket_is_read_again() {
    let folder = tempfile::tempdir().unwrap();
    let (server, later) = (&mut started(folder.path()), Duration::from_secs(60));
    put(server, 1);
    server.handle_next();
    server.node_mut().store_mut().commit().unwrap();
    server.release(later);
    server.tick(true);
    assert!(server.node().is_pending(id(1)));
    server.begin(Now { at: later, clock_us: 0 });
    server.tick(true);
    assert!(!server.node().is_pending(id(1)));
}

#[test]
fn a_turn_answers_256_requests_for_the_layout() {
    let folder = tempfile::tempdir().unwrap();
    let server = &mut started(folder.path());
    for (asked, refused) in [(256, 0), (257, 1), (256, 1)] {
        server.begin(Now::default());
        (0..asked)
            .for_each(|nonce| receive(server, &Frame::Examine { nonce, digests: Digests::Layout }));
        server.tick(true);
        assert_eq!(server.counters().get("refused-examination"), refused, "so far, after {asked}");
    }
}

#[test]
fn a_request_that_reads_all_objects_does_not_keep_out_other_requests() {
    let folder = tempfile::tempdir().unwrap();
    let server = &mut started(folder.path());
    for number in 0..2000 {
        let name = RecordKey::Object(number.to_string().as_str().into());
        let object = Record::Object(Versioning::Dotted.empty_object());
        server.node_mut().store_mut().put(name, object, Durability::Buffered);
    }
    let (deep, roots) = (Digests::Objects, Digests::Roots);
    for (nonce, digests, refused) in [(1, deep, 0), (1, deep, 0), (2, roots, 0), (3, deep, 1)] {
        server.begin(Now::default());
        receive(server, &Frame::Examine { nonce, digests });
        server.tick(true);
        assert_eq!(server.counters().get("refused-examination"), refused, "after {nonce}");
    }
}

/// Delivers `message` to the server as if n1 had sent it.
fn hear(server: &mut Server<Disk>, view: View, message: impl Into<Message>) {
    receive(server, &Frame::Peer { from: NodeId(1), view, message: message.into() });
}

/// Ends the event-loop iteration, and returns the messages that it sends to other nodes.
fn messages(server: &mut Server<Disk>) -> Vec<Message> {
    let message = |frame| match frame {
        Frame::Peer { message, .. } => Some(message),
        _ => None,
    };
    end_turn(server).1.into_iter().filter_map(message).collect()
}

#[test]
fn a_turn_sends_a_node_the_membership_once() {
    let folder = tempfile::tempdir().unwrap();
    let server = &mut started(folder.path());
    let view = server.node().view();
    for _ in 0..2 {
        for _ in 0..5 {
            hear(
                server,
                view,
                AnyLayout::Gossip { digest: LayoutHash([7; 16]), done: true, asks: true },
            );
        }
        while server.handle_next() {}
        let sent = messages(server);
        assert!(matches!(sent[..], [Message::AnyLayout(AnyLayout::News(_))]), "{sent:?}");
    }
}

#[test]
fn a_repeated_question_for_a_page_waits_once() {
    let folder = tempfile::tempdir().unwrap();
    let server = &mut started(folder.path());
    let (view, at) =
        (server.node().view(), |ms| Now { at: Duration::from_millis(ms), clock_us: 0 });
    // Run slow puts, so that the node limits its background work. It then pauses between the pages
    // of objects that it sends to a peer.
    for client in 0..20 {
        put(server, client);
        server.handle_next();
    }
    end_turn(server);
    (0..20).for_each(|client| hear(server, view, AnyLayout::Replicated { id: id(client) }));
    server.release(at(100).at);
    let mut pages = 0;
    for ms in 100..120 {
        server.begin(at(ms));
        for _ in 0..if ms == 101 { 5 } else { 0 } {
            let refill = RefillId { life: Incarnation(2), only_gained: false, losses: 0 };
            hear(server, view, SameLayout::RefillAsk { refill, after: Some("z".into()) });
        }
        server.tick(true);
        let is_page =
            |it: &Message| matches!(it, Message::SameLayout(SameLayout::RefillPage { .. }));
        pages += messages(server).into_iter().filter(is_page).count();
    }
    assert_eq!(pages, 2, "one at once, and one for the four that had to wait");
}

#[test]
fn a_search_for_hints_ends_at_the_present_first_tree() {
    let folder = tempfile::tempdir().unwrap();
    let mut store = WithTrees::new(Disk::open(folder.path()).unwrap());
    let changes =
        [(5, Some(1), 5), (7, Some(2), 5), (5, Some(3), 5), (2, Some(4), 2), (2, None, 5)];
    for (range, hash, first) in changes {
        let hash = hash.map(|byte| Hash([byte; 16]));
        store.index(RangeId(range), &"k".into(), hash, Durability::Durable);
        let name = RecordKey::Tree { range: RangeId(first), path: merkle::Path::ROOT };
        let root = store.get(&name).unwrap();
        assert_eq!(store.next(Some(&RecordKey::Refill)), Some((name, root)));
    }
    store.remove(
        &RecordKey::Tree { range: RangeId(5), path: merkle::Path::ROOT },
        Durability::Durable,
    );
    assert!(matches!(store.next(None), Some((RecordKey::Tree { range: RangeId(7), .. }, _))));
}

/// Runs one event-loop iteration at time `ms`, in which n1 answers pings and n2 does not. Returns
/// the suspected nodes.
fn turn_without_n2(server: &mut Server<Disk>, ms: u64) -> Vec<NodeId> {
    let now = Now { at: Duration::from_millis(ms), clock_us: 0 };
    server.begin(now);
    server.tick(true);
    for frame in end_turn(server).1 {
        server.begin(now);
        if let Frame::Ping { nonce } = frame {
            receive(server, &Frame::Pong { nonce, node: NodeId(1), clock_ms: 0 });
        }
    }
    while server.handle_next() {}
    server.node().suspects().collect()
}

/// The cluster has exactly N nodes and no client, so only heartbeats can reveal the failure.
#[test]
fn a_silent_member_is_suspected_after_four_pings_until_it_answers() {
    let folder = tempfile::tempdir().unwrap();
    let server = &mut started(folder.path());
    for ms in (250..=1250).step_by(250) {
        assert_eq!(turn_without_n2(server, ms), [], "after {ms} ms");
    }
    for ms in (1500..=9000).step_by(250) {
        assert_eq!(turn_without_n2(server, ms), [NodeId(2)], "after {ms} ms");
    }
    let (view, message) = (server.node().view(), AnyLayout::Marked { mark: 1 }.into());
    let frame = Frame::Peer { from: NodeId(2), view, message };
    server.receive(Plan::default().addresses().unwrap()[2], &codec::encode(&frame, 1).unwrap()[0]);
    let now = Now { at: Duration::from_millis(9250), clock_us: 0 };
    server.begin(now);
    server.tick(true);
    assert!(server.node().suspects().eq([NodeId(2)]), "n2 may speak and hear nothing");
    for frame in end_turn(server).1 {
        if let Frame::Ping { nonce } = frame {
            server.begin(now);
            receive_of(server, 2, &Frame::Pong { nonce, node: NodeId(2), clock_ms: 0 });
        }
    }
    assert_eq!(turn_without_n2(server, 9500), []);
}

#[test]
fn a_pause_of_the_node_itself_makes_no_suspect() {
    let folder = tempfile::tempdir().unwrap();
    let server = &mut started(folder.path());
    for ms in [250, 500, 60_000, 60_001] {
        assert_eq!(turn_without_n2(server, ms), []);
    }
}

#[test]
fn a_node_stops_once_its_peers_avoid_it() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [stopping, peer] = &mut folders.each_ref().map(|folder| started(folder.path()));
    stopping.close();
    stopping.tick(true);
    let mut farewells = end_turn(stopping).1;
    farewells.retain(|frame| matches!(frame, Frame::Ping { .. }));
    assert_eq!(farewells.len(), 2);
    for (ms, has_closed) in [(100, false), (200, false), (300, false), (400, false), (500, true)] {
        turn_without_n2(stopping, ms);
        assert_eq!(stopping.has_closed(true), has_closed, "after {ms} ms without a reply of n2");
    }

    let view = peer.node().view();
    let of_n1 = |message: AnyLayout| Frame::Peer { from: NodeId(1), view, message: message.into() };
    for (frame, suspects) in [
        (farewells.remove(0), 1),
        (of_n1(AnyLayout::Marked { mark: 1 }), 1),
        (of_n1(AnyLayout::AskMark { life: Incarnation(2) }), 0),
    ] {
        receive(peer, &frame);
        peer.tick(true);
        assert_eq!(peer.node().suspects().count(), suspects, "{frame:?}");
    }
}

/// Delivers `frame` as if it came from the node with this number.
fn receive_of(server: &mut Server<Disk>, node: usize, frame: &Frame) {
    server
        .receive(Plan::default().addresses().unwrap()[node], &codec::encode(frame, 1).unwrap()[0]);
    server.tick(true);
}

#[test]
fn a_node_stops_at_once_when_all_peers_have_replied() {
    let folder = tempfile::tempdir().unwrap();
    let server = &mut started(folder.path());
    server.close();
    server.tick(true);
    let farewell = end_turn(server).1.into_iter().find(|frame| matches!(frame, Frame::Ping { .. }));
    let Some(Frame::Ping { nonce }) = farewell else { panic!("no farewell") };
    for peer in [1, 2] {
        assert!(!server.has_closed(true));
        receive_of(server, peer, &Frame::Pong { nonce, node: NodeId(peer as u64), clock_ms: 0 });
    }
    assert!(server.has_closed(true));
}

#[test]
fn a_put_that_is_forwarded_during_the_check_of_the_disk_is_coordinated_after_it() {
    let folder = tempfile::tempdir().unwrap();
    let server = &mut started(folder.path());
    let (life, view) = (Incarnation(2), server.node().view());
    server.step(Input::Verify { life, latest: ClientId(0) });
    let operation = Operation::Put { context: None, value: Some("v".into()) };
    let put = AnyLayout::Forward(Request { id: id(7), key: "k".into(), operation, quorum: None });
    let answer = AnyLayout::KnownMark { life, mark: 0 };
    for (peer, message) in [(1, answer.clone()), (1, put), (2, answer)] {
        assert!(!server.node().is_pending(id(7)));
        receive_of(
            server,
            peer,
            &Frame::Peer { from: NodeId(peer as u64), view, message: message.into() },
        );
    }
    assert!(server.node().is_pending(id(7)));
}
