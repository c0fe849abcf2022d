//! Normalises the spelling of a scenario file before it is parsed. Users may write capital letters,
//! `_` for `-`, `true` for `"on"`, and numbers in quotes. Each value keeps its position in the
//! file, so that error messages point to the right line.

use super::FaultSwitch;
pub(super) use dynamo_protocol::names::plain;
use dynamo_text_files::spelling::{self, normalise_setting, switch};
use toml::de::{DeTable, DeValue};

/// The keys outside `[cluster]` whose values are free text, and must not be normalised.
const VERBATIM: [&str; 5] = ["title", "names", "note", "zone-loss", "down"];

/// The keys outside `[cluster]` that take `on` or `off`, and so also accept `true` and `false`. The
/// keys of `FaultSwitch` do too, but are not listed here.
const SWITCHES: [&str; 4] =
    ["restored-disks", "tombstones", "hints", super::WRITE_AFTER_FAILED_GET];

pub(super) fn normalise(table: &mut DeTable<'_>) {
    spelling::normalise(table, normalise_value);
}

/// Normalises the keys of all tables, and leaves the values as they are.
pub(super) fn normalise_keys(table: &mut DeTable<'_>) {
    spelling::normalise(table, |_, _| {});
}

fn normalise_value(key: &str, value: &mut DeValue<'_>) {
    match value {
        _ if VERBATIM.contains(&key) => {}
        DeValue::Boolean(is_on) if SWITCHES.contains(&key) || FaultSwitch::named(key).is_some() => {
            *value = DeValue::String(switch(*is_on).into());
        }
        DeValue::String(text) if key == "steps" => *text = step(text).into(),
        DeValue::String(text) if key == "gossips" => *text = plain(text).into(),
        _ => normalise_setting(key, value),
    }
}

/// Normalises the spelling of a client's step. The names of keys and of cart items stay unchanged,
/// because they are case-sensitive.
fn step(text: &str) -> String {
    let mut words = Vec::new();
    for (index, word) in text.split_whitespace().enumerate() {
        let is_of_cart = words.first().is_some_and(|it| it == "add" || it == "remove");
        let is_name = index == 1 || (is_of_cart && index == 3);
        let (name, rest) =
            word.split_at(if is_name { word.find('@').unwrap_or(word.len()) } else { 0 });
        words.push(format!("{name}{}", plain(rest)));
    }
    words.join(" ")
}
