//! Tests that the model gives the protocol core every kind of input that a real node gives it. An
//! input that the model omits must be declared as a `Gap`, so that reports mention it.

use dynamo_models::check::Gap;
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::Scenario;
use dynamo_protocol::door::{Ambient, Input};
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::versions::{Epoch, Stamp};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use std::collections::BTreeSet;

const SCENARIO: &str = r#"
format = 1
title = "A node joins, and a node may crash"
cluster = { nodes = 4, n = 2, r = 1, w = 1 }
membership = { founders = 3, operators = [["join 3@0"]] }
client = [{ steps = ["put k", "get k"] }]
faults = { crashes = 1 }
"#;

fn first_word(text: &str) -> String {
    text.chars().take_while(char::is_ascii_alphanumeric).collect()
}

/// Returns the names of the variants of `Input`. They are read from the source file, so that the
/// test automatically includes a new variant.
fn variants() -> BTreeSet<String> {
    let door = include_str!("../../../src/protocol/door.rs");
    let lines = door.lines().skip_while(|line| !line.starts_with("pub enum Input"));
    let lines = lines.take_while(|line| *line != "}").filter_map(|line| line.strip_prefix("    "));
    lines.map(first_word).filter(|name| !name.is_empty()).collect()
}

#[test]
fn each_input_is_given_by_the_model_or_named_as_a_gap() {
    let model = ClusterModel::new(&Scenario::parse(SCENARIO, "test.toml").unwrap()).unwrap();
    let (mut inputs, mut rng) = (model.founding(), StdRng::seed_from_u64(1));
    for _ in 0..50 {
        let mut state = model.initial();
        for _ in 0..40 {
            let Some(action) = model.actions(&state).choose(&mut rng).cloned() else { break };
            inputs.extend(model.inputs(&state, &action));
            state = model.step(&state, &action);
        }
    }
    let mut given = BTreeSet::from_iter(inputs.iter().map(|it| first_word(&format!("{:?}", it.1))));
    for &name in Gap::of(model.scenario()).flat_map(Gap::inputs) {
        assert!(given.insert(name.into()), "the model gives {name}");
    }
    assert_eq!(given, variants(), "give a new input in `models/cluster_model/`");
}

/// The model caches the results of node steps. That cache assumes that the clock affects only the
/// messages that start a request (`Forward` and `Forwarded`).
#[test]
fn only_a_message_that_starts_a_request_reads_the_clock() {
    let (mut rng, mut reading) = (StdRng::seed_from_u64(1), 0);
    for (name, scenario) in crate::SUITE.clone() {
        let model = ClusterModel::new(&scenario).unwrap();
        let mut state = model.initial();
        for _ in 0..150 {
            let Some(action) = model.actions(&state).choose(&mut rng).cloned() else { break };
            for (to, input) in model.inputs(&state, &action) {
                let Input::Peer { from, view, message, .. } = input else { continue };
                let at = |time| {
                    let (mut node, message) = (state.up(to).unwrap().clone(), message.clone());
                    let ambient = Ambient { stamp: Stamp(time), epoch: Epoch(time) };
                    (node.handle(Input::Peer { from, view, message, ambient }), node)
                };
                if at(0) != at(99) {
                    use AnyLayout::{Forward, Forwarded};
                    let starts =
                        matches!(message, Message::AnyLayout(Forward(_) | Forwarded { .. }));
                    assert!(starts, "{name}: {message}");
                    reading += 1;
                }
            }
            state = model.step(&state, &action);
        }
    }
    assert!(reading > 0);
}

#[test]
fn the_manual_names_each_gap() {
    for gap in Gap::ALL {
        assert!(
            std::fs::read_to_string(concat!(models!(), "/../docs/check.md"))
                .unwrap()
                .contains(&format!("| `{}` |", gap.name())),
            "{gap:?}"
        );
    }
}
