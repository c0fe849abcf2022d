//! Translates the records, memory and messages of a real node into facts of the abstract model, for
//! one key. Nothing verifies this translation, so a reviewer of the refinement check must read this
//! file carefully.

use super::CoreStep;
use super::horizons::Horizon;
use super::sides::Side;
use super::state::{Fact, USUAL_FACTS};
use super::subject::Subject;
use super::universe::Universe;
use crate::ivy::Element;
use dynamo_protocol::config::Quorum;
use dynamo_protocol::door::{Effect, Input, Timer};
use dynamo_protocol::ids::{Key, NodeId, RequestId};
use dynamo_protocol::inspect::Flag;
use dynamo_protocol::inspect::{Layouts, OpenRequest};
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::message::{
    Answer, AnyLayout, Message, Operation, RefillId, Request, SameLayout,
};
use dynamo_protocol::ring::Position;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::{Actor, Incarnation, Object};
use std::collections::BTreeSet;

/// Returns the id of the client request that `input` belongs to, if any.
pub fn request_of(input: &Input) -> Option<RequestId> {
    match input {
        Input::Client { request, .. } | Input::Overload(request) => Some(request.id),
        Input::Peer { message, .. } => message.request(),
        Input::Timer(Timer::Request(id) | Timer::Straggler(id)) => Some(*id),
        _ => None,
    }
}

/// Whether the disk record `name` holds data that the abstract model tracks for `key`. The model
/// assumes that such data survives a crash.
pub(super) fn is_on_disk(name: &RecordKey, node: NodeId, key: &Key) -> bool {
    match name {
        RecordKey::Object(of) | RecordKey::Counter(of) | RecordKey::Hint { key: of, .. } => {
            of == key
        }
        RecordKey::Identity | RecordKey::Sessions | RecordKey::Session(_) | RecordKey::Refill => {
            true
        }
        RecordKey::Membership => true,
        other => [Flag::Unconfirmed, Flag::Unfetched].iter().any(|flag| flag.name(node) == *other),
    }
}

impl<'a> CoreStep<'a> {
    /// Returns the nodes on whose behalf this step may read or write a copy of the key at
    /// `position`. These are the node itself (for its replica), and the nodes for which it may hold
    /// a hint.
    pub(super) fn homes(&self, path: &[Layouts], position: Position) -> BTreeSet<NodeId> {
        let written = self.writes.iter().filter_map(|(name, _)| match name {
            RecordKey::Hint { home, .. } => Some(*home),
            _ => None,
        });
        let mut homes = BTreeSet::from_iter(written.chain([self.node.id()]));
        for ring in path.iter().flat_map(|it| &it.rings).map(|it| &**it).chain([self.node.ring()]) {
            homes.extend(ring.preference_list_at(position).primaries());
        }
        if let Input::Timer(Timer::Handoff(home)) = self.input {
            homes.insert(*home);
        }
        homes.extend(self.memory[0].requests.iter().filter_map(|(_, open)| match open {
            OpenRequest::Put { tally, .. } => tally.home(self.node.id()),
            _ => None,
        }));
        homes
    }

    /// Whether the node's session records say that the put `id` may already have been accepted. The
    /// node then refuses to coordinate that put again. `side` selects the records before or after
    /// the step.
    pub(super) fn is_admitted(&self, side: Side, id: RequestId) -> bool {
        let covers = |name| match self.record(side, &name) {
            Some(Record::Sessions { forgotten, .. }) => forgotten >= Some(id.client),
            Some(Record::Session(highest)) => highest >= id.sequence,
            _ => false,
        };
        covers(RecordKey::Session(id.client)) || covers(RecordKey::Sessions)
    }

    /// Returns the client requests that are available in this step: the request in the node's
    /// input, and forwarded requests for which the node still awaits an answer.
    pub(super) fn requests(&self) -> impl Iterator<Item = &Request> {
        let given = match self.input {
            Input::Client { request, .. } | Input::Overload(request) => Some(request),
            Input::Peer { message: Message::AnyLayout(AnyLayout::Forward(it)), .. } => Some(it),
            _ => None,
        };
        given.into_iter().chain(self.memory[0].requests.iter().filter_map(|(_, open)| match open {
            OpenRequest::Forward(request) => Some(request),
            _ => None,
        }))
    }

    pub(super) fn sent(&self) -> impl Iterator<Item = (NodeId, &Message)> {
        self.effects.0.iter().filter_map(|effect| match effect {
            Effect::Send { to, message, .. } => Some((*to, message)),
            _ => None,
        })
    }

