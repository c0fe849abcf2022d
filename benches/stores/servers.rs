//! Starts and stops the server processes that the benchmark measures.

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Three server processes. Dropping this value stops them and removes their data.
pub(crate) struct Servers {
    processes: Vec<Child>,
    pub(crate) folder: TempDir,
}

impl Servers {
    pub(crate) fn new() -> Servers {
        Servers { processes: Vec::new(), folder: tempfile::tempdir().expect("a folder") }
    }

    /// Starts a program; `None` if it is not installed.
    pub(crate) fn start(&mut self, program: &Path, arguments: &[String]) -> Option<()> {
        let mut command = Command::new(program);
        command.args(arguments).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        self.processes.push(command.spawn().ok()?);
        Some(())
    }

    /// The processor time of all servers so far.
    pub(crate) fn processor_seconds(&self) -> f64 {
        let of = |process: &Child| {
            let threads = std::fs::read_dir(format!("/proc/{}/task", process.id())).ok()?;
            let ns = threads.flatten().filter_map(|thread| {
                let text = std::fs::read_to_string(thread.path().join("schedstat")).ok()?;
                text.split(' ').next()?.parse::<f64>().ok()
            });
            Some(ns.sum::<f64>() / 1e9)
        };
        self.processes.iter().filter_map(of).sum()
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        for process in &mut self.processes {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

/// Calls `attempt` repeatedly until it returns a value.
pub(crate) fn wait_for<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        if let Some(found) = attempt() {
            return found;
        }
        assert!(Instant::now() < deadline, "{what} does not come up");
        std::thread::sleep(Duration::from_millis(20));
    }
}
