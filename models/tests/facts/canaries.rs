//! Tests that the checks of facts can fail. It takes true facts, changes one field at a time, and
//! expects the checks to reject the changed facts.

use super::run::Run;
use super::{Cause, check_fact, label, text};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The fields that have only one true value, so the checks must reject every change to them. Each
/// entry is the kind of fact, followed by the JSON path of the field.
const EXACT: &[&str] = &[
    "acknowledged/step",
    "acknowledged/write",
    "acknowledged/counted",
    "acknowledged/replicas/0/node",
    "acknowledged/replicas/0/is-fallback",
    "read/step",
    "read/replies/0/node",
    "read/replies/0/writes",
    "read/replies/0/writes/0",
    "read/replies/0/is-fallback",
    "fault/node",
    "fault/kind",
    "failed/step",
    "failed/need",
    "left/is-permanent",
    "left/copies/0/writes",
    "outranked/last-writer-wins",
];

/// The fields that can have several true values, so the checks need only reject most changes. For
/// example, "the message is in flight" is true for several steps.
const LOOSE: &[&str] = &[
    "read/replies/0/step",
    "lacks/why",
    "lacks/write",
    "lacks/at/0/node",
    "lacks/at/0/step",
    "fault/step",
    "failed/kind",
    "failed/replicas",
    "failed/replicas/0/node",
    "outranked/write",
    "outranked/by/0",
    "left/kind",
];

/// Returns wrong values to try in place of `value`, the true value of the field at `path`.
fn others(run: &Run, path: &str, value: &Value) -> Vec<Value> {
    let words = |words: &[&str]| words.iter().map(|it| json!(it)).collect();
    let mut others: Vec<Value> = match value {
        Value::Bool(it) => vec![json!(!it)],
        Value::Number(_) if path.ends_with("node") => run.nodes().map(|it| json!(it.0)).collect(),
        Value::Number(it) => {
            it.as_i64().map_or(Vec::new(), |it| vec![json!(it - 1), json!(it + 1)])
        }
        Value::Array(items) => items.get(1..).map(|it| json!(it)).into_iter().collect(),
        _ if path.ends_with("why") => {
            words(&["unstored", "in-flight", "unsent", "message-lost", "disk-lost", "reaped"])
        }
        Value::String(_) => words(&["disk-loss", "timeout", "refused", "timed-out", "partition"]),
        _ => {
            let writes = run.requests.values().filter(|it| it.op != "get");
            writes.map(|it| json!({"request": it.name, "value": it.value})).collect()
        }
    };
    others.retain(|it| it != value);
    others
}

pub(super) fn falsified_facts_are_rejected(causes: &[Cause]) {
    let mut counts: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for (cause, fact) in
        causes.iter().flat_map(|cause| cause.facts().iter().map(move |it| (cause, it)))
    {
        for field in EXACT.iter().chain(LOOSE) {
            let path = field.strip_prefix(fact["fact"].as_str().unwrap());
            let Some((path, value)) = path.and_then(|it| Some((it, fact.pointer(it)?))) else {
                continue;
            };
            for other in others(&cause.run, path, value) {
                let mut changed = fact.clone();
                *changed.pointer_mut(path).unwrap() = other;
                let is_rejected = check_fact(cause, &changed).is_err();
                assert!(
                    is_rejected || LOOSE.contains(field),
                    "{changed} passes in\n{}",
                    cause.source
                );
                let (rejected, tried) = counts.entry(field).or_default();
                (*rejected, *tried) = (*rejected + usize::from(is_rejected), *tried + 1);
            }
        }
        assert!(check_fact(cause, &json!({"fact": label(fact) + "?"})).is_err());
    }
    for field in EXACT.iter().chain(LOOSE) {
        let (rejected, tried) = counts.get(field).copied().unwrap_or_default();
        assert!(2 * rejected > tried, "{field}: {rejected} of {tried} changes are rejected");
    }
    for name in ["n7", "v9", "c5.1"] {
        let json = json!({"text": format!("It was {name}."), "facts": causes[0].facts()});
        assert!(text::names_only_its_facts(&json).is_err(), "{name}");
    }
}
