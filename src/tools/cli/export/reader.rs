//! Reads one line of an export. Parsed JSON can take 32 times the memory of its text, so the reader
//! checks size limits first, and drops an oversized line while reading it.

use super::line::Line;
use anyhow::{Context as _, Result, bail, ensure};
use dynamo_protocol::limits::MAX_VALUE_BYTES;
use dynamo_transport::codec::MAX_PEER_FRAME_BYTES;
use std::io::{BufRead, Read as _};

/// The maximum length of a line, in bytes. It is enough for the largest object that nodes can send,
/// even with JSON escapes.
const MAX_LINE_BYTES: usize = 256 << 20;

/// The number of bytes read at a time. A line shorter than this skips the size checks.
const CHUNK_BYTES: usize = 1 << 20;

/// The maximum number of characters in one JSON string. It exceeds the size limit of a value,
/// because Base64 needs four characters for three bytes.
const MAX_STRING: usize = 2 * MAX_VALUE_BYTES;
/// The maximum number of characters in all strings of one line together.
const MAX_STRINGS: usize = MAX_PEER_FRAME_BYTES / 2 * 3;

/// The maximum number of bytes outside of JSON strings in one line, not counting white space.
const MAX_STRUCTURE: usize = 1 << 20;

/// A line that is not parsed yet.
#[derive(Default)]
pub(super) struct Text {
    /// The line's content. Empty if the line exceeds a size limit.
    bytes: Vec<u8>,
    size: Size,
    /// The length of the line in the file; 0 at the end of the file.
    pub(super) length: usize,
    pub(super) has_line_feed: bool,
}

impl Text {
    pub(super) fn read(from: &mut dyn BufRead) -> Result<Text> {
        let mut text = Text::default();
        loop {
            let start = text.bytes.len();
            let length = from.take(CHUNK_BYTES as u64).read_until(b'\n', &mut text.bytes)?;
            text.length += length;
            text.has_line_feed = text.bytes.ends_with(b"\n");
            ensure!(
                text.length <= MAX_LINE_BYTES,
                "it is longer than {} MiB",
                MAX_LINE_BYTES >> 20
            );
            if text.length >= CHUNK_BYTES && text.size.excess().is_none() {
                text.bytes[start..].iter().for_each(|byte| text.size.add(*byte));
            }
            if text.size.excess().is_some() {
                text.bytes.clear();
            }
            if text.has_line_feed || length < CHUNK_BYTES {
                return Ok(text);
            }
            text.bytes.try_reserve(CHUNK_BYTES).context("it does not fit into the memory")?;
        }
    }

    pub(super) fn is_blank(&self) -> bool {
        self.size.excess().is_none() && self.bytes.trim_ascii().is_empty()
    }

    pub(super) fn parse(&self) -> Result<Line> {
        match self.size.excess() {
            Some(excess) => bail!(excess),
            None => Line::parse(&self.bytes),
        }
    }
}

/// Counts the size of a JSON text, separately for its strings and for everything else. An escape
/// sequence counts as one character.
#[derive(Default)]
struct Size {
    /// The length of the current string so far; `None` outside of a string.
    string: Option<usize>,
    longest: usize,
    strings: usize,
    structure: usize,
    is_after_backslash: bool,
    /// The digits of a `\u` escape that are still to come.
    digits: u8,
}

impl Size {
    fn add(&mut self, byte: u8) {
        let Some(length) = self.string else {
            self.structure += usize::from(!byte.is_ascii_whitespace());
            self.string = (byte == b'"').then_some(0);
            return;
        };
        if std::mem::take(&mut self.is_after_backslash) {
            self.digits = if byte == b'u' { 4 } else { 0 };
        } else if self.digits > 0 {
            self.digits -= 1;
        } else if byte == b'"' {
            self.string = None;
        } else {
            (self.string, self.is_after_backslash) = (Some(length + 1), byte == b'\\');
            (self.longest, self.strings) = (self.longest.max(length + 1), self.strings + 1);
        }
    }

    fn excess(&self) -> Option<&'static str> {
        if self.longest > MAX_STRING {
            Some("a key or value in it is too long; a value has at most 1 MiB")
        } else if self.strings > MAX_STRINGS || self.structure > MAX_STRUCTURE {
            Some(
                "it has more values than one key can have; write one JSON object a line, as `jq -c` does",
            )
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(values: &str) -> String {
        format!("{{\"key\":\"k\",\"values\":[{values}]}}\n")
    }

    #[test]
    fn a_line_with_too_much_is_not_kept_and_the_next_one_is_read() {
        for (values, why) in [
            (format!("\"{}\"", "v".repeat(3 * MAX_STRING)), "too long"),
            ("\"\",".repeat(2 * MAX_STRUCTURE), "more values"),
            (format!("{{\"base64\":[{}]}}", "0,".repeat(2 * MAX_STRUCTURE)), "more values"),
        ] {
            let file = line(&values) + &line("null");
            let mut rest = file.as_bytes();
            let text = Text::read(&mut rest).unwrap();
            assert!(text.bytes.capacity() <= 4 * CHUNK_BYTES && !text.is_blank());
            assert!(text.parse().unwrap_err().to_string().contains(why));
            Text::read(&mut rest).unwrap().parse().unwrap();
        }
    }

    #[test]
    fn the_longest_value_may_consist_of_escapes() {
        let file = line(&format!("\"{}\"", "\\u0000\\\"".repeat(MAX_VALUE_BYTES / 2)));
        let text = Text::read(&mut file.as_bytes()).unwrap();
        assert_eq!((text.size.longest, text.length), (MAX_VALUE_BYTES, file.len()));
        text.parse().unwrap();
    }
}
