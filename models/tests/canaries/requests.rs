//! Tests that the checker notices a put that is coordinated twice.

use super::{World, with_disk};
use dynamo_models::cluster_model::{Action, ClusterModel, State};
use dynamo_protocol::message::{AnyLayout, Message, Request};
use dynamo_protocol::store::{Durability, RecordKey, Store};

/// Broken mechanism: a node forgets that it has coordinated a forwarded put.
fn coordinate_again(model: &ClusterModel, state: &State, action: &Action) -> State {
    if let Action::Deliver(envelope) | Action::Duplicate(envelope) = action
        && let Message::AnyLayout(AnyLayout::Forward(Request { id, .. })) = &envelope.message
    {
        let session = RecordKey::Session(id.client);
        let forgotten =
            with_disk(state, envelope.to, |disk| disk.remove(&session, Durability::Durable));
        return model.step(&forgotten, action);
    }
    model.step(state, action)
}

const TWICE: &str = r#"
format = 1
title = "A forwarded put comes twice"
reaches = ["forwarded", "duplicate-refused"]
cluster = { nodes = 2, n = 1, r = 1, w = 1, quorum = "strict", anti-entropy = "off" }
client = [{ steps = ["put k@1", "get k@1", "put k@1"] }]
faults = { duplicates = 1 }
expect = { no-false-concurrency = "holds", bounded-siblings = "holds", no-resurrection = "holds" }
"#;

/// Museum bug A9: a forwarded put arrives twice, and is coordinated again after it was overwritten.
#[test]
fn a_put_coordinated_twice_brings_back_what_was_overwritten() {
    World::new(TWICE).canary(coordinate_again);
}
