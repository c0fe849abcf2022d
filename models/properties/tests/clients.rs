//! Checks that the incremental history checker gives the same verdicts as the plain definitions,
//! which examine the whole history. The histories come from a random store that sometimes returns
//! stale values and sometimes loses writes.

use dynamo_properties::bounded_history::{Ghost, MAX_PUTS, Phase, Puts};
use dynamo_properties::clients::{Event, EventKind, Judge, Name, Operation, Store, Verdict};
use dynamo_properties::history::{History, Write};
use dynamo_properties::{Property, linearizability};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

const CLIENTS: usize = 3;

/// One random step: the client that acts, its operation, and how the store answers.
type Step = (usize, u8, u8);

/// A test client's pending operation, and the writes that it has made and read.
#[derive(Clone, Default)]
struct Client {
    open: Option<Open>,
    /// The writes that the client's latest read returned, and the number of that read.
    read: Option<(Vec<Write>, usize)>,
    own: Vec<Write>,
    seen: Vec<Write>,
    /// The writes that this session knows to be deleted: it had read them (or a write that replaced
    /// them), and a later read no longer returned them.
    vanished: BTreeSet<Write>,
}

#[derive(Clone)]
struct Open {
    operation: usize,
    write: Option<Write>,
    is_final: bool,
    /// The writes that were acknowledged when the operation was called.
    acknowledged: Vec<Write>,
    /// How many states the store had gone through when the operation was called.
    states: usize,
}

/// A simulated store with one key, its clients, and reference checks for all properties.
struct World {
    store: Store,
    events: Vec<Event>,
    clients: Vec<Client>,
    /// All states that the store has had.
    states: Vec<BTreeSet<Write>>,
    history: History,
    /// For each write, the set of that write and all writes that it replaced.
    covers: Vec<BTreeSet<Write>>,
    deletes: Vec<Write>,
    acknowledged: Vec<Write>,
    operations: usize,
    /// Maps an operation's number to its write's number, for the linearizability check.
    puts: BTreeMap<usize, usize>,
    ghost: Option<Ghost>,
    wrong: BTreeSet<Property>,
}

impl World {
    fn new(store: Store, length: usize) -> World {
        World {
            store,
            events: vec![],
            clients: vec![Client::default(); CLIENTS],
            states: vec![BTreeSet::new()],
            history: History::new(1),
            covers: vec![],
            deletes: vec![],
            acknowledged: vec![],
            operations: 0,
            puts: BTreeMap::new(),
            ghost: (length <= MAX_PUTS).then(|| Ghost::new(length, true)),
            wrong: BTreeSet::new(),
        }
    }

    fn step(&mut self, (client, what, luck): Step) {
        let event = match self.clients[client].open.take() {
            None => self.call(client, what, luck),
            Some(open) => self.end(client, &open, what, luck),
        };
        let line = self.events.len() as u64 + 1;
        self.events.push(Event { line, client: format!("c{client}").into(), what: event });
    }

    fn call(&mut self, client: usize, what: u8, luck: u8) -> EventKind {
        let operation = self.operations;
        self.operations += 1;
        let (acknowledged, states) = (self.acknowledged.clone(), self.states.len());
        let mut open =
            Open { operation, write: None, is_final: luck.is_multiple_of(4), acknowledged, states };
        let called = if what % 8 < 4 {
            self.begin(operation, Phase::Absent);
            Operation::Read { is_final: open.is_final }
        } else {
            let has_context = what % 8 > 4;
            let read = self.clients[client].read.clone().filter(|_| has_context);
            let (mut read, context) = match read {
                Some((read, number)) => (read, Some(format!("{client}/{number}").into())),
                None => (vec![], None),
            };
            if self.store == Store::Register {
                read = self.clients[client].seen.clone();
                read.extend(&self.acknowledged);
            }
            let write = self.history.call(0, &read);
            self.covers.push(self.history.covered_by(&[write]));
            if let Some(ghost) = &mut self.ghost {
                ghost.call(write as usize, puts(&read));
            }
            self.puts.insert(operation, write as usize);
            self.begin(operation, Phase::Maybe);
            open.write = Some(write);
            let name = name(write);
            if what % 8 == 7 {
                self.deletes.push(write);
                Operation::Delete { name, context }
            } else {
                Operation::Write { name, context }
            }
        };
        if luck.is_multiple_of(2) {
            open.write.iter().for_each(|write| self.apply(*write));
        }
        self.clients[client].open = Some(open);
        EventKind::Call("k".into(), called)
    }

