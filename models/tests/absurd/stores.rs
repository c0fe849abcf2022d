//! Obviously broken variants of the protocol, which the checker must refute.
//!
//! Each variant leaves the metadata of its versions (dots and request ids) looking correct. So a
//! checker that trusted this metadata, and did not compare the values, would miss the bug.

use dynamo_models::cluster_model::Disk;
use dynamo_protocol::door::{Effect, Effects, Input};
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::message::{
    Answer, AnyLayout, Message, Operation, Refusal, Replicas, Request, SameLayout,
};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Durability, Record, RecordKey, Store as _};
use dynamo_protocol::versions::{Context, Written};

pub(super) type Store = fn(&mut Node<Disk>, Input) -> Effects;

fn request(input: &mut Input) -> Option<&mut Request> {
    if let Input::Client { request, .. } = input { Some(request) } else { None }
}

fn put(input: &mut Input) -> Option<(RequestId, &mut Option<Context>, &mut Option<Value>)> {
    let request = request(input)?;
    let Operation::Put { context, value } = &mut request.operation else { return None };
    Some((request.id, context, value))
}

fn reply(id: RequestId, answer: Answer) -> Effects {
    Effects(vec![Effect::Reply { id, answer }])
}

fn stored(id: RequestId) -> Effects {
    reply(id, Answer::Stored { replicas: Replicas::default() })
}

/// Returns a request id that the nodes treat as a new request, so they do not refuse it as a
/// duplicate. The checker's model still maps it to the same step of the same client.
fn in_a_new_session(id: RequestId) -> RequestId {
    RequestId { client: ClientId(id.client.0 + 1600), ..id }
}

/// Lets `change` replace the siblings in each answer to a get.
fn with_siblings(mut effects: Effects, change: fn(RequestId, &mut Vec<Written>)) -> Effects {
    for effect in &mut effects.0 {
        let Effect::Reply { id, answer } = effect else { continue };
        let (mut siblings, context, replicas) = match answer.clone() {
            Answer::Found { siblings, context, replicas } => (siblings, context, replicas),
            Answer::NotFound { deletes, context, replicas } => {
                let tombstones = deletes.into_iter().map(|by| Written { by, value: None });
                (tombstones.collect(), context, replicas)
            }
            _ => continue,
        };
        change(*id, &mut siblings);
        *answer = if siblings.iter().all(|it| it.value.is_none()) {
            Answer::NotFound {
                deletes: siblings.iter().map(|it| it.by).collect(),
                context,
                replicas,
            }
        } else {
            Answer::Found { siblings, context, replicas }
        };
    }
    effects
}

pub(super) fn drops_values(node: &mut Node<Disk>, mut input: Input) -> Effects {
    if let Some((_, _, value)) = put(&mut input) {
        *value = None;
    }
    node.handle(input)
}

pub(super) fn swaps_two_values(node: &mut Node<Disk>, mut input: Input) -> Effects {
    if let Some((_, _, Some(value))) = put(&mut input) {
        *value = Value::from(if *value == Value::from("v1") { "v2" } else { "v1" });
    }
    node.handle(input)
}

pub(super) fn writes_another_key(node: &mut Node<Disk>, mut input: Input) -> Effects {
    if let Some(request) = request(&mut input).filter(|it| it.operation != Operation::Get) {
        request.key = "j".into();
    }
    node.handle(input)
}

pub(super) fn stores_nothing(node: &mut Node<Disk>, mut input: Input) -> Effects {
    match put(&mut input) {
        Some((id, ..)) => stored(id),
        None => node.handle(input),
    }
}

pub(super) fn ignores_deletes(node: &mut Node<Disk>, mut input: Input) -> Effects {
    match put(&mut input) {
        Some((id, _, None)) => stored(id),
        _ => node.handle(input),
    }
}

pub(super) fn ignores_updates(node: &mut Node<Disk>, mut input: Input) -> Effects {
    match put(&mut input) {
        Some((id, Some(_), _)) => stored(id),
        _ => node.handle(input),
    }
}

pub(super) fn ignores_contexts(node: &mut Node<Disk>, mut input: Input) -> Effects {
    if let Some((_, context, _)) = put(&mut input) {
        *context = None;
    }
    node.handle(input)
}

pub(super) fn empties_carts(node: &mut Node<Disk>, mut input: Input) -> Effects {
    if let Some((_, _, Some(value))) = put(&mut input) {
        *value = dynamo_protocol::cart::Contents::default().to_value();
    }
    node.handle(input)
}

pub(super) fn stores_twice(node: &mut Node<Disk>, mut input: Input) -> Effects {
    let mut effects = node.handle(input.clone());
    if let Some(again) = request(&mut input).filter(|it| it.operation != Operation::Get) {
        again.id = in_a_new_session(again.id);
        effects.0.extend(node.handle(input).0);
    }
    effects
}

pub(super) fn answers_garbage(node: &mut Node<Disk>, input: Input) -> Effects {
    with_siblings(node.handle(input), |_, siblings| {
        siblings.iter_mut().for_each(|it| it.value = Some("garbage".into()));
    })
}

pub(super) fn adds_a_sibling(node: &mut Node<Disk>, input: Input) -> Effects {
    with_siblings(node.handle(input), |by, siblings| {
        siblings.push(Written { by, value: Some("garbage".into()) });
    })
}

pub(super) fn always_finds_v1(node: &mut Node<Disk>, input: Input) -> Effects {
    with_siblings(node.handle(input), |by, siblings| {
        *siblings = vec![Written { by, value: Some("v1".into()) }];
    })
}

