//! Detects client requests that cannot reach their quorum, because too few members answer this
//! node. The node fails such a request at once, so that the client can try another node. If the
//! node accepted such a put, the put would end as "maybe applied".
//!
//! A member counts as unreachable only if it has missed its heartbeats. A request that timed out is
//! not enough, because the member may just be overloaded.

use super::Server;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Operation, Request};
use dynamo_protocol::quorum::level::Demand;
use dynamo_protocol::ring::Ring;

/// Describes a quorum that cannot be reached: the node reaches only `got` replicas, and the request
/// needs `need`.
#[derive(Clone, Copy)]
pub(super) struct Shortfall {
    pub(super) got: u8,
    pub(super) need: u8,
}

impl Server {
    /// Returns whether this node reaches fewer than half of the members, itself included. Its
    /// copies may then be stale, even if it still reaches the quorum of a get.
    pub(super) fn is_in_minority(&self) -> bool {
        let silent = self.detector.unanswering().count();
        silent > 0 && 2 * silent > self.node.ring().nodes().len()
    }

    /// Returns how many replicas this node reaches and how many `request` needs, if it reaches too
    /// few. Returns `None` if the request may succeed, or if the core will refuse it for a more
    /// specific reason.
    pub(super) fn shortfall(&self, request: &Request) -> Option<Shortfall> {
        if !self.is_ignored() {
            self.detector.unanswering().next()?;
        }
        if self.node.is_unconfirmed() || self.node.is_verifying() || !self.node.is_member() {
            return None;
        }
        // If the members drop all messages of this process (`ignored.rs`), its data never reaches
        // the cluster. So not even its own copy counts towards a quorum.
        if self.is_ignored() {
            let replication = self.node.ring().replication(self.config.settings());
            let is_get = request.operation == Operation::Get;
            return Some(Shortfall {
                got: 0,
                need: if is_get { replication.r } else { replication.w },
            });
        }
        let shortfall = self.shortfall_in(self.node.ring(), request)?;
        // During a layout change there are two rings, and a get may need a quorum in only one of
        // them. So fail the request only if it lacks a quorum in every ring.
        let rings = self.node.layouts()?.rings;
        rings.iter().all(|ring| self.shortfall_in(ring, request).is_some()).then_some(shortfall)
    }

    fn shortfall_in(&self, ring: &Ring, request: &Request) -> Option<Shortfall> {
        let (settings, is_put) = (self.config.settings(), request.operation != Operation::Get);
        let quorum = request.quorum.map_or(settings.quorum, |own| own.in_cluster(settings.quorum));
        let (replication, level) = (ring.replication(settings), quorum.level().unwrap_or_default());
        // Leave a put with an explicit number of replicas to the core. The core itself refuses such
        // a put if its level cannot be met without suspected nodes.
        if is_put && level.replicas.is_some() {
            return None;
        }
        let owners = ring.preference_list(&request.key).primaries();
        let zone = |node| {
            let member = self.node.membership()?.members().find(|member| member.id == node)?;
            member.zone.as_deref()
        };
        let mut demands = if is_put { Vec::new() } else { level.demands(owners, self.me.id, zone) };
        if level.replicas.is_none() {
            let need = if is_put { replication.w } else { replication.r };
            demands.push(Demand { owners: owners.into(), need, counts_fallbacks: true });
        }
        demands.iter().find_map(|Demand { owners, need, counts_fallbacks }| {
            let has_fallbacks = *counts_fallbacks && quorum.is_sloppy();
            let replicas = if has_fallbacks { ring.nodes() } else { owners };
            let is_reached = |node: &&NodeId| !self.is_silent(**node);
            let got = replicas.iter().filter(is_reached).take((*need).into()).count() as u8;
            // Do not fail a put that this node can forward to a reachable replica. That replica
            // then coordinates the put, and may reach more replicas than this node does.
            let can_forward = is_put && got > 0 && !replicas.contains(&self.me.id);
            (got < *need && usize::from(*need) <= owners.len() && !can_forward)
                .then_some(Shortfall { got, need: *need })
        })
    }
}
