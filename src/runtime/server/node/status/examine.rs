//! Reads the records for status requests (`dynamo status`) without delaying clients. Each event-loop iteration
//! counts or reads only a limited number of records.

use crate::node::background::{CENSUS, name_after};
use crate::node::base::Base;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_transport::status::Digests;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The number of hints counted in one event-loop iteration. This takes about a millisecond.
const HINTS_A_TURN: usize = 4096;

const OBJECTS_A_TURN: usize = 256;

/// The maximum number of requests for the layout that one event-loop iteration answers.
///
/// The limit is high because all partition-aware clients ask at the same time after a layout
/// change, and a dropped request delays its client by half a second. The requests are cheap: they
/// read no records.
const LAYOUTS_A_TURN: usize = 256;

/// Counts the status requests started in the current event-loop iteration.
#[derive(Debug, Default)]
struct Examined {
    layouts: usize,
    others: usize,
}

/// Status requests that need several event-loop iterations. A request that reads all objects can
/// take minutes. It is kept separately, in `deep`, so that it does not block other requests.
#[derive(Debug, Default)]
pub(crate) struct Examinations {
    deep: Option<Examination>,
    other: Option<Examination>,
    begun: Examined,
}

#[derive(Debug)]
pub(crate) struct Examination {
    pub(crate) address: SocketAddr,
    pub(crate) nonce: u64,
    pub(crate) census: Census,
}

/// The progress of counting and hashing a node's records.
#[derive(Debug)]
pub(crate) struct Census {
    pub(crate) digests: Digests,
    /// The hints counted so far, for each node that they are meant for.
    pub(crate) hints: BTreeMap<NodeId, u64>,
    /// The name of the record after which the counting of hints continues. `None` when all hints
    /// are counted.
    after: Option<RecordKey>,
    pub(crate) objects: Objects,
}

impl Census {
    pub(crate) fn new(node: &Node, digests: Digests) -> Census {
        let first = RecordKey::Hint { home: NodeId(0), key: Key::default() };
        let hints = node.store().get(&first).map(|_| (NodeId(0), 1)).into_iter().collect();
        let after = (digests != Digests::Layout).then_some(first);
        Census { digests, hints, after, objects: Objects::default() }
    }

    /// Reads the next batch of records. Returns true when all records have been counted and hashed.
    pub(crate) fn advance(&mut self, node: &Node) -> bool {
        if let Some(after) = self.after.take() {
            let names = node.store().names_after(&after, HINTS_A_TURN);
            self.after = names.last().filter(|_| names.len() == HINTS_A_TURN).cloned();
            for name in names {
                match name {
                    RecordKey::Hint { home, .. } => *self.hints.entry(home).or_default() += 1,
                    _ => self.after = None,
                }
            }
        }
        self.after.is_none() && (self.digests != Digests::Objects || self.objects.look(node))
    }
}

impl Examinations {
    pub(crate) fn is_empty(&self) -> bool {
        self.deep.is_none() && self.other.is_none()
    }

    fn slot(&mut self, digests: Digests) -> &mut Option<Examination> {
        if digests == Digests::Objects { &mut self.deep } else { &mut self.other }
    }

    /// Starts to answer a status request. The request is dropped if another of the same kind is in
    /// progress, or if this event-loop iteration has started too many. The client then asks again.
    /// Returns the request if all its records are read already.
    pub(crate) fn begin(
        &mut self,
        base: &mut Base,
        address: SocketAddr,
        nonce: u64,
        digests: Digests,
    ) -> Option<Examination> {
        let running = self.slot(digests).as_ref();
        // Ignore a duplicate of the request in progress. A client repeats its request while it
        // waits.
        if running.is_some_and(|it| (it.address, it.nonce) == (address, nonce)) {
            return None;
        }
        let (begun, most) = match digests {
            Digests::Layout => (&mut self.begun.layouts, LAYOUTS_A_TURN),
            _ if running.is_some() => {
                base.endpoint.counters.count("refused-examination");
                return None;
            }
            _ => (&mut self.begun.others, 1),
        };
        *begun += 1;
        if *begun > most {
            base.endpoint.counters.count("refused-examination");
            return None;
        }
        let mut census = Census::new(&base.node, digests);
        if digests == Digests::Objects {
            base.node.store_mut().fix_horizon(CENSUS);
            census.objects.reader = Some(CENSUS);
        }
        self.go_on(base, Examination { address, nonce, census })
    }

    /// Resets the count of status requests that were started in this event-loop iteration.
    pub(crate) fn begin_iteration(&mut self) {
        self.begun = Examined::default();
    }

    /// Reads more records for the requests in progress. Returns those that can now be answered.
    pub(crate) fn advance_all(&mut self, base: &Base) -> [Option<Examination>; 2] {
        let running = [self.deep.take(), self.other.take()];
        running.map(|asked| self.go_on(base, asked?))
    }

    fn go_on(&mut self, base: &Base, mut asked: Examination) -> Option<Examination> {
        if asked.census.advance(&base.node) {
            return Some(asked);
        }
        let slot = self.slot(asked.census.digests);
        *slot = Some(asked);
        None
    }
}

/// The state of a job that hashes all objects that a node owns, a few objects at a time.
#[derive(Debug, Default)]
pub(crate) struct Objects {
    /// The key at which hashing continues.
    next: Key,
    /// The reader id under which the store remembers when this job began. The job may skip objects
    /// that were created later, so that it ends even while clients add keys.
    reader: Option<NodeId>,
    /// One hash for each range, over its objects in the order of their keys.
    hashers: BTreeMap<RangeId, blake3::Hasher>,
    pub(crate) count: u64,
    pub(crate) bytes: u64,
}

impl Objects {
    /// Hashes the next batch of objects. Returns true when all objects are done. Skips keys that
    /// the node no longer owns, because it will drop those copies.
    fn look(&mut self, node: &Node) -> bool {
        let first = RecordKey::Object(std::mem::take(&mut self.next));
        let after = |name: &RecordKey| name_after(node.store(), name, self.reader);
        for (seen, name) in std::iter::successors(Some(first), after).enumerate() {
            let RecordKey::Object(key) = &name else { break };
            if seen == OBJECTS_A_TURN {
                self.next = key.clone();
                return false;
            }
            if node.ring().preference_list(key).contains_primary(node.id())
                && let Some(Record::Object(object)) = node.store().get(&name)
            {
                self.count += 1;
                self.bytes += object.value_bytes() as u64;
                let hasher = self.hashers.entry(node.ring().range_of(key)).or_default();
                hasher.update(&Hash::of_object(key, &object).0);
            }
        }
        true
    }

    pub(crate) fn hashes(&self) -> impl Iterator<Item = (RangeId, Hash)> + '_ {
        self.hashers.iter().map(|(range, hasher)| {
            let mut hash = [0; 16];
            hasher.finalize_xof().fill(&mut hash);
            (*range, Hash(hash))
        })
    }
}
