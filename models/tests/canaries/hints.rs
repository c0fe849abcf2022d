//! Tests that the checker notices broken hinted handoff and broken merging.

use super::{Edit as _, World, node, uncommitted, with_disk};
use dynamo_models::cluster_model::{Action, ClusterModel, State};
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_protocol::store::{Durability, RecordKey, Store};

/// A scenario in which the fallback n1 suspects that the owner n0 is down, and keeps hints for n0.
const HINTS: &str = r#"
format = 1
title = "A fallback takes puts"
reaches = ["hint-kept", "hint-delivered", "hint-released"]
cluster = { nodes = 2, n = 1, r = 1, w = 1, quorum = "sloppy", anti-entropy = "off" }
client = [{ steps = ["get k@1", "put k@1", "put k@1"] }]
faults = { timeouts = 1 }
expect = { no-lost-write = "holds" }
"#;

/// Broken mechanism: the owner confirms a handed-off hint before it has stored the value durably.
fn acknowledge_too_early(model: &ClusterModel, state: &State, action: &Action) -> State {
    match action {
        Action::Deliver(sent)
            if matches!(sent.message, Message::SameLayout(SameLayout::Handoff { .. })) =>
        {
            uncommitted(state, &model.step(state, action))
        }
        _ => model.step(state, action),
    }
}

/// Museum bug D1: a fallback deletes a hint before the owner has the value on disk.
#[test]
fn a_hint_acknowledged_before_it_is_durable_is_lost_in_a_crash() {
    let toml = HINTS
        .edit("w = 1", "w = 1, durability = 'buffered'")
        .edit("timeouts = 1", "timeouts = 1, crashes = 1")
        .edit(", \"put k@1\"]", "]");
    // Allow the put only while n1 suspects n0, so that n0 receives the value only as a hint. A
    // crash of n0 then shows whether n0 had made the hint durable before it confirmed the hint.
    let hinted = |state: &State, action: &Action| match action {
        Action::Crash(at) => *at == node(0),
        Action::Call { .. } if state.run.clients[0].done == 1 => {
            state.up(node(1)).is_some_and(|n1| n1.suspects().next().is_some())
        }
        _ => true,
    };
    World::new(&toml).only(hinted).canary(acknowledge_too_early);
}

/// Broken mechanism: a replica replaces its object by the one that arrives.
fn overwrite(model: &ClusterModel, state: &State, action: &Action) -> State {
    if let Action::Deliver(envelope) = action
        && let Message::SameLayout(SameLayout::Handoff { key, .. })
        | Message::SameLayout(SameLayout::Replicate { key, .. }) = &envelope.message
    {
        let name = RecordKey::Object(key.clone());
        let emptied = with_disk(state, envelope.to, |disk| disk.remove(&name, Durability::Durable));
        return model.step(&emptied, action);
    }
    model.step(state, action)
}

/// Museum bug D4: a replica overwrites an object instead of merging.
#[test]
fn a_replica_that_overwrites_loses_its_copy_of_a_write() {
    let toml = r#"
format = 1
title = "Two blind puts, both on both disks"
cluster = { nodes = 2, n = 2, r = 1, w = 2, quorum = "strict", anti-entropy = "off" }
client = [{ steps = ["put k@0"] }, { steps = ["put k@0"] }]
expect = { durable-f = "holds" }
"#;
    World::new(toml).canary(overwrite);
}
