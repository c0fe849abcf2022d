//! Answers status requests (`dynamo status`) without delaying clients. Each event-loop iteration
//! counts or reads only a limited number of records.

use super::Server;
use super::bulk::{CENSUS, name_after};
use crate::metrics::Metrics;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::merkle::{self, Hash};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::store::{Missing, Record, RecordKey};
use dynamo_protocol::versions::Versioning;
use dynamo_transport::cluster::CLUSTER_NAME;
use dynamo_transport::codec::Frame;
use dynamo_transport::status::{
    CUT_OFF, DISK_FULL, DOTTED, DROPS, Digests, FOUNDING_QUORUMS, INDEXING, KEPT_DISKS, LOST_DISK,
    Members, REFILLS_ALL, RIVAL, STORE_ID, Status, UNCONFIRMED, VOUCHED, moved_to,
};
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
pub(super) struct Examined {
    layouts: usize,
    others: usize,
}

/// Status requests that need several event-loop iterations. A request that reads all objects can
/// take minutes. It is kept separately, in `deep`, so that it does not block other requests.
#[derive(Debug, Default)]
pub(super) struct Examinations {
    deep: Option<Examination>,
    other: Option<Examination>,
}

impl Examinations {
    pub(super) fn is_empty(&self) -> bool {
        self.deep.is_none() && self.other.is_none()
    }

    fn slot(&mut self, digests: Digests) -> &mut Option<Examination> {
        if digests == Digests::Objects { &mut self.deep } else { &mut self.other }
    }
}

#[derive(Debug)]
struct Examination {
    address: SocketAddr,
    nonce: u64,
    census: Census,
}

/// The progress of counting and hashing a node's records.
#[derive(Debug)]
struct Census {
    digests: Digests,
    /// The hints counted so far, for each node that they are meant for.
    hints: BTreeMap<NodeId, u64>,
    /// The name of the record after which the counting of hints continues. `None` when all hints
    /// are counted.
    after: Option<RecordKey>,
    objects: Objects,
}

impl Census {
    fn new(node: &Node, digests: Digests) -> Census {
        let first = RecordKey::Hint { home: NodeId(0), key: Key::default() };
        let hints = node.store().get(&first).map(|_| (NodeId(0), 1)).into_iter().collect();
        let after = (digests != Digests::Layout).then_some(first);
        Census { digests, hints, after, objects: Objects::default() }
    }

