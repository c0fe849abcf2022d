//! The version number of the record format, kept in the file `format` of the data folder. An
//! unknown number means that a different version of this program wrote the data. It is never
//! treated as damage.
//!
//! | format | what is new |
//! |---|---|
//! | 1 | the file `format` does not exist |
//! | 2 | the records `MarkFor` and `MarkOf` |
//! | 3 | a log in place of a database (`migrate.rs`) |
//!
//! Raise [`FORMAT`] when a record is added or changed. Then either read both forms, or convert the
//! old records when a folder is opened.
//!
//! The file holds the number and its CRC-32. If they do not match, the file is damaged and is
//! ignored. A different version is then still detected from the records: such a record has a
//! correct checksum but cannot be decoded.

use super::disk::DiskError;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;

const FILE: &str = "format";

/// The format that this version writes.
pub(super) const FORMAT: u32 = 3;

/// The oldest format that this version reads.
const OLDEST: u32 = 1;

/// Refuses a data folder whose format this version does not know. Call it before changing anything
/// in the folder. Returns true if the format is older or not recorded. The caller must then
/// [`write`] the current number once the folder is open.
pub(super) fn check(folder: &Path) -> Result<bool, DiskError> {
    let io = |error| DiskError::io(folder, error);
    let found = match fs::read(folder.join(FILE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        bytes => number(&bytes.map_err(io)?),
    };
    match found {
        Some(FORMAT) => Ok(false),
        None | Some(OLDEST..FORMAT) => Ok(true),
        Some(_) => Err(DiskError::OtherVersion(folder.into())),
    }
}

/// Parses the format number from the file's content; `None` if the file is damaged.
fn number(bytes: &[u8]) -> Option<u32> {
    let number = str::from_utf8(bytes).ok()?.split(' ').next()?.parse().ok()?;
    (bytes == text(number).as_bytes()).then_some(number)
}

fn text(number: u32) -> String {
    format!("{number} {:08x}\n", crc32fast::hash(&number.to_le_bytes()))
}

pub(super) fn write(folder: &Path, number: u32) -> io::Result<()> {
    let mut file = File::create(folder.join(FILE))?;
    file.write_all(text(number).as_bytes())?;
    file.sync_all()?;
    File::open(folder)?.sync_all()
}
