//! Describes a violation in a long simulated or real run in terms of the small model.

use dynamo_models::analyses::incident::Incident;
use dynamo_models::analyses::promises::without_bystanders;
use dynamo_models::scenario::{Cluster, Fault, MAX_NODES, Op, Property, Settings};
use dynamo_protocol::policy::Policy;

/// The maximum number of faults of one kind in a searched scenario.
const MAX_FAULTS: u64 = 8;

/// Returns a small model of a real cluster of `nodes` nodes. The model has one key, and omits the
/// nodes that can never store that key.
pub(crate) fn small(nodes: u32, settings: Settings) -> Cluster {
    let nodes = nodes.min(MAX_NODES.into()) as u8;
    without_bystanders(Cluster { nodes, settings, policy: Policy::default() })
}

/// Describes a violation of `property` in a long run, as input for the search for a shortest run.
/// `operations` says whether each kind of operation occurred. `faults` counts each kind of fault.
pub fn incident(
    (nodes, settings): (u32, Settings),
    property: Property,
    operations: &[(Op, bool)],
    faults: &[(Fault, u64)],
) -> Incident {
    Incident {
        cluster: small(nodes, settings),
        property,
        operations: operations.iter().filter(|(_, seen)| *seen).map(|(op, _)| *op).collect(),
        faults: faults.iter().map(|&(fault, times)| (fault, times.min(MAX_FAULTS) as u8)).collect(),
    }
}
