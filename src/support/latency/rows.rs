//! Splits the text of a table into rows and cells.

/// A line of a table. It spans several lines of the file if a quoted cell has a line break.
#[derive(Clone, Debug)]
pub(super) struct Row<'a> {
    pub(super) line: usize,
    /// The cells, without surrounding spaces and quotes.
    pub(super) cells: Vec<&'a str>,
    /// Whether the line is a comment. If so, the comment sign is stripped from the first cell.
    pub(super) is_comment: bool,
}

impl<'a> Row<'a> {
    pub(super) fn cell(&self, column: usize) -> &'a str {
        self.cells.get(column).copied().unwrap_or_default()
    }

    /// The number of cells that are not empty.
    pub(super) fn filled(&self) -> usize {
        self.cells.iter().filter(|cell| !cell.is_empty()).count()
    }
}

/// The rows that are not empty. Without a separator, each row has one cell.
pub(super) fn rows(text: &str, separator: Option<char>) -> impl Iterator<Item = Row<'_>> {
    let (mut rest, mut next_line) = (text, 1);
    let all = std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let comment = comment(rest);
        let body = comment.unwrap_or(rest);
        // End a comment at its line break, even if it contains an unclosed quote.
        let limit = comment.and_then(|it| it.find('\n')).map_or(body.len(), |end| end + 1);
        let (cells, length) = cells(&body[..limit], separator);
        let line = next_line;
        next_line += body[..length].matches('\n').count();
        rest = &body[length..];
        Some(Row { line, cells, is_comment: comment.is_some() })
    });
    all.filter(|row| row.filled() > 0)
}

/// If the first line of `text` is a comment, returns the text after the comment sign. A code fence
/// and Excel's `sep=;` count as comments.
fn comment(text: &str) -> Option<&str> {
    /// Spreadsheet error values such as `#N/A`. They begin with `#` but are not comments.
    const ERRORS: [&str; 7] = ["N/A", "DIV/0!", "VALUE!", "REF!", "NAME?", "NUM!", "NULL!"];
    let text = text.trim_start_matches([' ', '"']);
    let is_cell = |rest: &str| {
        rest.starts_with(|c: char| c.is_ascii_digit() || ",;\t".contains(c))
            || ERRORS.iter().any(|error| rest.starts_with(error))
    };
    match text.strip_prefix('#') {
        Some(rest) => (!is_cell(rest)).then_some(rest),
        None => ["//", "```", "sep="].iter().find_map(|sign| text.strip_prefix(sign)),
    }
}

/// Splits the first row of `text` into cells. Also returns the row's length in bytes. A quote is
/// special only at the start of a cell.
fn cells(text: &str, separator: Option<char>) -> (Vec<&str>, usize) {
    let (mut cells, mut start) = (Vec::new(), 0);
    loop {
        let rest = &text[start..];
        let quoted = quoted_length(rest, separator);
        let end = rest[quoted..].find(|c| c == '\n' || Some(c) == separator);
        let end = end.map_or(rest.len(), |end| quoted + end);
        cells.push(rest[..end].trim().trim_matches('"').trim());
        start = text.len().min(start + end + 1);
        if end == rest.len() || rest[end..].starts_with('\n') {
            return (cells, start);
        }
    }
}

/// The length of the quoted cell at the start of `text`; 0 if there is none, or if its quote is not
/// closed.
fn quoted_length(text: &str, separator: Option<char>) -> usize {
    let mut rest = text.trim_start_matches(' ');
    // A quote inside a cell is written `""`. The loop reads that as the end of one quoted part and
    // the start of another.
    while let Some(inside) = rest.strip_prefix('"') {
        let Some(end) = inside.find('"') else { return 0 };
        rest = &inside[end + 1..];
    }
    let next = rest.trim_start_matches([' ', '\r']).chars().next();
    if matches!(next, None | Some('\n')) || next == separator { text.len() - rest.len() } else { 0 }
}
