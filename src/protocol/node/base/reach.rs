//! Detects client requests that cannot reach their quorum, because too few members answer this
//! node. The node fails such a request at once, so that the client can try another node. If the
//! node accepted such a put, the put would end as "maybe applied".
//!
//! A member counts as unreachable only if it is *silent*: it has missed its heartbeats. A request
//! that timed out is not enough, because the member may just be overloaded.

use super::Base;
use crate::ids::NodeId;
use crate::message::{Answer, Operation, Refusal, Request};
use crate::quorum::level::Demand;
use crate::ring::Ring;
use alloc::vec::Vec;

impl Base {
    /// Suspects `node`, and counts it as silent until that suspicion ends.
    pub(crate) fn missed_heartbeats(&mut self, node: NodeId) {
        if !self.suspects.contains(&node) {
            self.detected(node);
        }
        if self.suspects.contains(&node) {
            self.silent.insert(node);
        }
    }

    /// Returns the answer that fails `request`, if too many of its replicas are silent. Returns
    /// `None` if the request may succeed, or if this node serves no requests at all.
    pub(crate) fn answer_if_cut_off(&self, request: &Request) -> Option<Answer> {
        if self.silent.is_empty() || !self.is_confirmed() || !self.rings.contains(self.id) {
            return None;
        }
        // During a layout change there are two rings, and a get may need a quorum in only one of
        // them. So fail the request only if it lacks a quorum in every ring.
        self.shortfall(&self.rings.current, request)?;
        let (got, need) = self.shortfall(self.rings.target(), request)?;
        Some(match request.operation {
            Operation::Get => Answer::QuorumUnavailable { got, need },
            Operation::Put { .. } => Answer::Refused(Refusal::Busy),
        })
    }

    /// Returns `(reachable, needed)` numbers of replicas if this node reaches too few in `ring` for
    /// `request`. Returns `None` otherwise.
    fn shortfall(&self, ring: &Ring, request: &Request) -> Option<(u8, u8)> {
        let (quorum, is_put) = (self.quorum(request), request.operation != Operation::Get);
        let level = quorum.level().unwrap_or_default();
        // Leave a put whose consistency level sets the number of replicas to `can_meet`. If too few
        // are reachable, the refusal then names the level as the cause.
        if is_put && level.replicas.is_some() {
            return None;
        }
        let owners = ring.preference_list(&request.key).primaries();
        let zone = |node| self.zone(node);
        let mut demands = if is_put { Vec::new() } else { level.demands(owners, self.id, zone) };
        if level.replicas.is_none() {
            let replication = ring.replication(self.config.settings());
            let need = if is_put { replication.w } else { replication.r };
            demands.push(Demand { owners: owners.into(), need, counts_fallbacks: true });
        }
        demands.iter().find_map(|Demand { owners, need, counts_fallbacks }| {
            let has_fallbacks = *counts_fallbacks && quorum.is_sloppy();
            let replicas = if has_fallbacks { ring.nodes() } else { owners };
            let is_reached = |node: &&NodeId| !self.silent.contains(node);
            let got = replicas.iter().filter(is_reached).take((*need).into()).count() as u8;
            // Do not fail a put that this node can forward to a reachable replica. That replica
            // then coordinates the put, and may reach more replicas than this node does.
            let can_forward = is_put && got > 0 && !replicas.contains(&self.id);
            (got < *need && usize::from(*need) <= owners.len() && !can_forward)
                .then_some((got, *need))
        })
    }
}
