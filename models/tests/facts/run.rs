//! Extracts from a trace the information that the checks of facts need: the clients' requests,
//! which write overwrote which, and which nodes store each write.

use super::fields::roles;
use dynamo_models::cluster_model::{Action, State, client_of};
use dynamo_models::scenario::{Op, Schedule};
use dynamo_models::trace::{Event, Flight, Step, Trace};
use dynamo_protocol::ids::{Key, NodeId, RequestId};
use dynamo_protocol::message::{Answer, AnyLayout, Message};
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::{Object, Versioning};
use std::collections::{BTreeMap, BTreeSet};

/// Names of requests, such as `c0.1`.
pub(super) type Names = BTreeSet<String>;
pub(super) type Nodes = BTreeSet<NodeId>;

/// A request as its client saw it. Steps count from 1, as in the facts.
pub(super) struct Request {
    pub(super) name: String,
    pub(super) op: &'static str,
    pub(super) key: Key,
    /// The value that a put writes, as traces print it, such as `v1` or `v2 (add milk)`. `None` for
    /// a get or a delete.
    pub(super) value: Option<String>,
    pub(super) node: NodeId,
    pub(super) sent: Option<usize>,
    pub(super) answer: Option<(usize, Answer)>,
    pub(super) given_up: Option<usize>,
    /// The writes that this write overwrote, directly or through a chain of other writes.
    pub(super) overwrote: Names,
}

pub(super) struct Run {
    pub(super) trace: Trace,
    pub(super) requests: BTreeMap<String, Request>,
}

pub(super) fn name_of(id: RequestId) -> String {
    format!("c{}.{}", client_of(id.client), id.sequence)
}

pub(super) fn writes_in(object: Option<&Object>) -> Names {
    object.into_iter().flat_map(Object::siblings).map(|it| name_of(it.by)).collect()
}

/// The writes that a get returned; `None` for other answers.
pub(super) fn returned(answer: &Answer) -> Option<Names> {
    match answer {
        Answer::Found { siblings, .. } => Some(siblings.iter().map(|it| name_of(it.by)).collect()),
        Answer::NotFound { deletes, .. } => Some(deletes.iter().copied().map(name_of).collect()),
        _ => None,
    }
}

/// Returns the copies of `key` on the disk of `node`. The map's key is `None` for the node's own
/// replica. For a hint, it is the owner that the hint is meant for.
pub(super) fn objects(state: &State, node: NodeId, key: &Key) -> BTreeMap<Option<NodeId>, Object> {
    let records = state.host(node).disk().records();
    let found = records.filter_map(|record| match record {
        (RecordKey::Object(it), Record::Object(object)) if it == key => Some((None, object)),
        (RecordKey::Hint { home, key: it }, Record::Object(object)) if it == key => {
            Some((Some(*home), object))
        }
        _ => None,
    });
    found.map(|(home, object)| (home, object.clone())).collect()
}

pub(super) fn merged(objects: impl IntoIterator<Item = Object>) -> Option<Object> {
    objects.into_iter().reduce(|all, one| all.merge(&one))
}

impl Run {
    pub(super) fn new(trace: Trace) -> Run {
        let mut run = Run { trace: trace.clone(), requests: BTreeMap::new() };
        run.add_past();
        for (step, it) in (1..).zip(&trace.steps) {
            let index =
                |client: usize| usize::from(trace.before(step - 1).run.clients[client].done);
            let name = |client: usize| format!("c{client}.{}", index(client) + 1);
            match &it.action {
                Action::Call { client, node, .. } | Action::LoseAnswer { client, node, .. } => {
                    run.begin(*client, index(*client), *node).sent = Some(step);
                }
                Action::FinalRead { key, node } => {
                    let request = run.begin(trace.model.plan().clients(), 0, *node);
                    (request.sent, request.key) = (Some(step), key.clone());
                }
                Action::GiveUp { client, node } => {
                    run.begin(*client, index(*client), *node).given_up = Some(step);
                }
                Action::Omit(client) => {
                    run.begin(*client, index(*client), NodeId(0));
                }
                _ => {}
            }
            for event in &it.events {
                if let Event::Answers { client, answer, .. } = event {
                    let request = run.requests.get_mut(&name(*client)).expect("it was sent");
                    request.answer = Some((step, answer.clone()));
                }
            }
        }
        run
    }

    /// Adds the writes of `[past]`, which are sent and answered in step 0.
    fn add_past(&mut self) {
        let model = self.trace.model.clone();
        let mut names = BTreeMap::<u8, Names>::new();
        for past in &model.scenario().past {
            let (client, index) = model.plan().place_of(past.put()).expect("a put");
            let write = self.begin(client, index, NodeId(0));
            write.sent = Some(0);
            write.answer =
                (!past.unanswered).then(|| (0, Answer::Stored { replicas: Default::default() }));
            write.overwrote.extend(past.over.iter().flat_map(|it| names[it].clone()));
            names
                .insert(past.value, write.overwrote.iter().chain([&write.name]).cloned().collect());
        }
    }

