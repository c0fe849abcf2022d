//! Decides what an import or a restore writes for one line of its file, given what the key has now.

use dynamo_protocol::ids::{ClientId, NodeId, RequestId, Value};
use dynamo_protocol::versions::{
    Actor, Context, Dot, Epoch, Incarnation, NewVersion, Object, Stamp, Versioning, Written,
};
use std::collections::BTreeSet;

/// The siblings of a key. `None` stands for a tombstone.
pub(crate) type Values = BTreeSet<Option<Value>>;

/// What one line of a file says about its key.
#[derive(Debug)]
pub enum Content {
    /// The line has a `context`, so it gives the key's exported versions.
    Exported(Object),
    Plain(Values),
}

/// What a get has found for a key.
pub(crate) struct Present {
    pub(crate) values: Values,
    pub(crate) context: Context,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// `dynamo import`: adds the writes in the exported file, and undoes no other write.
    Import,
    /// `dynamo restore`: also brings back a key that was deleted after the export.
    Restore,
    /// `dynamo restore --replace`: also overwrites values that were written after the export.
    Replace,
}

#[derive(Debug)]
pub(crate) enum Decision {
    /// The line changes the key. The caller sends this object, which the key's owners merge.
    Write(Object),
    /// The line has no effect. The caller still sends the object, if there is one, because some
    /// owners may lack it.
    Unchanged(Option<Object>),
    /// A restore without `--replace` leaves the key alone, because it has a newer value.
    Newer,
}

impl Mode {
    pub(crate) fn decide(self, line: Content, now: &Present, versioning: Versioning) -> Decision {
        let mut siblings = match line {
            Content::Exported(object)
                if self == Mode::Import || object.context().descends(&now.context) =>
            {
                if now.context.descends(&object.context()) {
                    return Decision::Unchanged(Some(object));
                }
                return Decision::Write(object);
            }
            // The cluster has versions that the export does not know, so the exported values need
            // new versions. Each value keeps the id of the request that wrote it, because the Redis
            // gateway uses these ids to choose the sibling that `GET` shows.
            Content::Exported(object) => object.siblings().cloned().collect(),
            Content::Plain(values) if self == Mode::Import => return add(&values, now, versioning),
            Content::Plain(values) => anonymous(&without_tombstone(&values)),
        };
        let wanted =
            without_tombstone(&siblings.iter().map(|written| written.value.clone()).collect());
        let found = without_tombstone(&now.values);
        if wanted == found {
            return Decision::Unchanged(None);
        }
        if self == Mode::Restore && !found.is_empty() {
            return Decision::Newer;
        }
        if wanted.is_empty() {
            siblings = anonymous(&Values::from([None]));
        }
        Decision::Write(new_versions(siblings, &now.context, versioning))
    }
}

/// Decides an import of a line without a context: it adds the `values` that the key lacks.
fn add(values: &Values, now: &Present, versioning: Versioning) -> Decision {
    let (mut missing, has_value) = (values - &now.values, now.values.iter().any(Option::is_some));
    // A tombstone without a context would delete nothing, and only become a sibling of the value.
    if has_value {
        missing.remove(&None);
    }
    // Under last-writer-wins, leave a key that has a value unchanged. A new version would replace
    // that value, and an import must not undo a write.
    if missing.is_empty() || (has_value && versioning == Versioning::LastWriterWins) {
        return Decision::Unchanged(None);
    }
    // Replace the tombstones of a deleted key, or they would stay as siblings.
    let replaced = if has_value { &versioning.empty_context() } else { &now.context };
    Decision::Write(new_versions(anonymous(&missing), replaced, versioning))
}

fn without_tombstone(values: &Values) -> Values {
    values.iter().filter(|value| value.is_some()).cloned().collect()
}

/// Gives each of `values` a request id with the client id 0 and a random sequence number, because
/// the request that wrote the value is unknown.
fn anonymous(values: &Values) -> Vec<Written> {
    let by = || RequestId { client: ClientId(0), sequence: rand::random() };
    values.iter().map(|value| Written { by: by(), value: value.clone() }).collect()
}

/// Returns an object with a new version for each of `siblings`. The new versions replace those in
/// `context`. Each new version gets a random actor (node id and incarnation), so that its dot
/// differs from that of every other version.
fn new_versions(siblings: Vec<Written>, context: &Context, versioning: Versioning) -> Object {
    let empty = versioning.empty_object();
    let mut object = empty.clone();
    for written in siblings {
        let (node, incarnation) = (NodeId(rand::random()), Incarnation(rand::random()));
        let dot = Dot { actor: Actor { node, incarnation, epoch: Epoch(0) }, counter: 1 };
        let new = NewVersion::new(dot, Stamp(0));
        object = object.merge(&versioning.put(&empty, context, node, new, written));
    }
    object
}
