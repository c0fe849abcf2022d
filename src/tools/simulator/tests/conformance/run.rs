//! Runs a scenario's clients and faults in the simulator, and records what the clients see.
//!
//! A client behaves like the model's client (`models/cluster_model/rules/client.rs`). It has one
//! request at a time, sends it only to a running node, and starts a new session after a failure.

use crate::draw::{Agenda, Outer, Random};
use dynamo_models::cluster_model::{ClusterModel, Puts, request_id};
use dynamo_models::scenario::{Op, Property};
use dynamo_protocol::config::Config;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Answer, Refusal};
use dynamo_simulator::scripted::Scripted;
use std::collections::BTreeMap;

/// How long a client waits for a running node before it gives up on its request. This is longer
/// than any timeout inside the nodes.
const PATIENCE_MS: f64 = 20_000.0;

/// The name of the counter of requests that a node refuses at once because it cannot reach a
/// quorum.
const CUT_OFF: &str = "refused-cut-off";

/// The names of the simulator's counters whose final values are saved in `Run::counts`.
pub(crate) const COUNTERS: [&str; 4] =
    ["faults-crashes", "faults-partitions", "faults-lost-disks", "suspects"];

/// How a request ended for its client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Ending {
    Stored,
    Returned(Puts),
    Refused,
    /// The client got an error or no answer. A put may still take effect.
    #[default]
    Failed,
}

impl Ending {
    pub(crate) fn of(model: &ClusterModel, answer: &Answer) -> Ending {
        match answer {
            Answer::Stored { .. } => Ending::Stored,
            Answer::Found { .. } | Answer::NotFound { .. } => {
                Ending::Returned(model.returned(answer))
            }
            Answer::Refused(_) => Ending::Refused,
            _ => Ending::Failed,
        }
    }
}

/// For each of the up to two clients, the number of its requests that have ended.
pub(crate) type Done = [u8; 2];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Request {
    pub(crate) ending: Ending,
    /// For each client, how many of its requests had ended when this request began. This records
    /// the real-time order of the requests.
    pub(crate) after: Done,
    /// Whether this request is a put that the contacted node refused because it could not reach a
    /// quorum.
    pub(crate) is_cut_off: bool,
}

/// Everything that the clients observe in a run: for each client, its requests and their results.
pub(crate) type Outcome = Vec<Vec<Request>>;

/// An event from outside the nodes (a client's request, or the start or end of a fault), together
/// with the situation just before that event.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Moment {
    pub(crate) outer: Outer,
    pub(crate) after: Done,
    /// Which node suspects which peer, as a bit set. [`pair`] gives the bit for a node and a peer.
    pub(crate) suspicions: u16,
}

pub(crate) fn pair(node: NodeId, peer: NodeId) -> u16 {
    1 << (4 * node.0 + peer.0)
}

#[derive(Default)]
pub(crate) struct Run {
    pub(crate) seed: u64,
    pub(crate) outcome: Outcome,
    /// Each violated property, with the number of events in `timeline` that came before its first
    /// violation.
    pub(crate) violated: BTreeMap<Property, usize>,
    pub(crate) timeline: Vec<Moment>,
    /// The final value of each counter in [`COUNTERS`], in the same order.
    pub(crate) counts: [u64; 4],
    /// A readable log of the requests, faults and answers with their times. A failed test prints
    /// it.
    pub(crate) log: String,
}

#[derive(Clone, Copy)]
struct Client {
    session: u8,
    /// The node whose answer the client is waiting for. `None` if the client has no open request.
    waits_for: Option<NodeId>,
    /// When the client sends its next request, or gives up on the current one.
    due_ms: f64,
    /// The value of the counter [`CUT_OFF`] just before the client sent its request. An increase
    /// shows that a refusal was caused by a missing quorum.
    cut_off: u64,
}

struct Runner<'a> {
    model: &'a ClusterModel,
    cluster: Scripted,
    random: Random,
    agenda: Agenda,
    clients: Vec<Client>,
    done: Done,
    run: Run,
}

pub(crate) fn simulate(model: &ClusterModel, seed: u64) -> Run {
    let mut random = Random::new(seed);
    let agenda = Agenda::draw(model.scenario(), &mut random);
    let client =
        |calls: &Vec<f64>| Client { session: 0, waits_for: None, due_ms: calls[0], cut_off: 0 };
    let clients: Vec<Client> = agenda.calls.iter().map(client).collect();
    // Build a configuration in which the nodes gossip their membership. Real nodes always do that,
    // but the model's configuration may not.
    let layout = model.config().founding().unwrap().current().clone();
    let config = Config::founded_on(*model.config().settings(), layout).unwrap();
    let cluster = Scripted::new(config, clients.len(), agenda.events.clone(), seed).unwrap();
    let run = Run { seed, outcome: vec![Vec::new(); clients.len()], ..Run::default() };
    let mut runner = Runner { model, cluster, random, agenda, clients, done: [0; 2], run };
    while runner.step() {}
    runner.note_violations();
    Run { counts: COUNTERS.map(|name| runner.cluster.count(name)), ..runner.run }
}

