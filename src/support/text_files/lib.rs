//! Reads text files. Handles byte order marks and UTF-16, and refuses files that are too large.
//!
//! | file | job |
//! |---|---|
//! | `toml_text.rs` | parses all TOML that users write |
//! | `spelling.rs` | accepts the ways in which people spell settings |
//! | `private.rs` | keeps files with a user's data from the other users of the machine |

pub mod private;
pub mod spelling;
pub mod toml_text;

use anyhow::{Context as _, Result, ensure};
use std::ffi::OsStr;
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
    decode(&bytes).with_context(about)
}

/// Decodes `bytes` as UTF-8 or UTF-16, and drops the byte order mark.
///
/// # Errors
/// The bytes are not valid text.
pub fn decode(bytes: &[u8]) -> Result<String> {
    let (text, encoding, has_errors) = encoding_rs::UTF_8.decode(bytes);
    ensure!(!has_errors, "it is not {} text", encoding.name());
    Ok(text.into())
}

/// Whether the name of `path` ends in a dot and `ending`, in any case.
pub fn has_ending(path: impl AsRef<Path>, ending: &str) -> bool {
    path.as_ref().extension().is_some_and(|own| own.eq_ignore_ascii_case(ending))
}

/// Quotes `word` for a shell, for use in a command that is suggested to the user. Bytes that are
/// not UTF-8 are replaced.
pub fn quoted(word: impl AsRef<OsStr>) -> String {
    let word = word.as_ref().to_string_lossy();
    // Return a plain word unquoted. `shlex` would quote any word with `=` or `,`, and most values
    // of our flags contain one of them.
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./=,:@%+".contains(letter);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.into();
    }
    shlex::Quoter::new().allow_nul(true).quote(&word).expect("every byte is allowed").into()
}

/// Like [`read`], but replaces each carriage return (CR) that is not part of CRLF by a line
/// feed. Otherwise a comment that ends with a CR would also swallow the next line.
///
/// Do not use this function for a file in which a CR can be data, such as a password.
pub fn read_lines(path: &Path, most: u64) -> Result<String> {
    let text = read(path, most)?;
    Ok(Vec::from_iter(text.split("\r\n").map(|part| part.replace('\r', "\n"))).join("\r\n"))
}
