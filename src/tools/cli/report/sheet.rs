//! A table that can be printed for a terminal and as Markdown.

use comfy_table::{CellAlignment, Table, presets};
use std::ops::Range;

/// The maximum width of a terminal table, in characters. If a table would be wider, its headings
/// are printed with one word per line.
const MAX_WIDTH: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sheet {
    pub(crate) head: Vec<&'static str>,
    pub(crate) rows: Vec<Vec<String>>,
    /// The columns that are aligned to the right.
    pub(crate) numbers: Range<usize>,
}

impl Sheet {
    /// The table for a terminal.
    pub(crate) fn text(&self) -> String {
        let text = self.plain(&self.head);
        if text.lines().all(|line| line.chars().count() <= MAX_WIDTH) {
            return text;
        }
        self.plain(&self.head.iter().map(|name| Sheet::stacked(name)).collect::<Vec<_>>())
    }

    /// Splits a heading into several lines, for a narrow column. A heading with spaces is split at
    /// them. A heading without spaces is split at its hyphens if it has more than 9 characters.
    pub(crate) fn stacked(heading: &str) -> String {
        if heading.contains(' ') || heading.len() <= 9 {
            heading.replace(' ', "\n")
        } else {
            heading.replace('-', "-\n")
        }
    }

    fn plain<T: ToString>(&self, head: &[T]) -> String {
        let mut table = self.table(presets::NOTHING, &self.rows);
        table.set_header(head.iter().map(ToString::to_string));
        // Pad columns of numbers on the right side only. That is enough, because the table has no
        // vertical lines.
        for column in self.numbers.clone() {
            table.column_mut(column).expect("the column exists").set_padding((0, 1));
        }
        table.trim_fmt()
    }

    /// The table as Markdown, for the files of `reports/`.
    pub(crate) fn markdown(&self) -> String {
        let rows: Vec<Vec<String>> =
            self.rows.iter().map(|row| row.iter().map(|cell| literal(cell)).collect()).collect();
        self.table(presets::ASCII_MARKDOWN, &rows).trim_fmt()
    }

    fn table(&self, style: comfy_table::TableStyle, rows: &[Vec<String>]) -> Table {
        let mut table = Table::new();
        table.load_style(style).set_header(&self.head).add_rows(rows);
        for column in self.numbers.clone() {
            let column = table.column_mut(column).expect("the column exists");
            column.set_cell_alignment(CellAlignment::Right);
        }
        table
    }
}

/// Escapes `text` for a cell of a Markdown table. Titles come from users' scenarios, so they may
/// contain markup.
fn literal(text: &str) -> String {
    let mut cell = String::with_capacity(text.len());
    for char in text.chars() {
        match char {
            '\\' | '|' | '<' | '[' | '*' | '`' => cell.extend(['\\', char]),
            '\n' | '\r' => cell.push(' '),
            _ => cell.push(char),
        }
    }
    cell
}

#[cfg(test)]
mod tests {
    use super::Sheet;

    fn sheet() -> Sheet {
        let text = |cells: [&str; 2]| cells.map(String::from).to_vec();
        Sheet {
            head: vec!["name", "steps"],
            rows: vec![text(["a<b", "7"]), text(["c", "holds"])],
            numbers: 1..2,
        }
    }

    #[test]
    fn is_printed_for_terminals_and_for_files() {
        assert_eq!(sheet().text(), " name steps\n a<b      7\n c    holds");
        let markdown = sheet().markdown();
        assert!(markdown.starts_with("| name | steps |\n|------|-------|\n"), "{markdown}");
    }

    #[test]
    fn a_long_heading_is_stacked() {
        assert_eq!(Sheet::stacked("monotonic-reads"), "monotonic-\nreads");
        assert_eq!(Sheet::stacked("re-created by"), "re-created\nby");
        assert_eq!(Sheet::stacked("durable-f"), "durable-f");
    }

    #[test]
    fn a_cell_shows_itself_in_markdown() {
        let row = ["a | [b](c) <img> `d`\n*e* \\ _f_".into(), String::new()].to_vec();
        let markdown = Sheet { rows: vec![row], ..sheet() }.markdown();
        let cell = r"a \| \[b](c) \<img> \`d\` \*e\* \\ _f_";
        assert!(markdown.contains(cell), "{markdown}");
    }
}
