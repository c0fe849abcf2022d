//! The store of a node: an append-only log on disk, and a sorted in-memory index with the position
//! of each record.
//!
//! A commit appends one batch, and waits for the disk if one of its records is durable. There is
//! one log, so a durable commit makes all earlier ones durable too. A crash of the process loses no
//! commit; a crash of the machine loses those since the last sync.
//!
//! When more than half of the log is outdated, each commit also copies some live records out of the
//! oldest file, until that file can be removed (`clean.rs`). So compaction needs no thread, and no
//! commit waits long. A node with a full disk calls [`Log::compact`] to do the same work.
//!
//! | module | purpose |
//! |---|---|
//! | `batch`, [`records`] | the format |
//! | `index` | the position of each record |
//! | `recover` | opens a log at a start; distinguishes an unfinished last write from damage |
//! | `reader` | reads one file in pieces, and finds its intact batches |
//! | `survey` | builds the index from these batches, and notes what is missing |
//! | `salvage` | reads what is left of a damaged batch |
//! | `patch` | repairs a damaged log in place |
//! | `clean` | compaction: frees the space of outdated records |
//! | [`files`] | the interface to the disk, so that tests can simulate partial writes |

mod batch;
mod clean;
pub mod files;
mod index;
mod patch;
mod reader;
pub mod records;
mod recover;
mod salvage;
mod survey;
#[cfg(test)]
mod tests;
mod usage;

pub use batch::{Commit, Generation};
pub use recover::Opened;
pub use usage::Usage;

use batch::{ENTRY_BYTES, HEAD_BYTES, REMOVED};
use clean::Cleaner;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Versioning;
use files::Files;
use index::{Index, Name};
use records::{Unread, append_key, append_record, read_record};
use std::collections::BTreeMap;
use std::io;
use std::mem::discriminant;
use std::ops::Bound;

/// The log starts a new file when the current one reaches this length. It is small in tests, so
/// that they reach it.
const FILE_BYTES: u64 = if cfg!(test) { 1 << 16 } else { 64 << 20 };

/// How many of the log's latest bytes are cached in memory. The cache serves records that are read
/// soon after they were written.
const RECENT_BYTES: usize = if cfg!(test) { 1 << 14 } else { 4 << 20 };

/// The size of the largest batch that is copied into the cache of recent bytes. Copying a larger
/// batch would cost more than the reads that it saves.
const MAX_CACHED_BATCH_BYTES: usize = RECENT_BYTES / 16;

/// While `Log::take_over` copies another store, it commits each time that more than this many bytes
/// are pending.
const COPIED_TOGETHER: usize = 1 << 20;

/// The position of a record in the log. `at` is the offset in `file` at which the record's name
/// starts. `name` and `content` are lengths in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Place {
    file: u32,
    at: u32,
    content: u32,
    name: u16,
}

impl Place {
    /// Returns the record's size in the log, including its entry header.
    fn bytes(self) -> u64 {
        (ENTRY_BYTES + usize::from(self.name)) as u64 + u64::from(self.content)
    }
}

/// The kinds of record that exist at most once in a store.
static SINGLES: [RecordKey; 6] = {
    use RecordKey::{Founding, Identity, Membership, Refill, Sessions, Staged};
    [Identity, Sessions, Refill, Membership, Staged, Founding]
};

/// Returns the position of `name` in [`SINGLES`], if it is there.
fn single(name: &RecordKey) -> Option<usize> {
    SINGLES.iter().position(|single| discriminant(single) == discriminant(name))
}

/// Why a record cannot be read.
#[derive(Debug)]
pub enum Failure {
    Io(io::Error),
    Unread(Unread),
}

#[derive(Debug)]
pub struct Log<F> {
    files: F,
    /// The versioning scheme that all objects must match to count as readable. If it is `None`, as
    /// when the log is not a node's store, objects are not checked.
    versioning: Option<Versioning>,
    index: Index,
    /// A cache of the records named in [`SINGLES`], because every request reads them.
    singles: [Option<Record>; SINGLES.len()],
    /// The length of each file except the last, by file number.
    sealed: BTreeMap<u64, u64>,
    /// The number of the last file. The next batch is written to it at offset `end`.
    current: u64,
    end: u64,
    /// The pending batch: space for its header, then the entries written since the last commit.
    batch: Vec<u8>,
    /// A cache of the bytes just before `end` in the current file.
    recent: Vec<u8>,
    last: Commit,
    /// Whether some commit is not synced yet, so that a machine crash could undo it.
    is_buffered: bool,
    cleaner: Cleaner,
    /// The damage that `Log::open` found.
    gaps: patch::Gaps,
}

