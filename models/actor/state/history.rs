//! Records the clients' calls and answers in the actor model, for Stateright's
//! `LinearizabilityTester` and for user-defined properties.
//!
//! This check of `linearizable` is independent of our own history checker: it shares no code with
//! `dynamo_properties`.

use dynamo_cluster_model::{ClusterModel, State, Violated, client_of, request_id};
use dynamo_protocol::ids::{ClientId, Key, RequestId, Value};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_scenario::{Property, Versioning};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester, SequentialSpec};
use std::collections::{BTreeMap, BTreeSet};

/// A set of puts and deletes, identified by their request ids.
type Writes = BTreeSet<RequestId>;

/// A placeholder id for a version that a get returns although no client has written it. No real
/// request has this id, so the linearizability check rejects such a get.
const INVENTED: RequestId = RequestId { client: ClientId(0), sequence: 0 };

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct History {
    /// The answers so far, sorted by client, then by step. `None` if no property reads them.
    pub(crate) answers: Option<Vec<(RequestId, Answer)>>,
    /// The operations so far, for the linearizability check. `None` if the model does not check
    /// `linearizable`.
    operations: Option<Operations>,
    is_linearizable: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Operations {
    /// Checks the history for linearizability. Each request is given to the tester as a separate
    /// thread, because a request may stay pending for ever.
    tester: LinearizabilityTester<RequestId, Siblings>,
    open: BTreeMap<RequestId, Key>,
    /// The key and the value of each write, as its client has sent them.
    sent: BTreeMap<RequestId, (Key, Option<Value>)>,
    /// For each write, the earlier writes that it replaces, directly or transitively.
    replaces: BTreeMap<RequestId, Writes>,
    /// For each client and key, the writes that the last get returned.
    read: BTreeMap<(usize, Key), Writes>,
}

/// The sequential specification: each key holds a set of writes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Siblings {
    keys: BTreeMap<Key, Writes>,
    /// Whether a put replaces all writes (last-writer-wins).
    is_register: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Op {
    Put { key: Key, id: RequestId, replaces: Writes },
    Get(Key),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Ret {
    Stored,
    /// The store refused the request, so the operation has no effect.
    Refused,
    /// The result of a get. `writes` holds the writes that it returned. `reaped` holds the deletes
    /// whose tombstones were already garbage-collected, so the get is allowed to omit them.
    Found {
        writes: Writes,
        reaped: Writes,
    },
}

impl SequentialSpec for Siblings {
    type Op = Op;
    type Ret = Ret;

    fn invoke(&mut self, op: &Op) -> Ret {
        match op {
            Op::Get(key) => Ret::Found {
                writes: self.keys.get(key).cloned().unwrap_or_default(),
                reaped: Writes::new(),
            },
            Op::Put { key, id, replaces } => {
                let writes = self.keys.entry(key.clone()).or_default();
                writes.retain(|write| !self.is_register && !replaces.contains(write));
                writes.insert(*id);
                Ret::Stored
            }
        }
    }

    fn is_valid_step(&mut self, op: &Op, ret: &Ret) -> bool {
        if *ret == Ret::Refused {
            return true;
        }
        match (self.invoke(op), ret) {
            (Ret::Found { writes: held, .. }, Ret::Found { writes, reaped }) => {
                held.symmetric_difference(writes).all(|write| reaped.contains(write))
            }
            (result, ret) => result == *ret,
        }
    }
}

/// Returns the request ids of all deletes whose tombstones were garbage-collected. A request id
/// includes the client's session, which is unknown here. So the result has an id for every possible
/// session.
pub(crate) fn reaped(cluster: &ClusterModel, state: &State) -> Writes {
    let names = |(client, step): (usize, usize)| {
        let last = state.run.clients[client].session.max(step as u8);
        (0..=last).map(move |session| request_id(client, session, step))
    };
    state
        .run
        .ghost
        .reaped
        .iter()
        .filter_map(|put| cluster.plan().place_of(put))
        .flat_map(names)
        .collect()
}

impl History {
    /// Creates the history before the first step. It contains only the writes of the scenario's
    /// `[past]`.
    pub(crate) fn of(cluster: &ClusterModel) -> History {
        let is_asked = cluster.has_history() && cluster.scenario().sought.is_none();
        let operations = is_asked.then(|| Operations::of(cluster));
        History { answers: None, operations, is_linearizable: true }
    }

    pub(crate) fn is_kept(&self) -> bool {
        self.answers.is_some() || self.operations.is_some()
    }

    /// Sets the verdict on `linearizable` in `violated` to that of Stateright's tester. This
    /// overwrites the verdict of the cluster model's own history checker.
    pub(crate) fn judge(&self, violated: &mut Violated) {
        if self.operations.is_some() {
            violated.judge(Property::Linearizable, self.is_linearizable);
        }
    }

    /// Records what the clients did in one step: first the request that was sent (`asked`), if any,
    /// and then the answers that were received.
    pub(crate) fn record(
        &mut self,
        asked: Option<Request>,
        answers: Vec<(RequestId, Answer)>,
        reaped: &Writes,
    ) {
        if let Some(operations) = &mut self.operations {
            asked.into_iter().for_each(|request| operations.call(request));
            for (id, answer) in &answers {
                operations.answer(*id, answer, reaped);
            }
            if !answers.is_empty() {
                self.is_linearizable = operations.tester.is_consistent();
            }
        }
        if let Some(all) = &mut self.answers {
            all.extend(answers);
            all.sort_by_key(|(id, _)| (client_of(id.client), id.sequence));
        }
    }
}

impl Operations {
    fn of(cluster: &ClusterModel) -> Operations {
        let (scenario, plan) = (cluster.scenario(), cluster.plan());
        let siblings = Siblings {
            keys: BTreeMap::new(),
            is_register: scenario.cluster.versioning == Versioning::LastWriterWins,
        };
        let mut operations = Operations {
            tester: LinearizabilityTester::new(siblings),
            open: BTreeMap::new(),
            sent: BTreeMap::new(),
            replaces: BTreeMap::new(),
            read: BTreeMap::new(),
        };
        let name = |put| plan.place_of(put).map(|(client, step)| request_id(client, 0, step));
        for write in &scenario.past {
            let Some(id) = name(write.put()) else { continue };
            let Some(key) = plan.key_of_put(id) else { continue };
            let over = write.over.iter().filter_map(|value| name(usize::from(value - 1)));
            let value = cluster.sent_value(&cluster.founded(), write.put());
            operations.put(id, (key.clone(), value), over.collect());
            if !write.unanswered {
                operations.tester.on_return(id, Ret::Stored).expect("the put is open");
            }
        }
        operations
    }

    fn call(&mut self, Request { id, key, operation, .. }: Request) {
        self.open.insert(id, key.clone());
        match operation {
            Operation::Get => _ = self.tester.on_invoke(id, Op::Get(key)).expect("a new request"),
            Operation::Put { context, value } => {
                let read =
                    context.and_then(|_| self.read.get(&(client_of(id.client), key.clone())));
                self.put(id, (key, value), read.cloned().unwrap_or_default());
            }
        }
    }

    fn put(&mut self, id: RequestId, (key, value): (Key, Option<Value>), read: Writes) {
        self.sent.insert(id, (key.clone(), value));
        let earlier = read.iter().filter_map(|write| self.replaces.get(write)).flatten();
        let replaces: Writes = earlier.chain(&read).copied().collect();
        self.replaces.insert(id, replaces.clone());
        self.tester.on_invoke(id, Op::Put { key, id, replaces }).expect("a new request");
    }

    /// Records the answer to request `id`. After a timeout or a similar failure, the operation
    /// stays pending in the tester: it may take effect at any later time, or never.
    fn answer(&mut self, id: RequestId, answer: &Answer, reaped: &Writes) {
        let Some(key) = self.open.remove(&id) else { return };
        let writes: Writes = match (answer, self.sent.contains_key(&id)) {
            (Answer::Stored { .. }, true) => return self.end(id, Ret::Stored),
            (Answer::Refused(_), _) => return self.end(id, Ret::Refused),
            (Answer::Found { siblings, .. }, false) => siblings
                .iter()
                .map(|sibling| self.write_of(&key, sibling.by, &sibling.value))
                .collect(),
            (Answer::NotFound { deletes, .. }, false) => {
                deletes.iter().map(|by| self.write_of(&key, *by, &None)).collect()
            }
            _ => return,
        };
        self.read.insert((client_of(id.client), key), writes.clone());
        self.end(id, Ret::Found { writes, reaped: reaped.clone() });
    }

    /// Finds the write that produced a version that a get of `key` has returned. It matches by key
    /// and value, and does not trust `label`, the request id that the store reports. `label` only
    /// chooses among writes with equal values, such as deletes. Returns `INVENTED` if none matches.
    fn write_of(&self, key: &Key, label: RequestId, value: &Option<Value>) -> RequestId {
        let is_it =
            |id: &RequestId| self.sent.get(id).is_some_and(|put| (&put.0, &put.1) == (key, value));
        let others = self.sent.keys().copied().filter(|_| value.is_some());
        [label].into_iter().chain(others).find(is_it).unwrap_or(INVENTED)
    }

    fn end(&mut self, id: RequestId, ret: Ret) {
        self.tester.on_return(id, ret).expect("the request is open");
    }
}
