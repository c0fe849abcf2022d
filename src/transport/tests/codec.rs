//! Tests the wire format: every frame decodes to itself, and nothing else decodes.

use dynamo_fixtures::reseal;
use dynamo_protocol::config::Quorum;
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::limits;
use dynamo_protocol::membership::{Command, LayoutHash, Membership, Phase, Step, View};
use dynamo_protocol::merkle::{Hash, Path, TreeNode};
use dynamo_protocol::message::{
    Answer, AnyLayout, Message, Operation, RefillId, Refusal, Replicas, Request, Round, SameLayout,
};
use dynamo_protocol::ring::{Layout, Member, RangeId, Replication};
use dynamo_protocol::store::Durability;
use dynamo_protocol::versions::{
    Actor, Context, Dot, Epoch, Incarnation, NewVersion, Object, Stamp, Versioning, Written,
};
use dynamo_transport::codec::{
    self, Frame, HEADER_BYTES, Header, MAX_CLIENT_FRAME_BYTES, MAX_DATAGRAM_BYTES,
    MAX_PEER_FRAME_BYTES, Refused,
};
use dynamo_transport::fragments::{Fragments, Limits};
use dynamo_transport::status::{Digests, Members, Status};
use proptest::collection::vec;
use proptest::prelude::*;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

const LIMITS: Limits = Limits {
    max_frame_bytes: MAX_PEER_FRAME_BYTES,
    max_frames: 8,
    max_frames_of_one: 4,
    max_bytes: 1 << 20,
    max_age: Duration::from_secs(1),
};

fn from() -> SocketAddr {
    "127.0.0.1:9".parse().unwrap()
}

fn bytes() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![vec(any::<u8>(), 0..40), vec(any::<u8>(), 2000..5000)]
}

fn id() -> impl Strategy<Value = RequestId> {
    any::<(u64, u64)>()
        .prop_map(|(client, sequence)| RequestId { client: ClientId(client), sequence })
}

/// Generates an object that results from a few puts, each with or without a context.
fn object() -> impl Strategy<Value = Object> {
    let versioning = prop_oneof![
        Just(Versioning::Dotted),
        Just(Versioning::VectorClock { limit: Some(3) }),
        Just(Versioning::LastWriterWins),
    ];
    let put = (id(), proptest::option::of(bytes()), 0..4u64, any::<u64>(), any::<bool>());
    (versioning, vec(put, 0..5)).prop_map(|(versioning, puts)| {
        let start = versioning.empty_object();
        puts.into_iter().fold(start, |object, (by, value, node, stamp, blind)| {
            let context = if blind { versioning.empty_context() } else { object.context() };
            let (incarnation, epoch) = (Incarnation(stamp), Epoch(by.sequence));
            let actor = Actor { node: NodeId(node), incarnation, epoch };
            let new = NewVersion::new(Dot { actor, counter: 1 }, Stamp(stamp));
            let written = Written { by, value: value.map(Value) };
            versioning.put(&object, &context, NodeId(node), new, written)
        })
    })
}

fn request() -> impl Strategy<Value = Request> {
    let put = (proptest::option::of(object()), proptest::option::of(bytes()));
    let put = put.prop_map(|(read, value)| Operation::Put {
        context: read.map(|object| object.context()),
        value: value.map(Value),
    });
    let quorum = proptest::option::of(prop_oneof![Just(Quorum::Strict), Just(Quorum::Sloppy)]);
    (id(), bytes(), prop_oneof![Just(Operation::Get), put], quorum)
        .prop_map(|(id, key, operation, quorum)| Request { id, key: Key(key), operation, quorum })
}

fn replicas() -> impl Strategy<Value = Replicas> {
    let nodes = || vec(any::<u64>().prop_map(NodeId), 0..4);
    (nodes(), nodes()).prop_map(|(primaries, fallbacks)| Replicas { primaries, fallbacks })
}

fn answer() -> impl Strategy<Value = Answer> {
    prop_oneof![
        replicas().prop_map(|replicas| Answer::Stored { replicas }),
        Just(Answer::TimedOut),
        any::<u64>().prop_map(|id| Answer::OtherSession { after: ClientId(id) }),
        Just(Answer::Refused(Refusal::TooManySiblings)),
        any::<(u8, u8)>().prop_map(|(got, need)| Answer::QuorumUnavailable { got, need }),
        (vec(id(), 0..4), object(), replicas()).prop_map(|(deletes, o, replicas)| {
            Answer::NotFound { deletes, context: o.context(), replicas }
        }),
        (object(), replicas()).prop_map(|(object, replicas)| Answer::Found {
            siblings: object.siblings().cloned().collect(),
            context: object.context(),
            replicas,
        }),
    ]
}

