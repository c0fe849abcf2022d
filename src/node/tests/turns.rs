//! The order of work within a turn of a node.

use dynamo_node::disk::Disk;
use dynamo_node::local::Plan;
use dynamo_protocol::door::{Input, Start};
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::message::{Answer, AnyLayout, Operation, Request};
use dynamo_protocol::node::Node;
use dynamo_protocol::versions::Incarnation;
use dynamo_shell::Shell;
use dynamo_shell::node::Now;
use dynamo_shell::wire::codec::{self, Frame, HEADER_BYTES};
use dynamo_shell::wire::status::Digests;
use rand_xoshiro::rand_core::SeedableRng;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Commits and sends. Returns the number of records and the frames.
fn end_turn(shell: &mut Shell<Disk>) -> (usize, Vec<Frame>) {
    let records = shell.node_mut().store_mut().commit().unwrap();
    shell.release(Duration::ZERO);
    let sent = std::iter::from_fn(|| shell.next_datagram());
    (records, sent.flat_map(|it| codec::decode_all(&it.bytes[HEADER_BYTES..]).unwrap()).collect())
}

/// n0 of three nodes.
fn started(folder: &Path) -> Shell<Disk> {
    let config = Plan { nodes: 3, ..Plan::default() }.configs(folder).unwrap().remove(0);
    let protocol = Arc::new(config.protocol().unwrap());
    let mut node = Node::new(protocol.clone(), NodeId(0), Disk::open(&config.data).unwrap());
    let effects = node.handle(Input::Start(Start::Bootstrap { incarnation: Incarnation(1) }));
    let about = config.about(protocol, NodeId(0)).unwrap();
    let mut shell =
        Shell::new(about, (node, effects), SeedableRng::seed_from_u64(0), Now::default());
    end_turn(&mut shell);
    shell
}

fn id(client: u64) -> RequestId {
    RequestId { client: ClientId(client), sequence: 1 }
}

/// A frame arrives from the address of n1.
fn receive(shell: &mut Shell<Disk>, frame: &Frame) {
    shell.receive(Plan::default().addresses().unwrap()[1], &codec::encode(frame, 1).unwrap()[0]);
}

fn put(shell: &mut Shell<Disk>, client: u64) {
    let operation = Operation::Put { context: None, value: Some("v".into()) };
    receive(
        shell,
        &Frame::Request(Request { id: id(client), key: "k".into(), operation, quorum: None }),
    );
}

#[test]
fn a_stored_put_is_answered_before_the_next_one_is_written() {
    let folder = tempfile::tempdir().unwrap();
    let shell = &mut started(folder.path());
    put(shell, 1);
    assert!(shell.handle_next());
    assert_eq!(end_turn(shell).1.len(), 2, "the object goes to both other owners");

    put(shell, 2);
    let (view, message) = (shell.node().view(), AnyLayout::Replicated { id: id(1) }.into());
    receive(shell, &Frame::Peer { from: NodeId(1), view, message });
    let (records, sent) = end_turn(shell);
    assert_eq!(records, 0);
    assert!(matches!(sent[..], [Frame::Reply { answer: Answer::Stored { .. }, .. }]), "{sent:?}");

    assert!(shell.handle_next() && !shell.handle_next());
    assert_eq!(shell.next_datagram(), None, "the second put waits for its commit");
    assert!(end_turn(shell).0 > 0);
}

#[test]
fn marks_rise_for_writes_that_were_committed_earlier_in_the_turn() {
    let folder = tempfile::tempdir().unwrap();
    let shell = &mut started(folder.path());
    shell.tick(true);
    assert_eq!(end_turn(shell).0, 0, "without a write no mark rises");
    put(shell, 1);
    shell.handle_next();
    end_turn(shell);
    shell.tick(true);
    assert_eq!(end_turn(shell).0, 2, "a mark for each neighbour");
}

#[test]
fn a_slow_commit_lets_no_timer_fire_before_the_socket_is_read_again() {
    let folder = tempfile::tempdir().unwrap();
    let (shell, later) = (&mut started(folder.path()), Duration::from_secs(60));
    put(shell, 1);
    shell.handle_next();
    shell.node_mut().store_mut().commit().unwrap();
    shell.release(later);
    shell.tick(true);
    assert!(shell.node().is_pending(id(1)));
    shell.begin(Now { at: later, clock_us: 0 });
    shell.tick(true);
    assert!(!shell.node().is_pending(id(1)));
}

#[test]
fn a_turn_answers_256_requests_for_the_layout() {
    let folder = tempfile::tempdir().unwrap();
    let shell = &mut started(folder.path());
    for (asked, refused) in [(256, 0), (257, 1), (256, 1)] {
        shell.begin(Now::default());
        (0..asked)
            .for_each(|nonce| receive(shell, &Frame::Examine { nonce, digests: Digests::Layout }));
        shell.tick(true);
        assert_eq!(shell.counters().get("refused-examination"), refused, "so far, after {asked}");
    }
}
