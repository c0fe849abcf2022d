//! Formats the answer on one guarantee, with the label "Yes", "No" or "?" in front.

use crate::verify::columns::paragraph;

/// Formats one answer. If the guarantee holds or is undecided, the result is "Yes" or "?" followed
/// by `sentence`. Otherwise it is "No" followed by the guarantee `claim`, and a second paragraph
/// with `sentence`, which describes what can go wrong.
pub(super) fn labelled(holds: Option<bool>, claim: &str, sentence: &str) -> String {
    let text = match holds {
        Some(true) => paragraph("Yes  ", sentence),
        Some(false) => paragraph("No   ", claim) + "\n" + &paragraph("     Risk:       ", sentence),
        None => paragraph("?    ", sentence),
    };
    text + "\n"
}
