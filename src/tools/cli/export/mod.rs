//! Exports a cluster to JSON lines, and imports them. Export and import each hold only one page of
//! keys in memory, and can resume after an interruption.
//!
//! Each `step` processes one page, so that the caller can show progress and stop.

pub(crate) mod draft;
mod line;
mod reader;
pub(crate) mod reconcile;

pub(crate) use line::Bytes;

use anyhow::{Context as _, Result, bail, ensure};
use dynamo_protocol::versions::Versioning;
use dynamo_transport::inquiry::Horizons;
use dynamo_transport::scan::{MAX_BYTES, MAX_OBJECTS};
use dynamo_udp::client::{Bulk, Key, Span};
use line::{Entry, Head, Line};
use reader::Text;
use reconcile::Content;
use std::io::BufRead;

pub(crate) struct Export {
    /// The first line of the export; `None` once it is written.
    head: Option<Head>,
    /// The keys that remain to be exported; `None` once the last line is written.
    span: Option<Span>,
    horizons: Horizons,
    pub(crate) keys: u64,
}

/// Returns the text that identifies the cluster in an export's first line:
/// `NAME@ADDRESS,ADDRESS,...`. The name alone is not enough, because a cluster that was restored
/// from a backup has the same name as the original. Only its addresses differ.
fn source(cluster: &Bulk) -> String {
    let addresses = Vec::from_iter(cluster.called_by().iter().map(ToString::to_string));
    format!("{}@{}", cluster.name_of_cluster(), addresses.join(","))
}

/// Whether an interrupted export may resume on this cluster. `begun` is the [`source`] in the
/// export's first line, and `present` is that of the cluster now. The names must be equal. One
/// common address is enough, because members can change their addresses. Exports of versions up to
/// 0.1.3 contain only the name.
fn is_same_source(begun: &str, present: &str) -> bool {
    let (name, addresses) = present.split_once('@').unwrap_or((present, ""));
    let Some((its_name, its_addresses)) = begun.split_once('@') else { return begun == name };
    its_name == name && its_addresses.split(',').any(|old| addresses.split(',').any(|it| it == old))
}

impl Export {
    pub(crate) fn new(cluster: &Bulk, prefix: &str) -> Export {
        let head = Head { cluster: source(cluster), prefix: prefix.into() };
        let span = Some(Span::of(Key::from(prefix)));
        Export { head: Some(head), span, horizons: Horizons::default(), keys: 0 }
    }

    /// Reads the `file` of an interrupted export, and prepares to continue after its last complete
    /// line. Returns the total length of the complete lines in bytes. The caller must truncate the
    /// file to that length.
    pub(crate) fn resume(&mut self, file: &mut dyn BufRead, cluster: &mut Bulk) -> Result<u64> {
        let (mut length, mut last) = (0, None);
        while let Some(span) = &mut self.span {
            let text = Text::read(file)?;
            match (text.parse().ok().filter(|_| text.has_line_feed), &self.head) {
                _ if text.length == 0 => break,
                (Some(Line::Head(Head { cluster, prefix })), Some(asked)) => {
                    ensure!(
                        is_same_source(&cluster, &asked.cluster),
                        "it is of another cluster, of a copy of this one, or of other members"
                    );
                    ensure!(prefix == asked.prefix, "it was begun with --prefix {prefix:?}");
                    self.head = None;
                }
                (_, Some(_)) => bail!("it is not an export"),
                (Some(Line::Entry(entry)), None)
                    if entry.key >= span.from && entry.exported().is_ok() =>
                {
                    last = entry.exported()?.map(|object| (entry.key.clone(), object));
                    // Continue at the smallest key after this one: the same key plus a zero byte.
                    (span.from.0, self.keys) = ([entry.key.0, vec![0]].concat(), self.keys + 1);
                }
                (Some(Line::End { keys }), None) if keys == self.keys => {
                    bail!("it is whole already; name a new file")
                }
                (None, None) if !text.has_line_feed => break,
                _ => bail!("line {} is damaged, or lines were changed", self.keys + 2),
            }
            length += text.length as u64;
        }
        // Make sure that the export resumes on the same cluster: it must still store the last
        // exported object. The name is not enough, because a cluster that is re-created from the
        // same configuration files has the same name.
        if let Some((key, object)) = last {
            let now = cluster.scan(&Span { count: 1, ..Span::of(key.clone()) })?;
            let is_held = now.objects.get(&key).is_some_and(|now| now.includes(&object));
            ensure!(is_held, "this cluster lacks {key} as it is written there; name a new file");
        }
        Ok(length)
    }

