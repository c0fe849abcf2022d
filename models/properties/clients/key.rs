//! Checks the answers for one key.

use super::answer::{Answer, ReadAnswer, key_words, list, sentence};
use super::counter::{self, Counter};
use super::effect::Effect;
use super::findings::Findings;
use super::order::{Action, End, Id, Order, Outcome};
use super::session::Session;
use super::set::{Read, Set};
use super::writes::{Begun, Number, Writes};
use super::{EventKind, Name, Operation, Store};
use crate::Property;
use alloc::{
    collections::BTreeMap,
    format,
    string::{String, ToString},
    vec,
    vec::Vec,
};

/// The `read-your-writes` check remembers at most this many writes for each session and key. It
/// keeps the latest writes that are not replaced yet.
const OWN_WRITES: usize = 16;

/// How many read contexts the checker remembers for each client and key.
const CONTEXTS: usize = 2;

#[derive(Debug)]
pub(super) struct Key {
    pub(super) name: Name,
    store: Store,
    writes: Writes,
    /// The linearizability search; `None` once it has found a violation or given up.
    order: Option<Order>,
    sessions: BTreeMap<Name, Session>,
    /// The reads that have no answer yet, by client.
    reads: BTreeMap<Name, Begun>,
    /// True if the checker could not determine which values some write replaced. The checker then
    /// stops checking this key.
    is_lost: bool,
    content: Content,
    /// A logical clock. It counts calls and answers.
    now: u64,
}

/// The kind of value that a key has.
#[derive(Debug)]
enum Content {
    /// The kind is not known yet: nothing was written, and no read has returned a context.
    Undecided,
    /// The key holds one value (a register) or siblings. `Key::writes` tracks its writes.
    Versions,
    Set(Set),
    Counter(Counter),
}

#[derive(Debug)]
pub(super) struct Open {
    called: u64,
    order: Option<Id>,
    kind: Kind,
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    Read {
        is_final: bool,
    },
    Write(Number),
    /// A write to a key that holds a set or a counter.
    Update,
}

impl Key {
    pub(super) fn new(name: Name, store: Store, initial: Option<&Name>) -> Key {
        let number = counter::number(initial.cloned().as_slice()).unwrap_or_default();
        let sum = Name::from(number.to_string());
        let (content, initial) = match store {
            Store::Siblings => (Content::Undecided, initial),
            Store::Register => (Content::Versions, initial),
            Store::Counter => (Content::Counter(Counter::new(number)), Some(&sum)),
        };
        Key {
            content,
            now: 0,
            name,
            store,
            writes: Writes::new(store == Store::Register, initial),
            order: Some(Order::new(initial)),
            sessions: BTreeMap::new(),
            reads: BTreeMap::new(),
            is_lost: false,
        }
    }

    pub(super) fn call(
        &mut self,
        line: u64,
        client: &Name,
        operation: Operation,
        findings: &mut Findings,
    ) -> Result<Open, String> {
        self.now += 1;
        let member = Effect::on_set(&operation);
        if matches!(self.content, Content::Undecided) && member.is_some() {
            self.content = Content::Set(Set::default());
        }
        let (kind, effect) = match (&mut self.content, &operation, &member) {
            (_, Operation::Read { is_final }, _) => {
                self.reads.insert(client.clone(), self.writes.begin());
                (Kind::Read { is_final: *is_final }, None)
            }
            (Content::Set(set), _, Some(Effect::Member { element, is_add })) => {
                set.call(self.now, line, element, *is_add);
                (Kind::Update, member)
            }
            (Content::Set(_), ..) => return Err("a set only adds and removes elements".into()),
            (Content::Counter(counter), Operation::Add(add), _) => {
                counter.call(self.now, *add);
                (Kind::Update, Some(Effect::Add(*add)))
            }
            _ => {
                self.content = Content::Versions;
                let (write, effect) = self.write(line, client, &operation, findings);
                (Kind::Write(write), Some(effect))
            }
        };
        let order = self.order.as_mut().map(|order| order.call(line, effect));
        Ok(Open { called: self.now, order, kind })
    }