    pub(super) fn received(&self) -> Option<(NodeId, &Message)> {
        let Input::Peer { from, message, .. } = self.input else { return None };
        Some((*from, message))
    }

    /// Returns the id and the key of each request that is in the node's input, or is in progress at
    /// the node.
    pub(super) fn keys_of_requests(&self) -> impl Iterator<Item = (RequestId, &Key)> {
        let open = self.memory[0].requests.iter().map(|(id, open)| (*id, key_of(open)));
        let received = self.received().and_then(|(_, it)| it.request().zip(it.key()));
        received.into_iter().chain(self.requests().map(|it| (it.id, &it.key))).chain(open)
    }

    /// Whether the request `id` may be about `key`. Also true if the request's key is unknown,
    /// because an answer does not name its key.
    pub(super) fn concerns(&self, id: RequestId, key: &Key) -> bool {
        self.keys_of_requests().find(|it| it.0 == id).is_none_or(|it| it.1 == key)
    }

    pub(super) fn open(&self, side: Side, id: RequestId) -> Option<&'a OpenRequest> {
        self.memory[side as usize].requests.iter().find(|it| it.0 == id).map(|it| &it.1)
    }

    /// Whether the step's input is the success answer to the put `id`, which this node had
    /// forwarded to another coordinator. This node then only passes the answer on.
    pub(super) fn relays(&self, id: RequestId) -> bool {
        let Some((_, Message::AnyLayout(message))) = self.received() else { return false };
        matches!(message, AnyLayout::Forwarded { id: of, answer: Answer::Stored { .. } } if *of == id)
    }

    /// Returns all keys that occur in the step's writes, messages and requests, plus `self.keys`.
    /// If there are none, returns one default key, which stands for all keys.
    pub(super) fn concerned_keys(&self) -> BTreeSet<Key> {
        let written = self.writes.iter().filter_map(|(name, _)| match name {
            RecordKey::Object(key) | RecordKey::Counter(key) | RecordKey::Hint { key, .. } => {
                Some(key)
            }
            _ => None,
        });
        let messages = self.sent().chain(self.received()).flat_map(|(_, message)| message.keys());
        let requests = self.keys_of_requests().map(|(_, key)| key);
        let keys =
            BTreeSet::from_iter(self.keys.iter().chain(written).chain(messages).chain(requests));
        if keys.is_empty() { [Key::default()].into() } else { keys.into_iter().cloned().collect() }
    }
}

pub(super) fn key_of(open: &OpenRequest) -> &Key {
    match open {
        OpenRequest::Put { key, .. } | OpenRequest::Get { key, .. } => key,
        OpenRequest::Forward(request) => &request.key,
    }
}

/// Collects the facts of the abstract model that describe one node step, for one key.
pub(super) struct Facts<'a> {
    pub(super) step: &'a CoreStep<'a>,
    pub(super) key: &'a Key,
    pub(super) universe: &'a mut Universe,
    pub(super) facts: Vec<Fact>,
}

