//! Measures how the time of one event-loop iteration grows with the amount of data on a node. In an
//! iteration, the node handles a few inputs and commits its writes to a real disk.
//! `cargo bench --bench growth [MOST]` measures up to MOST keys, hints and sessions (default
//! 100,000).
//!
//! An iteration that syncs takes at least as long as the disk's sync, however small the store is.
//! So read the table for how the times grow, not for their absolute values.

use dynamo_harness::bench::sized;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Effect, Input, Start, Timer};
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::limits::MAX_SESSIONS;
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::message::{AnyLayout, Message, Operation, Request, SameLayout};
use dynamo_protocol::node::Node;
use dynamo_protocol::settings::{DurabilityMode as Mode, Settings};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_protocol::versions::{Epoch, Incarnation, Object, Stamp};
use dynamo_server::trees::WithTrees;
use dynamo_udp::disk::Disk;
use dynamo_udp::local::Plan;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

const SIZES: [u64; 4] = [1_000, 10_000, 100_000, 1_000_000];

/// The number of event-loop iterations to measure, unless the workload itself determines that
/// number.
const TURNS: u64 = 1_000;

/// While the benchmark fills a store, it commits once after this many inputs.
const BATCH: u64 = 1_000;

fn main() {
    // Use the first argument that is a number, because Cargo adds arguments of its own.
    let given = std::env::args().skip(1).find_map(|argument| argument.parse().ok());
    let most: u64 = given.unwrap_or(sized(100_000, 1_000));
    println!(
        "{:<44} {:>9} {:>7} {:>11} {:>11} {:>11} {:>9}",
        "what", "records", "turns", "median ms", "99 % ms", "longest ms", "all s"
    );
    for size in SIZES.into_iter().filter(|size| *size <= most) {
        start_after_buffered_writes(size);
        new_sessions(size);
        if size <= 100_000 {
            hand_off(size);
        }
    }
}

/// A node with its own disk.
struct Host {
    node: Node<WithTrees<Disk>>,
    turns: Vec<Duration>,
    sequence: u64,
}

impl Host {
    fn open(config: &Arc<Config>, folder: &Path) -> Host {
        let disk = WithTrees::new(Disk::open(folder).expect("a folder"));
        Host { node: Node::new(config.clone(), NodeId(0), disk), turns: Vec::new(), sequence: 0 }
    }

    /// Creates one node of a cluster with `nodes` nodes. The other nodes are listed in its
    /// configuration, but do not run.
    fn new(nodes: u16, durability: Mode, folder: &Path) -> (Arc<Config>, Host) {
        let cluster = Settings { durability, ..Settings::new(1, 1, 1) };
        let plan = Plan { nodes, cluster, ..Plan::default() };
        let config = plan.configs(folder).expect("a plan").remove(0).protocol().expect("a ring");
        let config = Arc::new(config);
        let mut host = Host::open(&config, folder);
        host.turn([Input::Start(Start::Bootstrap { incarnation: Incarnation(1) })]);
        host.turns.clear();
        (config, host)
    }

    /// Runs one event-loop iteration, and returns its effects.
    fn turn(&mut self, inputs: impl IntoIterator<Item = Input>) -> Vec<Effect> {
        let start = Instant::now();
        let effects = inputs.into_iter().flat_map(|input| self.node.handle(input)).collect();
        self.node.store_mut().commit().expect("a disk");
        self.turns.push(start.elapsed());
        effects
    }

    fn put(&mut self, client: u64, key: u64) -> Input {
        self.sequence += 1;
        let id = RequestId { client: ClientId(client), sequence: self.sequence };
        let operation = Operation::Put { context: None, value: Some(Value(vec![7; 100])) };
        let request = Request { id, key: name(key), operation, quorum: None };
        Input::Client { request, ambient: self.ambient() }
    }

    fn ambient(&self) -> Ambient {
        Ambient { stamp: Stamp(self.sequence), epoch: Epoch(self.sequence) }
    }

    fn hear(&self, message: Message) -> Input {
        let (from, view) = (NodeId(1), self.node.view());
        Input::Peer { from, view, message, ambient: self.ambient() }
    }

