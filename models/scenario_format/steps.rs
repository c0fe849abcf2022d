//! The steps of a client's script: `get KEY`, `put KEY`, `put-blind KEY`, `delete KEY` or
//! `delete-blind KEY`. Each may be followed by `@NODE`, and then by a consistency level and a kind
//! of quorum. `cart.rs` has the steps that change a cart.

use super::{Edit, MAX_KEY_CHARS, Problem, Quorum, Scenario, levels};
use dynamo_protocol::named;
use std::{fmt, str::FromStr};

named! {
    /// An operation that a client asks for.
    pub enum Op: "operation" {
        /// Reads the key. The client keeps the returned context for its next put of the key.
        Get = "get",
        /// Writes a new value that replaces the versions of the key that the client has read.
        Put = "put",
        /// Writes a new value without a context, whatever the client has read.
        PutBlind = "put-blind",
        /// Deletes as the client library does. The client first reads the key, unless it has done
        /// so since its last write of the key. A tombstone then replaces the versions that it read.
        Delete = "delete",
        /// Writes a tombstone without reading first. The tombstone replaces the versions of the key
        /// that the client has read earlier, if any.
        DeleteBlind = "delete-blind",
    }
}

impl Op {
    /// Whether the operation writes a tombstone.
    pub fn is_delete(self) -> bool {
        matches!(self, Op::Delete | Op::DeleteBlind)
    }

    /// Whether a client omits this operation after its get of the key has failed, as an application
    /// that checks its errors does.
    pub fn relies_on_a_get(self) -> bool {
        matches!(self, Op::Put | Op::Delete)
    }

    /// Returns `get`, `put` or `delete`, for use in a sentence.
    pub fn noun(self) -> &'static str {
        match self {
            Op::Get => "get",
            Op::Put | Op::PutBlind => "put",
            Op::Delete | Op::DeleteBlind => "delete",
        }
    }
}

/// The TOML key that makes a client send a write although its last get of that item has failed.
pub const WRITE_AFTER_FAILED_GET: &str = "write-after-failed-get";

impl Scenario {
    /// Returns the operation of the last step before step `index` of `client` that has the same key.
    pub fn previous_op(&self, client: usize, index: usize) -> Option<Op> {
        let script = &self.clients[client];
        script[..index].iter().rfind(|step| step.key == script[index].key).map(|step| step.op)
    }

    /// Whether step `index` of `client` is a `delete` that must read its key in some run. A delete
    /// right after a get needs no read, unless the scenario sends writes after a failed get.
    pub fn may_read_first(&self, client: usize, index: usize) -> bool {
        self.clients[client][index].op == Op::Delete
            && (self.writes_after_failed_get || self.previous_op(client, index) != Some(Op::Get))
    }

    /// Whether some client has a write that it omits if an earlier get of the same key fails.
    pub fn may_omit_a_write(&self) -> bool {
        let follows_a_get = |put: &Put<'_>| {
            let earlier = &self.clients[put.client][..put.index];
            earlier.iter().any(|step| step.op == Op::Get && step.key == put.step.key)
        };
        !self.writes_after_failed_get
            && self.puts().iter().any(|put| put.step.op.relies_on_a_get() && follows_a_get(put))
    }
}

/// One request of a client in a scenario, such as `put k@0`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Step {
    /// The operation.
    pub op: Op,
    /// For a put of a cart, the item that it adds or removes.
    pub edit: Option<Edit>,
    /// The key: 1 to [`MAX_KEY_CHARS`] letters, digits, `.`, `_`, `/`, `:` and `-`. A suffix such
    /// as `~7` moves the key to another position on the same ring.
    pub key: String,
    /// The node that the client asks, from 0. If `None`, the checker tries every node.
    pub contact: Option<u8>,
    /// The request's own kind of quorum or consistency level. If `None`, the cluster's settings
    /// apply.
    pub quorum: Option<Quorum>,
}