impl Facts<'_> {
    fn add(&mut self, name: &'static str, arguments: &[Element]) {
        self.facts.push(Fact::new(name, arguments));
    }

    fn node(&mut self, node: NodeId) -> Element {
        self.universe.nodes.of(node)
    }

    /// Tells the model that this node has the copy `object`. Returns the number that identifies the
    /// copy in the model.
    fn known(&mut self, object: Option<&Object>) -> Element {
        let copy = self.universe.copy(object);
        self.add("known", &[copy]);
        copy
    }

    pub(super) fn disk(&mut self, side: Side, subject: &Subject<'_>) {
        let (step, key, id) = (self.step, self.key, self.step.node.id());
        let me = self.node(id);
        self.facts.reserve(USUAL_FACTS);
        for (home, copy) in subject.copies(side) {
            let copy = self.known(copy);
            let home = self.node(home);
            self.facts.push(Fact::new("stored", &[me, home]).is(copy));
        }
        let Some(incarnation) = step.incarnation(side) else { return };
        for incarnation in step.memory[side as usize].incarnation.into_iter().chain([incarnation]) {
            let disk = self.universe.incarnations.of((id, incarnation));
            self.facts.push(Fact::new("disk", &[me]).is(disk));
        }
        if let Some(Record::Counter { epoch, counter }) =
            step.record(side, &RecordKey::Counter(key.clone()))
        {
            let dot = self.universe.dot(Actor { node: id, incarnation, epoch }, counter);
            self.add("last", &[me, dot]);
        }
        self.refill(side, me, incarnation);
    }

    fn refill(&mut self, side: Side, me: Element, life: Incarnation) {
        let Some(Record::Refill(refill)) = self.step.record(side, &RecordKey::Refill) else {
            return self.facts.push(Fact::new("refilling", &[me]).is(false));
        };
        let attempt = self.universe.attempts.of(RefillId {
            life,
            only_gained: false,
            losses: refill.lost.len() as u32,
        });
        self.facts.push(Fact::new("refill", &[me]).is(attempt));
        for lost in refill.lost {
            let lost = self.universe.incarnations.of(lost);
            self.add("heard", &[me, lost]);
        }
        let (owners, mut is_refilling) = (self.universe.owners, false);
        for other in (0..owners).filter(|&other| other != me && me < owners) {
            let node = self.universe.nodes.get(other);
            let up_to = self.step.memory[side as usize].merged_up_to.get(node);
            is_refilling |= !refill.merged.contains(node);
            if refill.merged.contains(node) || up_to >= Some(self.key) {
                self.add("fetched", &[me, other]);
            }
        }
        self.facts.push(Fact::new("refilling", &[me]).is(is_refilling));
    }

    pub(super) fn horizons(&mut self, horizons: &[Horizon]) {
        let id = self.step.node.id();
        for Horizon { peer, heading, is_new } in horizons {
            let (peer, me) = (self.node(*peer), self.node(id));
            let attempt = self.universe.attempts.of(heading.refill);
            self.add("requested", &[peer, attempt]);
            if *is_new {
                let disk = self.universe.incarnations.of((id, heading.incarnation));
                self.add("horizon", &[peer, attempt, me, disk]);
            }
            if *is_new && !heading.is_partial {
                self.add("whole_horizon", &[peer, attempt, me]);
            }
        }
    }

    pub(super) fn memory(&mut self, side: Side) {
        let (step, key) = (self.step, self.key);
        let me = self.node(step.node.id());
        for (id, open) in
            step.memory[side as usize].requests.iter().filter(|it| key_of(&it.1) == key)
        {
            match open {
                OpenRequest::Put { quorum, dot, tally, .. } => {
                    let put = self.universe.puts.of((me, *id));
                    let dot = self.universe.dot(dot.actor, dot.counter);
                    self.facts.push(Fact::new("dot_of", &[put]).is(dot));
                    self.add("pending", &[put]);
                    self.quorum("sloppy_put", put, *quorum);
                    for target in tally.asked() {
                        let home = self.node(target.home.unwrap_or(target.node));
                        let node = self.node(target.node);
                        self.add("asked", &[put, node, home]);
                    }
                    for node in tally.accepted() {
                        let node = self.node(node);
                        self.add("voted", &[put, node]);
                    }
                }
                OpenRequest::Get { quorum, copies, result, .. } => {
                    let get = self.called(*id);
                    self.quorum("sloppy_get", get, *quorum);
                    copies.iter().for_each(|(node, copy)| self.served(get, *node, copy.as_ref()));
                    result.iter().for_each(|result| self.answer(get, result));
                }
                OpenRequest::Forward(_) => {
                    let put = self.universe.puts.of((me, *id));
                    self.add("forwarding", &[put]);
                }
            }
        }
    }

    /// Adds the facts for the client requests on this key: which gets were called, and which
    /// requests use a sloppy quorum.
    pub(super) fn requests(&mut self) {
        let (step, key) = (self.step, self.key);
        for request in step.requests().filter(|request| request.key == *key) {
            let quorum =
                request.quorum.unwrap_or(step.settings.quorum).in_cluster(step.settings.quorum);
            let (name, element) = match request.operation {
                Operation::Get => ("sloppy_get", self.called(request.id)),
                Operation::Put { .. } => ("sloppy_put", self.put(step.node.id(), request.id)),
            };
            self.quorum(name, element, quorum);
        }
    }

    /// Adds the model's facts for a message. The facts must be the same whether this node is the
    /// sender or the receiver.
    pub(super) fn message(&mut self, from: NodeId, to: NodeId, message: &Message) {
        if let Message::SameLayout(message) = message {
            self.refill_message(from, to, message);
        }
        let has_other_key = message.key().is_some_and(|key| key != self.key);
        if has_other_key || message.request().is_some_and(|id| !self.step.concerns(id, self.key)) {
            return;
        }
        for (key, object) in message.objects() {
            if key.is_none_or(|key| key == self.key) {
                self.known(Some(object));
            }
        }
        match message {
            Message::SameLayout(SameLayout::Replicate { id, object, home, .. }) => {
                // `home` is the owner for which the copy is meant. A receiver that is itself an
                // owner ignores `home`: it stores the copy as its own data, and not as a hint.
                let node = self.node(to);
                let home = self.node(home.filter(|_| node >= self.universe.owners).unwrap_or(to));
                let arguments = [self.put(from, *id), node, home, self.known(Some(object))];
                self.add("replicate", &arguments);
            }
            Message::AnyLayout(AnyLayout::Replicated { id }) => {
                let arguments = [self.put(to, *id), self.node(from)];
                self.add("voted", &arguments);
            }
            Message::AnyLayout(AnyLayout::Forwarded { id, answer: Answer::Stored { .. } }) => {
                self.acknowledged(from, *id);
            }
            Message::SameLayout(SameLayout::Read { id, .. }) => drop(self.called(*id)),
            Message::SameLayout(SameLayout::Confirm { id, object, .. }) => {
                let get = self.called(*id);
                self.answer(get, object);
            }
            Message::AnyLayout(AnyLayout::Copy { id, object }) => {
                let get = self.universe.gets.of(*id);
                self.served(get, from, object.as_ref());
            }
            Message::AnyLayout(AnyLayout::HandedOff { hash, .. }) => self.handed_off(from, *hash),
            _ => {}
        }
    }

    fn refill_message(&mut self, from: NodeId, to: NodeId, message: &SameLayout) {
        match message {
            SameLayout::RefillAsk { refill, .. } => {
                let arguments = [self.node(from), self.universe.attempts.of(*refill)];
                self.add("requested", &arguments);
            }
            SameLayout::RefillPage { refill, after, objects, next, lost } => {
                let (to, attempt) = (self.node(to), self.universe.attempts.of(*refill));
                let lost = lost.map(|lost| self.universe.incarnations.of((from, lost)));
                let (from, key) = (self.node(from), Some(self.key));
                self.facts.extend(lost.map(|lost| Fact::new("announced", &[lost])));
                let covers = after.as_ref() < key && (next.is_none() || key <= next.as_ref());
                if covers && from.max(to) < self.universe.owners {
                    let copy =
                        self.known(objects.iter().find(|it| it.0 == *self.key).map(|it| &it.1));
                    match lost {
                        Some(lost) => self.add("partial_page", &[to, attempt, from, copy, lost]),
                        None => self.add("page", &[to, attempt, from, copy]),
                    }
                }
            }
            _ => {}
        }
    }

    /// Adds the model's fact for a message that confirms a handoff. The message identifies a copy
    /// by its hash. A received message with an unknown hash is ignored. But if this node sends such
    /// a message, it confirms a copy that it does not have. An impossible fact is then added, so
    /// that the check fails.
    fn handed_off(&mut self, from: NodeId, hash: Hash) {
        let is_it = |copy: &Element| {
            self.universe.object(*copy).is_some_and(|it| Hash::of_object(self.key, it) == hash)
        };
        match (0..self.universe.copies.size()).find(is_it) {
            Some(copy) => {
                let home = self.node(from);
                self.add("handed_off", &[home, copy]);
            }
            None if from == self.step.node.id() => {
                self.facts.push(Fact::new("known", &[0]).is(false))
            }
            None => {}
        }
    }

    pub(super) fn acknowledged(&mut self, coordinator: NodeId, id: RequestId) {
        let put = self.put(coordinator, id);
        self.add("acknowledged", &[put]);
    }

    fn put(&mut self, coordinator: NodeId, id: RequestId) -> Element {
        let coordinator = self.node(coordinator);
        self.universe.puts.of((coordinator, id))
    }

    fn called(&mut self, id: RequestId) -> Element {
        let get = self.universe.gets.of(id);
        self.add("called", &[get]);
        get
    }

    fn quorum(&mut self, name: &'static str, request: Element, quorum: Quorum) {
        self.facts.extend(quorum.is_sloppy().then(|| Fact::new(name, &[request])));
    }

    fn served(&mut self, get: Element, node: NodeId, object: Option<&Object>) {
        let arguments = [get, self.node(node), self.known(object)];
        self.add("served", &arguments);
    }

    fn answer(&mut self, get: Element, object: &Object) {
        let copy = self.known(Some(object));
        self.add("answer", &[get, copy]);
    }
}
