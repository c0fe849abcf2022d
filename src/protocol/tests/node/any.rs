//! Generates random inputs for a node, most of them wrong or malformed. The proptest strategies are
//! boxed, because their nested types would take minutes to compile and need a large stack.

use super::town::{Town, layout, member};
use dynamo_fixtures::*;
use dynamo_protocol::door::{Ambient, Input, Start, Timer};
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::limits::{MAX_ROOTS, REAP_BATCH};
use dynamo_protocol::membership::{Command, LayoutHash, Membership, Phase, Step, View, plan};
use dynamo_protocol::merkle::{Hash, Path, TreeNode};
use dynamo_protocol::message::{
    Answer, AnyLayout, Message, Operation, RefillId, Refusal, Replicas, Request, Round, SameLayout,
};
use dynamo_protocol::ring::{RangeId, Replication};
use dynamo_protocol::settings::{DurabilityMode, Quorum, ReadRepair, Settings};
use dynamo_protocol::store::Durability;
use dynamo_protocol::versions::{
    Actor, Context, Dot, Epoch, Incarnation, Object, Stamp, VersionVector, Versioning,
};
use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;

const SCHEMES: [Versioning; 3] =
    [Versioning::Dotted, Versioning::VectorClock { limit: Some(1) }, Versioning::LastWriterWins];

fn request_id() -> BoxedStrategy<RequestId> {
    let sequence = prop_oneof![4 => 0..3_u64, 1 => Just(u64::MAX)];
    (0..3_u64, sequence)
        .prop_map(|(client, sequence)| {
            let client = ClientId(client);
            RequestId { client, sequence }
        })
        .boxed()
}

fn key() -> BoxedStrategy<Key> {
    prop_oneof![4 => Just(Key::from(KEY)), 1 => Just(Key(vec![])), 1 => Just(Key(vec![0; 2000]))]
        .boxed()
}

fn counter() -> BoxedStrategy<u64> {
    prop_oneof![4 => 0..4_u64, 1 => Just(u64::MAX)].boxed()
}

fn scheme() -> BoxedStrategy<Versioning> {
    proptest::sample::select(&SCHEMES[..]).boxed()
}

/// Generates a context of any versioning scheme. Most of these contexts were never issued by a
/// node.
fn context() -> BoxedStrategy<Context> {
    let dotted = vec((0..4_u64, 0..3_u64, counter()), 0..4).prop_map(|dots| {
        let dots = dots.into_iter().map(|(node, epoch, counter)| Dot {
            actor: Actor {
                node: NodeId(node),
                incarnation: Incarnation(node),
                epoch: Epoch(epoch),
            },
            counter,
        });
        Context::Dotted(dots.collect::<VersionVector>())
    });
    prop_oneof![3 => dotted, 1 => object().prop_map(|object| object.context())].boxed()
}

/// A random object of any scheme with a single version.
fn object() -> BoxedStrategy<Object> {
    (scheme(), 0..4_u64, 0..3_u64, counter(), counter())
        .prop_map(|(versioning, node, client, counter, stamp)| {
            let actor =
                Actor { node: NodeId(node), incarnation: Incarnation(node), epoch: Epoch(1) };
            let new =
                dynamo_protocol::versions::NewVersion::new(Dot { actor, counter }, Stamp(stamp));
            let written = dynamo_protocol::versions::Written {
                by: id(client),
                value: (client > 0).then(|| Value::from("x")),
            };
            let (copy, context) = (versioning.empty_object(), versioning.empty_context());
            versioning.put(&copy, &context, NodeId(node), new, written)
        })
        .boxed()
}

fn quorum() -> BoxedStrategy<Option<Quorum>> {
    proptest::sample::select(&[None, Some(Quorum::Strict), Some(Quorum::Sloppy)][..]).boxed()
}

fn home() -> BoxedStrategy<Option<NodeId>> {
    option::of((0..6_u64).prop_map(NodeId)).boxed()
}

