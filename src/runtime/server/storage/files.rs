//! The file interface that a log uses, with a real or a simulated disk behind it.

use std::collections::BTreeMap;
use std::io::{Error, Result};
use std::ops::Range;

/// The size of a disk page, the unit in which a read succeeds or fails.
const PAGE_BYTES: usize = 4096;

/// A start reads the files in pieces of this size, so that it needs little memory.
pub const PIECE_BYTES: usize = if cfg!(test) { PAGE_BYTES } else { 1 << 20 };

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
        read_file(self, number, range.clone()).unwrap_or_else(|_| (vec![0; range.len()], false))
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

/// Reads a file like [`Files::read_what_is_readable`], with zeros for unreadable pages. Also
/// returns whether all pages could be read.
///
/// A page counts as unreadable only if it keeps failing while other pages can be read. If all pages
/// from the start of the file fail, the device may only be disconnected, so the function returns an
/// error instead.
pub(super) fn read_file<F: Files + ?Sized>(
    files: &F,
    number: u64,
    range: Range<usize>,
) -> Result<(Vec<u8>, bool)> {
    let error = match files.read(number, range.start as u64, range.len()) {
        Ok(bytes) => return Ok((bytes, true)),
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
    if range.start == 0 && pages > 1 && unread.len() == pages {
        let what = format!(
            "no page of log file {number} can be read ({error}); if that lasts, move the file away"
        );
        return Err(Error::new(error.kind(), what));
    }
    let is_whole = unread.is_empty();
    bytes.drain(..range.start % PAGE_BYTES);
    Ok((bytes, is_whole))
}
