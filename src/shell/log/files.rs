//! The files under a log, real or simulated.

use std::collections::BTreeMap;
use std::io::Result;

/// What a disk reads as one.
const PAGE_BYTES: usize = 4096;

/// Numbered files. A log writes at the end of the last one only.
pub trait Files {
    /// All files with their lengths.
    fn list(&self) -> Result<BTreeMap<u64, u64>>;

    /// Begins a file. It is there after a crash.
    fn create(&mut self, number: u64) -> Result<()>;

    /// Reads exactly `length` bytes.
    fn read(&self, number: u64, at: u64, length: usize) -> Result<Vec<u8>>;

    /// Reads the first `length` bytes. Returns false if some pages cannot be read; they are zeros
    /// then.
    fn read_what_is_readable(&self, number: u64, length: usize) -> (Vec<u8>, bool) {
        if let Ok(bytes) = self.read(number, 0, length) {
            return (bytes, true);
        }
        let page = |at| {
            let length = PAGE_BYTES.min(length - at);
            self.read(number, at as u64, length).unwrap_or_else(|_| vec![0; length])
        };
        ((0..length).step_by(PAGE_BYTES).flat_map(page).collect(), false)
    }

    /// Writes bytes that a crash may undo, page by page, until [`Files::sync`]. What is between
    /// them and the former end reads as zeros.
    fn write(&mut self, number: u64, at: u64, bytes: &[u8]) -> Result<()>;

    fn sync(&mut self, number: u64) -> Result<()>;

    /// Cuts a file off at this length.
    fn cut(&mut self, number: u64, length: u64) -> Result<()>;

    /// Removes a file. It does not come back after a crash.
    fn remove(&mut self, number: u64) -> Result<()>;
}