fn durability() -> BoxedStrategy<Durability> {
    proptest::sample::select(&[Durability::Durable, Durability::Buffered][..]).boxed()
}

/// The hash of an object that the node may hold, or an arbitrary hash.
fn hash() -> BoxedStrategy<Hash> {
    let of_object = (key(), object()).prop_map(|(key, object)| Hash::of_object(&key, &object));
    prop_oneof![8 => of_object, 1 => Just(Hash([7; 16]))].boxed()
}

fn range() -> BoxedStrategy<RangeId> {
    prop_oneof![4 => (0..6_u32).prop_map(RangeId), 1 => Just(RangeId(u32::MAX))].boxed()
}

fn tombstones() -> BoxedStrategy<Vec<(Key, Hash)>> {
    let some = vec((key(), hash()), 0..3);
    let too_many = vec((key(), hash()), 2 * REAP_BATCH);
    prop_oneof![6 => some, 1 => too_many].boxed()
}

fn round() -> BoxedStrategy<Round> {
    proptest::sample::select(&[Round::First, Round::Second, Round::Third][..]).boxed()
}

fn request() -> BoxedStrategy<Request> {
    let put = (option::of(context()), option::of(Just(Value::from("v"))))
        .prop_map(|(context, value)| Operation::Put { context, value });
    let operation = prop_oneof![1 => Just(Operation::Get), 2 => put];
    (request_id(), key(), operation, quorum())
        .prop_map(|(id, key, operation, quorum)| Request { id, key, operation, quorum })
        .boxed()
}

fn answer() -> BoxedStrategy<Answer> {
    prop_oneof![
        Just(Answer::Stored { replicas: Replicas::default() }),
        Just(Answer::TimedOut),
        (0..3_u64).prop_map(|id| Answer::OtherSession { after: ClientId(id) }),
        Just(Answer::Refused(Refusal::Busy)),
        Just(Answer::Refused(Refusal::NotAnOwner)),
        Just(Answer::QuorumUnavailable { got: 9, need: 1 }),
    ]
    .boxed()
}

/// A message that belongs to a client's request.
fn request_message() -> BoxedStrategy<Message> {
    let forwarded = (request_id(), answer());
    let keyed = (request_id(), key(), object(), home(), durability());
    let confirmed = (request_id(), key(), object(), home());
    let read = (request_id(), key(), home());
    let copy = (request_id(), option::of(object()));
    prop_oneof![
        request().prop_map(|request| Message::AnyLayout(AnyLayout::Forward(request))),
        forwarded.prop_map(|(id, answer)| Message::AnyLayout(AnyLayout::Forwarded { id, answer })),
        keyed.prop_map(|(id, key, object, home, durability)| {
            Message::SameLayout(SameLayout::Replicate { id, key, object, home, durability })
        }),
        confirmed.prop_map(|(id, key, object, home)| Message::SameLayout(SameLayout::Confirm {
            id,
            key,
            object,
            home
        })),
        request_id().prop_map(|id| Message::AnyLayout(AnyLayout::Replicated { id })),
        read.prop_map(|(id, key, home)| Message::SameLayout(SameLayout::Read { id, key, home })),
        copy.prop_map(|(id, object)| Message::AnyLayout(AnyLayout::Copy { id, object })),
        request_id().prop_map(|id| Message::AnyLayout(AnyLayout::Refilling { id })),
        request_id().prop_map(|id| Message::AnyLayout(AnyLayout::NotAReplica { id })),
        (key(), object())
            .prop_map(|(key, object)| Message::AnyLayout(AnyLayout::Repair { key, object })),
    ]
    .boxed()
}

