//! One line of an export file: the header, a key with its siblings, or the end marker
//! (`docs/formats.md`).

use super::reconcile::Content;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use dynamo_protocol::ids::{Key, Value};
use dynamo_protocol::limits::{MAX_KEY_BYTES, MAX_OBJECT_BYTES, MAX_SIBLINGS, MAX_VALUE_BYTES};
use dynamo_protocol::message::Refusal;
use dynamo_protocol::versions::{Object, Versioning};
use serde::{Deserialize, Serialize};

const FORMAT: u64 = 1;

/// A key or value in JSON: written as text if it is valid UTF-8.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(untagged, expecting = "a key or value must be a string, or {\"base64\": \"...\"}")]
pub(crate) enum Bytes {
    Text(String),
    Binary { base64: String },
}

impl Bytes {
    pub(crate) fn of(bytes: &[u8]) -> Bytes {
        match str::from_utf8(bytes) {
            Ok(text) => Bytes::Text(text.into()),
            Err(_) => Bytes::Binary { base64: BASE64_STANDARD.encode(bytes) },
        }
    }

    fn decode(self) -> Result<Vec<u8>> {
        match self {
            Bytes::Text(text) => Ok(text.into()),
            Bytes::Binary { base64 } => BASE64_STANDARD.decode(base64).context("`base64` is wrong"),
        }
    }
}

#[derive(Debug)]
pub(super) enum Line {
    Head(Head),
    Entry(Entry),
    End { keys: u64 },
}

#[derive(Debug)]
pub(super) struct Head {
    pub(super) cluster: String,
    pub(super) prefix: String,
}

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) key: Key,
    /// The key's sibling values. `None` stands for a tombstone.
    values: Vec<Option<Value>>,
    /// The key's version information: the object without its values, serialised with postcard. The
    /// last four bytes are a checksum of that object, the key and the values.
    context: Option<Vec<u8>>,
}

/// The JSON fields that any line of an export can have.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Fields {
    key: Option<Bytes>,
    values: Option<Vec<Option<Bytes>>>,
    context: Option<String>,
    dynamo_export: Option<u64>,
    #[serde(default)]
    cluster: String,
    #[serde(default)]
    prefix: String,
    end: Option<u64>,
}

impl Line {
    pub(super) fn parse(text: &[u8]) -> Result<Line> {
        let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text).trim_ascii();
        ensure!(
            !text.starts_with(&[0x1f, 0x8b]),
            "it is compressed; use `zcat FILE | dynamo import -`"
        );
        ensure!(str::from_utf8(text).is_ok() && !text.contains(&0), "it is not UTF-8 text");
        let is_object = text.starts_with(b"{") && text.ends_with(b"}");
        ensure!(is_object, "it is cut short, or is not one JSON object as `jq -c` writes them");
        let fields = serde_json::from_slice(text);
        Ok(match fields.map_err(|error| anyhow!(error.to_string().replace("line 1 ", "")))? {
            Fields { key: Some(key), values: Some(values), context, .. } => {
                let key = Key(key.decode()?);
                ensure!(key.0.len() <= MAX_KEY_BYTES, Refusal::KeyTooLong);
                let values =
                    values.into_iter().map(|it| it.map(|it| it.decode().map(Value)).transpose());
                let values: Vec<_> = values.collect::<Result<_>>()?;
                let fit = values.iter().flatten().all(|value| value.0.len() <= MAX_VALUE_BYTES);
                ensure!(fit, Refusal::ValueTooLong);
                let context = context.map(|it| BASE64_STANDARD.decode(it).unwrap_or_default());
                Line::Entry(Entry { key, values, context })
            }
            Fields { dynamo_export: Some(FORMAT), cluster, prefix, .. } => {
                Line::Head(Head { cluster, prefix })
            }
            Fields { dynamo_export: Some(other), .. } => {
                bail!("the format is {other}; use a later version")
            }
            Fields { end: Some(keys), .. } => Line::End { keys },
            _ => bail!("it needs `key` and `values`, as in {{\"key\":\"k\",\"values\":[\"v\"]}}"),
        })
    }

    pub(super) fn text(&self) -> Result<String> {
        use serde_json::to_string as json;
        Ok(match self {
            Line::Head(Head { cluster, prefix }) => {
                format!(
                    "{{\"dynamo-export\":{FORMAT},\"cluster\":\"{cluster}\",\"prefix\":{}}}\n",
                    json(prefix)?
                )
            }
            Line::Entry(Entry { key, values, context }) => {
                let values = values.iter().map(|it| it.as_ref().map(|value| Bytes::of(&value.0)));
                let (key, values) = (json(&Bytes::of(&key.0))?, json(&Vec::from_iter(values))?);
                let context = BASE64_STANDARD.encode(context.as_deref().unwrap_or_default());
                format!("{{\"key\":{key},\"values\":{values},\"context\":\"{context}\"}}\n")
            }
            Line::End { keys } => format!("{{\"end\":{keys}}}\n"),
        })
    }
}

impl Entry {
    pub(super) fn of(key: Key, mut object: Object) -> Result<Entry> {
        let values = object.siblings().map(|written| written.value.clone()).collect();
        object.replace_values(Vec::new());
        let (entry, mut context) =
            (Entry { key, values, context: None }, postcard::to_allocvec(&object)?);
        context.extend(entry.checksum(&context)?);
        Ok(Entry { context: Some(context), ..entry })
    }

    fn checksum(&self, versions: &[u8]) -> Result<[u8; 4]> {
        let content = postcard::to_allocvec(&(&self.key, &self.values))?;
        Ok(crc32fast::hash(&[versions, &content].concat()).to_le_bytes())
    }

    /// Returns what to import into a cluster that uses `versioning`.
    pub(super) fn content(&self, versioning: Versioning) -> Result<Content> {
        let Some(object) = self.exported()? else { return self.plain(versioning) };
        // Refuse an object that uses a different versioning scheme. A conversion would give its
        // values new versions. A later export from the same source would not know those versions,
        // so importing it would not replace these values.
        let other = "it is of another `versioning`; to import it once, remove each `context`";
        ensure!(versioning.admits(&object), other);
        Ok(Content::Exported(object))
    }

    /// Rebuilds the object with its exported versions. Returns `None` if the line has no `context`.
    pub(super) fn exported(&self) -> Result<Option<Object>> {
        let Some(context) = &self.context else { return Ok(None) };
        let changed = "it was changed or damaged; to import it as it is, remove its `context`";
        let (versions, checksum) = context.split_last_chunk().context(changed)?;
        ensure!(self.checksum(versions)? == *checksum, changed);
        let mut object: Object = postcard::from_bytes(versions).context(changed)?;
        object.replace_values(self.values.iter().flatten().cloned().collect());
        Ok(Some(object))
    }

    /// Returns the values of a line without a `context`, if the cluster can store them.
    fn plain(&self, versioning: Versioning) -> Result<Content> {
        let count = self.values.len();
        let most = if versioning == Versioning::LastWriterWins { 1 } else { MAX_SIBLINGS };
        ensure!(count > 0, "`values` is empty");
        ensure!(count <= most, "it has {count} values, and this cluster keeps {most}; merge them");
        let bytes: usize = self.values.iter().flatten().map(|value| value.0.len()).sum();
        ensure!(bytes <= MAX_OBJECT_BYTES, "its values have more than {MAX_OBJECT_BYTES} bytes");
        Ok(Content::Plain(self.values.iter().cloned().collect()))
    }
}
