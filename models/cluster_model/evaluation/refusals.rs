//! Checks the second half of `no-false-failure`: a put that a node has refused must have no effect.
//! A *false refusal* is a refusal of a put that was stored anyway. The client sends a refused put
//! again, so the put would be applied twice.
//!
//! Every search looks for a false refusal, even if the scenario does not list the property.

use crate::rules::ClusterModel;
use crate::state::State;
use dynamo_protocol::ids::NodeId;
use dynamo_scenario::{Fault, Property, Scenario};

impl ClusterModel {
    /// Looks for a put that was refused to its client but was stored anyway. Returns the number of
    /// that put, and a node whose copy or hint has the put's value or request id.
    pub(crate) fn false_refusal(&self, state: &State) -> Option<(usize, NodeId)> {
        let refused = state.run.ghost.refused();
        if refused.is_empty() {
            return None;
        }
        for (node, disk) in (0..).map(NodeId).zip(&self.disks(state)) {
            for copy in &disk.copies {
                if let Some(put) = copy.held.with(copy.labels).shared(refused).iter().next() {
                    return Some((put, node));
                }
            }
        }
        None
    }

    pub(crate) fn judge_refusals(&self, state: &mut State) {
        if self.false_refusal(state).is_some() && self.asks(Property::NoFalseFailure) {
            state.violated.judge(Property::NoFalseFailure, false);
        }
    }
}

/// Returns `model` with a weaker `no-false-failure`: requests may fail for any reason. Only a put
/// that is refused but stored anyway still violates the property.
pub fn judging_only_refusals(model: ClusterModel) -> ClusterModel {
    ClusterModel { excuses_failures: true, ..model }
}

/// Whether it is expected in `scenario` that a put may be refused although it was stored.
///
/// That can happen with a deliberately injected bug. It is also a known limit of the protocol if a
/// put arrives twice at a node that was secretly restored from a backup. The node has forgotten the
/// first arrival, and refuses the second while it checks its disk.
pub fn may_refuse_falsely(scenario: &Scenario) -> bool {
    let faults = &scenario.faults;
    (faults.disk_check && faults[Fault::RepeatedPut] + faults[Fault::Duplicate] > 0)
        || scenario.cluster.policy.unsafe_choices().next().is_some()
}
