//! One record of a history file: a client's request (call), or the answer to that request.

use super::data::Data;
use anyhow::{Context as _, Result, bail, ensure};

/// The operation that a record names in its field `f`. Several spellings may mean the same
/// operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Function {
    Read,
    Write,
    Put,
    Delete,
    Remove,
    Cas,
    Append,
    Add,
    Increment,
    Decrement,
}

impl Function {
    fn named(name: &str) -> Result<Function> {
        Ok(match name {
            "read" | "get" | "final-read" => Function::Read,
            "write" => Function::Write,
            "put" => Function::Put,
            "delete" => Function::Delete,
            "remove" => Function::Remove,
            "cas" => Function::Cas,
            "append" => Function::Append,
            "add" | "broadcast" => Function::Add,
            "inc" | "incr" | "increment" => Function::Increment,
            "dec" | "decr" | "decrement" => Function::Decrement,
            _ => bail!(
                "`f` is {name}; use get, put, delete, read, write, cas, append, add, broadcast, remove, increment or decrement"
            ),
        })
    }
}

/// A record's field `type`. `Invoke` is a client's call. The other variants are the call's outcome:
/// success (`Ok`), failure (`Fail`) or unknown (`Info`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Type {
    Invoke,
    Ok,
    Fail,
    Info,
}

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) line: u64,
    /// The record's position in the file, counted from 1. The line number is not enough, because a
    /// whole history may be on one line.
    pub(super) number: u64,
    pub(super) process: String,
    pub(super) r#type: Type,
    pub(super) f: Function,
    /// The operation's name, exactly as the record's field `f` spells it.
    pub(super) f_name: String,
    pub(super) is_final: bool,
    pub(super) time: Option<f64>,
    /// Whether the record has a `time`, even one that is not a number.
    pub(super) has_time: bool,
    pub(super) key: Option<Data>,
    /// The record's field `value`. A missing field is `None`, while `nil` is `Some(Data::Nothing)`.
    pub(super) value: Option<Data>,
    pub(super) values: Option<Data>,
    pub(super) request: Option<String>,
    pub(super) context: Option<String>,
}

impl Entry {
    /// Parses a record. `None` if it comes from Jepsen's nemesis, the process that injects faults.
    pub(super) fn of(line: u64, number: u64, record: &Data) -> Result<Option<Entry>> {
        ensure!(
            matches!(record, Data::Map(_)),
            "an event is a map with `type`, `f`, `process`, `value`"
        );
        let text = |name: &str| record.given(name).map(Data::text);
        let field = |name: &str| text(name).with_context(|| format!("the event has no `{name}`"));
        let process = field("process")?;
        if process == "nemesis" {
            return Ok(None);
        }
        let r#type = match field("type")?.as_str() {
            "invoke" => Type::Invoke,
            "ok" => Type::Ok,
            "fail" => Type::Fail,
            "info" => Type::Info,
            other => bail!("`type` is {other:?}; use invoke, ok, fail or info"),
        };
        let f_name = field("f")?;
        let is_final = match text("final").or_else(|| text("final?")).as_deref() {
            Some("true") => true,
            None | Some("false") => f_name == "final-read",
            Some(other) => bail!("`final` is {other}; use true or false"),
        };
        let mut value = record.get("value").cloned();
        // Normalise a compare-and-set whose value is written as `[key old new]` to
        // `[key [old new]]`.
        if let Some(Data::List(parts)) = &mut value
            && f_name == "cas"
            && parts.len() == 3
            && record.given("key").is_none()
        {
            let both = parts.split_off(1);
            parts.push(Data::List(both));
        }
        Ok(Some(Entry {
            line,
            number,
            process,
            r#type,
            f: Function::named(&f_name)?,
            f_name,
            is_final,
            time: text("time").and_then(|it| it.parse().ok()).filter(|it: &f64| it.is_finite()),
            has_time: record.given("time").is_some(),
            key: record.given("key").cloned(),
            value,
            values: record.get("values").cloned(),
            request: text("request"),
            context: text("context"),
        }))
    }

    pub(super) fn value(&self) -> &Data {
        self.value.as_ref().unwrap_or(&Data::Nothing)
    }

    pub(super) fn is_write(&self) -> bool {
        self.f != Function::Read
    }

    pub(super) fn is_delete(&self) -> bool {
        matches!(self.f, Function::Delete | Function::Remove)
    }

    /// Returns the result of a read. Returns `None` unless this entry is a successful answer to a
    /// read.
    pub(super) fn returned(&self) -> Option<&Data> {
        let is_answer = !self.is_write() && self.r#type == Type::Ok;
        is_answer.then(|| self.values.as_ref().unwrap_or(self.value()))
    }

    /// Whether the value of a write is `[key value]`, as in Jepsen's tests of several keys.
    pub(super) fn has_pair(&self) -> bool {
        let Data::List(parts) = self.value() else { return false };
        self.key.is_none()
            && parts.len() == 2
            && (self.f != Function::Cas || matches!(parts[1], Data::List(_)))
    }

    /// If the entry has no key and its value is a pair `[key value]`, splits the pair into
    /// `self.key` and `self.value`.
    pub(super) fn split_pair(&mut self) {
        if let (None, Some(Data::List(pair))) = (&self.key, &mut self.value)
            && pair.len() == 2
        {
            let value = pair.pop();
            self.key = pair.pop();
            self.value = value;
        }
    }

    /// Describes this entry's position for an error message, as in `line 3`. If `other` is on the
    /// same line, adds the record number, as in `line 1 (event 3)`.
    pub(super) fn place_beside(&self, other: &Entry) -> String {
        if self.line == other.line {
            format!("line {} (event {})", self.line, self.number)
        } else {
            format!("line {}", self.line)
        }
    }
}