/// Generates a background message: hinted handoff, anti-entropy, data fetching or tombstone
/// removal.
fn background_message() -> BoxedStrategy<Message> {
    let roots = (range(), range(), vec((range(), hash()), 0..2 * MAX_ROOTS));
    let path = vec(0..16_u8, 0..33).prop_map(|nibbles| Path::from_nibbles(&nibbles).unwrap());
    let subtree = (range(), path, btree_map(key(), hash(), 0..3));
    let life = || (0..3_u64).prop_map(Incarnation);
    let refill = || {
        (life(), 0..2u32).prop_map(|(life, losses)| RefillId { life, only_gained: false, losses })
    };
    let pull = (refill(), option::of(key()));
    let next = option::of(key());
    let page =
        (refill(), option::of(key()), vec((key(), object()), 0..3), next, option::of(life()));
    prop_oneof![
        (key(), object())
            .prop_map(|(key, object)| Message::SameLayout(SameLayout::Handoff { key, object })),
        (key(), hash())
            .prop_map(|(key, hash)| Message::AnyLayout(AnyLayout::HandedOff { key, hash })),
        (life(), 0..3_u64, 0..3).prop_map(|(life, mark, which)| mark_message(life, mark, which)),
        roots.prop_map(|(from, to, roots)| Message::SameLayout(SameLayout::Roots {
            from,
            to,
            roots
        })),
        subtree.prop_map(|(range, path, keys)| {
            Message::SameLayout(SameLayout::Subtree { range, path, node: TreeNode::Leaf(keys) })
        }),
        (key(), option::of(object()))
            .prop_map(|(key, object)| Message::SameLayout(SameLayout::Swap { key, object })),
        pull.prop_map(|(refill, after)| Message::SameLayout(SameLayout::RefillAsk {
            refill,
            after
        })),
        page.prop_map(|(refill, after, objects, next, lost)| {
            Message::SameLayout(SameLayout::RefillPage { refill, after, objects, next, lost })
        }),
        (round(), tombstones()).prop_map(|(round, tombstones)| Message::SameLayout(
            SameLayout::ReapAsk { round, tombstones }
        )),
        (round(), tombstones()).prop_map(|(round, tombstones)| Message::SameLayout(
            SameLayout::ReapYes { round, tombstones }
        )),
        tombstones().prop_map(|tombstones| Message::SameLayout(SameLayout::Reap { tombstones })),
    ]
    .boxed()
}

fn message() -> BoxedStrategy<Message> {
    prop_oneof![3 => request_message(), 2 => background_message()].boxed()
}

fn ambient() -> BoxedStrategy<Ambient> {
    (counter(), 0..3_u64)
        .prop_map(|(stamp, epoch)| Ambient { stamp: Stamp(stamp), epoch: Epoch(epoch) })
        .boxed()
}

fn timer() -> BoxedStrategy<Timer> {
    let node = || (0..6_u64).prop_map(NodeId);
    prop_oneof![
        2 => request_id().prop_map(Timer::Request),
        1 => request_id().prop_map(Timer::Straggler),
        1 => node().prop_map(Timer::Handoff),
        1 => node().prop_map(Timer::Retry),
        1 => node().prop_map(Timer::Exchange),
        2 => Just(Timer::Reap),
    ]
    .boxed()
}

fn mark_message(life: Incarnation, mark: u64, which: i32) -> Message {
    Message::AnyLayout(match which {
        0 => AnyLayout::AskMark { life },
        1 => AnyLayout::KnownMark { life, mark },
        _ => AnyLayout::Marked { mark },
    })
}

fn start() -> BoxedStrategy<Start> {
    let incarnation = Incarnation(0);
    prop_oneof![
        (0..3_u64).prop_map(|id| Start::Restart { latest: ClientId(id) }),
        Just(Start::Bootstrap { incarnation }),
        (0..3_u64).prop_map(move |id| Start::Amnesia { incarnation, latest: ClientId(id) }),
        (0..3_u64).prop_map(move |id| Start::Restored { incarnation, latest: ClientId(id) }),
    ]
    .boxed()
}

