//! Draws tiny scenarios, and the times of the requests and faults of a run.

use dynamo_fixtures::sample::draft::Draft;
use dynamo_latency::stream;
use dynamo_models::scenario::{Fault, Scenario};
use dynamo_protocol::ids::NodeId;
use dynamo_simulator::Event;
use dynamo_simulator::scripted::KEY;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::Rng as _;

/// The properties that the simulator checks during a run.
const PROPERTIES: &str = "no-lost-write unique-dots no-false-concurrency no-resurrection \
    read-your-writes monotonic-reads regular";

/// The requests of a scenario. A `|` separates two clients.
const SCRIPTS: &str = "put,get put|get put,get,get put,put,get put|get,get put,get|get \
    put,get|put put,get,put,get put,get,delete,get put,get,put-blind,get put,get|put,get \
    put|get,put,get";

/// The size of the ring. With the default size, nodes spend most of a run on their start.
const PARTITIONS: u32 = 8;

/// The model starts with a founded cluster, so the first event waits for the nodes' first messages.
const FOUNDED_MS: f64 = 50.0;

pub(crate) struct Random(Xoshiro256PlusPlus);

impl Random {
    pub(crate) fn new(seed: u64) -> Random {
        // The simulator uses the streams below 5, and those from 16 on.
        Random(stream(seed, 8))
    }

    pub(crate) fn below(&mut self, count: usize) -> usize {
        (self.0.next_u64() % count as u64) as usize
    }

    pub(crate) fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    /// Draws a pause. The ranges end within a request, before its timeout, and around or after the
    /// 1.5 seconds that the failure detector needs.
    pub(crate) fn pause_ms(&mut self) -> f64 {
        let ranges = [(0.1, 5.0), (0.1, 20.0), (20.0, 1_000.0), (1e3, 2e3), (1.5e3, 4e3)];
        let (low, high) = self.one_of(&ranges);
        low + (high - low) * self.below(1 << 20) as f64 / f64::from(1 << 20)
    }
}

pub(crate) fn scenario(seed: u64) -> Scenario {
    let draft = &mut Draft::new(seed);
    let (nodes, n) =
        draft.one_of(&[(2, 1), (2, 2), (2, 2), (3, 2), (3, 2), (3, 3), (3, 3), (4, 3)]);
    // A small R makes stale reads likely, and the test needs enough runs that violate a property.
    let (r, w) = (1 + draft.below(n).saturating_sub(seed as u8 % 2), 1 + draft.below(n));
    draft.cluster.push(format!("nodes={nodes}, n={n}, r={r}, w={w}, partitions={PARTITIONS}"));
    draft.setting("quorum", "strict sloppy");
    draft.setting("read-repair", "off async blocking");
    draft.setting("versioning", "dotted dotted dotted last-writer-wins");
    draft.setting("anti-entropy", "off off off off off on");
    let scripts = draft.word(SCRIPTS);
    draft.add_clients(scripts, |draft, verb| match draft.below(6) {
        0 => format!("{verb} {KEY}"),
        _ => format!("{verb} {KEY}@{}", draft.below(nodes)),
    });
    for _ in 0..draft.one_of(&[1, 1, 1, 2]) {
        let fault = draft.word("crashes partitions disk-losses");
        draft.allow(fault);
    }
    // If all disks are lost, the nodes wait for an operator, and these runs have none.
    draft.faults.entry("disk-losses").and_modify(|count| *count = (nodes - 1).min(*count));
    let has_dots = draft.text().contains("dotted");
    let properties =
        PROPERTIES.split_whitespace().filter(|name| has_dots || *name != "unique-dots");
    draft.lines.extend(properties.map(|name| format!("expect.{name} = 'holds'")));
    Scenario::parse(&draft.text(), "drawn").unwrap_or_else(|error| panic!("{error}"))
}

