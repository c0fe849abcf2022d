//! Runs an SMT solver from the `PATH`. Each question to the solver starts a new process.

use std::io::{self, Read, Write};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

/// A solver that ignores its time limit is killed this long after the limit.
const GRACE: Duration = Duration::from_secs(1);
/// The time that a solver gets to print its version.
const VERSION_LIMIT: Duration = Duration::from_secs(5);
/// The interval for polling whether a solver has exited, after it has closed its output.
const EXIT_POLL: Duration = Duration::from_millis(1);
/// The time after which z3 is restarted with another random seed. z3 solves most queries at once,
/// but some take minutes with an unlucky seed. There are at most [`MAX_RESTARTS`] such short
/// attempts, and together they use at most a fifth of the time limit. The last attempt gets the
/// remaining time.
const RESTART_AFTER: Duration = Duration::from_secs(2);
const MAX_RESTARTS: u32 = 6;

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
        let hangs = || SolverError::Failed(self.name(), "it does not answer `--version`".into());
        let (_, said) = self.run(&["--version"], "", VERSION_LIMIT)?.ok_or_else(hangs)?;
        let mut words = said.split_whitespace().skip_while(|word| *word != "version");
        Ok(words.nth(1).unwrap_or("unknown").into())
    }

    pub(crate) fn ask(self, script: &str, limit: Duration) -> Result<Answer, SolverError> {
        let mut seed = 0;
        while self == Solver::Z3 && seed < MAX_RESTARTS && RESTART_AFTER * (seed + 1) <= limit / 5 {
            match self.ask_once(script, RESTART_AFTER, seed)? {
                Answer::Unknown => seed += 1,
                answer => return Ok(answer),
            }
        }
        self.ask_once(script, limit - RESTART_AFTER * seed, seed)
    }

    fn ask_once(self, script: &str, limit: Duration, seed: u32) -> Result<Answer, SolverError> {
        let milliseconds = limit.as_millis().clamp(1, u32::MAX.into());
        let run = |arguments: &[&str]| self.run(arguments, script, limit.saturating_add(GRACE));
        let finished = match self {
            Solver::Z3 => {
                run(&["-in", &format!("-t:{milliseconds}"), &format!("smt.random_seed={seed}")])
            }
            // cvc5 needs `--finite-model-find`. Without it, cvc5 can neither prove nor refute some
            // obligations.
            Solver::Cvc5 => {
                let limit = format!("--tlimit-per={milliseconds}");
                run(&["--lang=smt2", "--finite-model-find", "--e-matching", &limit])
            }
        }?;
        let Some((status, said)) = finished else { return Ok(Answer::Unknown) };
        // Accept a verdict only on the first line. If an error message comes first, the solver has
        // skipped an assertion, and its verdict is not valid.
        let (first, rest) = said.split_once('\n').unwrap_or((&said, ""));
        let error = rest.lines().find(|line| line.trim_start().starts_with("(error"));
        let problem = match (first.trim(), error) {
            ("unknown" | "timeout", _) => return Ok(Answer::Unknown),
            ("sat" | "unsat", Some(error)) => error.into(),
            ("sat" | "unsat", _) if !status.success() => status.to_string(),
            ("unsat", _) => return Ok(Answer::Unsatisfiable),
            ("sat", _) => return Ok(Answer::Satisfiable(rest.into())),
            ("", _) => "it gave no answer".into(),
            (other, _) => other.into(),
        };
        Err(SolverError::Failed(self.name(), problem))
    }

    /// Returns the solver's exit status and output, or `None` if it was killed after `limit`.
    fn run(
        self,
        arguments: &[&str],
        input: &str,
        limit: Duration,
    ) -> Result<Option<(ExitStatus, String)>, SolverError> {
        let mut command = Command::new(self.name());
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.spawn().map_err(|why| SolverError::Missing(self.name(), why))?;
        let finished = communicate(&mut child, input.into(), limit);
        // Kill the solver if it is still running, and wait for its exit. Both calls are harmless if
        // it has already exited.
        child.kill().and_then(|()| child.wait()).ok();
        finished.map_err(|why| SolverError::Failed(self.name(), why.to_string()))
    }
}

/// Sends `input` to the process, and waits at most `limit` for its output and its exit.
fn communicate(
    child: &mut Child,
    input: String,
    limit: Duration,
) -> io::Result<Option<(ExitStatus, String)>> {
    #[allow(clippy::disallowed_types)] // Code that starts a process never runs in a browser.
    let start = std::time::Instant::now();
    let (mut stdin, mut stdout) =
        child.stdin.take().zip(child.stdout.take()).expect("both are piped");
    let (sender, output) = mpsc::channel();
    // Do not join these threads: a child of the solver may keep the pipes open after the limit.
    // Write errors are ignored: if the solver stops reading, its output says why.
    thread::spawn(move || stdin.write_all(input.as_bytes()));
    thread::spawn(move || {
        let mut bytes = Vec::new();
        sender.send(stdout.read_to_end(&mut bytes).map(|_| bytes))
    });
    let Ok(bytes) = output.recv_timeout(limit) else { return Ok(None) };
    loop {
        match child.try_wait()? {
            Some(status) => return Ok(Some((status, String::from_utf8_lossy(&bytes?).into()))),
            None if start.elapsed() >= limit => return Ok(None),
            None => thread::sleep(EXIT_POLL),
        }
    }
}
