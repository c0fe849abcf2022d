//! Helpers that format values for messages to users. Several crates share them.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// Bytes as hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Joins the items with commas, but uses the separator `last` before the last item.
pub fn listed(items: impl IntoIterator<Item: ToString>, last: &str) -> String {
    let mut items = Vec::from_iter(items.into_iter().map(|item| item.to_string()));
    let end = items.pop().unwrap_or_default();
    if items.is_empty() { end } else { format!("{}{last}{end}", items.join(", ")) }
}

/// The first `max` characters of a text, and `…` if there are more.
pub fn shortened(text: &str, max: usize) -> String {
    match text.char_indices().nth(max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.into(),
    }
}