impl Runner<'_> {
    /// Advances the simulation to the next answer, request, or start or end of a fault. Returns
    /// false if the run has ended.
    fn step(&mut self) -> bool {
        let due = self.clients.iter().map(|client| client.due_ms).enumerate();
        let (client, due_ms) = due.min_by(|a, b| a.1.total_cmp(&b.1)).expect("a client");
        let change = self.agenda.changes.first().copied().filter(|(at_ms, _)| *at_ms <= due_ms);
        if change.is_none() && due_ms.is_infinite() {
            return false;
        }
        // Stop a microsecond before a fault begins or ends, to record the situation before it.
        let end_ms = change.map_or(due_ms, |(at_ms, _)| at_ms - 0.001);
        match (self.cluster.next_answer(end_ms), change) {
            (Some((client, answer)), _) => self.end(client, Some(answer)),
            (None, Some((at_ms, outer))) => self.change(at_ms, outer),
            (None, None) if self.clients[client].waits_for.is_some() => self.end(client, None),
            (None, None) => self.call(client),
        }
        true
    }

    fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.model.scenario().cluster.nodes.into()).map(NodeId)
    }

    fn note_violations(&mut self) {
        for property in self.cluster.violated() {
            self.run.violated.entry(property).or_insert(self.run.timeline.len());
        }
    }

    fn record(&mut self, outer: Outer) {
        self.note_violations();
        let pairs = self.nodes().flat_map(|node| self.nodes().map(move |peer| (node, peer)));
        let pairs = pairs.filter(|(node, peer)| self.cluster.suspects(*node, *peer));
        let suspicions = pairs.map(|(node, peer)| pair(node, peer)).sum();
        self.run.timeline.push(Moment { outer, after: self.done, suspicions });
        self.run.log += &format!("{:9.1} ms  {outer:?}\n", self.cluster.now_ms());
    }

    fn change(&mut self, at_ms: f64, outer: Outer) {
        self.agenda.changes.remove(0);
        self.record(outer);
        let (Outer::Crash(node) | Outer::LoseDisk(node)) = outer else { return };
        // The crashed node will never answer its open requests. Let their clients give up after a
        // random pause, instead of waiting for `PATIENCE_MS`.
        for client in self.clients.iter_mut().filter(|client| client.waits_for == Some(node)) {
            client.due_ms = at_ms + self.random.pause_ms();
        }
    }

    fn call(&mut self, client: usize) {
        let (plan, step) = (self.model.plan(), usize::from(self.done[client]));
        let next = plan.step(client, step).expect("only a client with requests is due");
        let is_meant = |node: &NodeId| next.contact.is_none_or(|it| u64::from(it) == node.0);
        let up = Vec::from_iter(self.nodes().filter(is_meant).filter(|it| self.cluster.is_up(*it)));
        if up.is_empty() {
            let now_ms = self.cluster.now_ms();
            let next_change_ms = self.agenda.changes.first().map_or(now_ms, |(at_ms, _)| *at_ms);
            self.clients[client].due_ms = next_change_ms + self.random.pause_ms();
            return;
        }
        let node = self.random.one_of(&up);
        self.record(Outer::Call(client, node));
        self.run.outcome[client].push(Request { after: self.done, ..Request::default() });
        let id = request_id(client, self.clients[client].session, step);
        self.clients[client].cut_off = self.cluster.count(CUT_OFF);
        match plan.put(client, step) {
            Some(put) => {
                self.cluster.put(client, node, id, plan.value(put), next.op == Op::PutBlind)
            }
            None => self.cluster.get(client, node, id),
        }
        self.clients[client].waits_for = Some(node);
        self.clients[client].due_ms = self.cluster.now_ms() + PATIENCE_MS;
    }

    /// Ends the client's request. Without an `answer`, the client gives up.
    fn end(&mut self, client: usize, answer: Option<Answer>) {
        let (step, now_ms) = (usize::from(self.done[client]), self.cluster.now_ms());
        let ending = answer.as_ref().map_or(Ending::Failed, |it| Ending::of(self.model, it));
        self.cluster.give_up(client);
        let request = &mut self.run.outcome[client][step];
        request.ending = ending;
        request.is_cut_off = answer == Some(Answer::Refused(Refusal::Busy))
            && self.model.plan().put(client, step).is_some()
            && self.cluster.count(CUT_OFF) > self.clients[client].cut_off;
        self.run.log += &match ending {
            Ending::Failed | Ending::Refused => format!("{now_ms:9.1} ms  c{client}: {answer:?}\n"),
            _ => format!("{now_ms:9.1} ms  c{client}: {ending:?}\n"),
        };
        self.done[client] += 1;
        if answer.is_none_or(|answer| self.model.plan().ends_session(client, step, &answer)) {
            self.clients[client].session = self.done[client];
        }
        self.clients[client].waits_for = None;
        self.clients[client].due_ms = match self.agenda.calls[client].get(step + 1) {
            Some(at_ms) if *at_ms > now_ms => *at_ms,
            Some(_) => now_ms + self.random.pause_ms(),
            None => f64::INFINITY,
        };
    }
}