/// A node after its first start, or after the loss of its disk.
pub(crate) fn node(setup: Setup, id: u64, is_amnesiac: bool) -> Host {
    if is_amnesiac { setup.amnesiac(id, 1).0 } else { setup.node(id) }
}

pub(crate) fn input() -> BoxedStrategy<Input> {
    let client = (request(), ambient());
    let peer = (0..6_u64, message(), ambient());
    prop_oneof![
        4 => client.prop_map(|(request, ambient)| Input::Client { request, ambient }),
        8 => peer.prop_map(|(from, message, ambient)| {
            Input::Peer { from: NodeId(from), view: View::default(), message, ambient }
        }),
        3 => timer().prop_map(Input::Timer),
        1 => start().prop_map(Input::Start),
        1 => (0..3_u64).prop_map(|id| Input::Clock { latest: ClientId(id) }),
        1 => Just(Input::Mark),
        1 => (0..3_u64, 0..3_u64).prop_map(|(life, id)| Input::Verify {
            life: Incarnation(life),
            latest: ClientId(id),
        }),
        1 => request().prop_map(Input::Overload),
        1 => (0..5_u64).prop_map(|id| Input::Silent(NodeId(id))),
    ]
    .boxed()
}

fn settings() -> BoxedStrategy<Settings> {
    use DurabilityMode::{Buffered, Durable, OneDurable};
    let quorum = proptest::sample::select(&[Quorum::Strict, Quorum::Sloppy][..]);
    let durability = proptest::sample::select(&[Durable, Buffered, OneDurable][..]);
    let [handoff, anti_entropy, reap] = [proptest::bool::ANY; 3];
    (quorum, handoff, anti_entropy, durability, reap)
        .prop_map(|(quorum, handoff, anti_entropy, durability, reap)| Settings {
            quorum,
            handoff,
            anti_entropy,
            durability,
            reap,
            ..PLAIN
        })
        .boxed()
}

pub(crate) fn setup() -> BoxedStrategy<Setup> {
    use ReadRepair::{Async, Blocking, Off};
    let repair = proptest::sample::select(&[Off, Async, Blocking][..]);
    (1..4_u8, 1..4_u8, scheme(), repair, settings())
        .prop_map(|(r, w, versioning, read_repair, settings)| {
            let reap = settings.reap && versioning == Versioning::Dotted;
            let settings = Settings { reap, ..settings };
            Setup { r, w, versioning, read_repair, settings, nodes: 5, ..USUAL }
        })
        .boxed()
}

/// The parameters of a test cluster whose members gossip.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Founding {
    members: u64,
    quorums: (u8, u8),
    settings: Settings,
}

impl Founding {
    /// Starts the cluster's members, and one more node that can join.
    pub(crate) fn town(self) -> Town {
        let layout = layout(2, self.members);
        Town::founded_on(layout, self.quorums, self.members + 1, self.settings)
    }
}

pub(crate) fn founding() -> BoxedStrategy<Founding> {
    (2..5_u64, (1..3_u8, 1..3_u8), settings())
        .prop_map(|(members, quorums, settings)| Founding { members, quorums, settings })
        .boxed()
}

fn step() -> BoxedStrategy<Step> {
    let node = || (0..6_u64).prop_map(NodeId);
    prop_oneof![
        3 => (0..6_u64).prop_map(|id| Step::Join(member(id))),
        3 => node().prop_map(Step::Leave),
        1 => (node(), 0..6_u64).prop_map(|(old, new)| Step::Replace { old, new: member(new) }),
        1 => (node(), 0..4_u32).prop_map(|(node, weight)| Step::Weight { node, weight }),
        1 => (node(), option::of(Just("rack".into()))).prop_map(|(node, zone)| Step::Zone { node, zone }),
        1 => [0..5_u8, 0..4, 0..4].prop_map(|[n, r, w]| Step::Replication(Replication { n, r, w })),
        1 => node().prop_map(|node| Step::Address { node, address: "elsewhere".into() }),
    ].boxed()
}

