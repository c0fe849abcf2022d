//! Reads text files. Handles byte order marks and UTF-16, and refuses files that are too large.
//! `private.rs` keeps files with a user's data from the other users of the machine.

pub mod private;
pub mod spelling;

use anyhow::{Context as _, Result, ensure};
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

/// The maximum size of a settings file.
pub const MAX_BYTES: u64 = 1 << 20;

/// The text of a file, without its byte order mark. Errors name the file.
///
/// # Errors
/// The file cannot be read, is larger than `most` bytes, or is not text.
pub fn read(path: &Path, most: u64) -> Result<String> {
    let about = || format!("cannot read {}", path.display());
    let mut bytes = Vec::new();
    let file = File::open(path).with_context(about)?;
    file.take(most + 1).read_to_end(&mut bytes).with_context(about)?;
    let fits = bytes.len() as u64 <= most;
    ensure!(fits, "{}: it is larger than {} MiB", about(), most >> 20);
    decode(bytes).with_context(about)
}

/// Decodes `bytes` as UTF-8 or UTF-16, and drops the byte order mark.
///
/// # Errors
/// The bytes are not valid text.
pub fn decode(bytes: Vec<u8>) -> Result<String> {
    let wide = |unit: fn([u8; 2]) -> u16| {
        let units = bytes[2..].chunks(2).map(|two| unit([two[0], *two.get(1).unwrap_or(&0)]));
        let text: Result<String, _> = char::decode_utf16(units).collect();
        text.context("it is not UTF-16 text")
    };
    match bytes[..] {
        [0xFF, 0xFE, ..] => wide(u16::from_le_bytes),
        [0xFE, 0xFF, ..] => wide(u16::from_be_bytes),
        _ => {
            let text = String::from_utf8(bytes).context("it is not UTF-8 text")?;
            Ok(text.strip_prefix('\u{feff}').map(Into::into).unwrap_or(text))
        }
    }
}

/// Like [`read`], but replaces each carriage return (CR) that is not part of CRLF by a line
/// feed. Otherwise a comment that ends with a CR would also swallow the next line.
///
/// Do not use this function for a file in which a CR can be data, such as a password.
pub fn read_lines(path: &Path, most: u64) -> Result<String> {
    let text = read(path, most)?;
    Ok(Vec::from_iter(text.split("\r\n").map(|part| part.replace('\r', "\n"))).join("\r\n"))
}