impl Step {
    /// Builds a step that applies `op` to the key named `k`, and is sent to the node `contact`.
    pub fn at(op: Op, contact: Option<u8>) -> Step {
        Step { op, edit: None, key: "k".into(), contact, quorum: None }
    }

    /// Whether the step writes: a put or a delete, blind or not.
    pub fn is_put(&self) -> bool {
        self.op != Op::Get
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.edit {
            Some(edit) => write!(f, "{edit} {} {}", edit.preposition(), self.key)?,
            None => write!(f, "{} {}", self.op, self.key)?,
        }
        if let Some(node) = self.contact {
            write!(f, "@{node}")?;
        }
        levels::write(f, self)
    }
}

impl FromStr for Step {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Self, Problem> {
        let wrong = |what: &str, help: &str| Problem::new(format!("step `{text}` {what}"), help);
        let mut words = text.split_whitespace();
        let Some(op) = words.next() else {
            let help = "write an operation and a key, such as `get k`";
            return Err(Problem::new("a step is empty", help));
        };
        if op.eq_ignore_ascii_case("set") {
            return Err(Problem::new(
                format!("operation `{op}` is unknown"),
                "did you mean `put`?",
            ));
        }
        let edit = Edit::read(text, op, &mut words)?;
        let op: Op = if edit.is_some() { Op::Put } else { op.parse()? };
        let form = format!("write `{op} KEY` or `{op} KEY@NODE`");
        let target = words.next().ok_or_else(|| wrong("names no key", &form))?;
        if words.clone().any(|word| word.starts_with('@')) {
            return Err(wrong("has a space before the `@`", &format!("write `{op} KEY@NODE`")));
        }
        let quorum = levels::read(text, op, words)?;
        let (key, node) = target.split_once('@').unzip();
        let is_number = |node: &&str| node.bytes().all(|byte| byte.is_ascii_digit());
        let contact: Option<u8> =
            node.map(node_number).filter(is_number).and_then(|node| node.parse().ok());
        if contact.is_none() && node.is_some() {
            let help = "write a number from 0 on, such as `@0`";
            return Err(wrong("has no node's number after the `@`", help));
        }
        let key = key.unwrap_or(target);
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._/:-".contains(c);
        let stem = stem(key);
        if !(1..=MAX_KEY_CHARS).contains(&stem.len()) || !stem.chars().all(is_plain) {
            let signs = "letters, digits, `.`, `_`, `/`, `:` and `-`";
            let help = if key.contains('=') {
                format!("write `{op} KEY`: the values are made up")
            } else {
                format!("use 1 to {MAX_KEY_CHARS} {signs}")
            };
            return Err(wrong("has a bad key", &help));
        }
        Ok(Step { op, edit, key: key.into(), contact, quorum })
    }
}

/// Converts a node's name as traces print it, such as `n2`, to its number, `2`. Returns any other
/// word unchanged.
pub(super) fn node_number(word: &str) -> &str {
    word.strip_prefix('n').filter(|it| it.parse::<u8>().is_ok()).unwrap_or(word)
}

/// A put or delete of one of the scenario's clients. See [`Scenario::puts`](super::Scenario::puts).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Put<'s> {
    /// The number of the written value, displayed as `v1`, `v2` and so on. Writes are numbered from
    /// 1, by client and then by step. Deletes get a number too.
    pub value: u8,
    /// The client's index.
    pub client: usize,
    /// The position of this write among its client's steps, from 0.
    pub index: usize,
    /// The step itself.
    pub step: &'s Step,
}

impl fmt::Display for Put<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "v{}", self.value)
    }
}

/// Removes a suffix such as `~7` from a key. Such a suffix only moves the key to another position
/// on the ring.
pub fn stem(key: &str) -> &str {
    let is_number = |text: &str| text.parse::<u32>().is_ok_and(|it| it.to_string() == text);
    key.rsplit_once('~').filter(|(_, number)| is_number(number)).map_or(key, |(stem, _)| stem)
}
