//! Test support: one node on an in-memory disk, and short functions for its inputs and effects.
//!
//! For [`KEY`], the preference list is always n0, n1, n2, ... in this order.

use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Delay, Effect, Ignored, Input, Note, Start, Timer};
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::message::{
    Answer, AnyLayout, Message, Operation, Replicas, Request, SameLayout,
};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::{Position, Ring};
use dynamo_protocol::settings::{DurabilityMode, Quorum, ReadRepair, Settings};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_protocol::versions::{Context, Epoch, Incarnation, Object, Stamp, Versioning};
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

/// The key that most tests read and write.
pub(crate) const KEY: &str = "cart-of-client-1";

/// A session id that is older than every session that the tests use.
pub(crate) const BEFORE: ClientId = ClientId(0);

/// An in-memory disk. `seen` holds the records that the node reads, and `durable` holds the records
/// that survive a crash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Disk {
    pub(crate) seen: BTreeMap<RecordKey, Record>,
    pub(crate) durable: BTreeMap<RecordKey, Record>,
    pub(crate) is_full: bool,
}

impl Disk {
    /// A disk with these records, all of them durable.
    pub(crate) fn of(records: impl IntoIterator<Item = (RecordKey, Record)>) -> Disk {
        let seen: BTreeMap<_, _> = records.into_iter().collect();
        Disk { durable: seen.clone(), seen, is_full: false }
    }

    /// The disk after a crash, which loses buffered writes.
    pub(crate) fn crashed(&self) -> Disk {
        Disk::of(self.durable.clone())
    }

    /// Makes all buffered writes durable.
    pub(crate) fn flush(&mut self) {
        self.durable = self.seen.clone();
    }
}

impl Store for Disk {
    fn get(&self, key: &RecordKey) -> Option<Record> {
        self.seen.get(key).cloned()
    }

    fn next(&self, key: Option<&RecordKey>) -> Option<(RecordKey, Record)> {
        let after = key.map_or(Bound::Unbounded, Bound::Excluded);
        let mut range = self.seen.range((after, Bound::Unbounded));
        range.next().map(|(key, record)| (key.clone(), record.clone()))
    }

    fn put(&mut self, key: RecordKey, record: Record, durability: Durability) {
        if durability == Durability::Durable {
            self.durable.insert(key.clone(), record.clone());
        }
        self.seen.insert(key, record);
    }

    fn remove(&mut self, key: &RecordKey, durability: Durability) {
        if durability == Durability::Durable {
            self.durable.remove(key);
        }
        self.seen.remove(key);
    }

    fn is_full(&self) -> bool {
        self.is_full
    }
}

/// Builds a ring of `nodes` nodes on which the first `n` nodes own every key of the tests. The
/// other nodes are fallbacks. All tokens are at the very beginning of the ring, so every preference
/// list begins at n0.
pub(crate) fn ring(n: usize, nodes: u64) -> Ring {
    let tokens: Vec<_> =
        (0..nodes).map(|node| (Position(u128::from(node)), NodeId(node))).collect();
    Ring::from_tokens(n as u8, &tokens).expect("a valid ring")
}

/// The configuration of a test.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Setup {
    pub(crate) n: usize,
    pub(crate) nodes: u64,
    pub(crate) r: u8,
    pub(crate) w: u8,
    pub(crate) versioning: Versioning,
    pub(crate) read_repair: ReadRepair,
    /// All other settings. The fields above take precedence.
    pub(crate) settings: Settings,
}

/// Test settings with strict quorums. All background work is off, except hinted handoff.
pub(crate) const PLAIN: Settings = Settings {
    quorum: Quorum::Strict,
    read_repair: ReadRepair::Off,
    anti_entropy: false,
    ..Settings::new(3, 2, 2)
};

/// N=3, R=W=2 on four nodes, with dotted versions and without read repair.
pub(crate) const USUAL: Setup = Setup {
    n: 3,
    nodes: 4,
    r: 2,
    w: 2,
    versioning: Versioning::Dotted,
    read_repair: ReadRepair::Off,
    settings: PLAIN,
};

impl Setup {
    pub(crate) fn config(self) -> Arc<Config> {
        let ring = ring(self.n, self.nodes);
        let Setup { r, w, versioning, read_repair, .. } = self;
        let n = self.n as u8;
        let settings = Settings { n, r, w, versioning, read_repair, ..self.settings };
        Arc::new(Config::new(settings, ring).unwrap())
    }

    /// Returns this setup with sloppy quorums.
    pub(crate) fn sloppy(self) -> Setup {
        Setup { settings: Settings { quorum: Quorum::Sloppy, ..self.settings }, ..self }
    }

    /// Returns this setup with the given durability mode.
    pub(crate) fn writing(self, durability: DurabilityMode) -> Setup {
        Setup { settings: Settings { durability, ..self.settings }, ..self }
    }

