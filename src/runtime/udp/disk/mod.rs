//! The durable store of a node: the core's records in a log ([`dynamo_server::storage`]), in a folder
//! that no other process uses.
//!
//! **Damage.** Each batch and each record has a checksum. A record that cannot be read is never
//! silently treated as absent: the disk remembers the failure, and the next commit returns it. So
//! the node never sends a message that was computed from a failed read.
//!
//! **Files of a data folder.**
//!
//! - `store`: the log.
//! - `lock`: locked by the running process.
//! - `promised`: the last commit that the node acknowledged (`watermark.rs`).
//! - `founding.toml`: the founding settings (`founding.rs`).
//! - `format`: the version of the record format (`format.rs`).
//! - `closed`: present after a stop with all commits synced.
//! - `store.damaged-N`, `damaged-bytes`: what a repair has set aside (`repair.rs`).

mod cache;
mod error;
mod open;
mod repair;
#[cfg(feature = "museum")]
mod sabotage;

pub use error::DiskError;
#[cfg(feature = "museum")]
pub use sabotage::Sabotage;

use super::files::LogFiles;
use super::lock::Lock;
use super::room::{self, Room};
use super::watermark::{self, WatermarkFile};
use dynamo_protocol::door::{Effects, Input};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_server::memory::Budget;
use dynamo_server::storage::{Failure, Log};
use error::{describe, failed};
use std::cell::{Cell, RefCell};
use std::io::Error;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::time::Instant;

/// The folder of the log.
pub(super) const STORE: &str = "store";

/// An open data folder: the [`Store`] of a UDP node.
pub struct Disk {
    folder: PathBuf,
    log: Log<LogFiles>,
    cache: cache::Cache,
    /// The number of writes since the last commit.
    written: usize,
    /// Whether the next commit must sync the disk, because a pending write must be durable.
    is_durable: bool,
    /// Whether anything except rollback counters was written since the last commit.
    has_news: bool,
    failure: RefCell<Option<DiskError>>,
    has_failed: Cell<bool>,
    /// Whether the store lacks a commit that the node has acknowledged. This happens if the store
    /// was restored from a backup or was damaged. The next durable commit begins a new generation
    /// of the log, so the flag is false at a restart after that commit.
    pub(super) is_older: bool,
    /// The number of damaged records that were found when the store was opened. It is at least 1 if
    /// the store had to be repaired.
    pub(super) damaged_records: usize,
    watermark_file: WatermarkFile,
    room: Room,
    /// Whether the last call of [`Disk::compact`] found something to compact.
    is_compacting: bool,
    #[cfg(feature = "museum")]
    saboteur: sabotage::Saboteur,
    /// Holds the lock while the disk is open.
    _lock: Lock,
}

impl Disk {
    /// Marks the data folder as restored from a backup. At its next start, the node treats the
    /// store as rolled back.
    pub fn disown(self) -> Result<(), DiskError> {
        watermark::forget(&self.folder).map_err(|error| DiskError::Io(self.folder.clone(), error))
    }

    /// Sets how many MiB must stay free. With less, [`Store::is_full`] returns true.
    pub fn reserve(&mut self, mib: u64) {
        self.room.reserve(mib);
        self.room.look(&self.folder, &self.log);
    }

    /// Runs one step of log compaction if the disk is full. Normally commits drive compaction, but
    /// a node with a full disk makes no commits.
    ///
    /// # Errors
    /// As [`Disk::commit`].
    pub(super) fn compact(&mut self) -> Result<(), DiskError> {
        let free_mib = self.room.is_full.then(|| room::free_mib(&self.folder)).flatten();
        let compacted = free_mib.map_or(Ok(false), |free_mib| self.log.compact(free_mib << 20));
        self.is_compacting = compacted.map_err(|error| self.failed(error))?;
        if self.is_compacting { self.raise_watermark() } else { Ok(()) }
    }

