use super::*;
use crate::endpoint::QUEUE_BYTES;
use crate::endpoint::contacts::MAX_CONTACTS;
use crate::status::Members;
use dynamo_protocol::ids::{ClientId, NodeId, RequestId, Value};
use dynamo_protocol::membership::{Membership, View};
use dynamo_protocol::message::{AnyLayout, Operation, Request};
use dynamo_protocol::ring::{Layout, Member, Strategy};
use std::net::{IpAddr, Ipv4Addr};

const THERE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 1);
const PING: Frame = Frame::Ping { nonce: 7 };
const START: Duration = Duration::ZERO;

fn members(cluster: &str) -> Members {
    let me = Member { id: NodeId(0), name: "n0".into(), weight: 1, zone: None, address: "".into() };
    let layout = Layout::new(Strategy::EqualPartitions { partitions: 4 }, 1, vec![me.clone()]);
    let membership = Membership::founding(layout.unwrap(), &cluster).into();
    let (staged, awaited, has_done, is_settling, merged, hints) = Default::default();
    Members { me, membership, staged, awaited, has_done, is_settling, merged, hints }
}

fn node(cluster: &str) -> Endpoint {
    let mut endpoint = Endpoint::new(0, QUEUE_BYTES);
    endpoint.node = Some(NodeId(0));
    endpoint.bind(Some(members(cluster).membership.cluster()));
    endpoint
}

fn datagrams(sender: &mut Endpoint, now: Duration) -> Vec<Vec<u8>> {
    sender.release(now);
    std::iter::from_fn(|| sender.next(now)).map(|it| it.bytes).collect()
}

/// Sends `frame` from `sender` to `receiver`, and delivers datagrams in both directions. Returns
/// the frames that `receiver` accepts.
fn call(
    sender: &mut Endpoint,
    frame: &Frame,
    receiver: &mut Endpoint,
    now: Duration,
) -> Vec<Frame> {
    sender.queue(THERE, frame, now);
    let mut frames = Vec::new();
    for _ in 0..20 {
        for datagram in datagrams(sender, now) {
            frames.extend(receiver.receive(THERE, &datagram, now));
        }
        for datagram in datagrams(receiver, now) {
            assert_eq!(sender.receive(THERE, &datagram, now), []);
        }
    }
    frames
}

fn takes_unstamped(receiver: &mut Endpoint, frame: &Frame, now: Duration) -> bool {
    !receiver.receive(THERE, &codec::encode(frame, 1).unwrap()[0], now).is_empty()
}

fn of_peer(message: AnyLayout) -> Frame {
    Frame::Peer { from: NodeId(1), view: View::default(), message: message.into() }
}

fn gossip() -> Frame {
    of_peer(AnyLayout::Gossip { digest: LayoutHash([0; _]), done: false, asks: false })
}

#[test]
fn a_put_of_any_size_reaches_only_its_own_cluster() {
    for bytes in (1_140..1_190).chain([0, 100_000]) {
        let id = RequestId { client: ClientId(1), sequence: 1 };
        let operation = Operation::Put { context: None, value: Some(Value(vec![0; bytes])) };
        let put = Frame::Request(Request { id, key: "k".into(), operation, quorum: None });
        let sender = &mut node("a");
        assert_eq!(call(sender, &put, &mut node("a"), START), std::slice::from_ref(&put));
        assert!(!sender.is_foreign(THERE));
        assert_eq!(call(sender, &put, &mut node("b"), START), []);
        assert!(sender.is_foreign(THERE));
    }
}

#[test]
fn a_client_keeps_the_cluster_that_it_first_meets() {
    let client = &mut Endpoint::new(0, QUEUE_BYTES);
    client.bind(None);
    for (cluster, calls) in [("a", 1), ("b", 0), ("a", 1)] {
        assert_eq!(call(client, &PING, &mut node(cluster), START).len(), calls);
    }
}

#[test]
fn a_call_without_a_stamp_is_taken_unless_its_address_belongs_to_another_cluster() {
    let receiver = &mut node("a");
    assert!(takes_unstamped(receiver, &gossip(), START));
    call(receiver, &PING, &mut node("b"), START);
    assert!(!takes_unstamped(receiver, &gossip(), START));
}

#[test]
fn many_clients_do_not_make_a_node_forget_its_members() {
    let sender = &mut node("a");
    sender.trusted = Some([THERE].into());
    call(sender, &PING, &mut node("b"), START);
    for port in 0..MAX_CONTACTS {
        assert_eq!(sender.contacts.len(), port + 1);
        sender.contact(([10, 0, 0, 1], port as u16).into());
    }
    assert!(sender.contacts.len() == 2 && sender.is_foreign(THERE));
}

#[test]
fn damage_does_not_turn_one_format_into_the_other() {
    for stamp in [None, node("a").cluster()] {
        let mut datagram = codec::pack_stamped(stamp, &PING).unwrap().into_datagram(1);
        datagram[3] ^= 1;
        let receiver = &mut node("a");
        assert_eq!(receiver.receive(THERE, &datagram, START), []);
        assert_eq!(receiver.counters.get("refused-version"), 1);
    }
}
