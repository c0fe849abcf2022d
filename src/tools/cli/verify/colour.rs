//! Prints verdicts, faults and changed replicas in colour on a terminal. `NO_COLOR` turns colours
//! off.

use super::say;
use anstream::{AutoStream, ColorChoice};
use anstyle::{AnsiColor, Style};

const GOOD: Style = AnsiColor::Green.on_default().bold();
const BAD: Style = AnsiColor::Red.on_default().bold();
const UNKNOWN: Style = AnsiColor::Yellow.on_default().bold();
const CHANGED: Style = AnsiColor::Cyan.on_default();

/// Line prefixes that are printed in colour, each with its style.
const MARKS: [(&str, Style); 7] = [
    ("Yes ", GOOD),
    ("No  ", BAD),
    ("?   ", UNKNOWN),
    ("Never", CHANGED),
    ("Possible", CHANGED),
    ("Inconclusive", UNKNOWN),
    ("FAULT", UNKNOWN),
];

/// Prints the output of `check`, `promises` or `trace`, within the terminal's width, and in colour
/// if the terminal allows it.
pub(super) fn say_findings(text: &str) -> anyhow::Result<()> {
    let text = crate::terminal::fitted(&crate::harmless(text));
    match AutoStream::choice(&std::io::stdout()) {
        ColorChoice::Never => say(text),
        _ => {
            crate::say_bytes(String::from_iter(text.split_inclusive('\n').map(coloured)).as_bytes())
        }
    }
}

fn coloured(line: &str) -> String {
    for (verdict, style) in [(" holds:", GOOD), (" is refuted:", BAD)] {
        if line.contains(verdict) {
            return line.replacen(verdict, &format!("{style}{verdict}{style:#}"), 1);
        }
    }
    let rest = line.trim_start_matches(|char: char| char.is_ascii_digit() || char == ' ');
    let start = line.len() - rest.len();
    let mark = MARKS.iter().find(|(mark, _)| rest.starts_with(mark));
    let (length, style) = match mark {
        Some((mark, style)) => (mark.trim_end().len(), style),
        None if is_changed_copy(line) => (rest.trim_end().len(), &CHANGED),
        None => return line.into(),
    };
    let (word, end) = rest.split_at(length);
    format!("{}{style}{word}{style:#}{end}", &line[..start])
}

/// Whether `line` is a trace line that shows a node's copy of a key. Such a line is indented by
/// seven spaces, and looks like `n0: k = v1 {n0:1}`.
fn is_changed_copy(line: &str) -> bool {
    let node = line.strip_prefix("       n").and_then(|rest| rest.split_once(": "));
    node.is_some_and(|(number, _)| number.parse::<u8>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verdicts_faults_and_changed_copies_have_a_colour() {
        let coloured = |line: &str| coloured(line).replace('\u{1b}', "");
        assert_eq!(
            coloured("No   A read can miss a write.\n"),
            "[1m[31mNo[0m   A read can miss a write.\n"
        );
        assert_eq!(coloured("5  FAULT n1 crashes\n"), "5  [1m[33mFAULT[0m n1 crashes\n");
        assert_eq!(coloured("       n0: k = v1\n"), "       [36mn0: k = v1[0m\n");
        for plain in ["       n0 waits for c0.1\n", "Nobody\n", "", "\n"] {
            assert_eq!(coloured(plain), plain);
        }
    }
}
