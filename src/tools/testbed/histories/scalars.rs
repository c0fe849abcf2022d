//! Distinguishes values that differ only in type, such as `4` and `"4"`. The history checker
//! compares values as text, so it would treat them as equal. If a history has the same text with
//! several types, this module adds quotes to the strings and a colon to the keywords.

use super::data::{Data, Scalar};
use super::entry::{Entry, Function, Type};
use anyhow::{Result, ensure};
use std::collections::{BTreeMap, BTreeSet};

/// Rewrites the values that differ only in their type so that their texts differ too. Returns
/// whether there were any such values.
pub(super) fn distinguish(entries: &mut [Entry]) -> bool {
    // Do nothing if the history has appends. An append makes any scalar part of a string, so the
    // types no longer matter.
    if entries.iter().any(|entry| entry.f == Function::Append) {
        return false;
    }
    let (mut types, mut mixed) = (BTreeMap::new(), BTreeSet::new());
    for value in values(entries) {
        visit(value, &mut |text, scalar| match types.get(text) {
            None => _ = types.insert(text.clone(), scalar),
            Some(first) if *first != scalar => _ = mixed.insert(text.clone()),
            Some(_) => {}
        });
    }
    for value in values(entries) {
        visit(value, &mut |text, scalar| match scalar {
            Scalar::String if mixed.contains(text) => *text = format!("\"{text}\""),
            Scalar::Keyword if mixed.contains(text) => text.insert(0, ':'),
            _ => {}
        });
    }
    !mixed.is_empty()
}

fn values(entries: &mut [Entry]) -> impl Iterator<Item = &mut Data> {
    entries.iter_mut().flat_map(|entry| entry.value.iter_mut().chain(&mut entry.values))
}

fn visit(data: &mut Data, each: &mut impl FnMut(&mut String, Scalar)) {
    match data {
        Data::Nothing => {}
        Data::Text(text, scalar) => each(text, *scalar),
        Data::List(parts) | Data::Set(parts) => parts.iter_mut().for_each(|it| visit(it, each)),
        Data::Map(fields) => {
            let values = fields.iter_mut().filter(|(name, _)| name != "request");
            values.for_each(|(_, it)| visit(it, each));
        }
    }
}

/// Fails if two keys differ only in their type, such as `4` and `"4"`. Such a history is ambiguous,
/// because some stores treat them as one key and others as two.
pub(super) fn check_keys(entries: &[Entry]) -> Result<()> {
    let mut keys = BTreeMap::new();
    for entry in entries {
        let Some(Data::Text(key, scalar)) = &entry.key else { continue };
        let (usual, first) = *keys.entry(key).or_insert((scalar, entry));
        ensure!(
            usual == scalar,
            "the key {key} has different types in {} and {}; write it the same way in both",
            first.place_beside(entry),
            entry.place_beside(first)
        );
    }
    Ok(())
}

/// Fails if the history of a counter mixes numbers and strings.
pub(super) fn check_counter(entries: &[Entry]) -> Result<()> {
    let mut first = None;
    for entry in entries.iter().filter(|it| it.returned().is_some() || it.r#type == Type::Invoke) {
        let Data::Text(_, scalar @ (Scalar::Bare | Scalar::String)) = entry.value() else {
            continue;
        };
        let (usual, first) = *first.get_or_insert((scalar, entry));
        ensure!(
            usual == scalar,
            "a counter takes whole numbers, but {} and {} mix a number and a string; use numbers",
            first.place_beside(entry),
            entry.place_beside(first)
        );
    }
    Ok(())
}
