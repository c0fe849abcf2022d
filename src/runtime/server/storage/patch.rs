//! Repairs a damaged log in place, for when the disk has no room for a copy of the log.
//!
//! Each lost commit is replaced by an empty batch with the same number, written over the damaged
//! bytes. A batch with unreadable records is written again without them. No intact batch is moved
//! or changed. If the repair is interrupted, the next start finds the remaining damage. A power cut
//! can tear a batch that is being rewritten, so the node first saves that batch's bytes.

use super::batch::{self, Commit, HEAD_BYTES};
use super::files::Files;
use super::{FILE_BYTES, Log};
use dynamo_protocol::store::RecordKey;
use std::io;
use std::ops::Range;

#[derive(Debug, Default)]
pub(super) struct Gaps {
    pub(super) all: Vec<Gap>,
    pub(super) has_unreadable_page: bool,
    /// The names of the unreadable records. An entry is `None` if the name cannot be decoded
    /// either.
    pub(super) records: Vec<Option<RecordKey>>,
    /// The writes that a repair in place must make: they rewrite batches without their unreadable
    /// records, and zero any damaged bytes at the end of the log.
    pub(super) rewrites: Vec<Patch>,
}

/// A sequence of lost commits in the log. An undamaged batch follows it.
#[derive(Debug)]
pub(super) struct Gap {
    pub(super) file: u64,
    /// The damaged bytes in `file`. They end where the next undamaged batch begins. If they begin
    /// at offset 0, the damage may extend into earlier files.
    pub(super) bytes: Range<usize>,
    /// The number of the last commit before the gap.
    pub(super) before: Option<u64>,
    /// The commit of the intact batch that follows the gap.
    pub(super) next: Commit,
    pub(super) oldest: u64,
}

/// One write that repairs a gap: `(file, offset, bytes)`.
type Patch = (u64, u64, Vec<u8>);

impl Gap {
    /// Builds one empty batch for each commit in `numbers`. The last one is padded so that the
    /// total size is `length`.
    fn fillers(&self, numbers: Range<u64>, length: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(length);
        for number in numbers.clone() {
            let length = if number + 1 == numbers.end { length - bytes.len() } else { HEAD_BYTES };
            let commit = Commit { life: self.next.life, number, durable: 0 };
            bytes.extend(batch::padded(&[], length, commit, self.oldest));
        }
        bytes
    }
}

impl<F: Files> Log<F> {
    /// Writes an empty batch in place of each lost commit that [`Log::open`] has found. Open the
    /// log again afterwards. Returns false and changes nothing if a page is unreadable or the
    /// batches are out of order. Such a log must be copied instead.
    ///
    /// The patched log no longer shows that commits were lost, so the caller must first record the
    /// loss on disk. Otherwise the node would count towards read quorums although it lacks writes
    /// that it has acknowledged.
    ///
    /// # Errors
    /// The disk has failed.
    pub fn patch(mut self) -> io::Result<bool> {
        let Some(patches) = self.all_patches() else { return Ok(false) };
        for (file, at, bytes) in patches {
            self.files.write(file, at, &bytes)?;
            self.files.sync(file)?;
        }
        for (file, _) in self.sealed.iter().filter(|(_, length)| **length == 0) {
            self.files.remove(*file)?;
        }
        self.sealed.retain(|_, length| *length > 0);
        // The log's first files may have been lost. So append an empty batch, whose header records
        // which file is now the oldest.
        self.append(true).map(|()| true)
    }

    /// Copies the bytes that [`Log::patch`] would overwrite or remove to `out`.
    pub fn save_damaged(&self, out: &mut impl io::Write) -> io::Result<()> {
        let Some(patches) = self.all_patches() else { return Ok(()) };
        for (file, length) in self.files.list()? {
            if self.sealed.get(&file) == Some(&0) {
                out.write_all(&self.files.read(file, 0, length as usize)?)?;
            }
            for (_, at, bytes) in patches.iter().filter(|patch| patch.0 == file) {
                let is_at_end = self.sealed.get(&file) == Some(at);
                let count = if is_at_end { (length - at) as usize } else { bytes.len() };
                out.write_all(&self.files.read(file, *at, count)?)?;
            }
        }
        Ok(())
    }

    pub fn damaged_records(&self) -> &[Option<RecordKey>] {
        &self.gaps.records
    }

    fn all_patches(&self) -> Option<Vec<Patch>> {
        if self.gaps.has_unreadable_page {
            return None;
        }
        let mut all = self.gaps.rewrites.clone();
        for gap in &self.gaps.all {
            all.extend(self.patches(gap)?);
        }
        Some(all)
    }

    fn patches(&self, gap: &Gap) -> Option<Vec<Patch>> {
        let (end, room) = (gap.next.number, (gap.bytes.len() / HEAD_BYTES) as u64);
        let first = gap.before.map_or(end.checked_sub(1), |before| before.checked_add(1))?;
        // Each lost commit is replaced by an empty batch. The damaged bytes may be too few to hold
        // all these batches. So only the batches from number `middle` on overwrite the damaged
        // bytes. Batches with lower numbers are appended to the previous file.
        let middle = end - end.checked_sub(first)?.min(room);
        let mut patches = Vec::new();
        if first < middle {
            let (file, at) = self.sealed.range(..gap.file).rfind(|(_, length)| **length > 0)?;
            let length = (middle - first).saturating_mul(HEAD_BYTES as u64);
            if gap.bytes.start > 0 || length > FILE_BYTES {
                return None;
            }
            patches.push((*file, *at, gap.fillers(first..middle, length as usize)));
        }
        if middle < end {
            let fillers = gap.fillers(middle..end, gap.bytes.len());
            patches.push((gap.file, gap.bytes.start as u64, fillers));
        }
        (middle < end || gap.bytes.is_empty()).then_some(patches)
    }
}