fn key() -> impl Strategy<Value = Key> {
    bytes().prop_map(Key)
}

fn maybe_object() -> impl Strategy<Value = Option<Object>> {
    proptest::option::of(object())
}

fn home() -> impl Strategy<Value = Option<NodeId>> {
    proptest::option::of(any::<u64>().prop_map(NodeId))
}

fn hash() -> impl Strategy<Value = Hash> {
    any::<[u8; 16]>().prop_map(Hash)
}

fn range() -> impl Strategy<Value = RangeId> {
    any::<u32>().prop_map(RangeId)
}

/// Messages that belong to a request.
fn foreground() -> impl Strategy<Value = Message> {
    let durability = || prop_oneof![Just(Durability::Durable), Just(Durability::Buffered)];
    prop_oneof![
        request().prop_map(|it| Message::AnyLayout(AnyLayout::Forward(it))),
        (id(), answer())
            .prop_map(|(id, answer)| Message::AnyLayout(AnyLayout::Forwarded { id, answer })),
        (id(), key(), object(), home(), durability()).prop_map(
            |(id, key, object, home, durability)| {
                Message::SameLayout(SameLayout::Replicate { id, key, object, home, durability })
            }
        ),
        id().prop_map(|id| Message::AnyLayout(AnyLayout::Replicated { id })),
        (id(), key(), home()).prop_map(|(id, key, home)| Message::SameLayout(SameLayout::Read {
            id,
            key,
            home
        })),
        (id(), maybe_object())
            .prop_map(|(id, object)| Message::AnyLayout(AnyLayout::Copy { id, object })),
        (id(), key(), object(), home()).prop_map(|(id, key, object, home)| Message::SameLayout(
            SameLayout::Confirm { id, key, object, home }
        )),
        id().prop_map(|id| Message::AnyLayout(AnyLayout::Refilling { id })),
        id().prop_map(|id| Message::AnyLayout(AnyLayout::NotAReplica { id })),
        (key(), object())
            .prop_map(|(key, object)| Message::AnyLayout(AnyLayout::Repair { key, object })),
    ]
}

fn refill() -> impl Strategy<Value = RefillId> {
    (any::<(u64, bool)>(), 0..=u32::MAX >> 1).prop_map(|((life, only_gained), losses)| RefillId {
        life: Incarnation(life),
        only_gained,
        losses,
    })
}

/// Messages of background work.
fn background() -> impl Strategy<Value = Message> {
    let path = || vec(0..16u8, 0..9).prop_map(|nibbles| Path::from_nibbles(&nibbles).unwrap());
    let leaf = || proptest::collection::btree_map(key(), hash(), 0..4).prop_map(TreeNode::Leaf);
    let round = || prop_oneof![Just(Round::First), Just(Round::Second), Just(Round::Third)];
    let tombstones = || vec((key(), hash()), 0..4);
    prop_oneof![
        (key(), object())
            .prop_map(|(key, object)| Message::SameLayout(SameLayout::Handoff { key, object })),
        (key(), hash())
            .prop_map(|(key, hash)| Message::AnyLayout(AnyLayout::HandedOff { key, hash })),
        any::<u64>()
            .prop_map(|life| Message::AnyLayout(AnyLayout::AskMark { life: Incarnation(life) })),
        any::<(u64, u64)>().prop_map(|(life, mark)| {
            Message::AnyLayout(AnyLayout::KnownMark { life: Incarnation(life), mark })
        }),
        any::<u64>().prop_map(|mark| Message::AnyLayout(AnyLayout::Marked { mark })),
        (range(), range(), vec((range(), hash()), 0..9)).prop_map(|(from, to, roots)| {
            Message::SameLayout(SameLayout::Roots { from, to, roots })
        }),
        (range(), path(), leaf()).prop_map(|(range, path, node)| Message::SameLayout(
            SameLayout::Subtree { range, path, node }
        )),
        (key(), maybe_object())
            .prop_map(|(key, object)| Message::SameLayout(SameLayout::Swap { key, object })),
        (refill(), proptest::option::of(key())).prop_map(|(refill, after)| Message::SameLayout(
            SameLayout::RefillAsk { refill, after }
        )),
        (refill(), vec((key(), object()), 0..4), proptest::option::of(key())).prop_map(
            |(refill, objects, next)| {
                let (after, lost) = (next.clone(), next.is_some().then_some(refill.life));
                Message::SameLayout(SameLayout::RefillPage { refill, after, objects, next, lost })
            }
        ),
        (round(), tombstones()).prop_map(|(round, tombstones)| Message::SameLayout(
            SameLayout::ReapAsk { round, tombstones }
        )),
        (round(), tombstones()).prop_map(|(round, tombstones)| Message::SameLayout(
            SameLayout::ReapYes { round, tombstones }
        )),
        tombstones().prop_map(|tombstones| Message::SameLayout(SameLayout::Reap { tombstones })),
    ]
}