    /// Returns when the event loop must next commit and call [`Disk::compact`], even without any
    /// writes. This deadline exists only while the disk or the memory is full.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.is_compacting.then(Instant::now).or(self.room.next_look())
    }

    /// Whether `folder` holds a store.
    pub fn exists(folder: &Path) -> bool {
        folder.join(STORE).exists()
    }

    pub(super) fn log(&self) -> &Log<LogFiles> {
        &self.log
    }

    /// The memory that the node may use, as last measured.
    pub(super) fn budget(&self) -> Budget {
        self.room.memory.budget
    }

    pub(super) fn free_mib(&self) -> Option<u64> {
        room::free_mib(&self.folder)
    }

    /// The number of the last commit.
    pub(crate) fn last_commit(&self) -> u64 {
        self.log.last().number
    }

    /// Returns the size of the writes that wait for the next commit.
    pub(super) fn waiting_bytes(&self) -> usize {
        self.log.waiting_bytes()
    }

    /// Whether the next commit will sync the disk.
    pub(super) fn will_sync(&self) -> bool {
        self.is_durable
    }

    /// Whether some commit is not synced yet, so that a machine crash could undo it.
    pub(crate) fn is_buffered(&self) -> bool {
        self.log.is_buffered()
    }

    /// Returns and clears the first read error since the last commit.
    pub fn check(&self) -> Result<(), DiskError> {
        self.failure.take().map_or(Ok(()), Err)
    }

    /// Writes all pending changes as one batch, and returns the number of changes. Syncs the disk
    /// if any change must be durable.
    ///
    /// # Errors
    /// [`DiskError`] if the write, or any read since the last commit, failed. The caller must not
    /// send anything then.
    pub fn commit(&mut self) -> Result<usize, DiskError> {
        self.check()?;
        self.room.look(&self.folder, &self.log);
        self.cache.limit(self.room.memory.cache_bytes);
        #[cfg(feature = "museum")]
        if self.postpones_commit() {
            return Ok(0);
        }
        self.write_batch()
    }

    fn write_batch(&mut self) -> Result<usize, DiskError> {
        self.has_news = false;
        let (written, is_durable) =
            (std::mem::take(&mut self.written), std::mem::take(&mut self.is_durable));
        self.log.commit(is_durable).map_err(|error| self.failed(error))?;
        if is_durable {
            self.raise_watermark()?;
        }
        #[cfg(feature = "museum")]
        self.forget_one();
        Ok(written)
    }

    /// Writes the last commit's number to the watermark file `promised`. Call this after a sync,
    /// and before the node sends anything that depends on the synced commits.
    fn raise_watermark(&mut self) -> Result<(), DiskError> {
        let io = |error| DiskError::io(&self.folder, error);
        if self.watermark_file.is_deleted().map_err(io)? {
            return Err(DiskError::Deleted(self.folder.clone()));
        }
        let last = self.log.last();
        self.watermark_file.keep(last.life, last.number).map_err(io)
    }

    /// Waits until all commits are on disk.
    pub fn flush(&mut self) -> Result<(), DiskError> {
        if self.log.is_buffered() {
            self.log.flush().map_err(|error| self.failed(error))?;
            self.raise_watermark()?;
        }
        Ok(())
    }

    /// Writes or removes a record. The next commit persists it.
    fn write(&mut self, name: RecordKey, record: Option<&Record>, durability: Durability) {
        #[cfg(feature = "museum")]
        if self.ignores_write(&name) {
            return;
        }
        self.written += 1;
        self.is_durable |= durability == Durability::Durable;
        self.has_news |= !name.is_rollback_counter();
        if let RecordKey::Object(key) = &name {
            self.cache.forget(key);
        }
        match record {
            Some(record) => self.log.put(name, record),
            None => self.log.remove(&name),
        }
    }

    fn failed(&self, error: Error) -> DiskError {
        self.has_failed.set(true);
        failed(&self.folder, error)
    }

    /// Turns a failed read into `None`, and remembers the first error for [`Disk::check`]. The next
    /// commit fails with that error.
    fn or_remember<T>(
        &self,
        name: Option<&RecordKey>,
        read: Result<Option<T>, Failure>,
    ) -> Option<T> {
        read.unwrap_or_else(|failure| {
            let error = match failure {
                Failure::Io(error) => self.failed(error),
                Failure::Unread(_) => {
                    self.has_failed.set(true);
                    DiskError::Damaged { folder: self.folder.clone(), record: describe(name) }
                }
            };
            self.failure.borrow_mut().get_or_insert(error);
            None
        })
    }
}

impl Store for Disk {
    fn get(&self, name: &RecordKey) -> Option<Record> {
        let read = || self.or_remember(Some(name), self.log.get(name));
        if let RecordKey::Object(key) = name { self.cache.get_or(key, read) } else { read() }
    }

    fn next(&self, after: Option<&RecordKey>) -> Option<(RecordKey, Record)> {
        let name = || self.log.names_after(after?).next();
        match self.log.next(after) {
            Ok(found) => found,
            failed => self.or_remember(name().as_ref(), failed),
        }
    }

    fn put(&mut self, name: RecordKey, record: Record, durability: Durability) {
        self.write(name, Some(&record), durability);
    }

    fn remove(&mut self, name: &RecordKey, durability: Durability) {
        self.write(name.clone(), None, durability);
    }

    fn is_full(&self) -> bool {
        self.room.refuses()
    }

    fn begins(&mut self, input: &Input) {
        self.room.begins(input, |key| {
            let name = RecordKey::Object(key.clone());
            self.log.first_name(Bound::Included(&name), None) == Some(name)
        });
        self.cache.handles(Some(input));
    }

    fn ends(&mut self, _: &Effects) {
        self.room.ends();
        self.cache.handles(None);
    }

    fn has_news(&self) -> bool {
        self.has_news
    }

    fn skim(&self, from: Bound<&RecordKey>) -> Option<(RecordKey, Option<Record>)> {
        self.log.first_name(from, None).map(|name| (name, None))
    }

    fn fix_horizon(&mut self, reader: NodeId) {
        self.log.fix_horizon(reader);
    }

    fn skim_old(
        &self,
        from: Bound<&RecordKey>,
        reader: NodeId,
    ) -> Option<(RecordKey, Option<Record>)> {
        self.log.first_name(from, Some(reader)).map(|name| (name, None))
    }

    fn names_after(&self, name: &RecordKey, most: usize) -> Vec<RecordKey> {
        self.log.names_after(name).take(most).collect()
    }
}

impl std::fmt::Debug for Disk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Disk").field("folder", &self.folder).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
