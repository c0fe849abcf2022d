//! Gives back the room of outdated records: copies what still counts in the oldest file to the end of the log, a little with
//! each commit, and then removes the file.
//!
//! It is always the oldest, so a record that says that another one is removed has nothing left to hide, and need not be copied.

use super::batch::{self, Batch, ENTRY_BYTES, HEAD_BYTES};
use super::files::Files;
use super::index::Name;
use super::{Log, Place};
use std::io;

/// Outdated bytes that do not matter, however few records there are.
const SLACK_BYTES: u64 = if cfg!(test) { 1 << 16 } else { 64 << 20 };

/// The least that a commit looks through, in bytes.
const LEAST_STEP: usize = if cfg!(test) { 1 << 10 } else { 64 << 10 };

#[derive(Debug, Default)]
pub(super) struct Cleaner {
    /// Where the next batch of the oldest file begins.
    at: u64,
    /// Files from which nothing is needed once the last commit is on disk.
    done: Vec<u64>,
}

impl<F: Files> Log<F> {
    /// The number of the first file that is needed.
    pub(super) fn oldest(&self) -> u64 {
        self.sealed.first_key_value().map_or(self.current, |(number, _)| *number)
    }

    /// Copies records of the oldest file into the batch that is about to be written.
    pub(super) fn clean(&mut self) -> io::Result<()> {
        let all = self.sealed.values().sum::<u64>() + self.end;
        if all < 2 * self.index.live + SLACK_BYTES {
            return Ok(());
        }
        let mut left = LEAST_STEP.max(2 * self.batch.len());
        while let Some((&file, &length_of_file)) = self.sealed.first_key_value() {
            let rest = length_of_file - self.cleaner.at;
            let head = (HEAD_BYTES as u64).min(rest) as usize;
            let head = self.files.read(file, self.cleaner.at, head)?;
            let length = batch::length_of(&head).filter(|length| *length as u64 <= rest);
            let bytes = self.files.read(file, self.cleaner.at, length.unwrap_or(0))?;
            // The next start keeps what can be read.
            let damaged = || io::Error::new(io::ErrorKind::InvalidData, "the log is damaged");
            let batch = Batch::parse(&bytes).ok_or_else(damaged)?;
            self.copy(file, self.cleaner.at + HEAD_BYTES as u64, batch.entries);
            self.cleaner.at += bytes.len() as u64;
            if self.cleaner.at == length_of_file {
                self.sealed.remove(&file);
                self.cleaner.done.push(file);
                self.cleaner.at = 0;
            }
            left = left.saturating_sub(bytes.len());
            if left == 0 {
                break;
            }
        }
        Ok(())
    }

    /// Copies the entries that still count. They begin at `begins` in `file`.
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