    /// Starts node `id` on an empty disk, as after a disk loss. Returns the node and the effects of
    /// the start.
    pub(crate) fn amnesiac(self, id: u64, incarnation: u64) -> (Host, Vec<Effect>) {
        let mut host = Host::new(self, id, Disk::default());
        let incarnation = Incarnation(incarnation);
        let start = Start::Amnesia { incarnation, latest: BEFORE };
        let effects = host.take(Input::Start(start));
        (host, effects)
    }

    /// Node `id` after its first start.
    pub(crate) fn node(self, id: u64) -> Host {
        let mut host = Host::new(self, id, Disk::default());
        let incarnation = Incarnation(id);
        let effects = host.take(Input::Start(Start::Bootstrap { incarnation }));
        assert!(notes(&effects).is_empty(), "{effects:?}");
        host
    }
}

/// A node under test, with a wrapper that supplies the time and an unused epoch with each input.
#[derive(Clone, Debug)]
pub(crate) struct Host {
    pub(crate) node: Node<Disk>,
    pub(crate) setup: Setup,
    pub(crate) ambient: Ambient,
}

impl Host {
    pub(crate) fn new(setup: Setup, id: u64, disk: Disk) -> Host {
        Host {
            node: Node::new(setup.config(), NodeId(id), disk),
            setup,
            ambient: Ambient { stamp: Stamp(1), epoch: Epoch(0) },
        }
    }

    pub(crate) fn take(&mut self, input: Input) -> Vec<Effect> {
        self.node.handle(input).0
    }

    /// Handles a client's request.
    pub(crate) fn ask(&mut self, request: Request) -> Vec<Effect> {
        let ambient = self.fresh();
        self.take(Input::Client { request, ambient })
    }

    /// Handles `message` from node `from`, as if the sender used the same layouts as this node.
    pub(crate) fn hear(&mut self, from: u64, message: Message) -> Vec<Effect> {
        let (from, ambient) = (NodeId(from), self.fresh());
        let view = self.node.view();
        self.take(Input::Peer { from, view, message, ambient })
    }

    pub(crate) fn fire(&mut self, timer: Timer) -> Vec<Effect> {
        self.take(Input::Timer(timer))
    }

    /// The node after a restart on the same disk.
    pub(crate) fn restarted(&self) -> Host {
        self.started_on(self.node.store().clone()).0
    }

    /// The node after a crash, which loses buffered writes.
    pub(crate) fn crashed(&self) -> Host {
        self.started_on(self.node.store().crashed()).0
    }

    /// The node after a restart on `disk`, with the effects of the start.
    pub(crate) fn started_on(&self, disk: Disk) -> (Host, Vec<Effect>) {
        self.started_after(disk, BEFORE)
    }

    /// Restarts the node on `disk`, and returns it with the effects of the start. `latest` is the
    /// highest session id that can have been used before the restart.
    pub(crate) fn started_after(&self, disk: Disk, latest: ClientId) -> (Host, Vec<Effect>) {
        let node = Node::new(self.setup.config(), self.node.id(), disk);
        let mut host = Host { node, ..self.clone() };
        let effects = host.take(Input::Start(Start::Restart { latest }));
        assert!(notes(&effects).is_empty(), "{effects:?}");
        (host, effects)
    }

    /// Rebuilds the node from a snapshot of its memory and a copy of its disk.
    pub(crate) fn recalled(&self, config: Arc<Config>) -> Host {
        let (memory, disk) = (self.node.memory(), self.node.store().clone());
        let node = Node::recall(config, disk, &memory).expect("a memory");
        Host { node, ..self.clone() }
    }

    /// Whether the node is idle: a restart would leave its in-memory state unchanged.
    pub(crate) fn is_at_rest(&self) -> bool {
        self.node == self.restarted().node
    }

    /// The node's copy of [`KEY`].
    pub(crate) fn copy(&self) -> Option<Object> {
        match self.node.store().get(&RecordKey::Object(KEY.into())) {
            Some(Record::Object(object)) => Some(object),
            _ => None,
        }
    }

    /// The values of the node's copy, with "-" for a tombstone.
    pub(crate) fn values(&self) -> Vec<String> {
        self.copy().as_ref().map(values_of).unwrap_or_default()
    }

    fn fresh(&mut self) -> Ambient {
        self.ambient.epoch.0 += 1;
        self.ambient
    }
}

pub(crate) fn values_of(object: &Object) -> Vec<String> {
    let text = |value: &Option<Value>| value.as_ref().map_or("-".into(), Value::to_string);
    let mut values: Vec<String> = object.siblings().map(|written| text(&written.value)).collect();
    values.sort();
    values
}

/// Returns the id of the first request of session `client`.
pub(crate) const fn id(client: u64) -> RequestId {
    RequestId { client: ClientId(client), sequence: 1 }
}

pub(crate) fn get(client: u64) -> Request {
    Request { id: id(client), key: KEY.into(), operation: Operation::Get, quorum: None }
}

