//! Converts the entries of a history file into events for the history checker. Rejects a value that
//! the kind of store (register, set, counter or siblings) cannot have.

use super::caveats::{Cause, Caveats};
use super::data::Data;
use super::entry::{Entry, Function, Type};
use super::kind::Kind;
use anyhow::{Context as _, Result, bail};
use dynamo_properties::clients::{Event, EventKind, Name, Operation, Store};

pub(super) fn event(entry: &Entry, kind: &Kind, caveats: &mut Caveats) -> Result<Event> {
    let key = || entry.key.as_ref().map_or_else(|| "the store".into(), name);
    let what = match (entry.r#type, entry.is_write()) {
        (Type::Invoke, false) => {
            EventKind::Call(key(), Operation::Read { is_final: entry.is_final })
        }
        (Type::Invoke, true) if kind.is_set => EventKind::Call(key(), write_of_set(entry)?),
        (Type::Invoke, true) if kind.store == Store::Counter => EventKind::Call(key(), add(entry)?),
        (Type::Invoke, true) => EventKind::Call(key(), write(entry, kind, caveats)?),
        (Type::Ok, false) => {
            if entry.value.is_none() && entry.values.is_none() {
                caveats.count(Cause::ReadWithoutValue, entry.line);
            }
            EventKind::Returned(returned(entry, kind)?, context(entry).filter(|_| !kind.is_set))
        }
        (Type::Ok, true) => EventKind::Stored,
        (Type::Fail, _) => EventKind::Refused,
        (Type::Info, _) => EventKind::Unknown,
    };
    Ok(Event { line: entry.line, client: entry.process.as_str().into(), what })
}

/// Returns a name for the entry's context. A suffix makes it differ from the name of every value.
/// If a write's context and value had the same name, the history checker would treat the write as
/// an operation on a set.
fn context(entry: &Entry) -> Option<Name> {
    entry.context.as_ref().map(|context| Name::unique(context, "\0context"))
}

fn write_of_set(entry: &Entry) -> Result<Operation> {
    let f = &entry.f_name;
    let element = match entry.value() {
        Data::Nothing => bail!("this {f} names no element of the set; give it a `value`"),
        Data::Set(_) => bail!("this {f} names a set; use one operation for each element"),
        element => name(element),
    };
    let context = Some(element.clone());
    Ok(match entry.f {
        Function::Add | Function::Put | Function::Write => {
            Operation::Write { name: element, context }
        }
        Function::Delete | Function::Remove => Operation::Delete { name: element, context },
        _ => bail!("a set has no {f}; use add, remove, delete or read"),
    })
}

fn add(entry: &Entry) -> Result<Operation> {
    let number = match (entry.f, entry.value()) {
        (Function::Increment, Data::Nothing) => 1,
        (Function::Decrement, Data::Nothing) => -1,
        (Function::Add | Function::Increment, value) => whole(value)?,
        (Function::Decrement, value) => whole(value)?.checked_neg().context("it is too large")?,
        _ => bail!(
            "a counter has no {}; use add, increment, decrement or read, or name another kind with --store",
            entry.f_name
        ),
    };
    Ok(Operation::Add(number))
}

fn whole(value: &Data) -> Result<i64> {
    let text = value.text();
    let number = text.strip_suffix(".0").unwrap_or(&text).parse().ok();
    number.with_context(|| format!("a counter takes whole numbers of 64 bits, not {text}"))
}

/// Converts a write entry to an operation on a register, or on a store with siblings.
fn write(entry: &Entry, kind: &Kind, caveats: &mut Caveats) -> Result<Operation> {
    let (f, context) = (&entry.f_name, context(entry));
    Ok(match (entry.f, entry.value()) {
        (Function::Delete | Function::Remove, value) | (Function::Write, value @ Data::Nothing) => {
            if *value != Data::Nothing {
                caveats.count(Cause::ValueOfDelete, entry.line);
            }
            if kind.store == Store::Siblings && context.is_none() {
                caveats.count(Cause::DeleteWithoutContext, entry.line);
            }
            let id = entry.request.clone().unwrap_or_else(|| entry.number.to_string());
            Operation::Delete { name: Name::unique("a delete", &id), context }
        }
        (Function::Cas, Data::List(both)) if both.len() == 2 => {
            Operation::Swap { from: name(&both[0]), to: name(&both[1]) }
        }
        (Function::Cas, value) => bail!("`value` of a cas is {}; use [old new]", value.text()),
        (Function::Increment | Function::Decrement | Function::Read, _) => {
            bail!("only a counter has {f}; use --store counter")
        }
        (_, Data::Nothing) => bail!("this {f} has no `value`"),
        (Function::Append, value) => Operation::Append(name(value)),
        (Function::Put | Function::Write | Function::Add, value) => {
            Operation::Write { name: unique(value, entry.request.as_deref()), context }
        }
    })
}

/// The values that a read returned, without tombstones.
fn returned(entry: &Entry, kind: &Kind) -> Result<Vec<Name>> {
    let versions = match (&entry.values, entry.value()) {
        (Some(Data::List(versions) | Data::Set(versions)), _) => versions,
        (Some(other), _) => bail!("`values` is {}; use a list", other.text()),
        (None, Data::Nothing) => return Ok(vec![]),
        // If writes append to a string, each key starts as the empty string. No client wrote that
        // string, so treat the read as having found no value.
        (None, Data::Text(text, _)) if text.is_empty() && kind.appends => return Ok(vec![]),
        (None, Data::Set(values) | Data::List(values)) if kind.store == Store::Siblings => values,
        (None, value) if kind.is_set => {
            bail!("a read of a set returns {}; use a list or a set of its elements", value.text())
        }
        (None, value) if kind.store == Store::Counter => {
            return Ok(vec![whole(value)?.to_string().into()]);
        }
        (None, value) => std::slice::from_ref(value),
    };
    let version = |version: &Data| match (version.get("value"), version.get("request")) {
        (Some(value), Some(_)) if kind.is_set => Some(name(value)),
        _ if kind.is_set => Some(name(version)),
        (Some(Data::Nothing), _) | (None, Some(_)) => None,
        (Some(value), id) => Some(unique(value, id.map(Data::text).as_deref())),
        (None, None) => Some(name(version)),
    };
    Ok(versions.iter().filter_map(version).collect())
}

/// Returns the name that identifies a write: its value, combined with its request id if it has one.
fn unique(value: &Data, request: Option<&str>) -> Name {
    match request {
        Some(request) => Name::unique(&value.text(), request),
        None => name(value),
    }
}

fn name(data: &Data) -> Name {
    data.text().into()
}
