//! The known differences between real nodes and the model: those that `dynamo check` prints.

use crate::draw::Outer;
use crate::run::Moment;
use dynamo_models::check::Gap;
use dynamo_models::cluster_model::{Action, ClusterModel};
use dynamo_models::scenario::{Fault, Membership, Scenario};
use dynamo_protocol::ids::NodeId;

/// Returns the model of `scenario`, with the setting that adds each of `gaps`.
pub(crate) fn widened(scenario: &Scenario, gaps: impl Iterator<Item = Gap>) -> ClusterModel {
    let mut scenario = scenario.clone();
    let founders = scenario.cluster.nodes;
    for gap in gaps {
        match gap {
            Gap::Heartbeats => scenario.faults.budgets[Fault::Suspicion] = 12,
            Gap::LateMessages => scenario.faults.budgets[Fault::Timeout] = 4,
            // In these runs, a repetition has had the same outcomes as a late message.
            Gap::Repeats => {}
            Gap::DiskCheck => scenario.faults.unnoticed = true,
            Gap::Confirmation => {
                scenario.membership =
                    Some(Membership { founders, operators: vec![], gossips: vec![] })
            }
            _ => assert_eq!(gap.setting(&scenario), None),
        }
    }
    ClusterModel::new(&scenario).unwrap()
}

/// Whether the faults in `past` can explain `action`, if it is a suspicion or a premature timeout.
pub(crate) fn is_explained(action: &Action, past: &[Moment]) -> bool {
    let mut past = past.iter().map(|moment| moment.outer);
    let separates = |outer, node: NodeId, peer: NodeId| match outer {
        Outer::Crash(down) | Outer::LoseDisk(down) => down == peer,
        Outer::Partition(far) => (far >> node.0 ^ far >> peer.0) & 1 == 1,
        _ => false,
    };
    match *action {
        Action::Suspect { node, peer } => past.any(|outer| separates(outer, node, peer)),
        Action::Fire { premature: true, .. } => past.any(|outer| !matches!(outer, Outer::Call(..))),
        _ => true,
    }
}
