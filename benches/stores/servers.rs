//! Starts and stops the server processes that the benchmark measures.

use dynamo_harness::commands::finish;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use tempfile::TempDir;

/// Three server processes. Dropping this value stops them and removes their data.
pub(crate) struct Servers {
    processes: Vec<Child>,
    pub(crate) folder: TempDir,
    /// The flags that point `dynamo bench` at these servers.
    flags: String,
}

impl Servers {
    pub(crate) fn new(flags: &str) -> Servers {
        let folder = tempfile::tempdir().expect("a folder");
        // The clients run under another name, so that `benches/profile.py` samples only the nodes.
        symlink(env!("CARGO_BIN_EXE_dynamo"), folder.path().join("load")).expect("a link");
        Servers { processes: Vec::new(), folder, flags: flags.into() }
    }

    /// Runs `dynamo bench` with the flags `load` against these servers, and returns its results.
    pub(crate) fn load(&self, load: &str) -> serde_json::Value {
        let mut bench = Command::new(self.folder.path().join("load"));
        bench.args(format!("bench --json {load} {}", self.flags).split_whitespace());
        let (_, json, errors) = finish(bench.current_dir(self.folder.path()));
        serde_json::from_str(&json).expect(&errors)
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