impl<F: Files> Log<F> {
    pub fn last(&self) -> Commit {
        self.last
    }

    pub fn is_buffered(&self) -> bool {
        self.is_buffered
    }

    /// Returns the memory that the node needs for the records of this log.
    pub fn memory(&self) -> crate::memory::Counted {
        self.index.memory
    }

    /// Begins a new generation of the log, for a new store or for a store that has lost commits.
    /// The log keeps using the same files.
    pub fn begin_generation(&mut self, life: Generation) {
        self.last.life = life;
    }

    /// Fills this log from another store: copies all `records`, and continues the commit numbers
    /// after `number`, the other store's last commit.
    ///
    /// # Errors
    /// The first error of `records`, or of the disk.
    pub fn take_over<E: From<io::Error>>(
        &mut self,
        number: u64,
        records: impl IntoIterator<Item = Result<(RecordKey, Record), E>>,
    ) -> Result<(), E> {
        self.last.number = number;
        for entry in records {
            let (name, record) = entry?;
            self.put(name, &record);
            if self.waiting_bytes() > COPIED_TOGETHER {
                self.commit(false)?;
            }
        }
        Ok(self.commit(true)?)
    }

    /// Iterates over all records, and skips those that cannot be read.
    pub fn readable(&self) -> impl Iterator<Item = (RecordKey, Record)> {
        self.index.after(None).filter_map(|(name, place)| Some((name, self.read(place).ok()?)))
    }

    /// Like [`Log::readable`], but for copying a damaged log. If recovery could read every page, an
    /// I/O error is returned instead of skipping the record. The record is then known to be intact,
    /// and may be the only copy of its data.
    pub fn salvage(&self) -> impl Iterator<Item = io::Result<(RecordKey, Record)>> {
        self.index.after(None).filter_map(|(name, place)| match self.read(place) {
            Ok(record) => Some(Ok((name, record))),
            Err(Failure::Io(error)) if !self.gaps.has_unreadable_page => Some(Err(error)),
            Err(_) => None,
        })
    }

    /// Returns how many bytes a copy of all current records would need.
    pub fn live_bytes(&self) -> u64 {
        self.index.live
    }

    /// Returns the size of the entries that wait for the next commit.
    pub fn waiting_bytes(&self) -> usize {
        self.batch.len() - HEAD_BYTES
    }

    pub fn get(&self, name: &RecordKey) -> Result<Option<Record>, Failure> {
        if let Some(single) = single(name) {
            return Ok(self.singles[single].clone());
        }
        self.index.get(&Name::of(name)).map(|place| self.read(place)).transpose()
    }

    /// Returns the first record after `name`, or the very first record if `name` is `None`.
    pub fn next(&self, name: Option<&RecordKey>) -> Result<Option<(RecordKey, Record)>, Failure> {
        let Some((name, place)) = self.index.after(name).next() else { return Ok(None) };
        // Use the cached record if there is one. This matters for the membership record, which
        // takes as long to decode as a hundred puts. In a store without hints, every search for the
        // next hint can end at that record.
        let cached = single(&name).and_then(|single| self.singles[single].clone());
        let record = cached.map_or_else(|| self.read(place), Ok)?;
        Ok(Some((name, record)))
    }

    pub fn names_after(&self, name: &RecordKey) -> impl Iterator<Item = RecordKey> {
        self.index.after(Some(name)).map(|(name, _)| name)
    }

    pub fn first_name(
        &self,
        from: Bound<&RecordKey>,
        horizon_of: Option<NodeId>,
    ) -> Option<RecordKey> {
        self.index.first(from, horizon_of)
    }

    pub fn fix_horizon(&mut self, reader: NodeId) {
        self.index.fix_horizon(reader);
    }

