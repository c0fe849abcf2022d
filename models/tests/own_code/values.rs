//! Tests an assumption of the checker: a node's behaviour does not depend on the contents of the
//! values that it stores. A random run must have the same steps when the puts write other values.

use dynamo_models::cluster_model::hashed::fingerprint;
use dynamo_models::cluster_model::{ClusterModel, Variant};
use dynamo_protocol::door::{Ambient, Effect, Effects, Input};
use dynamo_protocol::ids::{ClientId, RequestId, Value};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_protocol::versions::{Epoch, Stamp, Written};
use std::collections::BTreeSet;

const STEPS: u64 = 300;

/// Four ways to choose a put's value from the number of its step: ascending, descending, all equal,
/// and empty.
const VALUES: [fn(u64) -> String; 4] = [
    |step| format!("{step:03}"),
    |step| format!("{:03}", STEPS - step),
    |_| "same".into(),
    |_| String::new(),
];

fn writers<'a>(siblings: impl IntoIterator<Item = &'a Written>) -> Vec<(RequestId, bool)> {
    siblings.into_iter().map(|sibling| (sibling.by, sibling.value.is_some())).collect()
}

/// Formats an effect without the stored values and their hashes, so that runs with different values
/// can be compared.
fn shape(effect: &Effect) -> String {
    match effect {
        Effect::Send { to, message, .. } => {
            let objects =
                Vec::from_iter(message.objects().map(|(key, it)| (key, writers(it.siblings()))));
            let name =
                String::from_iter(format!("{message:?}").chars().take_while(|it| *it != '{'));
            format!("{to} {name} {:?} {objects:?}", message.request())
        }
        Effect::Reply { id, answer: Answer::Found { siblings, context, replicas } } => {
            format!("{id} {:?} {context:?} {replicas:?}", writers(siblings))
        }
        other => format!("{other:?}"),
    }
}

/// Executes one random run, and returns its effects as `shape` formats them. Messages can be lost
/// or repeated, and timers can fire at any time. `value` chooses the value of each put.
fn run(model: &ClusterModel, seed: u64, value: fn(u64) -> String) -> Vec<String> {
    let mut nodes =
        Vec::from_iter(model.initial().nodes.iter().map(|host| host.up().unwrap().clone()));
    let mut timers = BTreeSet::new();
    for (node, host) in model.initial().nodes.iter().enumerate() {
        timers.extend(host.timers.iter().map(|timer| (node, *timer)));
    }
    let (mut network, mut contexts, mut shapes) =
        (Vec::<(usize, Input)>::new(), vec![None], Vec::new());
    for step in 1..STEPS {
        let pick = |what: &str, count: usize| fingerprint(&(seed, step, what)) as usize % count;
        // The clock advances only once in 40 steps, so that several puts get the same timestamp.
        let ambient = Ambient { stamp: Stamp(step / 40), epoch: Epoch(step) };
        let (node, mut input) = match pick("kind", 10) {
            0..=5 if !network.is_empty() => network.remove(pick("message", network.len())),
            6 if !network.is_empty() => network[pick("message", network.len())].clone(),
            7 if !timers.is_empty() => {
                let (node, timer) = *timers.iter().nth(pick("timer", timers.len())).unwrap();
                timers.remove(&(node, timer));
                (node, Input::Timer(timer))
            }
            _ => {
                let context = contexts[pick("context", contexts.len())].clone();
                let operation = match pick("operation", 5) {
                    0 | 1 => Operation::Get,
                    2 => Operation::Put { context, value: None },
                    _ => Operation::Put { context, value: Some(Value::from(value(step).as_str())) },
                };
                let id = RequestId { client: ClientId(step), sequence: 1 };
                let request = Request { id, key: "k".into(), operation, quorum: None };
                (pick("node", nodes.len()), Input::Client { request, ambient })
            }
        };
        if let Input::Peer { ambient: now, .. } = &mut input {
            *now = ambient;
        }
        for effect in model.variant().handle(&mut nodes[node], input) {
            shapes.push(shape(&effect));
            match effect {
                Effect::Send { to, view, message } if pick(&to.to_string(), 8) > 0 => {
                    network.push((
                        to.0 as usize,
                        Input::Peer { from: nodes[node].id(), view, message, ambient },
                    ));
                }
                Effect::Reply { answer: Answer::Found { context, .. }, .. } => {
                    contexts.push(Some(context))
                }
                Effect::SetTimer { timer, .. } => _ = timers.insert((node, timer)),
                Effect::CancelTimer(timer) => _ = timers.remove(&(node, timer)),
                _ => {}
            }
        }
    }
    shapes
}

/// Whether several random runs of `variant` each have the same effects for all four choices in
/// `VALUES`.
fn ignores_values(versioning: &str, variant: Variant) -> bool {
    let cluster = format!("nodes = 4, n = 3, r = 2, w = 2, versioning = '{versioning}'");
    let model = ClusterModel::varied(&crate::scenario(&cluster, "get k", ""), variant).unwrap();
    (0..if dynamo_fixtures::sample::is_thorough() { 200 } else { 5 }).all(|seed| {
        let [first, others @ ..] = VALUES.map(|value| run(&model, seed, value));
        assert!(first.len() > STEPS as usize);
        others.iter().all(|other| *other == first)
    })
}

#[test]
fn nodes_ignore_values() {
    for versioning in ["dotted", "vector-clock", "last-writer-wins"] {
        assert!(ignores_values(versioning, Variant::default()), "{versioning}");
    }
}

#[test]
fn a_node_that_hides_equal_siblings_is_noticed() {
    let variant = Variant::new(|node, input| {
        let Effects(mut effects) = node.handle(input);
        for effect in &mut effects {
            if let Effect::Reply { answer: Answer::Found { siblings, .. }, .. } = effect {
                siblings.dedup_by(|one, other| one.value.is_some() && one.value == other.value);
            }
        }
        Effects(effects)
    });
    assert!(!ignores_values("dotted", variant));
}