    /// Records the call of a write to a key that holds a register or siblings.
    fn write(
        &mut self,
        line: u64,
        client: &Name,
        operation: &Operation,
        findings: &mut Findings,
    ) -> (Number, Effect) {
        let (name, context, is_delete) = match operation {
            Operation::Write { name, context } => (name.clone(), context.clone(), false),
            Operation::Delete { name, context } => (name.clone(), context.clone(), true),
            Operation::Swap { to, .. } => (to.clone(), None, false),
            Operation::Append(text) => (text.clone(), None, false),
            Operation::Add(_) | Operation::Read { .. } => unreachable!("`call` takes these"),
        };
        if self.store == Store::Siblings && !self.is_lost && self.writes.has(&name) {
            let why = format!(
                "Line {line} writes {name} to {} for the second time: give each write its own value.",
                key_words(&self.name)
            );
            self.lose(&why, findings);
        }
        let read = self.read_by(line, client, context.as_ref(), findings);
        let write = self.writes.call(name.clone(), is_delete, &read, line);
        let effect = match self.store {
            Store::Siblings => Effect::Put {
                removes: Some(self.writes.removed_by(write)),
                adds: (!is_delete).then_some(name),
            },
            Store::Register | Store::Counter => Effect::of(operation),
        };
        let pinned = || self.sessions.values().flat_map(Session::needs).collect();
        self.writes.tidy(pinned, self.reads.values());
        (write, effect)
    }

    /// Returns the earlier writes that `client` had read when it sent a write with this `context`.
    fn read_by(
        &mut self,
        line: u64,
        client: &Name,
        context: Option<&Name>,
        findings: &mut Findings,
    ) -> Vec<Number> {
        let own = self.sessions.get(client);
        if self.store != Store::Siblings {
            return own.map(|session| session.seen.clone()).unwrap_or_default();
        }
        let Some(context) = context else { return vec![] };
        let all = own.into_iter().chain(self.sessions.values());
        let mut contexts = all.flat_map(|session| session.contexts.iter().rev());
        if let Some((_, read)) = contexts.find(|(other, _)| other == context) {
            return read.clone();
        }
        let why = format!(
            "The context of line {line} is from none of the {CONTEXTS} latest reads of {} by {client}, so it is \
             unknown what the write replaces.",
            key_words(&self.name)
        );
        self.lose(&why, findings);
        vec![]
    }

    fn lose(&mut self, why: &str, findings: &mut Findings) {
        (self.is_lost, self.order) = (true, None);
        for property in Property::ALL {
            findings.unsure(*property, || why.into());
        }
    }

    /// Records and checks the answer to a pending operation.
    pub(super) fn end(
        &mut self,
        open: Open,
        answer: Answer<'_>,
        findings: &mut Findings,
    ) -> Result<(), String> {
        self.now += 1;
        let (outcome, values) = match (answer.what, open.kind) {
            (EventKind::Stored | EventKind::Refused | EventKind::Unknown, Kind::Update) => {
                (self.end_update(open.called, answer), None)
            }
            (EventKind::Stored, Kind::Write(write)) => {
                self.writes.acknowledge(write);
                self.remember(answer.client, write);
                (Outcome::Done, None)
            }
            (EventKind::Returned(values, context), Kind::Read { is_final }) => {
                let mut values = values.clone();
                if is_final {
                    findings.has_final_reads();
                }
                let (client, called) = (answer.client, open.called);
                let wrong = match &mut self.content {
                    Content::Set(set) => {
                        set.read(&Read { client, called, values: &values, is_final })
                    }
                    Content::Counter(counter) => {
                        let number = counter::number(&values)?;
                        values = vec![number.to_string().into()];
                        counter.read(called, number, is_final)
                    }
                    Content::Undecided | Content::Versions => {
                        self.judge(answer, &values, context.as_ref(), is_final, findings);
                        vec![]
                    }
                };
                self.reads.remove(client);
                self.report(answer, &values, &wrong, findings);
                values.sort_unstable();
                (Outcome::Done, Some(values))
            }
            (EventKind::Refused, Kind::Write(write)) => {
                self.writes.refuse(write, answer.line);
                (Outcome::Never, None)
            }
            (EventKind::Unknown, Kind::Write(write)) => {
                self.writes.end_delete(write);
                (Outcome::Maybe, None)
            }
            (EventKind::Refused | EventKind::Unknown, Kind::Read { .. }) => {
                self.reads.remove(answer.client);
                (Outcome::Never, None)
            }
            (EventKind::Stored, Kind::Read { .. }) => return Err("a read has no values".into()),
            _ => return Err("the answer does not fit the call".into()),
        };
        if let (Some(order), Some(id)) = (&mut self.order, open.order) {
            let judged = order.end(id, outcome, values);
            self.judge_order(judged, findings);
        }
        Ok(())
    }

    fn end_update(&mut self, called: u64, answer: Answer<'_>) -> Outcome {
        match (answer.what, &mut self.content) {
            (EventKind::Stored, Content::Set(set)) => {
                set.acknowledge(called, self.now, answer.client)
            }
            (EventKind::Stored, Content::Counter(counter)) => counter.acknowledge(called, self.now),
            (EventKind::Refused, Content::Set(set)) => set.refuse(called, answer.line),
            (EventKind::Refused, Content::Counter(counter)) => counter.refuse(called),
            _ => return Outcome::Maybe,
        }
        if *answer.what == EventKind::Stored { Outcome::Done } else { Outcome::Never }
    }