    /// Reads the next page of keys and returns its lines. Returns `None` once the export is
    /// complete.
    pub(crate) fn step(&mut self, cluster: &mut Bulk) -> Result<Option<String>> {
        let Some(span) = &mut self.span else { return Ok(None) };
        let copies = cluster.scan_within(span, &mut self.horizons)?;
        let mut lines = Vec::from_iter(self.head.take().map(Line::Head));
        for (key, object) in copies.objects {
            lines.push(Line::Entry(Entry::of(key, object)?));
            self.keys += 1;
        }
        match copies.next {
            Some(next) => span.from = next,
            None => {
                self.span = None;
                lines.push(Line::End { keys: self.keys });
            }
        }
        lines.iter().map(Line::text).collect::<Result<_>>().map(Some)
    }
}

pub struct Import {
    file: Box<dyn BufRead>,
    versioning: Versioning,
    /// The number of the first line to import. The keys on earlier lines are skipped.
    first: u64,
    /// The number of lines read so far.
    pub lines: u64,
    /// Whether a line that is not blank was read.
    pub has_text: bool,
    /// The number of keys read since the last header line or end line.
    keys: u64,
    /// Whether the reader is between an export's header line and its end line.
    is_open: bool,
}

impl Import {
    pub fn new(file: Box<dyn BufRead>, versioning: Versioning, first: u64) -> Import {
        Import { file, versioning, first, lines: 0, has_text: false, keys: 0, is_open: false }
    }

    /// Reads the next batch of keys, and returns it with a flag that says whether more follow.
    /// At an invalid line, returns the keys before that line, and an error in place of the flag.
    pub fn step(&mut self) -> (Vec<(Key, Content)>, Result<bool>) {
        let (mut objects, mut bytes) = (Vec::new(), 0);
        for _ in 0..MAX_OBJECTS {
            match self.read(&mut objects).with_context(|| format!("line {}", self.lines + 1)) {
                Ok(0) => return (objects, Ok(false)),
                Ok(length) => (self.lines, bytes) = (self.lines + 1, bytes + length),
                Err(error) => return (objects, Err(error)),
            }
            if bytes >= MAX_BYTES {
                break;
            }
        }
        (objects, Ok(true))
    }

    /// Reads one line, and returns its length. If the line is a key to import, appends the key and
    /// its content to `objects`.
    fn read(&mut self, objects: &mut Vec<(Key, Content)>) -> Result<usize> {
        let (text, is_open) = (Text::read(&mut self.file)?, self.is_open);
        let incomplete = "the export ends early, and keys are missing";
        ensure!(!(text.length == 0 && is_open), incomplete);
        if text.is_blank() {
            return Ok(text.length);
        }
        self.has_text = true;
        match text.parse() {
            Ok(Line::Head(_)) if is_open => bail!(incomplete),
            Ok(Line::Head(_)) => (self.keys, self.is_open) = (0, true),
            Ok(Line::End { keys }) => {
                let found = std::mem::take(&mut self.keys);
                self.is_open = false;
                ensure!(found == keys, "the export had {keys} keys, and this file has {found}");
            }
            line => {
                self.keys += 1;
                if self.lines + 1 >= self.first
                    && let Line::Entry(entry) = line?
                {
                    objects.push((entry.key.clone(), entry.content(self.versioning)?));
                }
            }
        }
        Ok(text.length)
    }
}
