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

use super::batch::{self, Batch, Commit, ENTRY_BYTES, Generation, HEAD_BYTES};
use super::clean::Cleaner;
use super::files::{Files, PIECE_BYTES, read_file};
use super::index::{Index, Name};
use super::patch::{Gap, Gaps};
use super::records::{Unread, decode_key, read_record};
use super::salvage::{Damage, Salvaged};
use super::{Failure, Log, Place, SINGLES};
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
        let mut log = Log {
            files,
            versioning,
            index: Index::default(),
            singles: Default::default(),
            sealed: BTreeMap::new(),
            current: 0,
            end: 0,
            batch: vec![0; HEAD_BYTES],
            recent: Vec::new(),
            last: Commit::default(),
            is_buffered: true,
            cleaner: Cleaner::default(),
            gaps: Gaps::default(),
        };
        let life = answered.map_or(Generation::default(), |(life, _)| life);
        let mut survey = Survey { life, ..Survey::default() };
        let last_file = found.keys().next_back().copied();
        let mut tail_bytes = 0;
        for (number, length) in found.iter().map(|(number, length)| (*number, *length)) {
            log.current = number;
            // The rest is usually zeros, or one unfinished write. Only damage makes it long.
            let (intact, synced) = log.load_intact(length as usize, &mut survey);
            let (rest, is_whole) = read_file(&log.files, number, intact..length as usize)?;
            survey.has_gap |= !is_whole;
            log.gaps.has_unreadable_page |= !is_whole;
            let durable = if Some(number) == last_file {
                durable_in(&rest, answered, synced)
            } else {
                // This is not the last file, so all its commits were durable: the log syncs a file
                // before it starts the next file.
                u64::MAX
            };
            let loaded = log.load((intact, &rest), durable, &mut survey);
            log.end = (intact + loaded) as u64;
            if Some(number) != last_file {
                // The log writes at least one batch to a file before it starts the next file. So a
                // file without a readable batch is damaged.
                survey.has_skipped |= log.end == 0;
                log.sealed.insert(number, log.end);
            } else if let Some(at) = rest[loaded..].iter().rposition(|byte| *byte != 0) {
                tail_bytes = at + 1;
                survey.has_gap |= survey.last.map_or(0, |last| last.number) < durable;
            }
        }
        if last_file.is_none() {
            log.begin_file(1)?;
        }
        if let Some(last) = survey.last {
            survey.has_gap |= found.keys().next() > Some(&survey.oldest);
            log.last = last;
        }
        if tail_bytes > 0 && survey.has_gap {
            log.gaps.rewrites.push((log.current, log.end, vec![0; tail_bytes]));
        } else if tail_bytes > 0 {
            log.files.cut(log.current, log.end)?;
        }
        for (single, name) in SINGLES.iter().enumerate() {
            let Some(place) = log.index.get(&Name::of(name)) else { continue };
            match log.read(place) {
                Ok(record) => log.singles[single] = Some(record),
                // The scan has just read these bytes successfully, so the disk or the memory is
                // unreliable. Fail instead of treating the record as lost.
                Err(Failure::Unread(_)) => return Err(io::ErrorKind::InvalidData.into()),
                Err(Failure::Io(error)) => return Err(error),
            }
        }
        let Survey { last, has_gap, is_foreign, .. } = survey;
        Ok(Opened { log, last, has_gap, is_foreign })
    }

    /// Indexes the batches at the start of the current file, as long as they are intact and no commit
    /// is missing. Reads the file, which has `length` bytes, piece by piece.
    ///
    /// Returns the offset at which these batches end. If there are any, also returns their
    /// generation, and the highest commit that they know to be synced.
    fn load_intact(&mut self, length: usize, survey: &mut Survey) -> (usize, Option<Synced>) {
        let (mut at, mut wanted, mut synced) = (0, PIECE_BYTES, None);
        while let Ok(piece) = self.files.read(self.current, at as u64, wanted.min(length - at)) {
            let mut rest = &piece[..];
            while let Some(batch) = Batch::parse(rest).filter(|batch| survey.expects(batch)) {
                let Commit { life, durable, .. } = batch.commit;
                synced = Some((life, synced.map_or(durable, |(_, known)| durable.max(known))));
                survey.takes(&batch, false, u64::MAX);
                self.apply(at, &batch, Damage::None, survey);
                (at, rest) = (at + batch.length(), &rest[batch.length()..]);
            }
            // Go on only if the next batch, or its header, has been cut off by the end of the piece.
            let next = rest.get(..HEAD_BYTES).map_or(Some(HEAD_BYTES), batch::length_of);
            match next {
                Some(next) if rest.len() < next && next <= length - at => {
                    wanted = next.max(PIECE_BYTES);
                }
                _ => break,
            }
        }
        (at, synced)
    }

    /// Indexes the batches in `bytes`, which are the end of the current file from offset `begins` on.
    /// Returns the offset in `bytes` at which the last batch ends. Commits up to number `durable`
    /// are known to have been synced.
    fn load(
        &mut self,
        (begins, bytes): (usize, &[u8]),
        durable: u64,
        survey: &mut Survey,
    ) -> usize {
        let mut at = 0;
        loop {
            let intact = Batch::next(&bytes[at..], survey.life);
            let (damaged, after) = match &intact {
                Some((skipped, batch)) => (&bytes[at..at + skipped], Some(batch.commit)),
                None => (&bytes[at..], None),
            };
            let salvaged =
                Salvaged::read(damaged, (survey.last, after), survey.life, survey.oldest);
            let (skipped, batch, damage) = match (&salvaged, intact) {
                (Some(it), _) if it.batch().commit.number <= durable => (0, it.batch(), it.damage),
                (_, Some((skipped, batch))) => (skipped, batch, Damage::None),
                (_, None) => break,
            };
            let before = survey.last.map(|last| last.number);
            if !survey.takes(&batch, skipped > 0, durable) {
                break;
            }
            if skipped > 0
                || before.is_some_and(|before| before.wrapping_add(1) != batch.commit.number)
            {
                let (file, next, oldest) = (self.current, batch.commit, batch.oldest);
                let bytes = begins + at..begins + at + skipped;
                self.gaps.all.push(Gap { file, bytes, before, next, oldest });
            }
            at += skipped;
            self.apply(begins + at, &batch, damage, survey);
            at += batch.length();
        }
        at
    }

    /// Adds the readable entries of the batch at offset `begins` to the index. Records unreadable
    /// entries in `gaps`, together with a rewrite of the batch that omits them.
    fn apply(&mut self, begins: usize, batch: &Batch<'_>, damage: Damage, survey: &mut Survey) {
        let (mut end, mut damaged) = (0, Vec::new());
        for (at, name, content) in batch::entries(batch.entries) {
            // No record has an empty name. So a damaged length has led the scan into zeros, and the
            // rest of the batch cannot be trusted.
            if damage == Damage::Unknown && name.is_empty() {
                break;
            }
            end = at + ENTRY_BYTES + name.len() + content.map_or(0, <[u8]>::len);
            // Skip removals in a damaged batch. They have no checksum of their own, and a damaged
            // name would remove the wrong record.
            if damage == Damage::Unknown && content.is_none() {
                damaged.push(at..end);
                continue;
            }
            let record = HEAD_BYTES + at + ENTRY_BYTES..HEAD_BYTES + end;
            let is_hit = matches!(damage, Damage::Bit(byte) if record.contains(&byte));
            let read = match content {
                Some(_) if is_hit => Err(Unread::Damaged),
                Some(content) => read_record(name, content, self.versioning).map(drop),
                None => decode_key(name).map(drop).ok_or(Unread::OtherVersion),
            };
            if let Err(unread) = read {
                survey.is_foreign |= unread == Unread::OtherVersion;
                self.gaps.records.push(decode_key(name));
                damaged.push(at..end);
            } else if let Some(content) = content {
                let at = (begins + HEAD_BYTES + at + ENTRY_BYTES) as u32;
                let (file, content) = (self.current as u32, content.len() as u32);
                let place = Place { file, at, content, name: name.len() as u16 };
                self.index.insert(Name::new(name), place);
            } else {
                self.index.remove(&Name::new(name));
            }
        }
        if !batch::is_padding(&batch.entries[end..]) {
            self.gaps.records.push(None);
        } else if damaged.is_empty() && damage == Damage::None {
            return;
        }
        survey.has_gap = true;
        let (mut readable, mut from) = (Vec::new(), 0);
        for entry in damaged {
            readable.extend_from_slice(&batch.entries[from..entry.start]);
            from = entry.end;
        }
        readable.extend_from_slice(&batch.entries[from..end]);
        let bytes = batch::padded(&readable, batch.length(), batch.commit, batch.oldest);
        self.gaps.rewrites.push((self.current, begins as u64, bytes));
    }
}