    /// Adds a record to the pending batch. The next commit writes it to disk.
    pub fn put(&mut self, name: RecordKey, record: &Record) {
        if let Some(single) = single(&name) {
            self.singles[single] = Some(record.clone());
        }
        let at = self.begin_entry(&name);
        let end = self.batch.len();
        append_record(at, record, &mut self.batch);
        let content = (self.batch.len() - end) as u32;
        self.batch[at - 4..at].copy_from_slice(&content.to_le_bytes());
        let (file, name_bytes) = (self.current as u32, (end - at) as u16);
        let name = Name::new(&self.batch[at..end]);
        let at = (self.end as usize + at) as u32;
        self.index.insert(name, Place { file, at, content, name: name_bytes });
    }

    /// Removes a record if it exists.
    pub fn remove(&mut self, name: &RecordKey) {
        if self.index.remove(&Name::of(name)) {
            if let Some(single) = single(name) {
                self.singles[single] = None;
            }
            let at = self.begin_entry(name);
            self.batch[at - 4..at].copy_from_slice(&REMOVED.to_le_bytes());
        }
    }

    /// Appends an entry's header and name to the pending batch. Returns the offset of the name.
    fn begin_entry(&mut self, name: &RecordKey) -> usize {
        let at = self.batch.len() + ENTRY_BYTES;
        self.batch.extend([0; ENTRY_BYTES]);
        append_key(name, &mut self.batch);
        let length = (self.batch.len() - at) as u16;
        self.batch[at - ENTRY_BYTES..at - 4].copy_from_slice(&length.to_le_bytes());
        at
    }

    /// Writes all changes since the last commit as one batch. With `is_durable`, waits for the
    /// disk.
    ///
    /// # Errors
    /// The disk has failed. The log must not be used any more.
    pub fn commit(&mut self, is_durable: bool) -> io::Result<()> {
        if self.waiting_bytes() == 0 {
            return if is_durable { self.flush() } else { Ok(()) };
        }
        self.clean()?;
        self.append(is_durable)
    }

    /// Writes the next batch, even if it is empty.
    fn append(&mut self, is_durable: bool) -> io::Result<()> {
        self.last.number = self.last.number.wrapping_add(1);
        let oldest = self.oldest();
        batch::finish(&mut self.batch, self.last, oldest);
        self.files.write(self.current, self.end, &self.batch)?;
        self.end += self.batch.len() as u64;
        let is_long = self.batch.len() > MAX_CACHED_BATCH_BYTES;
        if is_long || self.recent.len() + self.batch.len() > RECENT_BYTES {
            self.recent.clear();
        }
        if !is_long {
            self.recent.extend_from_slice(&self.batch);
        }
        self.batch.truncate(HEAD_BYTES);
        self.batch.shrink_to(RECENT_BYTES);
        self.is_buffered = true;
        match self.end >= FILE_BYTES {
            true => self.end_file(),
            false if is_durable => self.flush(),
            false => Ok(()),
        }
    }

    /// Syncs the last file, and begins the next one.
    fn end_file(&mut self) -> io::Result<()> {
        self.flush()?;
        self.sealed.insert(self.current, self.end);
        self.begin_file(self.current + 1)
    }

    /// Waits until all commits are on disk.
    pub fn flush(&mut self) -> io::Result<()> {
        if self.is_buffered {
            self.files.sync(self.current)?;
            (self.is_buffered, self.last.durable) = (false, self.last.number);
            self.remove_cleaned()?;
        }
        Ok(())
    }

    fn begin_file(&mut self, number: u64) -> io::Result<()> {
        self.files.create(number)?;
        (self.current, self.end) = (number, 0);
        self.recent.clear();
        Ok(())
    }

    fn read(&self, place: Place) -> Result<Record, Failure> {
        let length = usize::from(place.name) + place.content as usize;
        let decode = |bytes: &[u8]| {
            let (name, content) = bytes.split_at(place.name.into());
            read_record(name, content, self.versioning).map_err(Failure::Unread)
        };
        let at = u64::from(place.at);
        if u64::from(place.file) == self.current {
            let recent = self.end - self.recent.len() as u64;
            if at >= self.end {
                return decode(&self.batch[(at - self.end) as usize..][..length]);
            } else if at >= recent {
                return decode(&self.recent[(at - recent) as usize..][..length]);
            }
        }
        let read = || decode(&self.files.read(place.file.into(), at, length).map_err(Failure::Io)?);
        read().or_else(|_| read())
    }
}
