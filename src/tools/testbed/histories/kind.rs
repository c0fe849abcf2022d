//! Infers which kind of store a history describes. The names of operations are not enough: a `put`
//! may replace a value or add a sibling, and an `add` may extend a set or a counter. The inference
//! therefore also looks at the answers.

use super::entry::{Entry, Function, Type};
use super::{Assumed, Data};
use anyhow::{Result, bail, ensure};
use dynamo_properties::clients::Store;
use std::collections::BTreeSet;

/// The maximum number of alternative initial values to try when a history violates a property. The
/// limit is low because each value needs a complete new check of the history.
const MAX_FIRST_VALUES: usize = 8;

pub(super) struct Kind {
    pub(super) store: Store,
    /// The value of each key at the start.
    pub(super) initial: Option<String>,
    /// Other values that a register may have had at the start. Used only if the user has not given
    /// the initial value.
    pub(super) other_initials: Vec<String>,
    pub(super) appends: bool,
    /// Whether the store is a set, whose writes add or remove single elements.
    pub(super) is_set: bool,
}

impl Kind {
    /// Infers the kind of store from `entries`. Facts in `assumed` take precedence over the
    /// inference.
    pub(super) fn of(entries: &[Entry], assumed: &Assumed, is_set: bool) -> Result<Kind> {
        let first = |all: &[Function]| entries.iter().find(|entry| all.contains(&entry.f));
        let adds = first(&[Function::Add, Function::Increment, Function::Decrement]);
        let replaces = first(&[Function::Write, Function::Cas, Function::Append]);
        let has_contexts = entries.iter().any(|it| it.is_write() && it.context.is_some());
        let puts = first(&[Function::Put]).filter(|_| !has_contexts && assumed.store.is_none());
        if let (Some(add), Some(other)) = (adds, replaces.or(puts)) {
            bail!(
                "the history has operations of two kinds of store: {} in {} and {} in {}; check each kind in a file of \
                 its own",
                other.f_name,
                other.place_beside(add),
                add.f_name,
                add.place_beside(other)
            );
        }
        let store = match assumed.store {
            Some(store) => store,
            None if entries.iter().any(|it| it.f_name == "broadcast") => Store::Siblings,
            None if replaces.is_some() => register(entries)?,
            None => by_answers(entries, adds.is_some()),
        };
        let removes = entries.iter().any(|it| it.is_delete() && *it.value() != Data::Nothing);
        let shows_set = store == Store::Siblings && !has_contexts && (adds.is_some() || removes);
        let appends = first(&[Function::Append]).is_some();
        let initial = match &assumed.initial {
            Some(word)
                if matches!(word.as_str(), "nil" | "null")
                    && first_answer(entries, appends).as_ref() != Some(word) =>
            {
                None
            }
            Some(initial) => {
                ensure!(
                    store != Store::Siblings,
                    "a set or a store with siblings is empty at the start; leave out --initial, or use --store"
                );
                Some(initial.clone())
            }
            None if store == Store::Siblings => None,
            None => first_answer(entries, appends),
        };
        let is_unknown = assumed.initial.is_none() && store == Store::Register;
        let mut other_initials = if is_unknown { first_values(entries) } else { Vec::new() };
        other_initials.retain(|value| Some(value) != initial.as_ref());
        Ok(Kind { store, initial, other_initials, appends, is_set: is_set || shows_set })
    }

    /// Describes the kind of store in one phrase, for the output.
    pub(super) fn name(&self) -> &'static str {
        match self.store {
            Store::Register => "a register: each write replaces the value",
            Store::Counter => "a counter: each write adds a number",
            Store::Siblings if self.is_set => "a set: each write adds or removes an element",
            Store::Siblings => "a store with siblings: a write replaces what its context names",
        }
    }
}

/// Returns `Store::Register`, after a check that the reads fit a register. Fails if a read returns
/// a list or a set, but no client ever wrote a list or a set.
fn register(entries: &[Entry]) -> Result<Store> {
    let is_written = |it: &Entry| it.f == Function::Write && it.value().is_collection();
    let is_read = |it: &&Entry| it.returned().is_some() && it.value().is_collection();
    match entries.iter().find(is_read) {
        Some(read) if !entries.iter().any(is_written) => bail!(
            "line {}: a read returns the collection {}, but the writes are those of a register; name the kind with \
             --store",
            read.line,
            read.value().text()
        ),
        _ => Ok(Store::Register),
    }
}

fn by_answers(entries: &[Entry], has_adds: bool) -> Store {
    let answers = || entries.iter().filter_map(Entry::returned);
    let is_one =
        answers().any(|it| matches!(it, Data::Text(..))) && !answers().any(Data::is_collection);
    let counts = entries.iter().any(|it| matches!(it.f, Function::Increment | Function::Decrement));
    match is_one {
        _ if counts => Store::Counter,
        true if has_adds => Store::Counter,
        true if entries.iter().all(|it| it.context.is_none()) => Store::Register,
        _ => Store::Siblings,
    }
}

/// Infers the value that all keys have at the start. Uses the reads that finish before the first
/// write of their key. Returns `None` if these reads disagree, or if there are none.
fn first_answer(entries: &[Entry], appends: bool) -> Option<String> {
    let (mut written, mut initial) = (BTreeSet::new(), BTreeSet::new());
    for entry in entries {
        let key = entry.key.as_ref().map(Data::text);
        if entry.is_write() {
            written.insert(key);
        } else if let Some(answer) = entry.returned().filter(|_| !written.contains(&key)) {
            initial.insert(match answer {
                Data::Text(value, _) if !(value.is_empty() && appends) => Some(value.clone()),
                _ => None,
            });
        }
    }
    match initial.len() {
        1 => initial.pop_first().flatten(),
        _ => None,
    }
}

/// Returns candidates for the initial value of a register. These are the first values that reads
/// return, or that a successful compare-and-set replaces, before any plain write of their key has
/// succeeded.
fn first_values(entries: &[Entry]) -> Vec<String> {
    let (mut written, mut values) = (BTreeSet::new(), Vec::new());
    for entry in entries.iter().filter(|entry| entry.r#type == Type::Ok) {
        let key = entry.key.as_ref().map(Data::text);
        let seen = match (entry.f, entry.value()) {
            (Function::Cas, Data::List(old_and_new)) => old_and_new.first(),
            _ => entry.returned(),
        };
        match seen {
            Some(Data::Text(value, _)) if !written.contains(&key) && !values.contains(value) => {
                values.push(value.clone());
            }
            None => _ = written.insert(key),
            _ => {}
        }
        if values.len() == MAX_FIRST_VALUES {
            break;
        }
    }
    values
}