    fn end(&mut self, client: usize, open: &Open, what: u8, luck: u8) -> EventKind {
        let is_applied =
            |world: &World, write| world.states.iter().any(|state| state.contains(&write));
        match open.write {
            _ if what.is_multiple_of(8) => {
                // The client gets no answer, so it starts a new session. It keeps only its latest
                // read.
                let read = self.clients[client].read.take();
                self.clients[client] = Client { read, ..Client::default() };
                EventKind::Unknown
            }
            Some(write) if what % 8 == 1 && !is_applied(self, write) => {
                self.finish(open.operation, Phase::Absent);
                self.deletes.retain(|delete| *delete != write);
                EventKind::Refused
            }
            Some(write) => {
                // One write in sixteen is lost.
                if !is_applied(self, write) && luck % 16 != 15 {
                    self.apply(write);
                }
                self.finish(open.operation, Phase::Stored);
                self.acknowledged.push(write);
                self.clients[client].own.push(write);
                EventKind::Stored
            }
            None => self.read(client, open, luck),
        }
    }

    /// Answers a read from one state of the store. The random number `luck` selects that state: the
    /// current one, any state since the read was called, or a possibly stale state.
    fn read(&mut self, client: usize, open: &Open, luck: u8) -> EventKind {
        let last = self.states.len() - 1;
        let state = match luck % 16 {
            0..8 => last,
            8..14 => open.states - 1 + usize::from(luck) % (last + 2 - open.states),
            _ => last.saturating_sub(usize::from(luck / 16)),
        };
        let is_visible = |write: &Write| !self.deletes.contains(write);
        let returned: Vec<Write> = self.states[state].iter().copied().filter(is_visible).collect();
        self.judge(client, open, &returned);
        self.finish(open.operation, Phase::Returned(puts(&returned)));
        let client_state = &mut self.clients[client];
        let number = client_state.read.as_ref().map_or(0, |(_, number)| number + 1);
        client_state.read = Some((returned.clone(), number));
        client_state.seen = returned.clone();
        let context = Some(format!("{client}/{number}").into());
        EventKind::Returned(returned.into_iter().map(name).collect(), context)
    }

    /// Checks a read against the plain definitions of the properties. The read must not return a
    /// replaced write. For each earlier write, it must return that write or a newer one.
    fn judge(&mut self, client: usize, open: &Open, returned: &[Write]) {
        let covers = |write: Write| &self.covers[write as usize];
        let is_replaced = |old: &Write| {
            open.acknowledged.iter().any(|newer| newer != old && covers(*newer).contains(old))
        };
        let misses = |wanted: &[Write]| match (self.store, returned) {
            (Store::Siblings, _) => {
                let all = self.history.covered_by(&[returned, &self.deletes].concat());
                wanted.iter().any(|write| !all.contains(write))
            }
            // The read returned nothing. That is correct only if every write in `wanted` may have
            // been deleted. A write may have been deleted by any delete, except by the older
            // deletes that the write itself replaced.
            (_, []) => wanted.iter().any(|write| {
                !self
                    .deletes
                    .iter()
                    .any(|delete| delete == write || !covers(*write).contains(delete))
            }),
            (_, [one, ..]) => {
                wanted.iter().any(|write| write != one && covers(*write).contains(one))
            }
        };
        let nothing_is_old = self.store == Store::Register
            && returned.is_empty()
            && !open.acknowledged.is_empty()
            && self.deletes.iter().all(is_replaced);
        let covered = self.history.covered_by(returned);
        let is_older = |wanted: &[Write]| {
            let mut missing = wanted.iter().filter(|write| !covered.contains(write));
            missing.any(|missed| returned.iter().any(|old| covers(*missed).contains(old)))
        };
        let Client { own, seen, vanished, .. } = &self.clients[client];
        let mut judged = vec![
            (Property::ReadYourWrites, is_older(own)),
            (
                Property::MonotonicReads,
                is_older(seen) || returned.iter().any(|write| vanished.contains(write)),
            ),
            (Property::Regular, returned.iter().any(is_replaced) || nothing_is_old),
            (Property::Regular, misses(&open.acknowledged)),
            (Property::NoLostWrite, open.is_final && misses(&open.acknowledged)),
            (Property::ReadYourWrites, misses(&self.clients[client].own)),
            (Property::MonotonicReads, misses(&self.clients[client].seen)),
        ];
        if self.store == Store::Siblings {
            judged.push((Property::NoFalseConcurrency, self.history.has_order_within(returned)));
        }
        let is_gone = |write: &&Write| {
            !covered.contains(write) && (self.store == Store::Siblings || returned.is_empty())
        };
        let gone =
            Vec::from_iter(seen.iter().filter(is_gone).flat_map(|gone| covers(*gone)).copied());
        self.clients[client].vanished.extend(gone);
        self.wrong.extend(judged.iter().filter(|(_, wrong)| *wrong).map(|(property, _)| *property));
    }