    /// Returns the request `index` of `client`, and creates it if it is new. A new write also
    /// records which earlier writes it overwrites.
    fn begin(&mut self, client: usize, index: usize, node: NodeId) -> &mut Request {
        let name = format!("c{client}.{}", index + 1);
        let script = self.trace.model.scenario().clients.get(client).map(|it| &it[index]);
        let key = script.map_or_else(Key::default, |it| Key::from(it.key.as_str()));
        let (op, has_context) = match script.map_or(Op::Get, |it| it.op) {
            Op::Get => ("get", false),
            Op::Put => ("put", true),
            Op::PutBlind => ("put", false),
            Op::Delete | Op::DeleteBlind => ("delete", true),
        };
        let earlier =
            (1..=index).rev().filter_map(|it| self.requests.get(&format!("c{client}.{it}")));
        let mut reads =
            earlier.filter(|it| it.key == key).filter_map(|it| returned(&it.answer.as_ref()?.1));
        let mut overwrote = reads.next().filter(|_| has_context).unwrap_or_default();
        if self.is_last_writer_wins() && op != "get" {
            let is_stored = |it: &&Request| matches!(it.answer, Some((_, Answer::Stored { .. })));
            let stored = self.requests.values().filter(is_stored).filter(|it| it.key == key);
            let earlier = stored.filter(|write| self.has_surely_ended(write, client));
            overwrote.extend(earlier.map(|write| write.name.clone()));
        }
        for write in overwrote.clone() {
            overwrote
                .extend(self.requests.get(&write).into_iter().flat_map(|it| it.overwrote.clone()));
        }
        let plan = self.trace.model.plan();
        let value = plan.put(client, index).filter(|_| op == "put").map(|it| plan.put_name(it));
        let (sent, answer, given_up) = (None, None, None);
        let new = Request { name, op, key, value, node, sent, answer, given_up, overwrote };
        self.requests.entry(new.name.clone()).or_insert(new)
    }

    /// Whether the client of `write` surely has its acknowledgement when `caller` begins a request.
    /// If one replica was enough, the answer may be in flight until that client's next request.
    fn has_surely_ended(&self, write: &Request, caller: usize) -> bool {
        let scenario = self.trace.model.scenario();
        let (client, number) = write.name.split_once('.').expect("a request's name");
        let next = format!("{client}.{}", number.parse::<usize>().expect("a number") + 1);
        let needed_several = matches!(&write.answer,
            Some((_, Answer::Stored { replicas })) if roles(replicas).len() > 1);
        needed_several
            || client == format!("c{caller}")
            || self.requests.contains_key(&next)
            || scenario.schedule == Schedule::Sequential
            || !(scenario.setup.is_empty() && scenario.past.is_empty())
    }

    pub(super) fn is_last_writer_wins(&self) -> bool {
        self.trace.model.scenario().cluster.versioning == Versioning::LastWriterWins
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.trace.nodes() as u64).map(NodeId)
    }

    pub(super) fn before(&self, step: usize) -> &State {
        self.trace.before(step - 1)
    }

    pub(super) fn step(&self, step: usize) -> Result<&Step, String> {
        self.trace.steps.get(step - 1).ok_or_else(|| format!("there is no step {step}"))
    }

    /// Whether `object` holds `write`, or a write that overwrote it.
    pub(super) fn covers(&self, object: &Object, write: &Request) -> bool {
        let overwrote = |it: &String| {
            self.requests.get(it).is_some_and(|it| it.overwrote.contains(&write.name))
        };
        writes_in(Some(object)).iter().any(|it| *it == write.name || overwrote(it))
    }

    pub(super) fn has(&self, state: &State, node: NodeId, write: &Request) -> bool {
        objects(state, node, &write.key).values().any(|it| self.covers(it, write))
    }

    /// Whether the node has the write in some state before `step`.
    pub(super) fn has_had(&self, step: usize, node: NodeId, write: &Request) -> bool {
        (1..=step).any(|step| self.has(self.before(step), node, write))
    }

    /// Whether `message` brings `write` to a node that could store it. A replica's answer to a get
    /// (`Copy`) does not count.
    pub(super) fn carries(&self, message: &Message, write: &Request) -> bool {
        match message {
            Message::AnyLayout(AnyLayout::Forward(request)) => name_of(request.id) == write.name,
            _ => message.objects().any(|(key, it)| key.is_some() && self.covers(it, write)),
        }
    }

    /// The messages about `request`.
    pub(super) fn flights<'a>(&'a self, request: &'a Request) -> impl Iterator<Item = &'a Flight> {
        let is_about =
            |it: &&Flight| it.message.request().is_some_and(|id| name_of(id) == request.name);
        self.trace.flights.iter().filter(is_about)
    }

    /// Whether the message arrives in `step` or earlier.
    pub(super) fn has_arrived(&self, flight: &Flight, step: usize) -> bool {
        let mut ends = flight.ends.iter().filter(|end| **end < step);
        ends.any(|end| {
            matches!(self.trace.steps[*end].action, Action::Deliver(_) | Action::Duplicate(_))
        })
    }

    /// Returns the owners of `key`, once for each running node, according to that node's layout. If
    /// no node is running, uses the cluster's first layout.
    pub(super) fn owners(&self, state: &State, key: &Key) -> Vec<Nodes> {
        let mut rings = Vec::from_iter(self.nodes().filter_map(|it| Some(state.up(it)?.ring())));
        if rings.is_empty() {
            rings.push(self.trace.model.config().ring());
        }
        rings
            .iter()
            .map(|it| it.preference_list(key).primaries().iter().copied().collect())
            .collect()
    }
}