fn status() -> impl Strategy<Value = Status> {
    let counters = proptest::collection::btree_map("[a-z]{1,9}", any::<u64>(), 0..4);
    let suspects = vec(any::<u64>().prop_map(NodeId), 0..4);
    let ranges = vec((range(), hash()), 0..99);
    let members = proptest::option::of(members().prop_map(Box::new));
    let numbers = any::<(u64, bool, u64, bool, Option<(u64, u64)>)>();
    (numbers, suspects, ranges, counters, members).prop_map(
        |((hints, refilling, pending, faults, stored), suspects, ranges, counters, members)| {
            Status {
                hints,
                refilling,
                suspects,
                pending,
                faults,
                ranges,
                stored,
                counters,
                members,
            }
        },
    )
}

fn member() -> impl Strategy<Value = Member> {
    let zone = proptest::option::of("[a-z]{1,9}");
    (any::<u64>(), "[a-z]{1,9}", 1..9u32, zone, "[0-9.:]{0,20}").prop_map(
        |(id, name, weight, zone, address)| Member { id: NodeId(id), name, weight, zone, address },
    )
}

fn step() -> impl Strategy<Value = Step> {
    let node = || any::<u64>().prop_map(NodeId);
    prop_oneof![
        member().prop_map(Step::Join),
        node().prop_map(Step::Leave),
        (node(), member()).prop_map(|(old, new)| Step::Replace { old, new }),
        (node(), any::<u32>()).prop_map(|(node, weight)| Step::Weight { node, weight }),
        any::<[u8; 3]>().prop_map(|[n, r, w]| Step::Replication(Replication { n, r, w })),
        (node(), proptest::option::of("[a-z]{1,9}"))
            .prop_map(|(node, zone)| Step::Zone { node, zone }),
        (node(), "[0-9.:]{0,20}").prop_map(|(node, address)| Step::Address { node, address }),
    ]
}

fn command() -> impl Strategy<Value = Command> {
    prop_oneof![
        step().prop_map(Command::Stage),
        Just(Command::Clear),
        any::<[u8; 16]>().prop_map(|hash| Command::Commit(LayoutHash(hash))),
        any::<u64>().prop_map(|node| Command::Down(NodeId(node))),
        any::<u64>().prop_map(|node| Command::Up(NodeId(node))),
        Just(Command::Abort),
    ]
}

fn members() -> impl Strategy<Value = Members> {
    let nodes = || proptest::collection::btree_set(any::<u64>().prop_map(NodeId), 0..4);
    let hints = proptest::collection::btree_map(any::<u64>().prop_map(NodeId), any::<u64>(), 0..4);
    let flags = any::<(bool, bool, bool)>();
    (member(), vec(step(), 0..4), nodes(), flags, proptest::option::of(nodes()), hints).prop_map(
        |(me, staged, awaited, (has_done, is_settling, changes), merged, hints)| {
            let strategy = dynamo_protocol::ring::Strategy::EqualPartitions { partitions: 8 };
            let layout = Layout::new(strategy, 1, vec![me.clone()]).unwrap();
            let mut membership = Membership::founding(layout.clone(), &());
            if changes {
                membership = membership.propose(layout).advance();
            }
            let membership = Arc::new(membership);
            Members { me, membership, staged, awaited, has_done, is_settling, merged, hints }
        },
    )
}

fn view() -> impl Strategy<Value = View> {
    let phase = prop_oneof![Just(Phase::Settled), Just(Phase::Moving), Just(Phase::Reading)];
    (any::<u64>(), phase, any::<[u8; 16]>()).prop_map(|(version, phase, hash)| View {
        version,
        phase,
        layout: LayoutHash(hash),
    })
}