/// What recovery has learned from the batches that it has read so far.
#[derive(Default)]
struct Survey {
    last: Option<Commit>,
    /// The number of the oldest file that the log still needed at its last commit.
    oldest: u64,
    /// A generation of this log. Only the store's random id in it is used: after damaged bytes,
    /// recovery searches for that id to find the next batch.
    life: Generation,
    has_gap: bool,
    /// Whether some file contained no intact batch at all.
    has_skipped: bool,
    is_foreign: bool,
}

/// A generation of the log, and the number of a commit that was synced.
type Synced = (Generation, u64);

impl Survey {
    /// Whether `batch` directly follows the batches so far.
    fn expects(&self, batch: &Batch<'_>) -> bool {
        self.last
            .map_or(!self.has_skipped, |last| last.number.wrapping_add(1) == batch.commit.number)
    }

    /// Returns whether recovery keeps `batch`. If an earlier commit is missing and was never
    /// synced, the log ends before that commit, and the result is false. If the missing commit was
    /// synced, the function sets `has_gap` and keeps `batch`.
    fn takes(&mut self, batch: &Batch<'_>, is_after_damage: bool, durable: u64) -> bool {
        let commit = batch.commit;
        match self.last.map(|last| last.number.wrapping_add(1)) {
            Some(next) if next == commit.number && !is_after_damage => {}
            None if !is_after_damage && !self.has_skipped => {}
            next if next.unwrap_or(commit.number.saturating_sub(1)) > durable => {
                return false;
            }
            _ => self.has_gap = true,
        }
        (self.last, self.oldest, self.life) = (Some(commit), batch.oldest, commit.life);
        true
    }
}

/// Returns the highest commit number known to have been synced. It is computed from `answered`, the
/// last acknowledged commit, and from the batch headers in `bytes`, the end of the log's last file.
/// `earlier` sums up the batches of that file before `bytes`.
fn durable_in(bytes: &[u8], answered: Option<Synced>, earlier: Option<Synced>) -> u64 {
    let (mut life, mut durable) = answered.unwrap_or_default();
    if let Some(earlier) = earlier {
        (life, durable) = (earlier.0, durable.max(earlier.1));
    }
    let mut at = 0;
    while let Some((skipped, batch)) = Batch::next(&bytes[at..], life) {
        (life, durable) = (batch.commit.life, durable.max(batch.commit.durable));
        at += skipped + batch.length();
    }
    durable
}
