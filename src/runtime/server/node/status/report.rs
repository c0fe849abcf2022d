//! Builds a node's status and its metrics.

use super::Health;
use super::examine::Census;
use crate::metrics::{Metrics, Requests};
use crate::node::members::planned_steps;
use dynamo_protocol::merkle::{self, Hash};
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::store::{Missing, Record, RecordKey};
use dynamo_protocol::versions::Versioning;
use dynamo_transport::cluster::CLUSTER_NAME;
use dynamo_transport::status::{
    CUT_OFF, DISK_FULL, DOTTED, DROPS, Digests, FOUNDING_QUORUMS, INDEXING, KEPT_DISKS, LOST_DISK,
    Members, REFILLS_ALL, RIVAL, STORE_ID, Status, UNCONFIRMED, VOUCHED, moved_to,
};
use std::collections::BTreeMap;

impl Health<'_> {
    /// Computes the node's status in one call, however many records it must read.
    pub(crate) fn status_at_once(&self, digests: Digests) -> Status {
        let mut census = Census::new(&self.base.node, digests);
        while !census.advance(&self.base.node) {}
        self.status(&census)
    }

    /// Returns the node's metrics. None of them requires counting records.
    pub(crate) fn metrics(&self, requests: [Requests; 2]) -> Metrics {
        let (node, flag) = (&self.base.node, f64::from);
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
            ("has_hints", "Whether writes for other nodes wait here.", flag(self.base.has_hints())),
            ("suspects", "Nodes that did not answer in time.", node.suspects().count() as f64),
            ("pending_requests", "Requests under way.", node.pending().count() as f64),
            ("layout_version", "The layout that the node acts on.", node.view().version as f64),
            (
                "allowed_requests",
                "Of one address or key at once.",
                self.base.admission.allowance as f64,
            ),
            (
                "bulk_pause_seconds",
                "Between two pieces of bulk work.",
                self.base.admission.pause.as_secs_f64(),
            ),
        ];
        Metrics { unready, gauges, requests, counters: self.base.endpoint.counters.clone() }
    }

    pub(crate) fn status(&self, asked: &Census) -> Status {
        let (node, reads) = (&self.base.node, asked.digests == Digests::Objects);
        let refill = match node.store().get(&RecordKey::Refill) {
            Some(Record::Refill(refill)) => Some(refill),
            _ => None,
        };
        let members = node.membership().map(|membership| Members {
            me: self.base.me.clone(),
            membership: membership.clone(),
            staged: planned_steps(self.base),
            awaited: node.awaited(),
            has_done: node.has_done(),
            is_settling: node.is_settling(),
            merged: refill.as_ref().map(|it| it.merged.clone()),
            hints: asked.hints.clone(),
        });
        let store_id = self.monitor.store_id.filter(|_| asked.digests == Digests::Layout);
        let moved = moved_to(self.reception.addresses_for_clients(self.base))
            .into_iter()
            .filter(|_| asked.digests == Digests::Layout);
        let quorums = [self.base.config.settings().r, self.base.config.settings().w].map(u64::from);
        let quorums = FOUNDING_QUORUMS.into_iter().zip(quorums);
        let has_dots = self.base.config.versioning() == Versioning::Dotted;
        let states = [
            (LOST_DISK, self.base.has_lost_disk),
            (KEPT_DISKS, !self.base.has_lost_disk && asked.digests == Digests::Layout),
            (DISK_FULL, node.store().is_full()),
            (CUT_OFF, asked.digests != Digests::Layout && self.is_cut_off()),
            (INDEXING, node.is_sweeping()),
            (UNCONFIRMED, node.is_unconfirmed()),
            (VOUCHED, self.base.observed.vouched && refill.is_some()),
            (REFILLS_ALL, refill.is_some_and(|it| it.missing == Missing::All)),
        ];
        Status {
            hints: asked.hints.values().sum(),
            refilling: node.is_refilling(),
            suspects: node.suspects().collect(),
            pending: node.pending().count() as u64,
            faults: self.monitor.is_faulty,
            ranges: self.hashes(asked).into_iter().collect(),
            stored: reads.then_some((asked.objects.count, asked.objects.bytes)),
            counters: self
                .base
                .endpoint
                .counters
                .iter()
                .chain(states.into_iter().filter(|(_, is)| *is).map(|(name, _)| (name, 1)))
                .chain(store_id.map(|id| (STORE_ID, id)))
                .chain((asked.digests == Digests::Layout).then_some((DOTTED, has_dots.into())))
                .chain(quorums.filter(|_| asked.digests == Digests::Layout))
                .map(|(name, value)| (name.into(), value))
                .chain(
                    self.monitor
                        .cluster_name
                        .iter()
                        .map(|name| (format!("{CLUSTER_NAME}{name}"), 1)),
                )
                .chain(moved.map(|(name, node)| (name, node.0)))
                .chain(
                    self.base.dropped_senders().map(|(node, at)| (format!("{DROPS}{at}"), node.0)),
                )
                .chain(
                    self.monitor
                        .rivals
                        .recent(self.base)
                        .map(|(node, view)| (format!("{RIVAL}{view}"), node.0)),
                )
                .collect(),
            members: members.map(Box::new),
        }
    }

    /// Returns a hash for each range that the node owns. Empty ranges get a hash too. Otherwise a
    /// node that has lost a whole range would seem to agree with the other owners.
    fn hashes(&self, asked: &Census) -> BTreeMap<RangeId, Hash> {
        let node = &self.base.node;
        let found: Vec<(RangeId, Hash)> = match asked.digests {
            Digests::Roots if self.base.has_trees() => merkle::roots(node.store()).collect(),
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