    fn apply(&mut self, write: Write) {
        let mut state = self.states[self.states.len() - 1].clone();
        match self.store {
            Store::Siblings => {
                let covered = &self.covers[write as usize];
                state.retain(|old| !covered.contains(old));
            }
            _ => state.clear(),
        }
        state.insert(write);
        self.states.push(state);
    }

    fn begin(&mut self, operation: usize, phase: Phase) {
        self.ghost.iter_mut().for_each(|ghost| ghost.begin(operation, phase));
    }

    fn finish(&mut self, operation: usize, phase: Phase) {
        self.ghost.iter_mut().for_each(|ghost| ghost.end(operation, phase));
    }

    /// Whether the history is linearizable; `None` if it is too long to try all orders.
    fn is_linearizable(&mut self) -> Option<bool> {
        let ghost = self.ghost.as_mut()?;
        ghost.reaped = puts(&self.deletes);
        let judge = linearizability::Judge {
            ghost,
            put_of: &|operation| self.puts.get(&operation).copied(),
            of_key: &|_| true,
            register: self.store == Store::Register,
        };
        Some(judge.is_linearizable())
    }
}

fn name(write: Write) -> Name {
    format!("v{write}").into()
}

fn puts(writes: &[Write]) -> Puts {
    let small = writes.iter().filter(|write| (**write as usize) < MAX_PUTS);
    small.fold(Puts::default(), |set, write| set.with(Puts::one(*write as usize)))
}

/// Runs the steps and compares all verdicts. Returns the properties that were refuted.
fn compare(store: Store, steps: &[Step]) -> Result<BTreeSet<Property>, TestCaseError> {
    let mut world = World::new(store, steps.len());
    steps.iter().for_each(|step| world.step(*step));
    let mut judge = Judge::new(store);
    for event in &world.events {
        judge.take(event).map_err(TestCaseError::fail)?;
    }
    let linearizable = world.is_linearizable();
    let mut refuted = BTreeSet::new();
    for finding in judge.findings() {
        let is_wrong = match (finding.property, linearizable) {
            (Property::Linearizable, None) => continue,
            (Property::Linearizable, Some(holds)) => !holds,
            (property, _) => world.wrong.contains(&property),
        };
        let is_refuted = finding.verdict == Verdict::Refuted;
        prop_assert_eq!(is_refuted, is_wrong, "{:?}\n{}", finding, told(&world.events));
        prop_assert_ne!(finding.verdict, Verdict::Inconclusive);
        refuted.extend(is_refuted.then_some(finding.property));
    }
    Ok(refuted)
}

/// Formats the events as text, one line each.
fn told(events: &[Event]) -> String {
    let line = |event: &Event| match &event.what {
        EventKind::Returned(values, _) => {
            let values: Vec<String> = values.iter().map(Name::to_string).collect();
            format!("{} {}: {values:?}\n", event.line, event.client)
        }
        EventKind::Call(_, operation) => format!("{} {} {operation:?}\n", event.line, event.client),
        what => format!("{} {}: {what:?}\n", event.line, event.client),
    };
    events.iter().map(line).collect()
}

fn steps(length: std::ops::Range<usize>) -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec((0..CLIENTS, any::<u8>(), any::<u8>()), length)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn short_histories_of_siblings(steps in steps(1..28)) {
        compare(Store::Siblings, &steps)?;
    }

    #[test]
    fn short_histories_of_a_register(steps in steps(1..28)) {
        compare(Store::Register, &steps)?;
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 50, failure_persistence: None, ..ProptestConfig::default() })]

    /// The history checker drops replaced writes when a key has too many. These histories are long
    /// enough that it drops most of their writes.
    #[test]
    fn long_histories_of_siblings(steps in steps(200..400)) {
        compare(Store::Siblings, &steps)?;
    }

    #[test]
    fn long_histories_of_a_register(steps in steps(200..400)) {
        compare(Store::Register, &steps)?;
    }
}
