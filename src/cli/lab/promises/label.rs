//! Puts "Yes" or "No" before a guarantee.

use crate::lab::columns::paragraph;

/// Formats one answer. "No" denies the guarantee `claim`, and `sentence` follows as its risk.
pub(super) fn labelled(holds: Option<bool>, claim: &str, sentence: &str) -> String {
    let text = match holds {
        Some(true) => paragraph("Yes  ", sentence),
        Some(false) => paragraph("No   ", claim) + "\n" + &paragraph("     Risk:       ", sentence),
        None => paragraph("?    ", sentence),
    };
    text + "\n"
}
