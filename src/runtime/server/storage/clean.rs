//! Log compaction. Each commit copies a few live records from the oldest file to the end of the
//! log. When no live records remain in that file, it is removed.
//!
//! Entries that remove a record are not copied. Compaction always works on the oldest file, so no
//! older file can still contain the removed record.

use super::batch::{self, Batch, ENTRY_BYTES, HEAD_BYTES};
use super::files::Files;
use super::index::Name;
use super::{Log, Place};
use std::io;

/// Commits start compacting only when outdated bytes exceed live bytes by this much.
const SLACK_BYTES: u64 = if cfg!(test) { 1 << 16 } else { 64 << 20 };

/// The minimum number of bytes of old files that a commit scans during compaction.
const LEAST_STEP: usize = if cfg!(test) { 1 << 10 } else { 64 << 10 };

/// The number of bytes that one step of [`Log::compact`] scans. A step also keeps this much disk
/// space free, and runs only if at least this many bytes are outdated.
const STEP_BYTES: u64 = if cfg!(test) { 1 << 12 } else { 1 << 20 };

/// Limits the cost of [`Log::compact`]: it copies at most this many bytes of live records for each
/// byte that it frees.
const WORTHWHILE: u64 = 32;

#[derive(Debug, Default)]
pub(super) struct Cleaner {
    /// The offset in the oldest file at which compaction continues.
    at: u64,
    /// Fully compacted files. They can be removed once the last commit is on disk.
    done: Vec<u64>,
}

impl<F: Files> Log<F> {
    /// Returns the number of the oldest file that the log still needs.
    pub(super) fn oldest(&self) -> u64 {
        self.sealed.first_key_value().map_or(self.current, |(number, _)| *number)
    }

    fn outdated_bytes(&self) -> u64 {
        (self.sealed.values().sum::<u64>() + self.end).saturating_sub(self.index.live)
    }

    /// Copies records of the oldest file into the batch that is about to be written.
    pub(super) fn clean(&mut self) -> io::Result<()> {
        if self.outdated_bytes() < self.index.live + SLACK_BYTES {
            return Ok(());
        }
        let mut left = LEAST_STEP.max(2 * self.batch.len());
        while left > 0 && !self.sealed.is_empty() {
            left = left.saturating_sub(self.clean_batch()?);
        }
        Ok(())
    }

    /// Runs one step of compaction as a separate durable commit. Compaction normally runs as part
    /// of each write, but a node with a full disk accepts no writes.
    ///
    /// Returns false and writes nothing if too few bytes are outdated. It does the same if the
    /// current records of the oldest file do not fit into `free_bytes`.
    ///
    /// # Errors
    /// As [`Log::commit`].
    pub fn compact(&mut self, free_bytes: u64) -> io::Result<bool> {
        let (oldest, worthwhile) = (self.oldest(), STEP_BYTES.max(self.index.live / WORTHWHILE));
        let fits = self.index.live_in(oldest) + STEP_BYTES <= free_bytes;
        if self.waiting_bytes() > 0 || self.outdated_bytes() < worthwhile || !fits {
            return Ok(false);
        }
        if self.sealed.is_empty() {
            self.end_file()?;
        }
        // Stop at the end of the oldest file. The disk may have room for the next file's records
        // only after the oldest file is removed.
        let mut left = STEP_BYTES as usize;
        while left > 0 && self.oldest() == oldest {
            left = left.saturating_sub(self.clean_batch()?);
        }
        // Append the batch even if it is empty: its header records the oldest file still needed.
        self.append(true).map(|()| true)
    }

    /// Compacts the next batch of the oldest file: copies its records that are still current.
    /// Returns the length of that batch.
    fn clean_batch(&mut self) -> io::Result<usize> {
        let Some((&file, &length_of_file)) = self.sealed.first_key_value() else { return Ok(0) };
        let (at, rest) = (self.cleaner.at, length_of_file - self.cleaner.at);
        let head = self.files.read(file, at, (HEAD_BYTES as u64).min(rest) as usize)?;
        let length = batch::length_of(&head).filter(|length| *length as u64 <= rest);
        let bytes = self.files.read(file, at, length.unwrap_or(0))?;
        // `rest` is 0 if recovery found no intact batch in this file. Then there is nothing to
        // copy.
        if rest > 0 {
            // Return an error if the batch is damaged. Recovery handles the damage at the node's
            // next start, and keeps all readable records.
            let damaged = || io::Error::new(io::ErrorKind::InvalidData, "the log is damaged");
            let batch = Batch::parse(&bytes).ok_or_else(damaged)?;
            self.copy(file, at + HEAD_BYTES as u64, batch.entries);
            self.cleaner.at += bytes.len() as u64;
        }
        if self.cleaner.at == length_of_file {
            self.sealed.remove(&file);
            self.cleaner.done.push(file);
            self.cleaner.at = 0;
        }
        Ok(bytes.len())
    }

    /// Copies the live entries among `entries` into the pending batch. `begins` is the offset of
    /// `entries` in `file`.
    fn copy(&mut self, file: u64, begins: u64, entries: &[u8]) {
        for (at, name, content) in batch::entries(entries) {
            let (key, Some(content)) = (Name::new(name), content) else { continue };
            let length = ENTRY_BYTES + name.len() + content.len();
            let old = Place {
                file: file as u32,
                at: (begins as usize + at + ENTRY_BYTES) as u32,
                content: content.len() as u32,
                name: name.len() as u16,
            };
            if self.index.get(&key) == Some(old) {
                let at = self.end as usize + self.batch.len() + ENTRY_BYTES;
                self.batch.extend_from_slice(
                    &entries[old.at as usize - ENTRY_BYTES - begins as usize..][..length],
                );
                self.index.insert(key, Place { file: self.current as u32, at: at as u32, ..old });
            }
        }
    }

    /// Removes the files that are not needed any more. The last commit must be on disk.
    pub(super) fn remove_cleaned(&mut self) -> io::Result<()> {
        std::mem::take(&mut self.cleaner.done)
            .into_iter()
            .try_for_each(|file| self.files.remove(file))
    }
}
