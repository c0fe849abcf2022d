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
    /// Adds the file's writes, and undoes no other write.
    Import,
    /// Also writes a deleted key again.
    Restore,
    /// Also overwrites newer values.
    Replace,
}

#[derive(Debug)]
pub(crate) enum Decision {
    /// Merging this object changes the key.
    Write(Object),
    /// The line has no effect. Some owners may still lack the object, if there is one.
    Unchanged(Option<Object>),
    /// The key has a value that the line does not replace.
    Newer,
}

impl Mode {
    pub(crate) fn decide(self, line: Content, now: &Present, versioning: Versioning) -> Decision {
        let values = match line {
            Content::Exported(object)
                if self == Mode::Import || object.context().descends(&now.context) =>
            {
                if now.context.descends(&object.context()) {
                    return Decision::Unchanged(Some(object));
                }
                return Decision::Write(object);
            }
            Content::Exported(object) => {
                object.siblings().map(|written| written.value.clone()).collect()
            }
            Content::Plain(values) if self == Mode::Import => return add(&values, now, versioning),
            Content::Plain(values) => values,
        };
        let (mut wanted, found) = (without_tombstone(&values), without_tombstone(&now.values));
        if wanted == found {
            return Decision::Unchanged(None);
        }
        if self == Mode::Restore && !found.is_empty() {
            return Decision::Newer;
        }
        if wanted.is_empty() {
            wanted.insert(None);
        }
        Decision::Write(new_versions(&wanted, &now.context, versioning))
    }
}

/// Decides an import of a line without a context: it adds the `values` that the key lacks.
fn add(values: &Values, now: &Present, versioning: Versioning) -> Decision {
    let (missing, has_value) = (values - &now.values, now.values.iter().any(Option::is_some));
    // Under last-writer-wins, a new version would replace the present value.
    if missing.is_empty() || (has_value && versioning == Versioning::LastWriterWins) {
        return Decision::Unchanged(None);
    }
    // Replace the tombstones of a deleted key, or they would stay as siblings.
    let replaced = if has_value { &versioning.empty_context() } else { &now.context };
    Decision::Write(new_versions(&missing, replaced, versioning))
}

fn without_tombstone(values: &Values) -> Values {
    values.iter().filter(|value| value.is_some()).cloned().collect()
}

/// Returns an object with a new version for each of `values`. They replace the versions in `context`.
/// Each version has a random writer, so that its id is unique.
fn new_versions(values: &Values, context: &Context, versioning: Versioning) -> Object {
    let empty = versioning.empty_object();
    let mut object = empty.clone();
    for value in values {
        let (node, incarnation) = (NodeId(rand::random()), Incarnation(rand::random()));
        let dot = Dot { actor: Actor { node, incarnation, epoch: Epoch(0) }, counter: 1 };
        let by = RequestId { client: ClientId(0), sequence: rand::random() };
        let (new, written) = (NewVersion::new(dot, Stamp(0)), Written { by, value: value.clone() });
        object = object.merge(&versioning.put(&empty, context, node, new, written));
    }
    object
}
