//! Finds the verdicts of an audit that are only right if the nodes' clocks agree. The audit orders
//! the steps of different nodes by their messages where it can, and otherwise by their clocks.
//!
//! A get may miss a put only if the get began before the put was acknowledged. A chain of messages
//! from the get's start to the acknowledgement proves that order, and intersecting quorums always
//! create such a chain. Without the chain, the get may really be stale, and only look earlier
//! because its node's clock is slow. The audit then does not report that the property holds.
//!
//! Two more rules depend on order in the same way. Under last-writer-wins, a put may lose to
//! another only if it began before the winner was acknowledged. For `linearizable`, a get may miss
//! a value only if it began before another get returned that value.
//!
//! A fast clock has the opposite effect: a correct get seems to begin after a put that it misses.
//! So a reported violation states how far the clocks may differ without making the report wrong.
//!
//! In this file, a *line* is a step's number in the merged journals, as `--steps` prints it.

use dynamo_models::scenario::Property;
use dynamo_protocol::door::{Effect, Input};
use dynamo_protocol::ids::{Key, NodeId, RequestId};
use dynamo_protocol::message::Answer;
use dynamo_protocol::store::Record;
use dynamo_protocol::versions::{Context, Dot};
use dynamo_udp::journal::replay::JournalStep;
use std::collections::BTreeMap;
use std::rc::Rc;

/// How many of the latest answers before a get are examined for writes that the get missed.
const MOST_COMPARED: usize = 64;

/// A vector clock that describes the causal past of a step. For each node, it has the line (step
/// number) of the latest client request at that node that happened before the step.
type Past = Rc<BTreeMap<NodeId, u64>>;

#[derive(Default)]
pub(super) struct Order {
    nodes: BTreeMap<NodeId, Past>,
    /// The sender's vector clock for each message in flight, by sender, receiver and request. If
    /// several such messages are in flight, only the clock of the first is kept.
    messages: BTreeMap<(NodeId, NodeId, RequestId), Past>,
    /// The unanswered requests, by node and request id. Each has its key, the line (step number) at
    /// which it began, and the node's time at that step in microseconds.
    open: BTreeMap<(NodeId, RequestId), (Key, u64, u64)>,
    dots: BTreeMap<RequestId, Dot>,
    /// For each put, the context of the first stored copy that contained it. This is used instead
    /// of `dots` if the cluster's versioning has no dots.
    contexts: BTreeMap<RequestId, Context>,
    /// The answered gets of each key, indexed by the get's node and the line (step number) at which
    /// the get began.
    gets: BTreeMap<Key, BTreeMap<(NodeId, u64), Get>>,
    /// The acknowledged puts of each key, indexed like `gets`. Each value is an index into
    /// `acknowledgements`.
    puts: BTreeMap<Key, BTreeMap<(NodeId, u64), usize>>,
    acknowledgements: Vec<Shown>,
    readings: Vec<Shown>,
    /// For each put and each node, the line (step number) at which the node's latest get that
    /// returned this put began.
    readers: BTreeMap<RequestId, BTreeMap<NodeId, u64>>,
}

/// An answer that revealed the write `put` to a client: the put's own acknowledgement, or the
/// answer to a get that returned it. `to` is the request that was answered.
struct Shown {
    put: RequestId,
    to: RequestId,
    key: Key,
    line: u64,
    node: NodeId,
    time_us: u64,
    past: Past,
}

fn is_earlier(one: RequestId, other: RequestId) -> bool {
    one.client == other.client && one.sequence < other.sequence
}

struct Get {
    id: RequestId,
    began_us: u64,
    returned: Vec<RequestId>,
    context: Context,
}

impl Order {
    pub(super) fn take(&mut self, node: NodeId, line: u64, step: &JournalStep) {
        let mut past = self.nodes.remove(&node).unwrap_or_default();
        match &step.input {
            Input::Client { request, .. } => {
                let open = (request.key.clone(), line, step.time_us);
                self.open.entry((node, request.id)).or_insert(open);
                Rc::make_mut(&mut past).insert(node, line);
            }
            Input::Peer { from, message, .. } => {
                let theirs =
                    message.request().and_then(|id| self.messages.remove(&(*from, node, id)));
                for (other, line) in theirs.iter().flat_map(|it| it.iter()) {
                    if past.get(other) < Some(line) {
                        Rc::make_mut(&mut past).insert(*other, *line);
                    }
                }
            }
            _ => {}
        }
        for (_, record) in &step.writes {
            if let Some(Record::Object(object)) = record.as_deref() {
                self.dots.extend(object.dots().map(|(dot, by)| (by, dot)));
                for written in object.siblings().filter(|it| !self.dots.contains_key(&it.by)) {
                    self.contexts.entry(written.by).or_insert_with(|| object.context());
                }
            }
        }
        for effect in &step.effects.0 {
            if let Effect::Reply { id, answer } = effect {
                self.answer((node, *id), answer, (line, step.time_us), &past);
            } else if let Effect::Send { to, message, .. } = effect
                && let Some(id) = message.request()
            {
                self.messages.entry((node, *to, id)).or_insert(past.clone());
            }
        }
        self.nodes.insert(node, past);
    }

