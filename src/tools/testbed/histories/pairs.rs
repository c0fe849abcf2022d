//! Matches each answer in a history with its request, and rejects the history if the two contradict
//! each other.

use super::caveats::{Cause, Caveats};
use super::data::Data;
use super::entry::{Entry, Function, Type};
use anyhow::{Result, bail};
use dynamo_properties::clients::Store;
use std::collections::{BTreeMap, BTreeSet};

/// Pairs of indices into the entries: a call, and its answer. Unanswered calls have no pair.
pub(super) type Pairs = Vec<(usize, usize)>;

/// Matches each answer with its request. The field `key` or the flag `final` may be present in only
/// one record of such a pair. It is then copied to the other record.
pub(super) fn join(entries: &mut [Entry], caveats: &mut Caveats) -> Result<Pairs> {
    let (mut open, mut pairs) = (BTreeMap::new(), Pairs::new());
    let mut unanswered = Vec::new();
    for index in 0..entries.len() {
        let (before, rest) = entries.split_at_mut(index);
        let entry = &mut rest[0];
        if entry.r#type == Type::Invoke {
            unanswered.extend(open.insert(entry.process.clone(), index));
            continue;
        }
        let Some(called) = open.remove(&entry.process) else {
            bail!(
                "line {}: client {} gets an answer without a call; each client has one call at a time, and one answer \
                 to it",
                entry.line,
                entry.process
            );
        };
        let call = &mut before[called];
        compare(call, entry)?;
        call.is_final |= entry.is_final;
        call.key = call.key.take().or(entry.key.take());
        entry.key.clone_from(&call.key);
        pairs.push((called, index));
    }
    for call in unanswered.into_iter().chain(open.into_values()) {
        caveats.count(Cause::Unanswered, entries[call].line);
    }
    demand_keys(entries)?;
    Ok(pairs)
}

fn compare(call: &Entry, answer: &Entry) -> Result<()> {
    if call.f != answer.f {
        return differ("operation", (call, &call.f_name), (answer, &answer.f_name));
    }
    match (&call.key, &answer.key, &call.request, &answer.request) {
        (Some(asked), Some(told), ..) if asked != told => {
            differ("key", (call, &asked.text()), (answer, &told.text()))
        }
        (.., Some(asked), Some(told)) if asked != told => {
            differ("request", (call, asked), (answer, told))
        }
        _ => Ok(()),
    }
}

fn differ(what: &str, (call, asked): (&Entry, &str), (answer, told): (&Entry, &str)) -> Result<()> {
    bail!(
        "the call in {} has the {what} \"{asked}\", but its answer in {} has \"{told}\"; correct one of them, or give each \
         client a `process` of its own",
        call.place_beside(answer),
        answer.place_beside(call)
    )
}

/// Fails if some operations name a key and others do not. The operations without a key would be
/// checked as if they all used one extra key.
fn demand_keys(entries: &[Entry]) -> Result<()> {
    let matters = |it: &&Entry| it.is_write() || it.r#type == Type::Ok;
    let with = entries.iter().find(|it| it.key.is_some());
    let without = entries.iter().filter(matters).find(|it| it.key.is_none());
    if let (Some(with), Some(without)) = (with, without) {
        let (with, without) = (with.place_beside(without), without.place_beside(with));
        bail!("{without} names no key, but {with} does; name the key of every operation");
    }
    Ok(())
}

/// Checks that the answer to each acknowledged write has the same value as the request. An answer
/// may also omit the value, or be a plain acknowledgement.
pub(super) fn compare_values(
    entries: &[Entry],
    pairs: &Pairs,
    store: Store,
    caveats: &mut Caveats,
) -> Result<()> {
    for (call, answer) in pairs.iter().map(|(call, answer)| (&entries[*call], &entries[*answer])) {
        let (asked, told) = (call.value(), answer.value());
        let is_yes =
            matches!(told, Data::Text(it, _) if it == "true" || it.eq_ignore_ascii_case("ok"));
        let agrees = asked == told || *told == Data::Nothing || is_yes;
        if call.f == Function::Read || answer.r#type != Type::Ok || agrees {
            continue;
        }
        match store {
            // In two cases a different value causes a warning instead of an error: some counters
            // answer with their new sum, and some deletes answer with the old value.
            Store::Counter => caveats.count(Cause::AnswerOfAdd, answer.line),
            _ if call.is_delete() && *asked == Data::Nothing => {
                caveats.count(Cause::ValueOfDelete, answer.line);
            }
            _ => differ("value", (call, &asked.text()), (answer, &told.text()))?,
        }
    }
    Ok(())
}

/// Records a warning for each written key that is never read, or that has no read marked as
/// `final`.
pub(super) fn count_unread(entries: &[Entry], pairs: &Pairs, caveats: &mut Caveats) {
    let (mut written, mut read, mut read_finally) =
        (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
    for (call, answer) in pairs.iter().map(|(call, answer)| (&entries[*call], &entries[*answer])) {
        let key = call.key.as_ref().map(Data::text);
        match (answer.r#type, call.is_write()) {
            (Type::Ok, true) => _ = written.entry(key).or_insert(call.line),
            (Type::Ok, false) if call.is_final => _ = read_finally.insert(key),
            (Type::Ok, false) => _ = read.insert(key),
            _ => {}
        }
    }
    for (key, line) in written.into_iter().filter(|(key, _)| !read_finally.contains(key)) {
        if !read.contains(&key) {
            caveats.count(Cause::NeverRead, line);
        } else if !read_finally.is_empty() {
            caveats.count(Cause::NoFinalRead, line);
        }
    }
}
