//! Repairs a damaged log in place, for when the disk has no room for a copy of the log.
//!
//! Each lost commit is replaced by an empty batch with the same number, written over the damaged
//! bytes. No intact batch is moved or changed. So it is safe to interrupt the repair: the next
//! start finds the rest of the gap.

use super::batch::{self, Commit, HEAD_BYTES};
use super::files::Files;
use super::{FILE_BYTES, Log};
use std::io;
use std::ops::Range;

#[derive(Debug, Default)]
pub(super) struct Gaps {
    pub(super) all: Vec<Gap>,
    pub(super) has_unreadable_page: bool,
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
            bytes.extend(batch::filler(length, commit, self.oldest));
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
        let patches: Option<Vec<_>> = self.gaps.all.iter().map(|gap| self.patches(gap)).collect();
        let Some(patches) = patches.filter(|_| !self.gaps.has_unreadable_page) else {
            return Ok(false);
        };
        for (file, at, bytes) in patches.into_iter().flatten() {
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
