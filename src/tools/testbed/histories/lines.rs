//! Decides which lines of Jepsen's text output are events of the history, and which can be skipped.
//! A damaged event must cause an error and must not be skipped, because the verdict could depend on
//! it.

use std::collections::BTreeSet;

/// A classifier that reads the text line by line, and remembers what it needs about earlier lines.
#[derive(Default)]
pub(super) struct Lines {
    /// Whether the text is a log file (`jepsen.log`), where other messages may appear between
    /// events.
    is_log: bool,
    last: Last,
    processes: BTreeSet<String>,
}

/// The kind of the previous message. It matters because a message may continue on the next line.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Last {
    #[default]
    Event,
    /// A `fail` or `info` event. It ends in free text, such as an error, which may span several
    /// lines.
    Error,
    /// A log message that is not an event. Its continuation lines are always skipped, because
    /// Jepsen's analysis quotes earlier events in them.
    Other,
}

impl Lines {
    /// Creates a classifier for `text`. Returns `None` if `text` is not in Jepsen's text format: it
    /// neither contains logged events nor begins with an event.
    pub(super) fn of(text: &str) -> Option<Lines> {
        let is_log = text.lines().any(|line| logged(line).is_some() && columns(line).is_some());
        let first = text.lines().find(|line| !is_remark(line)).and_then(columns);
        (is_log || first.is_some()).then(|| Lines { is_log, ..Lines::default() })
    }

    /// Classifies the next line, and returns true if it is not an event and should be skipped.
    pub(super) fn skips(&mut self, line: &str) -> bool {
        let is_skipped = match (logged(line), self.last) {
            (Some(message), _) => !self.is_like_event(message),
            (None, Last::Other) => true,
            (None, Last::Event) if !self.is_log => false,
            (None, _) => !self.is_like_event(line),
        };
        if is_skipped && self.is_log {
            self.last = Last::Other;
        } else if !is_skipped && let Some(([process, kind, _], _)) = columns(line) {
            self.processes.insert(process.into());
            self.last = if matches!(kind, "fail" | "info") { Last::Error } else { Last::Event };
        }
        is_skipped
    }

    /// Returns whether `line` starts a second Jepsen test in a log that already had events.
    pub(super) fn begins_again(&self, line: &str) -> bool {
        !self.processes.is_empty() && line.contains("jepsen.core") && line.contains("Running test")
    }

    /// Returns whether `line` looks like an event, possibly a damaged one. It does if about two of
    /// its first three words fit the columns of an event: process, type and operation.
    fn is_like_event(&self, line: &str) -> bool {
        let mut words = line.split_whitespace();
        let [first, second, third] = [(); 3].map(|()| words.next().unwrap_or_default());
        let process = first.trim_start_matches(':');
        let is_process = process == "nemesis"
            || process.parse::<u64>().is_ok()
            || self.processes.contains(process);
        match columns(line) {
            Some(([_, kind, _], _)) => is_process || kind == "invoke" || third.starts_with(':'),
            None => second.starts_with(':') && (is_process || is_type(process)),
        }
    }
}

/// Replaces a carriage return (CR) by a line feed if it ends a comment or directly precedes an
/// event. Otherwise the event would be hidden inside the previous line. Other CRs stay, because
/// they can be part of a value.
pub(super) fn with_events_on_new_lines(text: &str) -> String {
    let mut lines = String::new();
    let mut line_start = 0;
    for (number, piece) in text.split('\r').enumerate() {
        if number > 0 {
            let is_bare = !piece.starts_with('\n');
            let ends_comment = is_bare && is_remark(lines[line_start..].trim_start());
            if ends_comment || piece.lines().next().and_then(columns).is_some() {
                lines.push('\n');
                line_start = lines.len();
            } else {
                lines.push('\r');
            }
        }
        if let Some(end) = piece.rfind('\n') {
            line_start = lines.len() + end + 1;
        }
        lines += piece;
    }
    lines
}

pub(super) fn is_remark(line: &str) -> bool {
    line.trim().is_empty() || line.starts_with([';', '#'])
}

fn is_type(word: &str) -> bool {
    matches!(word, "invoke" | "ok" | "fail" | "info")
}

/// Returns `line` without its logger prefix, if it comes from one of the loggers through which
/// Jepsen writes events. Returns `None` for all other lines.
fn logged(line: &str) -> Option<&str> {
    let (_, message) = ["jepsen.util", "jepsen.print"]
        .iter()
        .filter_map(|logger| line.split_once(logger))
        .filter(|(prefix, _)| prefix.contains("INFO") && !prefix.contains('"'))
        .min_by_key(|(prefix, _)| prefix.len())?;
    Some(message.trim_start_matches([' ', '-', ':']))
}

/// Splits an event line into its first three columns (process, type and operation) and the rest.
/// The line may begin with the prefix of Jepsen's logger. Returns `None` if it is not an event.
pub(super) fn columns(line: &str) -> Option<([&str; 3], &str)> {
    let mut rest = logged(line).unwrap_or(line).trim();
    let words = [(); 3].map(|()| {
        let (word, after) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
        rest = after.trim_start();
        word.trim_start_matches(':')
    });
    (is_type(words[1]) && !words[0].ends_with("type")).then_some((words, rest))
}
