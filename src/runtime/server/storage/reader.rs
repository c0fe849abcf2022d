//! Reads one file of the log at a start, piece by piece. The reader holds only one piece in memory,
//! or one batch if that is longer. So it reads some bytes again, and a faulty disk can then return
//! other bytes than before.

use super::batch::{self, Batch, CHECKED_FROM, Commit, Generation, HEAD_BYTES, Head};
use super::files::{Files, PAGE_BYTES, PIECE_BYTES, pieces, read_pages};
use super::records::CHECKSUM_BYTES;
use std::io;
use std::ops::Range;

/// A file of the log, in which unreadable pages appear as zeros.
pub(super) struct Reader<'a, F> {
    files: &'a F,
    pub(super) number: u64,
    pub(super) length: usize,
    /// The bytes that were read last. They begin at the offset `begins` of the file.
    piece: Vec<u8>,
    begins: usize,
    /// The error of the latest read that met an unreadable page.
    error: Option<io::Error>,
    has_readable_page: bool,
}

/// The place of an intact batch in its file, and its commit.
pub(super) struct Found {
    pub(super) bytes: Range<usize>,
    pub(super) commit: Commit,
}

impl Found {
    fn new(at: usize, batch: &Batch<'_>) -> Found {
        Found { bytes: at..at + batch.length(), commit: batch.commit }
    }
}

impl<'a, F: Files> Reader<'a, F> {
    pub(super) fn new(files: &'a F, number: u64, length: usize) -> Reader<'a, F> {
        let piece = Vec::new();
        Reader { files, number, length, piece, begins: 0, error: None, has_readable_page: false }
    }

    /// Returns whether every page that was asked for could be read.
    ///
    /// # Errors
    /// The file has several pages, and none could be read. The device may only be disconnected, so
    /// this does not count as damage.
    pub(super) fn was_whole(self) -> io::Result<bool> {
        let Some(error) = self.error else { return Ok(true) };
        if self.has_readable_page || self.length <= PAGE_BYTES {
            return Ok(false);
        }
        let number = self.number;
        let what = format!(
            "no page of log file {number} can be read ({error}); if that lasts, move the file away"
        );
        Err(io::Error::new(error.kind(), what))
    }

    /// Drops the piece in memory, so that the next bytes come from the disk.
    pub(super) fn forget(&mut self) {
        (self.piece, self.begins) = (Vec::new(), 0);
    }

    /// Returns the bytes in `range`, which must lie within the file.
    pub(super) fn bytes(&mut self, range: Range<usize>) -> &[u8] {
        if range.start < self.begins || range.end > self.begins + self.piece.len() {
            let end = self.length.min(range.start + PIECE_BYTES).max(range.end);
            // The old piece is freed first, so that the two are never in memory together.
            self.forget();
            let (piece, unread) = read_pages(self.files, self.number, range.start..end);
            (self.piece, self.begins) = (piece, range.start);
            self.has_readable_page |= unread.as_ref().is_none_or(|unread| !unread.are_all);
            if let Some(unread) = unread {
                self.error = Some(unread.error);
            }
        }
        &self.piece[range.start - self.begins..range.end - self.begins]
    }

    /// Returns the bytes of a header at offset `at`, or `None` if the file ends before them.
    pub(super) fn head(&mut self, at: usize) -> Option<Head> {
        if at + HEAD_BYTES > self.length {
            return None;
        }
        self.bytes(at..at + HEAD_BYTES).try_into().ok()
    }

    /// Computes the checksum of the batch that fills `range`.
    pub(super) fn checksum(&mut self, range: Range<usize>) -> u32 {
        let mut hasher = crc32fast::Hasher::new();
        self.hash(range.start + CHECKED_FROM..range.end, &mut hasher);
        hasher.finalize()
    }

    /// Whether the record with this `name` and `content` has the right checksum.
    pub(super) fn is_intact_record(&mut self, name: Range<usize>, content: Range<usize>) -> bool {
        if content.len() < CHECKSUM_BYTES {
            return false;
        }
        let (mut hasher, checked) = (crc32fast::Hasher::new(), content.start + CHECKSUM_BYTES);
        self.hash(name, &mut hasher);
        let stored = self.bytes(content.start..checked).to_vec();
        self.hash(checked..content.end, &mut hasher);
        stored == hasher.finalize().to_le_bytes()
    }

    fn hash(&mut self, range: Range<usize>, hasher: &mut crc32fast::Hasher) {
        for piece in pieces(range) {
            hasher.update(self.bytes(piece));
        }
    }

    /// Returns the batch at offset `at`, or `None` if it is damaged or incomplete.
    pub(super) fn batch(&mut self, at: usize) -> Option<Batch<'_>> {
        let head = self.head(at)?;
        let end = at + batch::length_of(&head).filter(|length| at + length <= self.length)?;
        // A damaged header can claim any length, so a long batch is checked before it is read whole.
        if end - at > PIECE_BYTES && self.checksum(at..end) != batch::checksum_of(&head) {
            return None;
        }
        Batch::parse(self.bytes(at..end))
    }

    /// Returns the first intact batch at or after `from`.
    ///
    /// After damaged bytes, only a batch of the same store as `life` counts. A client's value cannot
    /// be mistaken for such a batch, because clients do not know the store's random id.
    pub(super) fn find_batch(&mut self, from: usize, life: Generation) -> Option<Found> {
        if let Some(batch) = self.batch(from) {
            return Some(Found::new(from, &batch));
        }
        let mut at = from + 1;
        while at + HEAD_BYTES <= self.length {
            // The search takes one page at a time, because a longer range would often force a read.
            let bytes = self.bytes(at..self.length.min(at + PAGE_BYTES));
            // The checksum is computed last. A client's value could contain many fake headers of
            // long batches, each costly to checksum.
            match bytes.windows(HEAD_BYTES).position(|head| batch::is_of_store(head, life)) {
                Some(skipped) => {
                    at += skipped;
                    if let Some(batch) = self.batch(at) {
                        return Some(Found::new(at, &batch));
                    }
                    at += 1;
                }
                None => at += bytes.len() + 1 - HEAD_BYTES,
            }
        }
        None
    }

    /// Returns how many bytes follow the offset `from`, without the zeros at the end of the file.
    pub(super) fn written_after(&mut self, from: usize) -> usize {
        for piece in pieces(from..self.length).rev() {
            if let Some(last) = self.bytes(piece.clone()).iter().rposition(|byte| *byte != 0) {
                return piece.start + last + 1 - from;
            }
        }
        0
    }
}

/// Returns the error for two reads of `file` that have returned different bytes.
pub(super) fn unreliable(file: u64) -> io::Error {
    let what = format!("two reads of log file {file} differ; check the disk, and start again");
    io::Error::new(io::ErrorKind::InvalidData, what)
}
