//! Records the requests and answers of clients, so that `dynamo audit --history` can check them.
//!
//! The file has one JSON object for each call and each answer, in the order in which they happened.
//! Lines are not buffered, so a client that is killed loses at most its last line.
//! `docs/formats.md` explains the keys.

use crate::wire::now_us;
use dynamo_protocol::ids::{RequestId, Value};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_protocol::versions::Context;
use serde::Serialize;
use std::fs::{File, OpenOptions};
use std::io::{Error, Result, Write};
use std::path::Path;
use std::sync::Arc;

/// A value of at least this many bytes is shortened in the history, to its beginning and a hash.
const MAX_VALUE_BYTES: usize = 40;

/// Records the requests of one client in a history file. [`Recorder::of`] creates recorders for
/// other clients that write to the same file.
#[derive(Clone, Debug)]
pub struct Recorder {
    file: Arc<File>,
    client: String,
    is_final: bool,
}

/// One line of the history file: a request or an answer.
#[derive(Default, Serialize)]
struct Line<'a> {
    /// Microseconds since 1970.
    time: u64,
    process: &'a str,
    r#type: &'a str,
    f: &'a str,
    key: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    values: Option<Vec<Version>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    context: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    r#final: bool,
}

/// A version that a get returned, identified by the request that wrote it. A tombstone has no
/// value.
#[derive(Serialize)]
struct Version {
    request: String,
    value: Option<String>,
}

/// A recorded request whose answer has not been recorded yet.
#[derive(Debug)]
pub(super) struct Open {
    key: String,
    f: &'static str,
}

impl Recorder {
    /// Creates a history file at `path` that only the file's owner can access. Replaces an existing
    /// file, because a history must cover one cluster from its start.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn create(path: &Path) -> Result<Recorder> {
        dynamo_text_files::private::write(path, &[])?;
        let file = Arc::new(OpenOptions::new().append(true).open(path)?);
        Ok(Recorder { file, client: String::new(), is_final: false })
    }

    /// Returns a recorder that writes to the same file for the client called `client`. Each client
    /// must have a different name.
    #[must_use]
    pub fn of(&self, client: &str) -> Recorder {
        Recorder { client: client.into(), ..self.clone() }
    }

    /// Marks all further gets as final reads. The history checker reports an acknowledged write as
    /// lost if a final read does not return it. Call this only after all faults and writes have
    /// stopped and the replicas have converged.
    #[must_use]
    pub fn of_final_reads(self) -> Recorder {
        Recorder { is_final: true, ..self }
    }

    /// Records a request before it is sent.
    pub(super) fn call(&self, request: &Request) -> Result<Open> {
        let (f, value, context) = match &request.operation {
            Operation::Get => ("get", None, None),
            Operation::Put { value: Some(value), context } => {
                ("put", Some(value), context.as_ref())
            }
            Operation::Put { value: None, context } => ("delete", None, context.as_ref()),
        };
        let open = Open { key: request.key.to_string(), f };
        self.write(Line {
            request: (f != "get").then(|| request.id.to_string()),
            value: value.map(value_name),
            context: context.map(context_name),
            r#final: self.is_final && f == "get",
            ..self.line("invoke", &open)
        })?;
        Ok(open)
    }

    /// Records the answer to a request; `None` if there is none.
    pub(super) fn end(&self, open: &Open, answer: Option<&Answer>) -> Result<()> {
        let is_get = open.f == "get";
        let found = |versions, context| Line {
            values: Some(versions),
            context: Some(context_name(context)),
            ..self.line("ok", open)
        };
        let version = |request: &RequestId, value: Option<&Value>| Version {
            request: request.to_string(),
            value: value.map(value_name),
        };
        self.write(match answer {
            Some(Answer::Stored { .. }) => self.line("ok", open),
            Some(Answer::Found { siblings, context, .. }) => {
                let versions = siblings.iter().map(|it| version(&it.by, it.value.as_ref()));
                found(versions.collect(), context)
            }
            Some(Answer::NotFound { deletes, context, .. }) => {
                found(deletes.iter().map(|request| version(request, None)).collect(), context)
            }
            Some(Answer::Refused(_)) => self.line("fail", open),
            // Record a failed get as `fail`, not as unknown (`info`), because a get has no effect.
            // The client's session can then continue.
            Some(_) if is_get => self.line("fail", open),
            _ => self.line("info", open),
        })
    }

    fn line<'a>(&'a self, r#type: &'a str, open: &'a Open) -> Line<'a> {
        Line {
            time: now_us(),
            process: &self.client,
            r#type,
            f: open.f,
            key: &open.key,
            ..Line::default()
        }
    }

    fn write(&self, line: Line<'_>) -> Result<()> {
        let mut line = serde_json::to_vec(&line).map_err(Error::other)?;
        line.push(b'\n');
        // Write the whole line in one call, so that the lines of several programs do not
        // interleave.
        (&*self.file).write_all(&line)
    }
}

/// A value as text. A long value is shortened to its beginning and its hash.
pub fn value_name(value: &Value) -> String {
    match value.0.get(..MAX_VALUE_BYTES) {
        Some(start) => format!("{}...{}", Value(start.to_vec()), digest(&value.0)),
        None => value.to_string(),
    }
}

/// Returns a short hash that identifies a context. It links a put to the get that returned the
/// context.
pub fn context_name(context: &Context) -> String {
    digest(&postcard::to_allocvec(context).unwrap_or_default())
}

fn digest(bytes: &[u8]) -> String {
    blake3::hash(bytes).to_hex()[..16].into()
}
