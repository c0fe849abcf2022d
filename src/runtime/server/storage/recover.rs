//! Recovery: reads the log when a node starts.
//!
//! A crash can damage only unsynced data, which is at the end of the last file. Recovery removes
//! that data. This is safe, because no answer depended on it.
//!
//! Any other missing batch was once on disk, and is called a *gap*. An unreadable record
//! (`records.rs`) counts as a gap too. That holds even if a later write seems to replace the
//! record, because its name may be damaged. A store with a gap lacks writes that the node has
//! acknowledged, and the node must handle that. Recovery keeps the undamaged batches after a gap,
//! and the intact records of a damaged batch that was synced (`salvage.rs`).
//!
//! Before the node appends to a log with a gap, it copies the log ([`Log::take_over`])
//! or patches it ([`Log::patch`]). Otherwise the old gap could hide a new one.

use super::batch::{Commit, Generation, HEAD_BYTES};
use super::clean::Cleaner;
use super::files::Files;
use super::index::Name;
use super::patch::Patch;
use super::reader::{Found, Reader};
use super::survey::{Survey, Synced};
use super::{Failure, Log, SINGLES};
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Versioning;
use std::collections::BTreeMap;
use std::io;

/// The result of [`Log::open`]: the log, and what recovery found in it.
pub struct Opened<F> {
    pub log: Log<F>,
    /// The last commit that was found; `None` if the log is new.
    pub last: Option<Commit>,
    /// Whether the log has lost a batch that was already synced to disk, or has an unreadable
    /// record.
    pub has_gap: bool,
    /// Whether the log has records that this version of the program cannot decode.
    pub is_foreign: bool,
}

impl<F: Files> Log<F> {
    /// Reads all files of the log, or creates the first file if there is none. `answered` is the
    /// generation and number of the last commit that the node has acknowledged, if known.
    pub fn open(files: F, answered: Option<(Generation, u64)>) -> io::Result<Opened<F>> {
        Log::open_as(files, answered, None)
    }

    /// Like [`Log::open`], for the store of a node that is configured with `versioning`.
    pub fn open_as(
        files: F,
        answered: Option<(Generation, u64)>,
        mut versioning: Option<Versioning>,
    ) -> io::Result<Opened<F>> {
        let opened = Log::scan(files, answered, versioning)?;
        if !opened.has_gap {
            return Ok(opened);
        }
        // If the disk was written with another versioning scheme, the configuration is wrong and
        // the objects are not damaged. So scan again without checking the scheme. The core will
        // refuse to start with that configuration.
        if let Ok(Some(Record::Identity { versioning: stored, .. })) =
            opened.log.get(&RecordKey::Identity)
            && versioning != Some(stored)
        {
            versioning = None;
        }
        // Scan again, and believe only damage that this second scan finds, because a read error may
        // be temporary. Free the first scan's index beforehand, to save memory.
        drop(opened.log.index);
        Log::scan(opened.log.files, answered, versioning)
    }

    /// Reads all files of the log, and builds the index. Cuts off an unfinished last write, but
    /// only if the log has no gap. A log with a gap stays unchanged, for a later repair.
    fn scan(
        files: F,
        answered: Option<(Generation, u64)>,
        versioning: Option<Versioning>,
    ) -> io::Result<Opened<F>> {
        let found = files.list()?;
        let life = answered.map_or(Generation::default(), |(life, _)| life);
        let mut survey = Survey { versioning, life, ..Survey::default() };
        let last_file = found.keys().next_back().copied();
        let (mut sealed, mut end, mut tail_bytes) = (BTreeMap::new(), 0, 0);
        for (&number, &length) in &found {
            let mut file = Reader::new(&files, number, length as usize);
            let (intact, synced) = survey.load_intact(&mut file);
            // A faulty read may have ended the intact batches, so the rest is read a second time.
            file.forget();
            if Some(number) == last_file {
                let durable = durable_in(&mut file, intact, answered, synced);
                end = survey.load_rest(&mut file, intact, durable)?;
                tail_bytes = file.written_after(end);
                survey.has_gap |=
                    tail_bytes > 0 && survey.last.map_or(0, |last| last.number) < durable;
            } else {
                // This is not the last file, so all its commits were durable: the log syncs a file
                // before it starts the next file.
                let end = survey.load_rest(&mut file, intact, u64::MAX)?;
                // The log writes at least one batch to a file before it starts the next file. So a
                // file without a readable batch is damaged.
                survey.has_skipped |= end == 0;
                sealed.insert(number, end as u64);
            }
            if !file.was_whole()? {
                (survey.has_gap, survey.gaps.has_unreadable_page) = (true, true);
            }
        }
        let Survey { index, gaps, last, oldest, has_gap, is_foreign, .. } = survey;
        let has_gap = has_gap || (last.is_some() && found.keys().next() > Some(&oldest));
        let mut log = Log {
            files,
            versioning,
            index,
            singles: Default::default(),
            sealed,
            current: last_file.unwrap_or(0),
            end: end as u64,
            batch: vec![0; HEAD_BYTES],
            recent: Vec::new(),
            last: last.unwrap_or_default(),
            is_buffered: true,
            cleaner: Cleaner::default(),
            gaps,
        };
        if last_file.is_none() {
            log.begin_file(1)?;
        }
        if tail_bytes > 0 && has_gap {
            log.gaps.rewrites.push(Patch::zeros(log.current, end..end + tail_bytes));
        } else if tail_bytes > 0 {
            log.files.cut(log.current, log.end)?;
        }
        log.load_singles()?;
        Ok(Opened { log, last, has_gap, is_foreign })
    }

    /// Fills the cache of the records that exist at most once.
    fn load_singles(&mut self) -> io::Result<()> {
        for (single, name) in SINGLES.iter().enumerate() {
            let Some(place) = self.index.get(&Name::of(name)) else { continue };
            match self.read(place) {
                Ok(record) => self.singles[single] = Some(record),
                // The scan has just read these bytes successfully, so the disk or the memory is
                // unreliable. Fail instead of treating the record as lost.
                Err(Failure::Unread(_)) => return Err(io::ErrorKind::InvalidData.into()),
                Err(Failure::Io(error)) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Returns the highest commit number known to have been synced. It is computed from `answered`, the
/// last acknowledged commit, and from the batch headers of the log's last `file`, from the offset
/// `at` on. `earlier` is the generation and the highest synced commit of the batches before `at`.
fn durable_in<F: Files>(
    file: &mut Reader<'_, F>,
    mut at: usize,
    answered: Option<Synced>,
    earlier: Option<Synced>,
) -> u64 {
    let (mut life, mut durable) = answered.unwrap_or_default();
    if let Some(earlier) = earlier {
        (life, durable) = (earlier.0, durable.max(earlier.1));
    }
    while let Some(Found { bytes, commit }) = file.find_batch(at, life) {
        (life, durable, at) = (commit.life, durable.max(commit.durable), bytes.end);
    }
    durable
}
