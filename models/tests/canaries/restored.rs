//! Tests that the checker notices a node that ignores a rollback of its disk. A rollback happens
//! when a backup is restored, or the end of a log is cut off.

use super::{Edit as _, World};
use dynamo_models::cluster_model::{Action, ClusterModel, Host, Process, State};
use dynamo_models::scenario::Scenario;
use dynamo_protocol::door::{Effect, Input, Start};
use dynamo_protocol::ids::{ClientId, NodeId};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Record, RecordKey, Store as _};
use std::collections::BTreeSet;

/// Broken mechanism: the node does not notice that its disk was restored, and keeps its old
/// incarnation.
fn goes_on_as_before(model: &ClusterModel, state: &State, action: &Action) -> State {
    let mut after = model.step(state, action);
    if let Action::Recover(id) = action {
        let disk = state.host(*id).disk().clone();
        let mut process = Node::new(model.config().clone(), *id, disk);
        let effects = process.handle(Input::Start(Start::Restart { latest: ClientId(0) }));
        let set = |effect| match effect {
            Effect::SetTimer { timer, .. } => Some(timer),
            _ => None,
        };
        let timers = effects.into_iter().filter_map(set).collect();
        after.set_host(*id, Host { process: Process::Up(process), timers });
    }
    after
}

/// Checks that `properties` hold in the scenario `toml`, and are refuted if a node with a restored
/// disk keeps its old incarnation.
fn canary(toml: &str, properties: &[&str]) {
    let (world, _) = toml.split_once("[expect]").expect("a scenario with expectations");
    let expect: String = properties.iter().map(|name| format!("{name} = \"holds\"\n")).collect();
    World::new(&format!("{world}[expect]\n{expect}")).canary(goes_on_as_before);
}

/// Each incarnation of a node must have a unique number, because the node uses this number to
/// recognise messages that were meant for an earlier incarnation.
#[test]
fn no_two_lives_of_a_node_have_the_same_number() {
    let toml = include_str!("../../scenarios/disks/restored-replica.toml");
    let toml = toml.edit("crashes = 1", "crashes = 1\ndisk-losses = 1");
    let scenario = Scenario::parse(&toml, "a text").unwrap_or_else(|error| panic!("{error}"));
    let model = ClusterModel::new(&scenario).expect("the cluster is possible");
    let (node, mut state) = (NodeId(1), model.initial());
    let mut lives = BTreeSet::new();
    for fault in [Action::LoseDisk(node), Action::Crash(node)] {
        state = model.step(&model.step(&state, &fault), &Action::Recover(node));
        let identity = state.host(node).disk().get(&RecordKey::Identity);
        let Some(Record::Identity { incarnation, .. }) = identity else { panic!("{identity:?}") };
        assert!(lives.insert(incarnation), "{incarnation:?} twice");
    }
}

#[test]
fn a_replica_that_has_forgotten_a_put_hides_it() {
    let toml = include_str!("../../scenarios/disks/restored-replica.toml");
    canary(toml, &["regular", "read-your-writes"]);
}

#[test]
fn a_coordinator_that_has_forgotten_its_dots_gives_them_twice() {
    let toml = include_str!("../../scenarios/disks/restored-coordinator.toml");
    canary(toml, &["no-lost-write", "unique-dots"]);
}

/// Nothing on a disk shows that it was restored from a backup. The node therefore stores a rising
/// counter, and reports it to its neighbours. After a start, it must ask whether they know a higher
/// value.
#[test]
fn a_node_that_does_not_ask_for_its_mark_goes_on_with_an_old_disk() {
    let replica = include_str!("../../scenarios/disks/unnoticed-replica.toml");
    canary(replica, &["regular", "read-your-writes"]);
    let coordinator = include_str!("../../scenarios/disks/unnoticed-coordinator.toml");
    canary(coordinator, &["no-lost-write", "unique-dots"]);
}
