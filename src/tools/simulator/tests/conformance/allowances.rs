//! Makes the conformance test tolerate the known differences between real nodes and the model.
//! These differences (`Gap`) are the ones that `dynamo check` prints with its verdicts.

use crate::draw::Outer;
use crate::run::Moment;
use dynamo_models::check::Gap;
use dynamo_models::cluster_model::{Action, ClusterModel, State};
use dynamo_models::scenario::{Fault, Membership, Scenario};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Answer, Refusal};

/// Returns the model of `scenario`, extended so that it also has the behaviour of real nodes that
/// `gaps` describe. For example, the gap `Heartbeats` adds a budget for suspicions.
pub(crate) fn widened(scenario: &Scenario, gaps: impl Iterator<Item = Gap>) -> ClusterModel {
    let mut scenario = scenario.clone();
    let founders = scenario.cluster.nodes;
    for gap in gaps {
        match gap {
            Gap::Heartbeats => scenario.faults.budgets[Fault::Suspicion] = 12,
            Gap::LateMessages => scenario.faults.budgets[Fault::Timeout] = 4,
            // Repeated messages need no extension. So far, each outcome that they caused in these
            // tests could also be caused by a late message.
            Gap::Repeats => {}
            Gap::DiskCheck => scenario.faults.disk_check = true,
            Gap::Confirmation => {
                scenario.membership =
                    Some(Membership { founders, operators: vec![], gossips: vec![] })
            }
            _ => assert_eq!(gap.setting(&scenario), None),
        }
    }
    ClusterModel::new(&scenario).unwrap()
}

/// Returns the state in which the client's next put has been refused as `Busy`, because its node
/// cannot reach a quorum.
///
/// The model has no action for this refusal: a real node passes such a put to the protocol core as
/// `Input::Overload`, which no scenario produces ([`Gap::OtherInputs`]). This function advances
/// only the client and changes no node. So the test still fails if a refused put takes effect in a
/// simulated run.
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

/// Whether the search may take `action`, given the events `past` of the simulated run. A suspicion
/// needs an earlier crash or disk loss of the peer, or a partition between the two nodes. A
/// premature timeout needs any earlier fault. All other actions are always allowed.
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
