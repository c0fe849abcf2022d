//! Reads the table `[cluster]` in the same way in scenario, simulation and node files, however the
//! user spells its keys and values.

use dynamo_protocol::names::Problem;
use dynamo_protocol::names::plain;
use dynamo_protocol::settings::{Given, SETTINGS};
use std::borrow::Cow;
use std::collections::BTreeMap;
use toml::de::{DeTable, DeValue};

/// Converts common alternative spellings in a TOML table to the standard ones, recursively. Keys
/// become lower case, with `-` in place of `_`. Each scalar value is passed to `rewrite`, together
/// with its key. Source positions are kept, so that errors still point to the right line.
pub fn normalise(table: &mut DeTable<'_>, rewrite: fn(&str, &mut DeValue<'_>)) {
    let names = Vec::from_iter(table.keys().map(|key| plain(key.get_ref())));
    for (mut key, mut value) in std::mem::take(table) {
        let name = plain(key.get_ref());
        descend(&name, value.get_mut(), rewrite);
        // If the table has one key in two spellings, rename neither. The parser then reports the
        // non-standard one, instead of one value silently replacing the other.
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

/// Converts a value of the table `[cluster]` to its standard spelling. Text becomes lower case,
/// with `-` in place of `_`. `true` and `false` become `"on"` and `"off"` if the setting takes
/// those, and a quoted integer becomes a number.
pub fn normalise_setting(key: &str, value: &mut DeValue<'_>) {
    let takes =
        |name| SETTINGS.iter().any(|it| it.key == key && it.names.iter().any(|it| it.0 == name));
    match value {
        // Leave the cluster's name and its zone names unchanged. The user chooses them freely, and
        // they are part of the cluster's identity.
        _ if matches!(key, "name" | "zones") => {}
        DeValue::Boolean(is_on) if takes(switch(*is_on)) => {
            *value = DeValue::String(switch(*is_on).into())
        }
        DeValue::String(text) if text.parse::<i64>().is_ok() => unquote(value),
        DeValue::String(text) => *text = plain(text).into(),
        _ => {}
    }
}

/// If `value` is a string that contains a number or a boolean, such as `"3"`, replaces it by that
/// number or boolean.
pub fn unquote(value: &mut DeValue<'_>) {
    if let DeValue::String(Cow::Borrowed(text)) = value
        && let Ok(bare) = DeValue::parse(text).map(toml::Spanned::into_inner)
        && matches!(bare, DeValue::Integer(_) | DeValue::Float(_) | DeValue::Boolean(_))
    {
        *value = bare;
    }
}

/// Returns a warning for each zone name that differs from an earlier one only in case, spaces or
/// punctuation. Such names are not merged automatically, because zone names decide where the keys
/// of a running cluster are placed.
pub fn similar_zones<'a>(zones: impl IntoIterator<Item = &'a String>) -> Vec<String> {
    let mut spellings = BTreeMap::<_, Vec<_>>::new();
    let mut sentences = Vec::new();
    for zone in zones {
        let mut letters = zone.to_lowercase();
        letters.retain(char::is_alphanumeric);
        // Also compare the groups of digits, so that `1-11` and `11-1` do not count as similar.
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

/// Returns the value of an on/off setting for a boolean: `"on"` or `"off"`.
pub fn switch(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

/// Converts a TOML value into the form that `Settings::read` takes.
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

/// Tries to explain a syntax error at the byte `offset` of `text`. Returns an explanation if that
/// line has a Unicode character that looks like an ASCII one, such as a curly quote.
pub fn look_alike_at(text: &str, offset: usize) -> Option<Problem> {
    let line = text.get(..offset).and_then(|it| it.rfind('\n')).map_or(0, |it| it + 1);
    let first = |from: usize| {
        text.get(from..)?.split(['\n', '#', '"', '\'']).next()?.chars().find_map(look_alike)
    };
    let name = first(offset).or(first(line))?;
    Some(Problem::new(format!("the line has {name}"), "replace it by the plain character"))
}

/// If `character` is one that word processors and web pages substitute for an ASCII character,
/// returns its description for an error message.
fn look_alike(character: char) -> Option<&'static str> {
    match character {
        '\u{a0}' | '\u{202f}' => Some("a no-break space"),
        '\u{2000}'..='\u{200d}' | '\u{3000}' => Some("a special space"),
        '\u{2018}'..='\u{201f}' => Some("a curly quote"),
        '\u{2010}'..='\u{2015}' => Some("a long dash"),
        _ => None,
    }
}
