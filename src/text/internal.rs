//! Reads `[cluster]` in one way for scenarios, simulations and nodes. Nothing here is an API.

use dynamo_protocol::internal::plain;
use dynamo_protocol::names::Problem;
use dynamo_protocol::settings::{Given, SETTINGS};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;
use toml::de::{DeTable, DeValue};

/// Like [`crate::read`], but a bare CR becomes LF, so that no comment hides the next line.
/// Do not use it for a file in which a CR can be data, such as a password.
pub fn read_lines(path: &Path, most: u64) -> anyhow::Result<String> {
    let text = crate::read(path, most)?;
    Ok(Vec::from_iter(text.split("\r\n").map(|part| part.replace('\r', "\n"))).join("\r\n"))
}

/// Rewrites the ordinary spellings in a table: capitals and `_` in its keys, and each single value
/// with `rewrite`, which gets the value's key. Everything keeps its position, for errors.
pub fn normalise(table: &mut DeTable<'_>, rewrite: fn(&str, &mut DeValue<'_>)) {
    let names = Vec::from_iter(table.keys().map(|key| plain(key.get_ref())));
    for (mut key, mut value) in std::mem::take(table) {
        let name = plain(key.get_ref());
        descend(&name, value.get_mut(), rewrite);
        // Two spellings of one key stay as they are, so that the parser refuses one.
        if names.iter().filter(|it| **it == name).count() == 1 {
            *key.get_mut() = name.into();
        }
        table.insert(key, value);
    }
}

fn descend(key: &str, value: &mut DeValue<'_>, rewrite: fn(&str, &mut DeValue<'_>)) {
    match value {
        DeValue::Table(table) => normalise(table, rewrite),
        DeValue::Array(items) => {
            items.iter_mut().for_each(|it| descend(key, it.get_mut(), rewrite))
        }
        _ => rewrite(key, value),
    }
}

/// Rewrites a value of `[cluster]`: capitals, `_` for `-`, `true` for `"on"`, and a number in quotes.
pub fn normalise_setting(key: &str, value: &mut DeValue<'_>) {
    let takes =
        |name| SETTINGS.iter().any(|it| it.key == key && it.names.iter().any(|it| it.0 == name));
    match value {
        // These texts are the user's own, and identify the cluster.
        _ if matches!(key, "name" | "zones") => {}
        DeValue::Boolean(is_on) if takes(switch(*is_on)) => {
            *value = DeValue::String(switch(*is_on).into())
        }
        DeValue::String(text) if text.parse::<i64>().is_ok() => unquote(value),
        DeValue::String(text) => *text = plain(text).into(),
        _ => {}
    }
}

/// Removes the quotes around a number or a truth value.
pub fn unquote(value: &mut DeValue<'_>) {
    if let DeValue::String(Cow::Borrowed(text)) = value
        && let Ok(bare) = DeValue::parse(text).map(toml::Spanned::into_inner)
        && matches!(bare, DeValue::Integer(_) | DeValue::Float(_) | DeValue::Boolean(_))
    {
        *value = bare;
    }
}

/// A sentence for each zone that differs from an earlier one only in capitals, spaces or punctuation.
/// The names must stay as they are, because they place the keys of a running cluster.
pub fn similar_zones<'a>(zones: impl IntoIterator<Item = &'a String>) -> Vec<String> {
    let mut spellings = BTreeMap::<_, Vec<_>>::new();
    let mut sentences = Vec::new();
    for zone in zones {
        let mut letters = zone.to_lowercase();
        letters.retain(char::is_alphanumeric);
        // `1-11` is not like `11-1`.
        let numbers =
            zone.split(|letter: char| !letter.is_numeric()).filter(|digits| !digits.is_empty());
        let known = spellings.entry((letters, Vec::from_iter(numbers))).or_default();
        if !known.contains(&zone) {
            sentences.extend(known.first().map(|first| format!("{first:?} and {zone:?} count as two zones; if they fail together, give them one name.")));
            known.push(zone);
        }
    }
    sentences
}

/// The name that `true` or `false` stands for.
pub fn switch(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

/// Converts a value for `Settings::read`.
pub fn given(value: &DeValue<'_>) -> Given {
    match value {
        DeValue::String(text) => Given::Text(text.clone().into_owned()),
        DeValue::Integer(number) => {
            let number = i64::from_str_radix(number.as_str(), number.radix());
            Given::Number(number.unwrap_or(i64::MAX))
        }
        _ => Given::Other(value.type_str().into()),
    }
}

/// Explains a syntax error at `offset`, if its line has a character that only looks like a plain one.
pub fn look_alike_at(text: &str, offset: usize) -> Option<Problem> {
    let line = text.get(..offset).and_then(|it| it.rfind('\n')).map_or(0, |it| it + 1);
    let first = |from: usize| {
        text.get(from..)?.split(['\n', '#', '"', '\'']).next()?.chars().find_map(look_alike)
    };
    let name = first(offset).or(first(line))?;
    Some(Problem::new(format!("the line has {name}"), "replace it by the plain character"))
}

/// Names a character that word processors and web pages put in place of a plain one.
fn look_alike(character: char) -> Option<&'static str> {
    match character {
        '\u{a0}' | '\u{202f}' => Some("a no-break space"),
        '\u{2000}'..='\u{200d}' | '\u{3000}' => Some("a special space"),
        '\u{2018}'..='\u{201f}' => Some("a curly quote"),
        '\u{2010}'..='\u{2015}' => Some("a long dash"),
        _ => None,
    }
}