    /// Prints a line of the table.
    fn print(mut self, what: &str, size: u64) {
        let (count, all): (_, Duration) = (self.turns.len(), self.turns.iter().sum());
        self.turns.sort_unstable();
        let at = |percent: usize| self.turns[(count * percent / 100).min(count - 1)].as_secs_f64();
        let [median, high, longest] = [50, 99, 100].map(|percent| at(percent) * 1000.0);
        println!(
            "{what:<44} {size:>9} {count:>7} {median:>11.3} {high:>11.3} {longest:>11.3} {:>9.2}",
            all.as_secs_f64(),
        );
    }
}

fn name(key: u64) -> Key {
    Key::from(&*format!("key-{key:012}"))
}

/// Measures a restart after buffered writes, when the node must rebuild its indexes.
fn start_after_buffered_writes(size: u64) {
    let folder = tempfile::tempdir().expect("a folder");
    let (config, mut host) = Host::new(1, Mode::Buffered, folder.path());
    for first in (0..size).step_by(BATCH as usize) {
        let puts: Vec<Input> = (first..first + BATCH).map(|key| host.put(1, key)).collect();
        host.turn(puts);
    }
    drop(host);
    let mut host = Host::open(&config, folder.path());
    let start = Input::Start(Start::Restart { latest: ClientId(1) });
    let mut effects = host.turn([start]);
    let settles = |effects: &[Effect]| {
        let is_set = |e: &Effect| matches!(e, Effect::SetTimer { timer: Timer::Settle, .. });
        effects.iter().any(is_set)
    };
    while settles(&effects) {
        effects = host.turn([Input::Timer(Timer::Settle)]);
    }
    host.print("start after buffered writes: all turns", size);
}

/// Measures puts that each begin a new session, while the node's session table is full.
fn new_sessions(size: u64) {
    let folder = tempfile::tempdir().expect("a folder");
    let (_, mut host) = Host::new(1, Mode::Buffered, folder.path());
    let store = host.node.store_mut();
    let remembered = MAX_SESSIONS.min(size);
    for client in 0..remembered {
        let session = RecordKey::Session(ClientId(client));
        store.put(session, Record::Session(1), Durability::Buffered);
    }
    let sessions = Record::Sessions { count: MAX_SESSIONS, forgotten: None };
    store.put(RecordKey::Sessions, sessions, Durability::Buffered);
    store.commit().expect("a disk");
    for client in remembered..remembered + size {
        let put = host.put(client, client % 100);
        host.turn([put]);
    }
    host.print("put of a new session beyond the limit", size);
}

/// Measures hinted handoff: an owner that was down returns, and receives all hints kept for it.
fn hand_off(size: u64) {
    let folder = tempfile::tempdir().expect("a folder");
    let (_, mut host) = Host::new(2, Mode::Durable, folder.path());
    let (home, object) = (NodeId(1), object(&folder.path().join("other")));
    let is_homes = |key: &Key| host.node.ring().preference_list(key).contains_primary(home);
    let keys: Vec<Key> = (0..).map(name).filter(is_homes).take(size as usize).collect();
    for keys in keys.chunks(BATCH as usize) {
        let keep = |key: &Key| {
            host.hear(Message::SameLayout(SameLayout::Replicate {
                id: RequestId { client: ClientId(1), sequence: 1 },
                key: key.clone(),
                object: object.clone(),
                home: Some(home),
                durability: Durability::Buffered,
            }))
        };
        let kept: Vec<Input> = keys.iter().map(keep).collect();
        host.turn(kept);
    }
    assert_eq!(host.node.hints() as u64, size);
    host.turns.clear();
    for _ in 0..size.min(TURNS) {
        let offered = host.turn([Input::Timer(Timer::Handoff(home))]);
        let taken = offered.into_iter().filter_map(|effect| match effect {
            Effect::Send {
                message: Message::SameLayout(SameLayout::Handoff { key, object }),
                ..
            } => {
                let hash = Hash::of_object(&key, &object);
                Some(host.hear(Message::AnyLayout(AnyLayout::HandedOff { key, hash })))
            }
            _ => None,
        });
        let taken: Vec<Input> = taken.collect();
        host.turn(taken);
    }
    host.print("hand-off: an offer, or a batch released", size);
}

/// An object with one version.
fn object(folder: &Path) -> Object {
    let (_, mut host) = Host::new(1, Mode::Buffered, folder);
    let put = host.put(1, 0);
    host.turn([put]);
    match host.node.store().get(&RecordKey::Object(name(0))) {
        Some(Record::Object(object)) => object,
        other => panic!("{other:?}"),
    }
}
