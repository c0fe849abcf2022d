//! Runs a node as a child process. `dynamo cluster`, `dynamo torture`, replays and the tests all
//! use this module to start and stop nodes.

use anyhow::{Context, Result};
use rustix::process::{Pid, Signal, kill_process};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

/// Interval between checks whether a process has exited.
const POLL_EVERY: Duration = Duration::from_millis(10);

/// A running node. It exits when its standard input closes, so it never outlives its parent.
/// Dropping this value kills it.
#[derive(Debug)]
pub struct NodeProcess {
    /// The child process. Callers use its id and its pipes.
    pub child: Child,
}

/// The result of [`NodeProcess::await_answer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Startup {
    Answers,
    Exited,
    TimedOut,
}

impl NodeProcess {
    /// Runs `dynamo node` on the file `config` with further `flags`. The node writes its log to
    /// `log`.
    pub fn start(
        binary: &Path,
        config: &Path,
        flags: &[&str],
        log: impl Into<Stdio>,
    ) -> Result<NodeProcess> {
        let mut command = super::command(binary, config, false);
        NodeProcess::spawn(command.args(flags).stdout(Stdio::null()).stderr(log))
    }

    /// Starts `command`, which runs a node, with a pipe as its standard input.
    pub fn spawn(command: &mut Command) -> Result<NodeProcess> {
        let child = command.stdin(Stdio::piped()).spawn();
        let child =
            child.with_context(|| format!("cannot start {}", command.get_program().display()))?;
        Ok(NodeProcess { child })
    }

    /// Repeats `ping` until it returns true. `ping` must wait some time for the node's answer.
    pub fn await_answer(
        &mut self,
        timeout: Duration,
        mut ping: impl FnMut() -> Result<bool>,
    ) -> Result<Startup> {
        let deadline = Instant::now() + timeout;
        while !ping()? {
            if self.child.try_wait()?.is_some() {
                return Ok(Startup::Exited);
            }
            if Instant::now() >= deadline {
                return Ok(Startup::TimedOut);
            }
        }
        Ok(Startup::Answers)
    }

    /// Asks the node to answer its pending requests and exit.
    pub fn request_stop(&mut self) {
        self.child.stdin = None;
    }

    /// Waits until the process exits; `None` if it still runs after `timeout`.
    pub fn await_exit(&mut self, timeout: Duration) -> Result<Option<ExitStatus>> {
        let deadline = Instant::now() + timeout;
        loop {
            let status = self.child.try_wait()?;
            if status.is_some() || Instant::now() >= deadline {
                return Ok(status);
            }
            std::thread::sleep(POLL_EVERY);
        }
    }

    pub fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Kills the process with SIGKILL, and waits until it has released its port and its data
    /// folder.
    pub fn kill(&mut self) -> Result<()> {
        self.child.kill()?;
        self.child.wait()?;
        Ok(())
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        // Ignore a failure, because `drop` cannot report it.
        let _ = self.kill();
    }
}
