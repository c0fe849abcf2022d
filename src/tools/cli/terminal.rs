//! Fits text to the width of the terminal.

/// Returns the terminal's width in characters, but at least 40. Returns `None` if standard output
/// is not a terminal.
pub(crate) fn columns() -> Option<u16> {
    terminal_size::terminal_size_of(std::io::stdout()).map(|(width, _)| width.0.max(40))
}

/// The maximum line width of tables and paragraphs, in characters.
pub(crate) fn width() -> u16 {
    columns().unwrap_or(u16::MAX).min(100)
}

/// Wraps the lines of `text` at spaces, so that they fit the terminal. Returns `text` unchanged if
/// standard output is not a terminal.
pub(crate) fn fitted(text: &str) -> String {
    let Some(columns) = columns() else { return text.into() };
    Vec::from_iter(text.split('\n').map(|line| folded(line, columns.into()))).join("\n")
}

/// Wraps one line to `columns` characters, and indents the continuation lines. A line that contains
/// a `dynamo` command is not wrapped, so that the user can copy the command.
fn folded(line: &str, columns: usize) -> String {
    let indent = line.len() - line.trim_start().len();
    let (mut rest, mut text) = (line.to_string(), String::new());
    while !line.contains(" dynamo ")
        && let Some((end, _)) = rest.char_indices().nth(columns)
        && let Some(space) = rest[..end].rfind(' ').filter(|space| *space > indent + 2)
    {
        text += &format!("{}\n", rest[..space].trim_end());
        rest = format!("{:indent$}  {}", "", rest[space..].trim_start());
    }
    text + &rest
}

#[cfg(test)]
mod tests {
    use super::folded;

    #[test]
    fn a_long_line_is_broken_unless_it_has_a_command() {
        assert_eq!(folded(" one two → three four", 12), " one two →\n   three\n   four");
        for whole in ["Next: dynamo check hint", "  a-word-without-spaces"] {
            assert_eq!(folded(whole, 12), whole);
        }
    }
}
