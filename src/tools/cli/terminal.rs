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
    if line.contains(" dynamo ") {
        return line.into();
    }
    let indent = &line[..line.len() - line.trim_start().len()];
    wrapped(line.trim_start(), columns, indent, &format!("{indent}  "))
}

/// Breaks `text` at spaces into lines of at most `columns` characters. The first line begins with
/// `head`, and the others with `indent`. A longer word stays whole.
pub(crate) fn wrapped(text: &str, columns: usize, head: &str, indent: &str) -> String {
    let options = textwrap::Options::new(columns).initial_indent(head).subsequent_indent(indent);
    let options = options.break_words(false).word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::fill(text, options)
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
