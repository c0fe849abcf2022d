//! Helpers that format values for messages to users. Several crates share them.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// Bytes as hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    hex::encode(bytes)
}

/// Shows a user's bytes on one line, so that different bytes look different. It keeps every
/// printable character, and escapes backslashes, control and direction characters, and invalid bytes.
pub fn escaped(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        text += &visible(&chunk.valid().replace('\\', "\\\\"));
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    text
}

/// Like [`escaped`], but leaves backslashes unchanged. Use it for text on a web page, and for names
/// and titles.
pub fn visible(text: &str) -> String {
    let mut shown = String::new();
    for letter in text.chars() {
        let changes_direction = matches!(
            letter,
            '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
        );
        if letter.is_ascii_control() {
            shown.extend((letter as u8).escape_ascii().map(char::from));
        } else if letter.is_control() || changes_direction {
            shown.extend(letter.escape_unicode());
        } else {
            shown.push(letter);
        }
    }
    shown
}

/// Joins the items with commas, but uses the separator `last` before the last item.
pub fn listed(items: impl IntoIterator<Item: ToString>, last: &str) -> String {
    let mut items = Vec::from_iter(items.into_iter().map(|item| item.to_string()));
    let end = items.pop().unwrap_or_default();
    if items.is_empty() { end } else { format!("{}{last}{end}", items.join(", ")) }
}

/// Returns `text` with a capital first letter.
pub fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next();
    first.into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// The first `max` characters of a text, and `…` if there are more.
pub fn shortened(text: &str, max: usize) -> String {
    match text.char_indices().nth(max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.into(),
    }
}