    fn answer(
        &mut self,
        (node, id): (NodeId, RequestId),
        answer: &Answer,
        (line, time_us): (u64, u64),
        past: &Past,
    ) {
        let Some((key, began, began_us)) = self.open.remove(&(node, id)) else { return };
        let shown =
            |put| Shown { put, to: id, key: key.clone(), line, node, time_us, past: past.clone() };
        let (returned, context): (Vec<_>, _) = match answer {
            Answer::Stored { .. } => {
                self.puts
                    .entry(key.clone())
                    .or_default()
                    .insert((node, began), self.acknowledgements.len());
                return self.acknowledgements.push(shown(id));
            }
            Answer::Found { siblings, context, .. } => {
                (siblings.iter().map(|it| it.by).collect(), context)
            }
            Answer::NotFound { deletes, context, .. } => (deletes.clone(), context),
            _ => return,
        };
        for &put in &returned {
            // Record only the first answer in which this node returns the put. A later answer has a
            // larger causal past, so the first one is the hardest to prove an order for.
            if self.readers.get(&put).is_none_or(|it| !it.contains_key(&node)) {
                self.readings.push(shown(put));
            }
            let last = self.readers.entry(put).or_default().entry(node).or_default();
            *last = began.max(*last);
        }
        let get = Get { id, began_us, returned, context: context.clone() };
        self.gets.entry(key).or_default().insert((node, began), get);
    }

    /// Looks for two requests that satisfy `property` only in one order, where only the clocks, and
    /// no chain of messages, show that order. Returns a description of the first such pair.
    /// `is_register` is true for last-writer-wins.
    pub(super) fn doubt(&self, property: Property, is_register: bool) -> Option<String> {
        match property {
            Property::Regular if is_register => {
                self.doubt(property, false).or_else(|| self.lost_put())
            }
            Property::Regular => self.stale_get(&self.acknowledgements, "the put that ends"),
            Property::Linearizable => self
                .doubt(Property::Regular, is_register)
                .or_else(|| self.stale_get(&self.readings, "a value that is returned")),
            _ => None,
        }
    }

    /// Returns a sentence that says how closely the nodes' clocks must agree for a reported
    /// violation of `property` to be real. Returns `None` if the violation does not depend on
    /// clocks.
    pub(super) fn assumption(&self, property: Property) -> Option<String> {
        let readings = match property {
            _ if self.nodes.len() < 2 => return None,
            Property::Regular => &[][..],
            Property::Linearizable => &self.readings,
            _ => return None,
        };
        let mut answers: BTreeMap<&Key, Vec<&Shown>> = BTreeMap::new();
        for shown in self.acknowledgements.iter().chain(readings) {
            answers.entry(&shown.key).or_default().push(shown);
        }
        let mut widest: Option<(u64, u64, u64)> = None;
        for (key, mut answers) in answers {
            answers.sort_by_key(|it| it.line);
            for (&(node, began), get) in self.gets.get(key).into_iter().flatten() {
                let earlier = &answers[..answers.partition_point(|it| it.line < began)];
                let latest = earlier.iter().rev().take(MOST_COMPARED);
                for shown in latest.filter(|it| self.misses(get, it.put)) {
                    if shown.node == node || is_earlier(shown.to, get.id) {
                        return None;
                    }
                    let gap_us = get.began_us.saturating_sub(shown.time_us);
                    widest = widest.max(Some((gap_us, began, shown.line)));
                }
            }
        }
        Some(match widest.filter(|it| it.0 > 0) {
            Some((gap_us, get, answer)) => format!(
                "This assumes that the nodes' clocks differ by less than {:.3} ms: by these clocks, the get in line {get} began that long after the answer in line {answer}, at another node.",
                gap_us as f64 / 1000.0
            ),
            None => "If this rests on the order of requests at different nodes, it assumes that their clocks agree.".into(),
        })
    }

    /// Returns the `requests` that began before the answer `shown` in the merged journals, but are
    /// not in its causal past. Only the clocks support that order. Each request comes with the line
    /// (step number) at which it began.
    fn unordered<'a, T>(
        &'a self,
        requests: &'a BTreeMap<(NodeId, u64), T>,
        shown: &'a Shown,
    ) -> impl Iterator<Item = (u64, &'a T)> {
        let at = |&node| {
            requests
                .range((node, shown.past.get(&node).map_or(0, |it| it + 1))..(node, shown.line + 1))
        };
        self.nodes.keys().flat_map(at).map(|((_, began), request)| (*began, request))
    }

    fn stale_get(&self, answers: &[Shown], what: &str) -> Option<String> {
        for shown in answers {
            let Some(gets) = self.gets.get(&shown.key) else { continue };
            for (began, get) in self.unordered(gets, shown) {
                if self.misses(get, shown.put) && !is_earlier(get.id, shown.to) {
                    return Some(format!(
                        "the get in line {began} misses {what} in line {}, and only the clocks say that the get came first",
                        shown.line
                    ));
                }
            }
        }
        None
    }

    fn lost_put(&self) -> Option<String> {
        for winner in &self.acknowledgements {
            let Some(readers) = self.readers.get(&winner.put) else { continue };
            for (began, index) in self.unordered(&self.puts[&winner.key], winner) {
                let loser = &self.acknowledgements[*index];
                let may_be_missed =
                    readers.iter().any(|(node, line)| loser.past.get(node) < Some(line));
                if may_be_missed && loser.put != winner.put && !is_earlier(loser.put, winner.put) {
                    return Some(format!(
                        "the put in line {began} loses to the put that ends in line {}, and only the clocks say that it came first",
                        winner.line
                    ));
                }
            }
        }
        None
    }

    fn misses(&self, get: &Get, put: RequestId) -> bool {
        let is_seen = match (&get.context, self.dots.get(&put)) {
            (Context::Dotted(seen), Some(dot)) => seen.contains(*dot),
            (read, _) => {
                get.returned.contains(&put)
                    || self.contexts.get(&put).is_some_and(|it| read.descends(it))
            }
        };
        !is_seen
    }
}
