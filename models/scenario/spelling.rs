//! Rewrites the ordinary spellings of a file into the one that the parser reads: capitals, `_` for `-`,
//! `true` for `"on"`, and numbers in quotes. Every value keeps its position, for errors.

use super::FaultMode;
use std::borrow::Cow;
use toml::de::{DeTable, DeValue};

/// The keys whose texts are the user's own.
const VERBATIM: [&str; 4] = ["title", "note", "zones", "zone-loss"];

/// The keys that take `on` or `off`, beside the modes of faults.
const SWITCHES: [&str; 6] =
    ["handoff", "anti-entropy", "reap", "restored-disks", "tombstones", "hints"];

pub(super) fn normalise(table: &mut DeTable<'_>) {
    let names = Vec::from_iter(table.keys().map(|key| plain(key.get_ref())));
    for (mut key, mut value) in std::mem::take(table) {
        let name = plain(key.get_ref());
        normalise_value(&name, value.get_mut());
        // Two spellings of one key stay as they are, so that the parser refuses one.
        if names.iter().filter(|it| **it == name).count() == 1 {
            *key.get_mut() = name.into();
        }
        table.insert(key, value);
    }
}

fn normalise_value(key: &str, value: &mut DeValue<'_>) {
    match value {
        _ if VERBATIM.contains(&key) => {}
        DeValue::Table(table) => normalise(table),
        DeValue::Array(items) => {
            for item in items.iter_mut() {
                normalise_value(key, item.get_mut());
            }
        }
        DeValue::Boolean(is_on) if SWITCHES.contains(&key) || key.parse::<FaultMode>().is_ok() => {
            *value = DeValue::String(if *is_on { "on" } else { "off" }.into());
        }
        DeValue::Boolean(false) if key == "read-repair" => *value = DeValue::String("off".into()),
        DeValue::String(text) if key == "steps" => *text = step(text).into(),
        DeValue::String(Cow::Borrowed(text)) if key != "gossips" && text.parse::<i64>().is_ok() => {
            if let Ok(number) = DeValue::parse(text) {
                *value = number.into_inner();
            }
        }
        DeValue::String(text) => *text = plain(text).into(),
        _ => {}
    }
}

pub(super) fn plain(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ").to_lowercase().replace('_', "-")
}

/// Keys and the items of a cart keep their capitals.
fn step(text: &str) -> String {
    let mut words = Vec::new();
    for (place, word) in text.split_whitespace().enumerate() {
        let is_of_cart = words.first().is_some_and(|it| it == "add" || it == "remove");
        let is_name = place == 1 || (is_of_cart && place == 3);
        let (name, rest) =
            word.split_at(if is_name { word.find('@').unwrap_or(word.len()) } else { 0 });
        words.push(format!("{name}{}", plain(rest)));
    }
    words.join(" ")
}

/// Names a character that word processors and web pages put in place of a plain one.
pub(super) fn look_alike(character: char) -> Option<&'static str> {
    match character {
        '\u{a0}' | '\u{202f}' => Some("a no-break space"),
        '\u{2000}'..='\u{200d}' | '\u{3000}' => Some("a special space"),
        '\u{2018}'..='\u{201f}' => Some("a curly quote"),
        '\u{2010}'..='\u{2015}' => Some("a long dash"),
        _ => None,
    }
}
