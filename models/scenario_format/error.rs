//! Errors in scenario files, with their position.

pub use dynamo_protocol::names::Problem;
use std::fmt;

/// An error in a scenario file. It is displayed as one sentence: where, what is wrong, what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioError {
    /// The file, as the caller named it.
    pub file: String,
    /// The line of the wrong value, from 1; `None` if the file could not be read.
    pub line: Option<usize>,
    /// The column in characters, from 1. It is set only for errors of TOML syntax.
    pub column: Option<usize>,
    /// What is wrong.
    pub message: String,
    /// How to fix it.
    pub help: String,
}

impl ScenarioError {
    pub(super) fn of_file(file: &str, problem: Problem) -> Self {
        let Problem { message, help } = problem;
        ScenarioError { file: file.into(), line: None, column: None, message, help }
    }
}

impl fmt::Display for ScenarioError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.file)?;
        for place in [self.line, self.column].into_iter().flatten() {
            write!(f, "{place}:")?;
        }
        write!(f, " {}: {}", self.message, self.help)
    }
}

impl std::error::Error for ScenarioError {}