/// Generates any frame. The large proptest strategies are boxed, because in a debug build they
/// would overflow the stack.
fn frame() -> impl Strategy<Value = Frame> {
    prop_oneof![
        request().prop_map(Frame::Request),
        (any::<u64>(), view(), prop_oneof![foreground().boxed(), background().boxed()])
            .prop_map(|(from, view, message)| Frame::Peer { from: NodeId(from), view, message }),
        (id(), view(), answer().boxed()).prop_map(|(id, view, answer)| Frame::Reply {
            id,
            view,
            answer
        }),
        any::<u64>().prop_map(|nonce| Frame::Ping { nonce }),
        any::<(u64, u64, u64)>().prop_map(|(nonce, node, clock_ms)| Frame::Pong {
            nonce,
            node: NodeId(node),
            clock_ms
        }),
        (
            any::<u64>(),
            prop_oneof![Just(Digests::Nothing), Just(Digests::Roots), Just(Digests::Objects)]
        )
            .prop_map(|(nonce, digests)| Frame::Examine { nonce, digests }),
        (any::<u64>(), status().boxed())
            .prop_map(|(nonce, status)| Frame::Examined { nonce, status: Box::new(status) }),
        (any::<u64>(), command().prop_map(Box::new))
            .prop_map(|(nonce, command)| Frame::Command { nonce, command }),
        (any::<u64>(), proptest::option::of("[a-z ]{1,40}"))
            .prop_map(|(nonce, why)| { Frame::Obeyed { nonce, result: why.map_or(Ok(()), Err) } }),
    ]
}

