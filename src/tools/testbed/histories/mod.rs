//! Reads histories of clients, for `dynamo audit --history`: JSON, or Jepsen's EDN or text.
//!
//! All formats have the same fields and operations (see `docs/formats.md`), so all are first
//! parsed into `Data`. No record is dropped silently. Each record either becomes an event, is
//! counted in a warning (a `Caveat`), or causes the file to be rejected.

mod caveats;
mod data;
mod entry;
mod events;
mod kind;
mod lines;
mod logs;
mod pairs;
mod records;
mod scalars;
mod verdicts;

pub use caveats::Caveat;

use anyhow::{Context as _, Result, ensure};
use caveats::{Cause, Caveats};
use data::Data;
use dynamo_properties::clients::{Event, Store};
use entry::Entry;
use flate2::read::MultiGzDecoder;
use kind::Kind;
use records::Records;
use std::io::{BufRead, Read};
use std::ops::Range;

/// The maximum size of a history in bytes. The whole history is held in memory during the check.
const MAX_BYTES: u64 = 1 << 30;

/// The first bytes of a gzip file.
const GZIP: [u8; 2] = [0x1f, 0x8b];

/// Facts about the tested store that the user supplies, because they cannot always be inferred from
/// the history.
#[derive(Clone, Debug, Default)]
pub struct Assumed {
    /// The kind of store. If `None`, it is inferred from the operations and their answers.
    pub store: Option<Store>,
    /// The value of each key at the start.
    pub initial: Option<String>,
}

pub struct History {
    kind: Kind,
    events: std::vec::IntoIter<Event>,
    notes: Vec<&'static str>,
    caveats: Caveats,
    format: &'static str,
    /// The index ranges of `events` whose order is uncertain, because their timestamps are equal.
    ties: Vec<Range<usize>>,
    is_initial_inferred: bool,
}

impl History {
    /// Reads a whole history. `assumed` contains the facts about the store that the user has
    /// supplied. If `is_set` is true, the store is treated as a set, whose writes add or remove
    /// single elements, even if the operations in the history do not show that.
    pub fn read(input: impl BufRead, assumed: &Assumed, is_set: bool) -> Result<History> {
        let mut bytes = read_all(input, "it cannot be read")?;
        if bytes.starts_with(&GZIP) {
            bytes =
                read_all(MultiGzDecoder::new(&bytes[..]), "its gzip data is damaged or cut off")?;
        }
        let mut records = Records::new(dynamo_text_files::decode(&bytes)?)?;
        let (mut notes, mut caveats) = (Vec::new(), Caveats::default());
        let mut entries = entries(&mut records, &mut caveats)?;
        if records.is_cut_off {
            notes.push("The last record is cut off, and was left out.");
        }
        let format = records.format();
        drop(records);
        scalars::check_keys(&entries)?;
        if scalars::distinguish(&mut entries) {
            notes.push("Some values differ only in type, like 4 and \"4\". They are not equal.");
        }
        if entries.iter().any(|it| it.has_time) && entries.iter().any(|it| it.time.is_none()) {
            notes.push(
                "Not every event has a number as its `time`, so the order of the file is used.",
            );
        }
        let mut ties = Vec::new();
        if logs::are_joined(&entries) {
            ties = logs::merge(&mut entries);
            notes.push(
                "The file has several logs one after another: their events were sorted by `time`. Equal times are concurrent.",
            );
        }
        let pairs = pairs::join(&mut entries, &mut caveats)?;
        let kind = Kind::of(&entries, assumed, is_set)?;
        if kind.store == Store::Counter {
            scalars::check_counter(&entries)?;
        }
        let is_initial_inferred = assumed.initial.is_none() && kind.initial.is_some();
        if is_initial_inferred && kind.store == Store::Register {
            notes.push("The value at the start is inferred from the first reads. If the store was empty, add --initial nil.");
        }
        pairs::compare_values(&entries, &pairs, kind.store, &mut caveats)?;
        pairs::count_unread(&entries, &pairs, &mut caveats);
        let event = |entry: Entry| {
            events::event(&entry, &kind, &mut caveats)
                .with_context(|| format!("line {}", entry.line))
        };
        let events: Vec<Event> = entries.into_iter().map(event).collect::<Result<_>>()?;
        Ok(History {
            kind,
            events: events.into_iter(),
            notes,
            caveats,
            format,
            ties,
            is_initial_inferred,
        })
    }

    /// Returns the name of the file's format, such as "JSON" or "EDN".
    pub fn format(&self) -> &'static str {
        self.format
    }

    pub fn store(&self) -> Store {
        self.kind.store
    }

    /// Describes the kind of store that the check assumes, such as a register or a set.
    pub fn kind(&self) -> &'static str {
        self.kind.name()
    }

    /// The value of each key at the start.
    pub fn initial(&self) -> Option<&str> {
        self.kind.initial.as_deref()
    }

    /// Returns notes about the history file that the user needs in order to interpret the verdicts.
    pub fn notes(&self) -> &[&'static str] {
        &self.notes
    }

    /// Returns warnings about the parts of the history that were not checked, or whose meaning had
    /// to be guessed.
    pub fn caveats(&self) -> impl Iterator<Item = &Caveat> {
        self.caveats.all()
    }
}

fn read_all(input: impl Read, failure: &'static str) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(MAX_BYTES + 1).read_to_end(&mut bytes).context(failure)?;
    let gibibytes = MAX_BYTES >> 30;
    ensure!(
        bytes.len() as u64 <= MAX_BYTES,
        "it is larger than {gibibytes} GiB; split the history by key"
    );
    Ok(bytes)
}

/// The calls and answers of all clients, in the order of the file.
fn entries(records: &mut Records, caveats: &mut Caveats) -> Result<Vec<Entry>> {
    let (mut entries, mut number) = (Vec::new(), 0);
    while let Some((line, record)) = records.next_record(caveats)? {
        number += 1;
        match Entry::of(line, number, &record).with_context(|| format!("line {line}"))? {
            Some(entry) => entries.push(entry),
            None => caveats.count(Cause::Nemesis, line),
        }
    }
    if entries.iter().find(|entry| entry.is_write()).is_some_and(Entry::has_pair) {
        entries.iter_mut().for_each(Entry::split_pair);
    }
    Ok(entries)
}