    /// Reads the next batch of records. Returns true when all records have been counted and hashed.
    fn advance(&mut self, node: &Node) -> bool {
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

impl Server {
    /// Computes the node's status in one call, however many records it must read. Status requests
    /// from the network are instead spread over several event-loop iterations.
    pub fn status_at_once(&self, digests: Digests) -> Status {
        let mut census = Census::new(&self.node, digests);
        while !census.advance(&self.node) {}
        self.status(&census)
    }

    /// Returns the node's metrics. None of them requires counting records.
    pub fn metrics(&self) -> Metrics {
        let (node, flag) = (&self.node, f64::from);
        let unready = self.unready();
        let gauges = vec![
            ("ready", "Whether /readyz succeeds.", flag(unready.is_none())),
            ("whole", "The cluster is whole if this is 1 at every member.", flag(self.is_whole())),
            (
                "unconfirmed_ranges",
                "Not seen equal at an owner with a lower id.",
                self.unconfirmed_ranges() as f64,
            ),
            ("refilling", "Whether the node still fetches copies.", flag(node.is_refilling())),
            (
                "disk_full",
                "Whether puts are refused for want of room.",
                flag(node.store().is_full()),
            ),
            ("has_hints", "Whether writes for other nodes wait here.", flag(self.has_hints())),
            ("suspects", "Nodes that did not answer in time.", node.suspects().count() as f64),
            ("pending_requests", "Requests under way.", node.pending().count() as f64),
            ("layout_version", "The layout that the node acts on.", node.view().version as f64),
            ("allowed_requests", "Of one address or key at once.", self.admission.allowance as f64),
            (
                "bulk_pause_seconds",
                "Between two pieces of bulk work.",
                self.admission.pause.as_secs_f64(),
            ),
        ];
        Metrics { unready, gauges, requests: self.requests, counters: self.counters().clone() }
    }

    /// Starts to answer a status request. The request is dropped if another of the same kind is in
    /// progress, or if this event-loop iteration has started too many. The client then asks again.
    pub(super) fn examine(&mut self, address: SocketAddr, nonce: u64, digests: Digests) {
        let running = self.examinations.slot(digests).as_ref();
        // Ignore a duplicate of the request in progress. A client repeats its request while it
        // waits.
        if running.is_some_and(|it| (it.address, it.nonce) == (address, nonce)) {
            return;
        }
        let (begun, most) = match digests {
            Digests::Layout => (&mut self.examined.layouts, LAYOUTS_A_TURN),
            _ if running.is_some() => return self.endpoint.counters.count("refused-examination"),
            _ => (&mut self.examined.others, 1),
        };
        *begun += 1;
        if *begun > most {
            return self.endpoint.counters.count("refused-examination");
        }
        let mut census = Census::new(&self.node, digests);
        if digests == Digests::Objects {
            self.node.store_mut().fix_horizon(CENSUS);
            census.objects.reader = Some(CENSUS);
        }
        self.go_on(Examination { address, nonce, census });
    }

    pub(super) fn examine_on(&mut self) {
        let Examinations { deep, other } = std::mem::take(&mut self.examinations);
        for asked in [deep, other].into_iter().flatten() {
            self.go_on(asked);
        }
    }

    fn go_on(&mut self, mut asked: Examination) {
        if !asked.census.advance(&self.node) {
            let slot = self.examinations.slot(asked.census.digests);
            *slot = Some(asked);
            return;
        }
        let status = Box::new(self.status(&asked.census));
        self.send_to(asked.address, &Frame::Examined { nonce: asked.nonce, status });
    }

    fn status(&self, asked: &Census) -> Status {
        let (node, reads) = (&self.node, asked.digests == Digests::Objects);
        let refill = match node.store().get(&RecordKey::Refill) {
            Some(Record::Refill(refill)) => Some(refill),
            _ => None,
        };
        let members = node.membership().map(|membership| Members {
            me: self.me.clone(),
            membership: membership.clone(),
            staged: self.planned_steps(),
            awaited: node.awaited(),
            has_done: node.has_done(),
            is_settling: node.is_settling(),
            merged: refill.as_ref().map(|it| it.merged.clone()),
            hints: asked.hints.clone(),
        });
        let store_id = self.store_id.filter(|_| asked.digests == Digests::Layout);
        let moved = moved_to(self.addresses_for_clients())
            .into_iter()
            .filter(|_| asked.digests == Digests::Layout);
        let quorums = [self.config.settings().r, self.config.settings().w].map(u64::from);
        let quorums = FOUNDING_QUORUMS.into_iter().zip(quorums);
        let has_dots = self.config.versioning() == Versioning::Dotted;
        let states = [
            (LOST_DISK, self.has_lost_disk),
            (KEPT_DISKS, !self.has_lost_disk && asked.digests == Digests::Layout),
            (DISK_FULL, node.store().is_full()),
            (CUT_OFF, asked.digests != Digests::Layout && self.is_cut_off()),
            (INDEXING, node.is_sweeping()),
            (UNCONFIRMED, node.is_unconfirmed()),
            (VOUCHED, self.observed.vouched && refill.is_some()),
            (REFILLS_ALL, refill.is_some_and(|it| it.missing == Missing::All)),
        ];
        Status {
            hints: asked.hints.values().sum(),
            refilling: node.is_refilling(),
            suspects: node.suspects().collect(),
            pending: node.pending().count() as u64,
            faults: self.is_faulty,
            ranges: self.hashes(asked).into_iter().collect(),
            stored: reads.then_some((asked.objects.count, asked.objects.bytes)),
            counters: self
                .endpoint
                .counters
                .iter()
                .chain(states.into_iter().filter(|(_, is)| *is).map(|(name, _)| (name, 1)))
                .chain(store_id.map(|id| (STORE_ID, id)))
                .chain((asked.digests == Digests::Layout).then_some((DOTTED, has_dots.into())))
                .chain(quorums.filter(|_| asked.digests == Digests::Layout))
                .map(|(name, value)| (name.into(), value))
                .chain(self.cluster_name.iter().map(|name| (format!("{CLUSTER_NAME}{name}"), 1)))
                .chain(moved.map(|(name, node)| (name, node.0)))
                .chain(self.dropped_senders().map(|(node, at)| (format!("{DROPS}{at}"), node.0)))
                .chain(self.rivals().map(|(node, view)| (format!("{RIVAL}{view}"), node.0)))
                .collect(),
            members: members.map(Box::new),
        }
    }

    /// Returns a hash for each range that the node owns. Empty ranges get a hash too. Otherwise a
    /// node that has lost a whole range would seem to agree with the other owners.
    fn hashes(&self, asked: &Census) -> BTreeMap<RangeId, Hash> {
        let node = &self.node;
        let found: Vec<(RangeId, Hash)> = match asked.digests {
            Digests::Roots if self.has_trees() => merkle::roots(node.store()).collect(),
            Digests::Objects => asked.objects.hashes().collect(),
            _ => return BTreeMap::new(),
        };
        let ranges = node.ring().ranges().zip(0..);
        let mine = ranges.filter(|((_, list), _)| list.contains_primary(node.id()));
        let mut hashes: BTreeMap<RangeId, Hash> =
            mine.map(|(_, range)| (RangeId(range), Hash::default())).collect();
        for (range, found) in found {
            hashes.entry(range).and_modify(|hash| *hash = found);
        }
        hashes
    }
}

/// The state of a job that hashes all objects that a node owns, a few objects at a time.
#[derive(Debug, Default)]
struct Objects {
    /// The key at which hashing continues.
    next: Key,
    /// The reader id under which the store remembers when this job began. The job may skip objects
    /// that were created later, so that it ends even while clients add keys.
    reader: Option<NodeId>,
    /// One hash for each range, over its objects in the order of their keys.
    hashers: BTreeMap<RangeId, blake3::Hasher>,
    count: u64,
    bytes: u64,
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

    fn hashes(&self) -> impl Iterator<Item = (RangeId, Hash)> + '_ {
        self.hashers.iter().map(|(range, hasher)| {
            let mut hash = [0; 16];
            hasher.finalize_xof().fill(&mut hash);
            (*range, Hash(hash))
        })
    }
}