/// Passes `datagrams` to a receiver in the given order. Returns the decoded frame, if they complete
/// one.
fn receive(datagrams: &[Vec<u8>]) -> Result<Option<Frame>, Refused> {
    let (mut fragments, mut frame) = (Fragments::new(LIMITS), None);
    for datagram in datagrams {
        let (header, piece) = Header::parse(datagram)?;
        if let Some(whole) = fragments.accept(from(), header, piece, Instant::now())? {
            frame = Some(codec::decode(&whole)?);
        }
    }
    assert!(frame.is_none() || (fragments.is_empty() && fragments.bytes() == 0));
    Ok(frame)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn every_frame_comes_through_in_any_order(frame in frame(), message in any::<u64>(), turn in any::<usize>()) {
        let mut datagrams = codec::encode(&frame, message).unwrap();
        prop_assert!(datagrams.iter().all(|datagram| datagram.len() <= MAX_DATAGRAM_BYTES));
        let turn = turn % datagrams.len();
        datagrams.rotate_left(turn);
        prop_assert_eq!(receive(&datagrams), Ok(Some(frame)));
    }

    #[test]
    fn a_frame_without_all_its_datagrams_is_not_delivered(frame in frame(), which in any::<prop::sample::Index>()) {
        let mut datagrams = codec::encode(&frame, 1).unwrap();
        datagrams.remove(which.index(datagrams.len()));
        prop_assert_eq!(receive(&datagrams), Ok(None));
    }

    #[test]
    fn a_changed_bit_is_refused(frame in frame(), bit in any::<prop::sample::Index>()) {
        let mut datagram = codec::encode(&frame, 1).unwrap().remove(0);
        let bit = bit.index(datagram.len() * 8);
        datagram[bit / 8] ^= 1 << (bit % 8);
        prop_assert!(Header::parse(&datagram).is_err());
    }

    #[test]
    fn a_cut_datagram_is_refused(frame in frame(), length in any::<prop::sample::Index>()) {
        let datagram = codec::encode(&frame, 1).unwrap().remove(0);
        prop_assert!(Header::parse(&datagram[..length.index(datagram.len())]).is_err());
    }

    #[test]
    fn arbitrary_datagrams_never_panic(mut bytes in vec(any::<u8>(), 0..MAX_DATAGRAM_BYTES + 9), seal in any::<bool>()) {
        if seal && bytes.len() >= HEADER_BYTES {
            bytes[..4].copy_from_slice(b"dyn\0");
            bytes[3] = codec::FORMAT_VERSION;
            reseal(&mut bytes);
        }
        let _ = receive(&[bytes]);
    }

    /// A hostile sender can compute a valid checksum, so decoding must survive changed bytes. It
    /// may fail or succeed, but must not panic or produce a frame much larger than its input.
    #[test]
    fn tampered_frames_never_panic(frame in frame(), at in any::<prop::sample::Index>(), byte in any::<u8>()) {
        let mut datagrams = codec::encode(&frame, 1).unwrap();
        let mut whole: Vec<u8> = datagrams.drain(..).flat_map(|d| d[HEADER_BYTES..].to_vec()).collect();
        prop_assert!(codec::decode(&[&whole[..], &[0]].concat()).is_err(), "a byte too many");
        let at = at.index(whole.len());
        whole[at] = byte;
        if let Ok(frame) = codec::decode(&whole) {
            prop_assert!(codec::encode(&frame, 1).unwrap().len() <= whole.len() / 1000 + 2);
        }
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn false_lengths_do_not_allocate_memory() {
    // Run this test in its own process, because other tests would also raise the peak memory.
    if std::env::var_os("ALONE").is_none() {
        let mut again = std::process::Command::new(std::env::current_exe().unwrap());
        let output = again.arg("false_lengths_do_not").env("ALONE", "1").output().unwrap();
        let said = String::from_utf8_lossy(&output.stdout);
        return assert!(output.status.success() && said.contains(" 1 passed"), "{said}");
    }
    // These bytes encode a `Frame::Request`: its tag, the client, the sequence number and the key.
    // The key's length field claims 2^62 bytes, but only three bytes follow.
    let lie = [0, 1, 1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x3f, 1, 2, 3];
    let started = peak_memory();
    for _ in 0..10_000 {
        assert_eq!(codec::decode(&lie), Err(Refused::Malformed));
    }
    assert!(peak_memory() - started < 16 << 20, "{} bytes", peak_memory() - started);
}

/// The peak memory of this process, in bytes.
fn peak_memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kib = line.and_then(|line| line.trim().strip_suffix(" kB")?.trim().parse().ok());
    kib.unwrap_or(0) * 1024
}

#[test]
fn frames_are_refused_one_byte_past_the_limit() {
    let frame = |bytes| {
        let (key, operation) = (Key(vec![0; bytes]), Operation::Get);
        let id = RequestId { client: ClientId(0), sequence: 0 };
        Frame::Request(Request { id, key, operation, quorum: None })
    };
    let overhead = {
        let datagrams = codec::encode(&frame(MAX_PEER_FRAME_BYTES / 2), 1).unwrap();
        let bytes: usize = datagrams.iter().map(|datagram| datagram.len() - HEADER_BYTES).sum();
        bytes - MAX_PEER_FRAME_BYTES / 2
    };
    assert!(codec::encode(&frame(MAX_PEER_FRAME_BYTES - overhead), 1).is_ok());
    let too_large = codec::encode(&frame(MAX_PEER_FRAME_BYTES - overhead + 1), 1);
    assert_eq!(too_large.map(drop), Err(Refused::Oversized));
    let largest_put = Frame::Request(Request {
        id: RequestId { client: ClientId(u64::MAX), sequence: u64::MAX },
        key: Key(vec![0; limits::MAX_KEY_BYTES]),
        operation: Operation::Put {
            context: None,
            value: Some(Value(vec![0; limits::MAX_VALUE_BYTES])),
        },
        quorum: Some(Quorum::Sloppy),
    });
    let bytes: usize = codec::encode(&largest_put, 1).unwrap().iter().map(Vec::len).sum();
    assert!(bytes + 100 * limits::MAX_CONTEXT_ACTORS < MAX_CLIENT_FRAME_BYTES);
}

/// Builds an object at all the limits of a put: the most siblings, value bytes and actors.
fn largest_object() -> Object {
    let versioning = Versioning::Dotted;
    let put = |object: &Object, i: u64, context: &Context, bytes| {
        let actor = Actor { node: NodeId(i), incarnation: Incarnation(!i), epoch: Epoch(!i) };
        let new = NewVersion::new(Dot { actor, counter: 1 }, Stamp(!i));
        let by = RequestId { client: ClientId(!i), sequence: !i };
        let written = Written { by, value: Some(Value(vec![0; bytes])) };
        versioning.put(object, context, NodeId(i), new, written)
    };
    let (siblings, actors) = (limits::MAX_SIBLINGS as u64, limits::MAX_CONTEXT_ACTORS as u64);
    let mut object = versioning.empty_object();
    for i in siblings..actors {
        object = put(&object, i, &object.context(), 0);
    }
    let replace = object.context();
    for i in 0..siblings {
        let context = if i == 0 { replace.clone() } else { versioning.empty_context() };
        object = put(&object, i, &context, limits::MAX_OBJECT_BYTES / limits::MAX_SIBLINGS);
    }
    assert_eq!(object.siblings().count(), limits::MAX_SIBLINGS);
    object
}

/// Every message between members must fit into a frame. Members send whole objects, and a batch may
/// exceed its size limit by one object. Merges can also make an object several times larger than a
/// put can.
#[test]
fn the_largest_messages_fit_a_frame() {
    let key = || Key(vec![0; limits::MAX_KEY_BYTES]);
    let bytes = |message| {
        let frame = Frame::Peer { from: NodeId(u64::MAX), view: Default::default(), message };
        codec::encode(&frame, 1).unwrap().iter().map(Vec::len).sum::<usize>()
    };
    let object = largest_object();
    let one =
        bytes(Message::SameLayout(SameLayout::Handoff { key: key(), object: object.clone() }));
    assert!(4 * one < MAX_PEER_FRAME_BYTES, "{one}");
    // A refill page with several objects is limited to `MAX_PAGE_BYTES`. One object of maximum size
    // exceeds that, so the largest possible page consists of that single object.
    assert!(limits::MAX_PAGE_BYTES < one);
    let objects = vec![(key(), object)];
    let refill = RefillId { life: Incarnation(u64::MAX), only_gained: true, losses: u32::MAX >> 1 };
    let (after, next, lost) = (Some(key()), Some(key()), Some(refill.life));
    let page =
        bytes(Message::SameLayout(SameLayout::RefillPage { refill, after, objects, next, lost }));
    assert!(page < MAX_PEER_FRAME_BYTES, "{page}");
    let roots = vec![(RangeId(u32::MAX), Hash([255; 16])); limits::MAX_ROOTS];
    let (from, to) = (RangeId(u32::MAX), RangeId(u32::MAX));
    assert!(
        bytes(Message::SameLayout(SameLayout::Roots { from, to, roots })) <= MAX_DATAGRAM_BYTES
    );
    let tombstones = vec![(key(), Hash([255; 16])); limits::REAP_BATCH];
    let reap = bytes(Message::SameLayout(SameLayout::ReapAsk { round: Round::First, tombstones }));
    assert!(reap < 100 * MAX_DATAGRAM_BYTES, "{reap}");
}

#[test]
fn incomplete_frames_are_bounded_and_forgotten() {
    let large = Frame::Request(Request {
        id: RequestId { client: ClientId(0), sequence: 0 },
        key: Key(vec![0; 5000]),
        operation: Operation::Get,
        quorum: None,
    });
    let (mut fragments, now) = (Fragments::new(LIMITS), Instant::now());
    let mut first_piece = |message, port, now| {
        let datagram = codec::encode(&large, message).unwrap().remove(0);
        let (header, piece) = Header::parse(&datagram).unwrap();
        fragments.accept(SocketAddr::from(([127, 0, 0, 1], port)), header, piece, now)
    };
    for message in 0..LIMITS.max_frames_of_one as u64 {
        assert_eq!(first_piece(message, 1, now), Ok(None));
    }
    assert_eq!(first_piece(99, 1, now), Err(Refused::TooManyFragments), "one sender's share");
    for message in 0..(LIMITS.max_frames - LIMITS.max_frames_of_one) as u64 {
        assert_eq!(first_piece(message, 2, now), Ok(None));
    }
    assert_eq!(first_piece(99, 3, now), Err(Refused::TooManyFragments), "everybody's");
    assert_eq!(first_piece(0, 1, now), Err(Refused::DuplicateFragment));
    let later = now + LIMITS.max_age + Duration::from_millis(1);
    assert_eq!(first_piece(99, 1, later), Ok(None), "the old ones are forgotten");
    assert_eq!(fragments.len(), 1);
    assert_eq!(fragments.expire(later), 0);
    assert_eq!(fragments.expire(later + LIMITS.max_age * 2), 1);
    assert_eq!(fragments.bytes(), 0);
}

#[test]
fn the_frames_before_an_unreadable_one_are_kept() {
    let ping = postcard::to_allocvec(&Frame::Ping { nonce: 7 }).unwrap();
    let unknown_variant = [99, 1, 2];
    let shared = [&ping[..], &ping, &unknown_variant].concat();
    assert_eq!(codec::decode_all(&shared), Ok(vec![Frame::Ping { nonce: 7 }; 2]));
    assert_eq!(codec::decode_all(&unknown_variant), Err(Refused::Malformed));
}
