//! Closes the gaps of a damaged log in place, for a disk without room for a copy.
//!
//! Each lost commit becomes an empty batch with its number, written over the damaged bytes. No
//! intact batch is moved or changed, so it is safe to interrupt the work: the next start finds the
//! rest of the gap.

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

/// Lost commits before an intact batch.
#[derive(Debug)]
pub(super) struct Gap {
    pub(super) file: u64,
    /// The damaged bytes before the intact batch in its file. If they begin at 0, the gap may reach
    /// into earlier files.
    pub(super) bytes: Range<usize>,
    /// The number of the last commit before the gap.
    pub(super) before: Option<u64>,
    /// The head of the intact batch.
    pub(super) next: Commit,
    pub(super) oldest: u64,
}

/// Bytes to write, with their file and position.
type Patch = (u64, u64, Vec<u8>);

impl Gap {
    /// Empty batches with these numbers, `length` bytes together.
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
    /// Closes the gaps that [`Log::open`] has found. Open the log again afterwards. Returns false,
    /// and changes nothing, if only a copy helps: a page cannot be read, or the batches are out of
    /// order.
    ///
    /// The patched log no longer shows that commits are lost. The caller must first record that on
    /// disk, or the node would count for reads without writes that it has acknowledged.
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
        // This batch says which files are needed, in case the first ones are lost.
        self.append(true).map(|()| true)
    }

    fn patches(&self, gap: &Gap) -> Option<Vec<Patch>> {
        let (end, room) = (gap.next.number, (gap.bytes.len() / HEAD_BYTES) as u64);
        let first = gap.before.map_or(end.checked_sub(1), |before| before.checked_add(1))?;
        // Commits from `middle` on go where the damaged bytes are, the others to the end of the
        // file before.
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