/// Generates an operator's command. A `Commit` has a placeholder hash, which [`fitted`] replaces
/// with the hash of the receiver's staged plan.
fn command() -> BoxedStrategy<Command> {
    let node = || (0..6_u64).prop_map(NodeId);
    prop_oneof![
        4 => step().prop_map(Command::Stage),
        1 => Just(Command::Clear),
        4 => Just(Command::Commit(LayoutHash::default())),
        2 => node().prop_map(Command::Down),
        1 => node().prop_map(Command::Up),
        1 => Just(Command::Abort),
    ]
    .boxed()
}

/// Generates a membership by applying a few random steps to `founding`. Some of these steps would
/// never happen in a real cluster.
fn membership(founding: Membership) -> BoxedStrategy<Membership> {
    let turn = prop_oneof![
        2 => step().prop_map(Some),
        3 => Just(None),
    ];
    let turns = vec((turn, 0..6_u64, 0..6_u8), 0..8);
    turns
        .prop_map(move |turns| {
            turns.into_iter().fold(founding.clone(), |known, (step, node, choice)| {
                let next = step.and_then(|step| plan(known.current(), [&step]).ok());
                match (next, choice) {
                    (Some(layout), _) => known.propose(layout),
                    (None, 0) => known.withdraw(),
                    (None, 1) => known.declare_down(NodeId(node)),
                    (None, 2) => known.declare_up(NodeId(node)),
                    (None, _) => known.advance(),
                }
            })
        })
        .boxed()
}

fn view() -> BoxedStrategy<View> {
    let phase = proptest::sample::select(&[Phase::Settled, Phase::Moving, Phase::Reading][..]);
    (counter(), phase)
        .prop_map(|(version, phase)| View { version, phase, layout: LayoutHash([3; 16]) })
        .boxed()
}

/// Generates an input for a cluster member. Besides the usual inputs, it can be gossip, an
/// operator's command, or a message sent under a different layout.
pub(crate) fn input_of_member(founding: Founding) -> BoxedStrategy<Input> {
    let known = || membership(founding.town().founding());
    let gossip = (known(), any::<[bool; 2]>()).prop_map(|(known, [done, asks])| {
        Message::AnyLayout(AnyLayout::Gossip { digest: known.digest(), done, asks })
    });
    let message = prop_oneof![
        3 => message(),
        2 => gossip,
        3 => known().prop_map(|known| Message::AnyLayout(AnyLayout::News(known.into()))),
    ];
    // `View::default()` is a placeholder. [`fitted`] replaces it with the receiver's own view.
    let view = prop_oneof![5 => Just(View::default()), 1 => view()];
    let peer = (0..6_u64, view, message, ambient());
    let gossips = (0..6_u64).prop_map(|id| Timer::Gossip(NodeId(id)));
    prop_oneof![
        6 => input(),
        8 => peer.prop_map(|(from, view, message, ambient)| {
            Input::Peer { from: NodeId(from), view, message, ambient }
        }),
        3 => Just(Input::Timer(Timer::Settle)),
        1 => gossips.prop_map(Input::Timer),
        4 => command().prop_map(Input::Operator),
    ]
    .boxed()
}

/// Replaces the placeholders in a generated input with values from `host`: the layouts that it
/// uses, and the hash of the layout change that an operator has planned on it.
pub(crate) fn fitted(host: &Host, input: Input) -> Input {
    match input {
        Input::Peer { from, view, message, ambient } if view == View::default() => {
            Input::Peer { from, view: host.node.view(), message, ambient }
        }
        Input::Operator(Command::Commit(_)) => {
            let membership = host.node.membership().expect("it was founded on a layout");
            let planned = plan(membership.current(), &host.node.staged());
            let hash = planned.map(|layout| LayoutHash::of_layout(&layout));
            Input::Operator(Command::Commit(hash.unwrap_or_default()))
        }
        input => input,
    }
}
