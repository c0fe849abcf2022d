//! Parses TOML files with a table `[cluster]`, and reports errors with their line.

use dynamo_protocol::names::{self, plain};
use dynamo_protocol::settings::{BadSetting, CLUSTER_KEYS, Settings};
use dynamo_text_files::spelling::{given, look_alike_at, normalise, normalise_setting, unquote};
use dynamo_text_files::toml_text::{self, Unreadable};
use serde::de::DeserializeOwned;
use std::path::Path;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer};

/// An error in a file, as "FILE:LINE: problem: what to do".
#[derive(Debug, thiserror::Error)]
#[error("{place}: {problem}")]
pub struct BadFile {
    /// The file name, with the line number if the problem is on a specific line.
    pub place: String,
    pub problem: String,
}

/// Parses the text of a TOML file. The callback `check` compares the `[cluster]` table with the
/// nodes that the file lists.
pub fn parse<T: DeserializeOwned>(
    file: &Path,
    text: &str,
    check: impl FnOnce(&T) -> Result<(), BadSetting>,
) -> Result<T, BadFile> {
    let bad = |offset: usize, problem: String| {
        let line =
            1 + text.as_bytes()[..offset.min(text.len())].iter().filter(|b| **b == b'\n').count();
        BadFile { place: format!("{}:{line}", file.display()), problem }
    };
    let unreadable = |Unreadable { offset, message }| {
        let help = if message.starts_with("missing") { "add it" } else { "correct or remove it" };
        bad(offset, format!("{message}: {help}"))
    };
    let mut document = toml_text::parse(text).map_err(|error| {
        let offset = error.offset;
        look_alike_at(text, offset)
            .map_or_else(|| unreadable(error), |it| bad(offset, it.to_string()))
    })?;
    normalise_cluster(document.get_mut());
    let cluster = document.get_ref().get("cluster");
    let entries = cluster.and_then(|cluster| cluster.get_ref().as_table());
    let to_blame = |error: BadSetting| {
        let value = error.key.and_then(|key| entries?.get(key)).or(cluster);
        bad(value.map_or(0, |value| value.span().start), error.to_string())
    };
    // Check the `[cluster]` table here, so that an error names the line of the wrong key. The
    // `toml` crate would name only the line of the whole table.
    if let Some(entries) = entries {
        if let Some((key, _)) =
            entries.iter().find(|(key, _)| !CLUSTER_KEYS.contains(&key.get_ref().as_ref()))
        {
            return Err(bad(key.span().start, unknown_key(key.get_ref())));
        }
        Settings::read(None, |key| Some(given(entries.get(key)?.get_ref()))).map_err(to_blame)?;
    }
    let read = deserialize(document.clone()).map_err(|error| unreadable(error.into()))?;
    check(&read).map_err(to_blame)?;
    Ok(read)
}

/// The keys whose values must stay strings, even if they look like numbers. `unquote_all` skips
/// them.
const TEXTS: &str = "data file hosts journal levels name node secrets title zone zones";

/// Deserializes `table`. If that fails, converts quoted numbers such as `"3"` to numbers, and tries
/// again.
fn deserialize<T: DeserializeOwned>(mut table: Spanned<DeTable<'_>>) -> Result<T, toml::de::Error> {
    T::deserialize(Deserializer::from(table.clone())).or_else(|_| {
        table
            .get_mut()
            .iter_mut()
            .for_each(|(key, value)| unquote_all(key.get_ref(), value.get_mut()));
        T::deserialize(Deserializer::from(table))
    })
}

fn unquote_all(key: &str, value: &mut DeValue<'_>) {
    match value {
        _ if TEXTS.split(' ').any(|text| text == key) => {}
        DeValue::Table(table) => {
            table.iter_mut().for_each(|(key, value)| unquote_all(key.get_ref(), value.get_mut()))
        }
        DeValue::Array(items) => items.iter_mut().for_each(|item| unquote_all(key, item.get_mut())),
        _ => unquote(value),
    }
}

fn unknown_key(key: &str) -> String {
    format!("key `{key}` is unknown in [cluster]: {}", names::help(key, CLUSTER_KEYS))
}

/// Converts alternative spellings in the table `[cluster]`, such as capitals or `_` for `-`, to the
/// standard ones. Other tables are not changed, because they contain paths and names.
fn normalise_cluster(root: &mut DeTable<'_>) {
    let (mut cluster, rest): (DeTable<'_>, DeTable<'_>) =
        std::mem::take(root).into_iter().partition(|(key, _)| plain(key.get_ref()) == "cluster");
    normalise(&mut cluster, normalise_setting);
    root.extend(rest.into_iter().chain(cluster));
}
