//! Parses the code blocks of a documentation page, and compares them with the real output of their
//! commands.

/// A fenced code block of a Markdown page.
pub struct Block<'a> {
    /// The line number of the block's opening fence.
    pub line: usize,
    pub language: &'a str,
    /// The HTML comments directly before the block.
    pub marks: Vec<&'a str>,
    pub lines: Vec<&'a str>,
}

/// A command with the output that the page shows.
pub struct Shown<'a> {
    pub line: usize,
    pub command: String,
    output: Vec<&'a str>,
}

pub fn blocks(page: &str) -> Vec<Block<'_>> {
    let (mut all, mut marks) = (Vec::new(), Vec::new());
    let mut lines = page.lines().enumerate();
    while let Some((line, text)) = lines.next() {
        if let Some(language) = text.strip_prefix("```") {
            let inside = lines.by_ref().map(|(_, text)| text).take_while(|text| *text != "```");
            let (marks, lines) = (std::mem::take(&mut marks), inside.collect());
            all.push(Block { line: line + 1, language, marks, lines });
        } else if let Some(mark) = text.strip_prefix("<!-- ") {
            marks.push(mark.trim_end_matches(" -->"));
        } else {
            marks.clear();
        }
    }
    all
}

impl<'a> Block<'a> {
    /// Finds the block's first HTML comment that begins with `name`, and returns the text after
    /// `name`.
    pub fn mark(&self, name: &str) -> Option<&'a str> {
        self.marks.iter().find_map(|mark| mark.strip_prefix(name))
    }

    pub fn commands(&self) -> Vec<Shown<'a>> {
        let mut all: Vec<Shown<'_>> = Vec::new();
        for (number, line) in (self.line + 1..).zip(&self.lines) {
            match (line.strip_prefix("$ "), all.last_mut()) {
                (Some(command), _) => {
                    let (command, output) = (command.to_owned(), Vec::new());
                    all.push(Shown { line: number, command, output });
                }
                (None, Some(last)) if last.command.ends_with('\\') => {
                    last.command.truncate(last.command.len() - 1);
                    last.command.push_str(line.trim_start().trim_start_matches("> "));
                }
                (None, Some(last)) => last.output.push(line),
                (None, None) => panic!("line {number}: a console block begins with `$ `"),
            }
        }
        all
    }
}

impl Shown<'_> {
    /// Whether the output equals what the page shows. With `numbers_differ`, numbers are ignored.
    pub fn is(&self, printed: &str, numbers_differ: bool) -> bool {
        let loosely =
            |text: &str| if numbers_differ { without_numbers(text) } else { text.to_owned() };
        let (shown, printed) = (loosely(&self.output.join("\n")), loosely(printed));
        let printed: Vec<&str> = printed.lines().map(str::trim_end).collect();
        shows(&shown.lines().collect::<Vec<_>>(), &printed)
    }
}

/// Whether the real output `lines` matches the lines `shown` in the documentation.
pub fn shows(shown: &[&str], lines: &[&str]) -> bool {
    match shown.split_first() {
        None => lines.is_empty(),
        Some((line, rest)) if line.trim() == "…" => {
            (0..=lines.len()).any(|skipped| shows(rest, &lines[skipped..]))
        }
        Some((line, rest)) => {
            lines.split_first().is_some_and(|(first, more)| fits(line, first) && shows(rest, more))
        }
    }
}

fn fits(pattern: &str, line: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('…') else { return pattern == line };
    let Some(tail) = line.strip_prefix(start) else { return false };
    (0..=tail.len()).any(|at| tail.get(at..).is_some_and(|tail| fits(rest, tail)))
}

/// Replaces every number in `text` by `0`. Also shortens each run of spaces or of table border
/// characters to one character, because column widths depend on the numbers.
pub fn without_numbers(text: &str) -> String {
    let mut out = String::new();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        let c = if c.is_ascii_digit() { '0' } else { c };
        let is_point =
            c == '.' && out.ends_with('0') && chars.peek().is_some_and(char::is_ascii_digit);
        let is_repeated = matches!(c, '0' | ' ' | '─' | '═') && out.ends_with(c);
        if !is_point && !is_repeated {
            out.push(c);
        }
    }
    out
}
