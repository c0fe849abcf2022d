//! Counts the parts of a history that were not checked, or whose meaning had to be guessed. Each
//! count becomes a warning (*caveat*).

use std::collections::BTreeMap;
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    Nemesis,
    Unanswered,
    ReadWithoutValue,
    AnswerOfAdd,
    ValueOfDelete,
    DeleteWithoutContext,
    NeverRead,
    NoFinalRead,
    SkippedLine,
}

impl Cause {
    /// Returns this warning's name in the JSON output.
    pub fn name(self) -> &'static str {
        self.words().0
    }

    /// Returns three texts for this warning: its name, the things that it counts, and its effect on
    /// the verdicts.
    fn words(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Cause::Nemesis => ("nemesis", "Events of the nemesis", "They are not checked"),
            Cause::SkippedLine => (
                "skipped-line",
                "Skipped lines",
                "They continue an error, or are other messages of the log",
            ),
            Cause::Unanswered => {
                ("unanswered", "Calls without an answer", "Such a write may take effect or not")
            }
            Cause::ReadWithoutValue => (
                "read-without-value",
                "Answers to reads without `value` or `values`",
                "They count as reads of nothing",
            ),
            Cause::AnswerOfAdd => (
                "answer-of-add",
                "Answers to adds with another number than their call",
                "Only the number of the call is checked",
            ),
            Cause::ValueOfDelete => (
                "value-of-delete",
                "Deletes with a value",
                "The value is not checked; if it is an element, use --store set",
            ),
            Cause::DeleteWithoutContext => {
                ("delete-without-context", "Deletes without a context", "They remove nothing")
            }
            Cause::NeverRead => {
                ("never-read", "Keys that are written and never read", "No verdict covers them")
            }
            Cause::NoFinalRead => (
                "no-final-read",
                "Written keys without a final read",
                "no-lost-write does not cover them",
            ),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Caveat {
    pub cause: Cause,
    pub count: u64,
    pub first_line: u64,
}

impl fmt::Display for Caveat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (_, what, consequence) = self.cause.words();
        write!(f, "{what}: {}, first in line {}. {consequence}.", self.count, self.first_line)
    }
}

#[derive(Debug, Default)]
pub(super) struct Caveats(BTreeMap<Cause, Caveat>);

impl Caveats {
    pub(super) fn count(&mut self, cause: Cause, line: u64) {
        let caveat = self.0.entry(cause).or_insert(Caveat { cause, count: 0, first_line: line });
        caveat.count += 1;
        caveat.first_line = caveat.first_line.min(line);
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Caveat> {
        self.0.values()
    }
}
