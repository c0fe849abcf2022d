//! Records what the clients of a run have written and read, and evaluates the properties on that.

use dynamo_client::Read;
use dynamo_models::scenario::{Ending, Property};
use dynamo_properties::bounded_history::{Ghost, Puts};
use dynamo_protocol::ids::{RequestId, Value};
use dynamo_protocol::versions::Written;
use std::collections::{BTreeMap, BTreeSet};

/// The history of one key. Writes are numbered from 0, in the order of the scenario's file.
#[derive(Default)]
pub(crate) struct RunHistory {
    ghost: Ghost,
    /// Whether a write replaces all writes that were acknowledged before it began, as under
    /// last-writer-wins.
    is_register: bool,
    /// For each request id, the number of its write and the value (`None` for a delete). The ids
    /// are taken from the clients' datagrams.
    sent: BTreeMap<RequestId, (usize, Option<Value>)>,
    deletes: Puts,
    pub(crate) violated: BTreeSet<Property>,
}

/// The writes that a get must reflect.
#[derive(Clone, Copy, Default)]
pub(crate) struct Known {
    /// The client's acknowledged writes.
    pub(crate) own: Puts,
    /// The result of the client's last successful read.
    pub(crate) read: Puts,
    /// The writes that were acknowledged when the get began.
    pub(crate) acknowledged: Puts,
}

impl RunHistory {
    pub(crate) fn new(is_register: bool) -> RunHistory {
        RunHistory { is_register, ..RunHistory::default() }
    }

    pub(crate) fn acknowledged(&self) -> Puts {
        self.ghost.acknowledged
    }

    /// Records that a client begins `write`, with the context of the writes in `read`.
    pub(crate) fn call(&mut self, write: usize, read: Puts) {
        let replaced = if self.is_register { self.acknowledged() } else { Puts::default() };
        self.ghost.call(write, read.with(replaced));
    }

    pub(crate) fn send(&mut self, id: RequestId, write: usize, value: Option<Value>) {
        if value.is_none() {
            self.deletes = self.deletes.with(Puts::one(write));
        }
        self.sent.insert(id, (write, value));
    }

    pub(crate) fn acknowledge(&mut self, write: usize) {
        self.ghost.acknowledged = self.ghost.acknowledged.with(Puts::one(write));
    }

    /// Returns the writes that made `versions`. Panics if no client has sent one of them.
    fn writes(&self, versions: &[Written]) -> Puts {
        let mut writes = Puts::default();
        for version in versions {
            let (write, value) = &self.sent[&version.by];
            assert_eq!(*value, version.value, "a version has the id of another write");
            writes = writes.with(Puts::one(*write));
        }
        writes
    }

    /// Returns the writes that a successful get has found, including deletes (tombstones).
    pub(crate) fn found(&self, read: &Read) -> Puts {
        match read {
            Read::Found { siblings, .. } => self.writes(siblings),
            Read::NotFound { deletes, .. } => {
                let writes = deletes.iter().map(|id| Puts::one(self.sent[id].0));
                writes.fold(Puts::default(), Puts::with)
            }
            Read::QuorumUnavailable { .. } | Read::TimedOut => Puts::default(),
        }
    }

    /// Evaluates the properties of a get that has `found` these writes. Returns the get's outcome.
    pub(crate) fn check_get(&mut self, found: Puts, known: Known) -> Ending {
        let ghost = &self.ghost;
        let verdicts = [
            (Property::ReadYourWrites, ghost.covers(found, known.own)),
            (Property::MonotonicReads, ghost.covers(found, known.read)),
            (Property::Regular, ghost.is_regular(found, known.acknowledged)),
            (Property::NoFalseConcurrency, !ghost.has_order_within(found)),
        ];
        for (property, holds) in verdicts {
            if !holds {
                self.violated.insert(property);
            }
        }
        let values = found.without(self.deletes);
        if values.is_empty() { Ending::None } else { Ending::Values(values, values != found) }
    }

    /// Evaluates `no-lost-write` on the `versions` that all disks have together.
    pub(crate) fn check_disks(&mut self, versions: &[Written]) {
        if !self.ghost.lost(self.writes(versions)).is_empty() {
            self.violated.insert(Property::NoLostWrite);
        }
    }
}