    /// Records the violations found in a read of a set or a counter. Any such violation also
    /// refutes linearizability, so the linearizability search stops.
    fn report(
        &mut self,
        answer: Answer<'_>,
        values: &[Name],
        wrong: &[(Property, String)],
        findings: &mut Findings,
    ) {
        for (property, why) in wrong {
            findings.violated(*property, || sentence(answer, values, &self.name, why));
        }
        if let Some((_, why)) = wrong.first()
            && self.order.take().is_some()
        {
            findings.violated(Property::Linearizable, || sentence(answer, values, &self.name, why));
        }
    }

    /// Records an acknowledged write for its client's `read-your-writes` check.
    fn remember(&mut self, client: &Name, write: Number) {
        let own = &mut self.sessions.entry(client.clone()).or_default().own;
        own.retain(|older| !self.writes.covers(write, *older));
        own.push(write);
        if own.len() > OWN_WRITES {
            own.remove(0);
        }
    }

    /// Ends a client's session. The `read-your-writes` and `monotonic-reads` checks then ignore the
    /// client's earlier operations on this key.
    pub(super) fn end_session(&mut self, client: &Name) {
        if let Content::Set(set) = &mut self.content {
            set.end_session(client);
        }
        let Some(session) = self.sessions.get_mut(client) else { return };
        (session.own, session.seen, session.vanished) = Default::default();
        if session.contexts.is_empty() {
            self.sessions.remove(client);
        }
    }

    fn judge(
        &mut self,
        answer: Answer<'_>,
        values: &[Name],
        context: Option<&Name>,
        is_final: bool,
        findings: &mut Findings,
    ) {
        let Some(begun) = self.reads.remove(answer.client) else { return };
        let returned = self.writes.returned(values);
        if !self.is_lost {
            let read = ReadAnswer {
                key: &self.name,
                store: self.store,
                writes: &self.writes,
                session: self.sessions.get(answer.client),
                answer,
                values,
                returned: &returned,
            };
            read.judge(&begun, is_final, findings);
        }
        let mut read = returned.known.clone();
        if returned.unknown.is_some() {
            read.extend(self.writes.forgotten_neighbours());
        }
        let session = self.sessions.entry(answer.client.clone()).or_default();
        session.vanished.extend(self.writes.vanished(&session.seen, &returned));
        session.vanished.retain(|write| !returned.known.contains(write));
        session.vanished.drain(..session.vanished.len().saturating_sub(OWN_WRITES));
        session.seen = returned.known;
        if self.store == Store::Register && (values.is_empty() || session.seen.len() > 1) {
            session.seen.clear();
            for value in values {
                findings.unsure(Property::MonotonicReads, || {
                    format!(
                        "{value} was written to {} twice: it is unclear which write was read.",
                        key_words(&self.name)
                    )
                });
            }
        }
        if let Some(context) = context {
            self.content = Content::Versions;
            session.contexts.retain(|(other, _)| other != context);
            session.contexts.push_back((context.clone(), read));
            if session.contexts.len() > CONTEXTS {
                session.contexts.pop_front();
            }
        }
    }

    fn judge_order(&mut self, judged: Result<(), End>, findings: &mut Findings) {
        let Err(end) = judged else { return };
        self.order = None;
        let key = key_words(&self.name);
        match end {
            End::NoOrder(line, action, possible) => findings.violated(Property::Linearizable, || {
                let did = match action {
                    Action::Read(values) => format!("returned {}", list(&values)),
                    Action::Write(_) => "succeeded".into(),
                };
                let possible: Vec<String> = possible.iter().map(|values| list(values)).collect();
                let possible = possible.join(", or ");
                format!(
                    "No order of the operations explains the answer to line {line}: it {did}, but {key} could \
                     only be {possible}."
                )
            }),
            End::TooMany => findings.unsure(Property::Linearizable, || {
                format!("Too many operations on {key} are concurrent to try all their orders.")
            }),
            End::TooLate => findings.unsure(Property::Linearizable, || {
                format!("An answer for {key} came after thousands of other operations.")
            }),
        }
    }

    /// Finishes the linearizability search at the end of the history. Operations that are still
    /// pending count as unanswered.
    pub(super) fn finish(&mut self, findings: &mut Findings) {
        if let Some(order) = &mut self.order {
            let judged = order.advance(0);
            self.judge_order(judged, findings);
        }
    }
}
