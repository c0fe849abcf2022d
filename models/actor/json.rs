//! The four functions that [`stateright::actor::spawn`] needs for a
//! [`NodeActor`](crate::node::NodeActor): messages as JSON, and the disk as bytes.
//!
//! | a client sends | and gets |
//! |---|---|
//! | `{"get": {"key": "cart"}}` | `{"values": ["milk"], "context": "0001…"}` |
//! | `{"put": {"key": "cart", "value": "tea", "context": "0001…"}}` | `{"stored": true}` |
//! | `{"delete": {"key": "cart", "context": "0001…"}}` | `{"stored": true}` |
//!
//! The context comes from an earlier get. A put without a context replaces nothing, so it creates a
//! sibling. A failed request is answered with `{"error": "…"}`. Any other datagram gets no answer.
//! Nodes send `{"peer": "0001…"}` to each other.

use crate::message::Msg;
use crate::node::now;
use dynamo_cluster_model::Disk;
use dynamo_protocol::ids::{ClientId, Key, RequestId, Value};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_protocol::versions::{Context, Written};
use dynamo_protocol::words::hex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::error::Error;

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

#[derive(Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
enum Datagram {
    Get { key: String },
    Put { key: String, value: String, context: Option<String> },
    Delete { key: String, context: String },
    Peer(String),
}

/// Encodes a message from a node as one line of JSON.
#[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
pub fn encode(message: &Msg) -> Result<Vec<u8>> {
    let read = |siblings: &[Written], context: &Context| -> Result<_> {
        let values = siblings.iter().filter_map(|written| written.value.as_ref());
        let values: Vec<_> = values.map(|Value(bytes)| String::from_utf8_lossy(bytes)).collect();
        Ok(json!({ "values": values, "context": to_digits(context)? }))
    };
    let json = match message {
        Msg::Peer(view, message) => json!({ "peer": to_digits(&(view, message))? }),
        Msg::Answer(_, Answer::Stored { .. }) => json!({ "stored": true }),
        Msg::Answer(_, Answer::Found { siblings, context, .. }) => read(siblings, context)?,
        Msg::Answer(_, Answer::NotFound { context, .. }) => read(&[], context)?,
        Msg::Answer(_, failure) => json!({ "error": failure.to_string() }),
        Msg::Ask(_) => return Err("a node sends no requests of clients".into()),
    };
    Ok(format!("{json}\n").into_bytes())
}

/// Decodes a client request or a peer message. Each request gets a new session.
#[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
pub fn decode(datagram: &[u8]) -> Result<Msg> {
    let put = |context: Option<String>, value: Option<String>| -> Result<_> {
        let context = context.as_deref().map(from_digits).transpose()?;
        Ok(Operation::Put { context, value: value.as_deref().map(Value::from) })
    };
    let (key, operation) = match serde_json::from_slice(datagram)? {
        Datagram::Peer(digits) => {
            return from_digits(&digits).map(|(view, message)| Msg::Peer(view, message));
        }
        Datagram::Get { key } => (key, Operation::Get),
        Datagram::Put { key, value, context } => (key, put(context, Some(value))?),
        Datagram::Delete { key, context } => (key, put(Some(context), None)?),
    };
    let id = RequestId { client: ClientId(now()), sequence: 1 };
    Ok(Msg::Ask(Request { id, key: Key::from(key.as_str()), operation, quorum: None }))
}

/// Encodes a value as an opaque hexadecimal string. Plain JSON cannot be used, because the keys of
/// a JSON map must be strings.
fn to_digits(value: &impl Serialize) -> Result<String> {
    Ok(hex(&postcard::to_stdvec(value)?))
}

fn from_digits<T: DeserializeOwned>(digits: &str) -> Result<T> {
    Ok(postcard::from_bytes(&::hex::decode(digits).map_err(|error| error.to_string())?)?)
}

/// Serialises a disk. The format is not stable across versions.
#[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
pub fn save(disk: &Disk) -> Result<Vec<u8>> {
    Ok(postcard::to_stdvec(&Vec::from_iter(disk.records()))?)
}

/// Deserialises a disk that [`save`] has written.
#[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
pub fn load(bytes: &[u8]) -> Result<Disk> {
    let mut disk = Disk::default();
    for (name, record) in postcard::from_bytes::<Vec<(RecordKey, Record)>>(bytes)? {
        disk.put(name, record, Durability::Durable);
    }
    Ok(disk)
}
