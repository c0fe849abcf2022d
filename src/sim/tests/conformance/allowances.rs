//! The known differences between real nodes and the model: those that `dynamo check` prints.

use crate::draw::Outer;
use crate::run::Moment;
use dynamo_models::check::Gap;
use dynamo_models::cluster_model::{Action, ClusterModel, State};
use dynamo_models::scenario::{Fault, Membership, Scenario};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Answer, Refusal};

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

/// Returns `state` after a cut-off node has refused the client's next put. The shell gives such a put
/// to the core as `Input::Overload`, which no scenario has ([`Gap::OtherInputs`]). No node changes
/// here, so a simulated run in which such a put takes effect still lies outside.
pub(crate) fn after_refusal(model: &ClusterModel, state: &State, client: usize) -> State {
    let mut next = state.clone();
    let script = &mut *next.run.clients[client];
    let busy = Answer::Refused(Refusal::Busy);
    let ends_session = model.plan().ends_session(client, script.done.into(), &busy);
    script.done += 1;
    if ends_session {
        script.session = script.done;
    }
    next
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
