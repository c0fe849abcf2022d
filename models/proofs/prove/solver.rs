//! Runs an SMT solver from the `PATH`. Each question to the solver starts a new process.

use std::io::{self, Write};
use std::process::{Command, Stdio};
use std::time::Duration;

/// An SMT solver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Solver {
    /// z3, version 4.8 or later.
    Z3,
    /// cvc5, version 1.0 or later.
    Cvc5,
}

/// Why an SMT solver gave no answer.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SolverError {
    /// The program cannot be started.
    #[error("cannot run {0} ({1}); install it, for example with `apt-get install {0}`")]
    Missing(&'static str, io::Error),
    /// The solver has crashed, or has rejected its input.
    #[error("{0} failed: {1}")]
    Failed(&'static str, String),
}

pub(crate) enum Answer {
    Unsatisfiable,
    /// The solver answered `sat`. The string is the output that follows that line.
    Satisfiable(String),
    Unknown,
}

impl Solver {
    /// The solvers that can be used.
    pub const ALL: [Solver; 2] = [Solver::Z3, Solver::Cvc5];

    /// The name of the program.
    pub fn name(self) -> &'static str {
        match self {
            Solver::Z3 => "z3",
            Solver::Cvc5 => "cvc5",
        }
    }

    /// The version of the installed program.
    pub fn version(self) -> Result<String, SolverError> {
        let said = self.run(&["--version"], "")?;
        let mut words = said.split_whitespace().skip_while(|word| *word != "version");
        Ok(words.nth(1).unwrap_or("unknown").into())
    }

    pub(crate) fn ask(self, script: &str, limit: Duration) -> Result<Answer, SolverError> {
        let milliseconds = limit.as_millis().clamp(1, u32::MAX.into());
        let said = match self {
            Solver::Z3 => self.run(&["-in", &format!("-t:{milliseconds}")], script),
            // cvc5 needs `--finite-model-find`. Without it, cvc5 can neither prove nor refute some
            // obligations.
            Solver::Cvc5 => {
                let limit = format!("--tlimit-per={milliseconds}");
                self.run(&["--lang=smt2", "--finite-model-find", "--e-matching", &limit], script)
            }
        }?;
        // Accept a verdict only on the first line. If an error message comes first, the solver has
        // skipped an assertion, and its verdict is not valid.
        let (first, rest) = said.split_once('\n').unwrap_or((&said, ""));
        match first.trim() {
            "unsat" => Ok(Answer::Unsatisfiable),
            "sat" => Ok(Answer::Satisfiable(rest.into())),
            "unknown" | "timeout" => Ok(Answer::Unknown),
            "" => Err(SolverError::Failed(self.name(), "it gave no answer".into())),
            other => Err(SolverError::Failed(self.name(), other.into())),
        }
    }

    fn run(self, arguments: &[&str], input: &str) -> Result<String, SolverError> {
        let mut command = Command::new(self.name());
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.spawn().map_err(|why| SolverError::Missing(self.name(), why))?;
        let stdin = child.stdin.take();
        // Write the input on a separate thread, because the solver may produce output before it has
        // read everything. Write errors are ignored: if the solver stops reading, its output says
        // why.
        let output = std::thread::scope(|scope| {
            scope.spawn(|| stdin.map(|mut stdin| stdin.write_all(input.as_bytes())));
            child.wait_with_output()
        });
        let output = output.map_err(|why| SolverError::Failed(self.name(), why.to_string()))?;
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}
