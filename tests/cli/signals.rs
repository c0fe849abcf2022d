//! Tests how commands handle SIGINT and SIGTERM. The first signal makes a command stop cleanly, and
//! a second one makes it exit at once.
#![cfg(feature = "verify")]

use crate::support::{DYNAMO, out, root, wait_until};
use rustix::process::{Pid, Signal, kill_process};
use std::fs::{self, File};
use std::io::Write as _;
use std::process::{Child, Command, Output, Stdio};

/// Starts the shell `script`, which must run `dynamo simulate` on the named pipe `setup`. Returns
/// the process and the pipe's writing end once the command has opened the pipe. By then, the
/// command has installed its signal handlers.
fn start(script: &str) -> (Child, File) {
    let folder = tempfile::tempdir().unwrap();
    let pipe = folder.path().join("setup");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let mut shell = Command::new("sh");
    shell.args(["-c", script]).current_dir(&folder).env("DYNAMO", DYNAMO).stdout(Stdio::piped());
    (shell.spawn().unwrap(), File::create(pipe).unwrap())
}

/// Starts `script` with a simulation of ten hours, sends it one SIGTERM, and returns its output.
fn terminated(script: &str) -> Output {
    let (mut child, mut pipe) = start(script);
    let setup = "nodes = 3\ncluster = { n = 3, r = 2, w = 2 }\nload = { clients = 50, duration-ms = 36000000 }";
    pipe.write_all(setup.as_bytes()).unwrap();
    drop(pipe);
    kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
    wait_until("the command ends", || child.try_wait().unwrap().is_some());
    child.wait_with_output().unwrap()
}

#[test]
fn a_further_signal_ends_a_blocked_command() {
    for (signal, code) in [(Signal::INT, 130), (Signal::TERM, 143)] {
        let (mut child, _pipe) = start("exec \"$DYNAMO\" simulate setup");
        wait_until("the command ends", || {
            kill_process(Pid::from_child(&child), signal).unwrap();
            child.try_wait().unwrap().is_some()
        });
        assert_eq!(child.wait().unwrap().code(), Some(code));
    }
}

#[test]
fn one_signal_stops_a_simulation_within_a_run() {
    let output = terminated("exec \"$DYNAMO\" simulate setup");
    assert!(output.status.code() == Some(2) && !out(&output).contains("holds"), "{output:?}");
}

#[test]
fn a_kubernetes_job_passes_the_signal_on_and_fails() {
    for job in ["questions", "simulate", "workers"] {
        let file =
            fs::read_to_string(root().join(format!("deploy/kubernetes/{job}.yaml"))).unwrap();
        let line = |word| file.lines().find(|line| line.trim_start().starts_with(word)).unwrap();
        let output =
            terminated(&format!("{} \"$DYNAMO\" simulate setup & {}", line("trap"), line("wait")));
        assert!(output.status.code() == Some(143) && out(&output).contains("0 runs"), "{output:?}");
    }
}