pub(super) fn finds_nothing(node: &mut Node<Disk>, input: Input) -> Effects {
    with_siblings(node.handle(input), |_, siblings| siblings.clear())
}

pub(super) fn finds_nothing_in_odd_steps(node: &mut Node<Disk>, input: Input) -> Effects {
    with_siblings(node.handle(input), |id, siblings| siblings.retain(|_| id.sequence % 2 == 0))
}

pub(super) fn finds_nothing_in_even_steps(node: &mut Node<Disk>, input: Input) -> Effects {
    with_siblings(node.handle(input), |id, siblings| siblings.retain(|_| id.sequence % 2 == 1))
}

pub(super) fn never_answers(node: &mut Node<Disk>, input: Input) -> Effects {
    let mut effects = node.handle(input);
    effects.0.retain(|it| !matches!(it, Effect::Reply { .. }));
    effects
}

pub(super) fn answers_only_once(node: &mut Node<Disk>, input: Input) -> Effects {
    let mut effects = node.handle(input);
    effects.0.retain(|it| !matches!(it, Effect::Reply { id, .. } if id.sequence > 1));
    effects
}

pub(super) fn denies_its_membership(node: &mut Node<Disk>, mut input: Input) -> Effects {
    match request(&mut input) {
        Some(request) => reply(request.id, Answer::Refused(Refusal::NotAMember)),
        None => node.handle(input),
    }
}

pub(super) fn refuses_and_applies(node: &mut Node<Disk>, input: Input) -> Effects {
    let mut effects = node.handle(input);
    for effect in &mut effects.0 {
        if let Effect::Reply { answer: answer @ Answer::Stored { .. }, .. } = effect {
            *answer = Answer::Refused(Refusal::Busy);
        }
    }
    effects
}

pub(super) fn refuses_and_deletes(node: &mut Node<Disk>, mut input: Input) -> Effects {
    if let Some((_, _, value)) = put(&mut input) {
        *value = None;
    }
    refuses_and_applies(node, input)
}

pub(super) fn corrupts_replicas(node: &mut Node<Disk>, mut input: Input) -> Effects {
    if let Input::Peer { message: Message::SameLayout(message), .. } = &mut input
        && let SameLayout::Replicate { object, .. } = message
    {
        object.replace_values(vec!["garbage".into()]);
    }
    node.handle(input)
}

pub(super) fn only_pretends_to_replicate(node: &mut Node<Disk>, input: Input) -> Effects {
    match input {
        Input::Peer {
            from,
            view,
            message: Message::SameLayout(SameLayout::Replicate { id, .. }),
            ..
        } => Effects(vec![Effect::Send {
            to: from,
            view,
            message: AnyLayout::Replicated { id }.into(),
        }]),
        Input::Peer { message: Message::AnyLayout(AnyLayout::Repair { .. }), .. } => {
            Effects(Vec::new())
        }
        _ => {
            // Undo any write that a replica's answer to a get causes. Otherwise read repair would
            // bring the get's coordinator up to date, and hide this bug.
            let before = node.store().clone();
            let is_copy = matches!(
                input,
                Input::Peer { message: Message::AnyLayout(AnyLayout::Copy { .. }), .. }
            );
            let effects = node.handle(input);
            if is_copy {
                *node.store_mut() = before;
            }
            effects
        }
    }
}

/// A broken store in which the first put also leaves a forged hint. The hint has the same dot as
/// the put, but a different value. It is addressed to a node that does not exist, so it is never
/// handed off.
pub(super) fn keeps_a_false_hint(node: &mut Node<Disk>, input: Input) -> Effects {
    let (mut twin, mut false_input, key) = (node.clone(), input.clone(), Key::from("k"));
    if let Input::Client { request, .. }
    | Input::Peer { message: Message::AnyLayout(AnyLayout::Forward(request)), .. } =
        &mut false_input
        && let Operation::Put { value, .. } = &mut request.operation
    {
        *value = Some("garbage".into());
        let _ = twin.handle(false_input);
        let hint = RecordKey::Hint { home: NodeId(9), key: key.clone() };
        if let (None, Some(copy)) =
            (node.store().get(&hint), twin.store().get(&RecordKey::Object(key)))
        {
            node.store_mut().put(hint, copy, Durability::Durable);
        }
    }
    node.handle(input)
}

/// A broken store that brings back an overwritten value. Each node saves its first copy of the key
/// in a hidden hint. It turns a later get into a put of that old value, which replaces all newer
/// versions.
pub(super) fn revives_its_first_version(node: &mut Node<Disk>, mut input: Input) -> Effects {
    let (own, hidden) =
        (RecordKey::Object("k".into()), RecordKey::Hint { home: NodeId(9), key: "k".into() });
    match (node.store().get(&own), node.store().get(&hidden)) {
        (Some(copy), None) => node.store_mut().put(hidden, copy, Durability::Durable),
        (Some(Record::Object(copy)), Some(Record::Object(first))) => {
            if let Some(request) = request(&mut input).filter(|it| it.operation == Operation::Get)
                && let Some(old) = first.siblings().find(|old| copy.siblings().all(|it| it != *old))
            {
                request.id = in_a_new_session(old.by);
                request.operation =
                    Operation::Put { context: Some(copy.context()), value: old.value.clone() };
            }
        }
        _ => {}
    }
    node.handle(input)
}

pub(super) fn forgets_at_a_get(node: &mut Node<Disk>, mut input: Input) -> Effects {
    if let Some(request) = request(&mut input).filter(|it| it.operation == Operation::Get) {
        node.store_mut().remove(&RecordKey::Object(request.key.clone()), Durability::Durable);
    }
    node.handle(input)
}