/// An event that comes from outside the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outer {
    /// A client sends its next request to a node.
    Call(usize, NodeId),
    Crash(NodeId),
    LoseDisk(NodeId),
    Recover(NodeId),
    /// The nodes in this bit set are cut off. The set never contains n0.
    Partition(u8),
    Heal,
}

/// The times of a run, in milliseconds.
pub(crate) struct Agenda {
    /// For each client, the earliest time of each request.
    pub(crate) calls: Vec<Vec<f64>>,
    /// The beginning and the end of each fault, in the order of their times.
    pub(crate) changes: Vec<(f64, Outer)>,
    /// The same faults, as the simulator takes them.
    pub(crate) events: Vec<Event>,
}

#[derive(Clone, Copy)]
enum Next {
    Call(usize),
    Begin(usize),
    End(usize),
}

impl Agenda {
    /// Puts the scenario's requests and faults into a random order, with random pauses. As in the
    /// model, two partitions never overlap.
    pub(crate) fn draw(scenario: &Scenario, random: &mut Random) -> Agenda {
        let kinds = [Fault::Crash, Fault::Partition, Fault::DiskLoss].into_iter();
        let mut left: Vec<Fault> =
            kinds.flat_map(|fault| vec![fault; scenario.faults[fault].into()]).collect();
        let mut calls = vec![Vec::new(); scenario.clients.len()];
        let (mut changes, mut events) = (Vec::new(), Vec::new());
        // The faults that have begun and not ended, each with the change that ends it.
        let mut open: Vec<(Event, Outer)> = Vec::new();
        let mut now = FOUNDED_MS;
        loop {
            let is_open = |end| open.iter().any(|(_, other)| *other == end);
            let may_call = |client: &usize| calls[*client].len() < scenario.clients[*client].len();
            let may_begin = |at: &usize| left[*at] != Fault::Partition || !is_open(Outer::Heal);
            // Requests count twice, so that a fault often lasts for several of them.
            let clients = (0..calls.len()).filter(may_call).flat_map(|it| [Next::Call(it); 2]);
            let begins = (0..left.len()).filter(may_begin).flat_map(|it| [Next::Begin(it); 2]);
            let next = Vec::from_iter(clients.chain(begins).chain((0..open.len()).map(Next::End)));
            if next.is_empty() {
                return Agenda { calls, changes, events };
            }
            now += random.pause_ms();
            match random.one_of(&next) {
                Next::Call(client) => calls[client].push(now),
                Next::Begin(at) => {
                    let nodes = (0..scenario.cluster.nodes.into()).map(NodeId);
                    let up = Vec::from_iter(nodes.filter(|it| !is_open(Outer::Recover(*it))));
                    let (event, begin, end) = fault(left.remove(at), scenario, &up, random);
                    changes.push((now, begin));
                    open.push((Event { at_ms: now, ..event }, end));
                }
                Next::End(at) => {
                    let (event, end) = open.remove(at);
                    changes.push((now, end));
                    events.push(Event { for_ms: now - event.at_ms, ..event });
                }
            }
        }
    }
}

/// Draws the nodes that a fault affects. Returns the fault, its beginning and its end.
fn fault(
    kind: Fault,
    scenario: &Scenario,
    up: &[NodeId],
    random: &mut Random,
) -> (Event, Outer, Outer) {
    let (node, nodes) = (random.one_of(up), u32::from(scenario.cluster.nodes));
    let (number, none) = (Some((node.0 as u32).into()), Event::default());
    match kind {
        Fault::Crash => (Event { crash: number, ..none }, Outer::Crash(node), Outer::Recover(node)),
        Fault::DiskLoss => {
            (Event { erase: number, ..none }, Outer::LoseDisk(node), Outer::Recover(node))
        }
        _ => {
            let far = 2 * (1 + random.below((1 << (nodes - 1)) - 1)) as u8;
            let split =
                Some((0..nodes).filter(|node| far >> node & 1 == 1).map(Into::into).collect());
            (Event { split, ..none }, Outer::Partition(far), Outer::Heal)
        }
    }
}