/// Builds a put without a context, which replaces no earlier value.
pub(crate) fn put(client: u64, value: &str) -> Request {
    write(client, None, Some(value))
}

/// Builds a put of `value` with this context, or a delete if `value` is `None`.
pub(crate) fn write(client: u64, context: Option<Context>, value: Option<&str>) -> Request {
    let value = value.map(Value::from);
    let operation = Operation::Put { context, value };
    Request { id: id(client), key: Key::from(KEY), operation, quorum: None }
}

/// Returns the object that results when node `id` coordinates a blind put of `value`.
pub(crate) fn object_of(setup: Setup, id: u64, client: u64, value: &str) -> Object {
    let (n, nodes) = (id as usize + 1, id + 1);
    let mut host = Setup { n, nodes, r: 1, w: 1, ..setup }.node(id);
    host.ask(put(client, value));
    host.copy().expect("the put is stored")
}

/// Builds the `Read` message that a coordinator sends to a replica for a get of session `client`.
pub(crate) fn read_for(client: u64) -> Message {
    Message::SameLayout(SameLayout::Read { id: id(client), key: KEY.into(), home: None })
}

/// Builds the `Replicate` message that a coordinator sends to an owner for a put of session
/// `client`.
pub(crate) fn replicate(client: u64, object: Object) -> Message {
    replicate_as(client, object, None)
}

/// Builds the `Replicate` message for a put of session `client`. If `home` is set, the receiver is
/// a fallback and stores the object as a hint for that owner.
pub(crate) fn replicate_as(client: u64, object: Object, home: Option<u64>) -> Message {
    let (key, home, durability) = (KEY.into(), home.map(NodeId), Durability::Durable);
    Message::SameLayout(SameLayout::Replicate { id: id(client), key, object, home, durability })
}

/// Builds a read-repair message that carries `object`.
pub(crate) fn repair(object: Object) -> Message {
    Message::AnyLayout(AnyLayout::Repair { key: KEY.into(), object })
}

pub(crate) fn nodes(ids: &[u64]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

/// Builds the lists of owners and fallbacks that an answer to a client reports.
pub(crate) fn replicas(primaries: &[u64], fallbacks: &[u64]) -> Replicas {
    Replicas { primaries: nodes(primaries), fallbacks: nodes(fallbacks) }
}

/// Builds the `Stored` answer to a put that the owners `primaries` have acknowledged.
pub(crate) fn stored(primaries: &[u64]) -> Answer {
    Answer::Stored { replicas: replicas(primaries, &[]) }
}

/// A replica's answer to a get of session `client`.
pub(crate) fn copy_for(client: u64, object: Option<Object>) -> Message {
    Message::AnyLayout(AnyLayout::Copy { id: id(client), object })
}

pub(crate) fn replicated(client: u64) -> Message {
    Message::AnyLayout(AnyLayout::Replicated { id: id(client) })
}

pub(crate) fn refused(client: u64) -> Message {
    Message::AnyLayout(AnyLayout::NotAReplica { id: id(client) })
}

pub(crate) fn ignored(why: Ignored) -> Vec<Effect> {
    vec![Effect::Note(Note::Ignored(why))]
}

/// Returns the messages that `effects` send, each with its receiver.
pub(crate) fn sent(effects: &[Effect]) -> Vec<(u64, Message)> {
    let sent = effects.iter().filter_map(|effect| match effect {
        Effect::Send { to, message, .. } => Some((to.0, message.clone())),
        _ => None,
    });
    sent.collect()
}

/// The receivers of all messages sent.
pub(crate) fn receivers(effects: &[Effect]) -> Vec<u64> {
    sent(effects).into_iter().map(|(to, _)| to).collect()
}

/// The answers to clients.
pub(crate) fn answers(effects: &[Effect]) -> Vec<Answer> {
    let answers = effects.iter().filter_map(|effect| match effect {
        Effect::Reply { answer, .. } => Some(answer.clone()),
        _ => None,
    });
    answers.collect()
}

/// The values in the only answer among `effects`, which must be `Found`.
pub(crate) fn found(effects: &[Effect]) -> Vec<String> {
    let [answer] = &answers(effects)[..] else { panic!("not one answer: {effects:?}") };
    let Answer::Found { siblings, .. } = answer else { panic!("nothing found: {answer}") };
    let mut values: Vec<String> = siblings.iter().map(ToString::to_string).collect();
    values.sort();
    values
}

/// Returns the timers that `effects` set, each with its delay.
pub(crate) fn timers(effects: &[Effect]) -> Vec<(Timer, Delay)> {
    let set = effects.iter().filter_map(|effect| match effect {
        Effect::SetTimer { timer, delay } => Some((*timer, *delay)),
        _ => None,
    });
    set.collect()
}

pub(crate) fn notes(effects: &[Effect]) -> Vec<Note> {
    let notes = effects.iter().filter_map(|effect| match effect {
        Effect::Note(note) => Some(*note),
        _ => None,
    });
    notes.collect()
}
