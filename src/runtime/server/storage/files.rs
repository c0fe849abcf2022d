//! The file interface that a log uses, with a real or a simulated disk behind it.

use std::collections::BTreeMap;
use std::io::{Error, Result};
use std::ops::Range;

/// The size of a disk page, the unit in which a read succeeds or fails.
pub(super) const PAGE_BYTES: usize = 4096;

/// A start reads the files in pieces of this size, so that it needs little memory.
pub const PIECE_BYTES: usize = if cfg!(test) { PAGE_BYTES } else { 1 << 20 };

/// Splits `range` into consecutive ranges of at most [`PIECE_BYTES`].
pub fn pieces(range: Range<usize>) -> impl DoubleEndedIterator<Item = Range<usize>> {
    let end = range.end;
    range.step_by(PIECE_BYTES).map(move |at| at..end.min(at + PIECE_BYTES))
}

/// A set of numbered files. A log appends only to the file with the highest number.
pub trait Files {
    /// Returns the number and the length of each file.
    fn list(&self) -> Result<BTreeMap<u64, u64>>;

    /// Creates a file durably, so that it still exists after a crash.
    fn create(&mut self, number: u64) -> Result<()>;

    /// Reads exactly `length` bytes.
    fn read(&self, number: u64, at: u64, length: usize) -> Result<Vec<u8>>;

    /// Reads a `range` of a file, and fills unreadable pages with zeros. The returned flag is false
    /// if any page was unreadable.
    fn read_what_is_readable(&self, number: u64, range: Range<usize>) -> (Vec<u8>, bool) {
        let (bytes, unread) = read_pages(self, number, range);
        (bytes, unread.is_none())
    }

    /// Writes `bytes` at offset `at`. Until [`Files::sync`], a crash may undo any of the written
    /// pages. If `at` is past the end of the file, the gap reads as zeros.
    fn write(&mut self, number: u64, at: u64, bytes: &[u8]) -> Result<()>;

    fn sync(&mut self, number: u64) -> Result<()>;

    /// Truncates a file to `length` bytes.
    fn cut(&mut self, number: u64, length: u64) -> Result<()>;

    /// Removes a file. It does not come back after a crash.
    fn remove(&mut self, number: u64) -> Result<()>;
}

/// The pages of a range that could not be read.
pub(super) struct UnreadPages {
    /// The error of the first attempt to read the range.
    pub(super) error: Error,
    /// Whether no page of the range could be read.
    pub(super) are_all: bool,
}

/// Reads a `range` of a file, with zeros for unreadable pages. A page counts as unreadable only if
/// it keeps failing.
pub(super) fn read_pages<F: Files + ?Sized>(
    files: &F,
    number: u64,
    range: Range<usize>,
) -> (Vec<u8>, Option<UnreadPages>) {
    let error = match files.read(number, range.start as u64, range.len()) {
        Ok(bytes) => return (bytes, None),
        Err(error) => error,
    };
    let first_page = range.start / PAGE_BYTES;
    let mut bytes = vec![0; range.end - first_page * PAGE_BYTES];
    let mut unread = Vec::from_iter(bytes.chunks_mut(PAGE_BYTES).enumerate());
    let (pages, mut futile_rounds) = (unread.len(), 0);
    while futile_rounds < 2 {
        let before = unread.len();
        unread.retain_mut(|(page, target)| {
            let read = files.read(number, ((first_page + *page) * PAGE_BYTES) as u64, target.len());
            read.map(|found| target.copy_from_slice(&found)).is_err()
        });
        futile_rounds += usize::from(unread.len() == before);
    }
    let unread =
        (!unread.is_empty()).then_some(UnreadPages { error, are_all: unread.len() == pages });
    bytes.drain(..range.start % PAGE_BYTES);
    (bytes, unread)
}
