//! Prints tables and paragraphs for people.

use comfy_table::{CellAlignment, ContentArrangement, Table, TableStyle};
use dynamo_models::check::Paragraph;
use std::ops::Range;

/// Formats a table as text. The columns whose indices are in `numbers` are right-aligned.
pub(super) fn print(
    style: TableStyle,
    head: &[&str],
    numbers: Range<usize>,
    rows: impl IntoIterator<Item = Vec<String>>,
) -> String {
    let mut table = Table::new();
    table.load_style(style).set_header(head).add_rows(rows);
    if let Some(columns) = crate::terminal::columns() {
        table.set_content_arrangement(ContentArrangement::Dynamic).set_width(columns);
    }
    for (index, column) in table.column_iter_mut().enumerate() {
        if numbers.contains(&index) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table.trim_fmt()
}

/// Wraps `text` into lines of at most [`crate::terminal::width`] characters. The first line starts
/// with `head`, and the other lines are indented by the width of `head`.
pub(super) fn paragraph(head: &str, text: &str) -> String {
    wrapped(head, head.chars().count(), text)
}

/// Wraps each paragraph of a report.
pub(super) fn wrap_all(paragraphs: impl IntoIterator<Item = Paragraph>) -> Vec<String> {
    let wrap = |Paragraph { head, text, is_hanging }| {
        if is_hanging { hanging(&head, &text) } else { paragraph(&head, &text) }
    };
    paragraphs.into_iter().map(wrap).collect()
}

/// Like [`paragraph`], but with a hanging indent: the lines after the first are indented by the
/// width of `head` plus two characters.
pub(super) fn hanging(head: &str, text: &str) -> String {
    wrapped(head, head.chars().count() + 2, text)
}

fn wrapped(head: &str, indent: usize, text: &str) -> String {
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    crate::terminal::wrapped(&text, crate::terminal::width().into(), head, &" ".repeat(indent))
}

#[cfg(test)]
mod tests {
    use super::paragraph;

    #[test]
    fn a_paragraph_has_short_lines_below_each_other() {
        let text = paragraph("  bounds  ", &"word ".repeat(40));
        let lines: Vec<&str> = text.lines().collect();
        assert!(lines.len() >= 3);
        assert!(lines[0].starts_with("  bounds  word word"));
        assert!(lines[1].starts_with("          word"));
        assert!(lines.iter().all(|line| line.len() <= 100), "{text}");
    }
}
