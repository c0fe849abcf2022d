//! The output of `dynamo simulate --json`, which `dynamo merge` reads. In this format, the tables
//! `changes`, `steady` and `library` are written beside `setup`, and not inside it.

use dynamo_simulator::{Changes, Library, Steady, Sum};
use serde_json::{Map, Value};

#[derive(serde::Serialize)]
struct Printed {
    /// The success, latency and staleness that clients saw in each phase of the runs. They are
    /// computed from `sum`, so `parse` ignores this field.
    clients: Vec<Value>,
    /// The bytes of each kind of message, which are computed from `sum`.
    bytes: Value,
    #[serde(flatten)]
    sum: Sum,
    #[serde(skip_serializing_if = "Option::is_none")]
    changes: Option<Changes>,
    #[serde(skip_serializing_if = "Option::is_none")]
    steady: Option<Steady>,
    #[serde(skip_serializing_if = "Option::is_none")]
    library: Option<Library>,
}

pub(super) fn print(sum: &Sum) -> serde_json::Result<String> {
    let (clients, bytes) = (super::service::json(sum), serde_json::to_value(sum.outcome.bytes())?);
    let mut sum = sum.clone();
    let setup = &mut sum.setup;
    let (changes, steady, library) =
        (setup.changes.take(), setup.steady.take(), setup.library.take());
    serde_json::to_string(&Printed { clients, bytes, sum, changes, steady, library })
}

pub(super) fn parse(text: &str) -> serde_json::Result<Sum> {
    let mut object: Map<String, Value> = serde_json::from_str(text)?;
    object.retain(|key, _| key != "clients" && key != "bytes");
    for table in ["changes", "steady", "library"] {
        if let Some(value) = object.remove(table)
            && let Some(Value::Object(setup)) = object.get_mut("setup")
        {
            setup.insert(table.into(), value);
        }
    }
    serde_json::from_value(object.into())
}
