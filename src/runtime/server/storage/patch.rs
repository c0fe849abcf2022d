//! Repairs a damaged log in place, for when the disk has no room for a copy of the log.
//!
//! Each lost commit is replaced by an empty batch with the same number, written over the damaged
//! bytes. A batch with unreadable records is written again without them. No intact batch is moved
//! or changed. If the repair is interrupted, the next start finds the remaining damage. A power cut
//! can tear a batch that is being rewritten, so the node first saves that batch's bytes.

use super::batch::{self, Batch, Commit, Generation, HEAD_BYTES};
use super::files::{Files, PIECE_BYTES, pieces};
use super::reader::unreliable;
use super::salvage::Damage;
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

/// A range of a file that a repair overwrites.
#[derive(Clone, Debug)]
pub(super) struct Patch {
    file: u64,
    range: Range<usize>,
    content: Content,
}

/// What a [`Patch`] writes. The bytes are built during the write, because the damage can be longer
/// than the node's free memory.
#[derive(Clone, Debug)]
enum Content {
    Zeros,
    /// The batch that the range holds, without its unreadable entries.
    Rewrite(Rewrite),
    /// One empty batch for each commit in `numbers`.
    Fillers {
        numbers: Range<u64>,
        life: Generation,
        oldest: u64,
    },
}

/// Says how to build an intact batch from the bytes of a damaged one.
#[derive(Clone, Debug)]
struct Rewrite {
    commit: Commit,
    oldest: u64,
    damage: Damage,
    /// The readable entries, as ranges that count from the end of the header.
    kept: Vec<Range<usize>>,
    /// The checksum of the new batch, computed from the bytes that recovery has verified. The repair
    /// reads these bytes again, and must not give a valid checksum to the result of a faulty read.
    checksum: u32,
}

impl Rewrite {
    /// Builds the new batch from the `entries` of the old one. Both have the same length.
    fn batch(&self, entries: &[u8]) -> Vec<u8> {
        let mut readable = Vec::new();
        for range in &self.kept {
            readable.extend_from_slice(&entries[range.clone()]);
        }
        batch::padded(&readable, HEAD_BYTES + entries.len(), self.commit, self.oldest)
    }
}

impl Patch {
    pub(super) fn zeros(file: u64, range: Range<usize>) -> Patch {
        Patch { file, range, content: Content::Zeros }
    }

    /// A patch that writes `batch` again at the offset `begins` of `file`, with only the entries in
    /// the ranges `kept`.
    pub(super) fn rewrite(
        (file, begins): (u64, usize),
        batch: &Batch<'_>,
        damage: Damage,
        kept: Vec<Range<usize>>,
    ) -> Patch {
        let (commit, oldest) = (batch.commit, batch.oldest);
        let mut rewrite = Rewrite { commit, oldest, damage, kept, checksum: 0 };
        rewrite.checksum = batch::checksum_of(&rewrite.batch(batch.entries));
        Patch { file, range: begins..begins + batch.length(), content: Content::Rewrite(rewrite) }
    }

    fn write_to(self, files: &mut impl Files) -> io::Result<()> {
        let Patch { file, range, content } = self;
        match content {
            Content::Zeros => {
                for piece in pieces(range) {
                    files.write(file, piece.start as u64, &vec![0; piece.len()])?;
                }
            }
            Content::Rewrite(rewrite) => {
                let mut old = files.read(file, range.start as u64, range.len())?;
                if let Damage::Bit(bit) = rewrite.damage {
                    old[bit / 8] ^= 1 << (bit % 8);
                }
                let new = rewrite.batch(&old[HEAD_BYTES..]);
                if batch::checksum_of(&new) != rewrite.checksum {
                    return Err(unreliable(file));
                }
                files.write(file, range.start as u64, &new)?;
            }
            Content::Fillers { numbers, life, oldest } => {
                let (mut at, mut pending) = (range.start, Vec::new());
                for number in numbers.clone() {
                    // All batches get the same length, because a later start reads each one into
                    // memory whole.
                    let length = (range.end - at - pending.len()) / (numbers.end - number) as usize;
                    if pending.len() + length > PIECE_BYTES {
                        files.write(file, at as u64, &pending)?;
                        at += std::mem::take(&mut pending).len();
                    }
                    let commit = Commit { life, number, durable: 0 };
                    pending.extend(batch::padded(&[], length, commit, oldest));
                }
                files.write(file, at as u64, &pending)?;
            }
        }
        files.sync(file)
    }
}

impl Gap {
    /// A patch that fills `range` of `file` with empty batches for the lost commits `numbers`.
    fn fillers(&self, numbers: Range<u64>, file: u64, range: Range<usize>) -> Patch {
        let content = Content::Fillers { numbers, life: self.next.life, oldest: self.oldest };
        Patch { file, range, content }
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
    /// The disk has failed, or has returned other bytes than at the start.
    pub fn patch(mut self) -> io::Result<bool> {
        let Some(patches) = self.all_patches() else { return Ok(false) };
        for patch in patches {
            patch.write_to(&mut self.files)?;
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
            let mut ranges = Vec::new();
            if self.sealed.get(&file) == Some(&0) {
                ranges.push(0..length as usize);
            }
            for patch in patches.iter().filter(|patch| patch.file == file) {
                let is_at_end = self.sealed.get(&file) == Some(&(patch.range.start as u64));
                let end = if is_at_end { length as usize } else { patch.range.end };
                ranges.push(patch.range.start..end);
            }
            for piece in ranges.into_iter().flat_map(pieces) {
                out.write_all(&self.files.read(file, piece.start as u64, piece.len())?)?;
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
        let first = match gap.before {
            Some(before) => before.checked_add(1)?,
            // The start of the log is damaged, so the number of lost commits is unknown. Assume one
            // for each piece of damaged bytes, so that no empty batch is longer than a piece.
            None => end.checked_sub(1)?.saturating_sub((gap.bytes.len() / PIECE_BYTES) as u64),
        };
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
            patches.push(gap.fillers(first..middle, *file, *at as usize..(at + length) as usize));
        }
        if middle < end {
            patches.push(gap.fillers(middle..end, gap.file, gap.bytes.clone()));
        }
        (middle < end || gap.bytes.is_empty()).then_some(patches)
    }
}
