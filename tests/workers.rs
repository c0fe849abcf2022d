//! Tests `dynamo check --workers` with real processes. Run
//! `cargo test --features workers --test workers`. The script `benches/workers.sh` makes the
//! comparison for the whole suite, also with workers in separate network namespaces.

use dynamo_harness::commands::command;
use dynamo_harness::wait_until;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Output, Stdio};
use std::time::Duration;
use std::{fs, thread};

/// The scenarios to test. They include each kind of counterexample, a property that needs the
/// history of operations, and searches that stop early.
const SAMPLE: &str = "hint-handoff-off lecture-311-sequential available-322-two-down lecture-331-concurrent converges-drop";

/// A scenario whose search takes an hour.
const ENDLESS: &str = "models/large/crash-and-partition.toml";

fn start(arguments: &str) -> Child {
    let mut command = command(&format!("check --json {arguments}"));
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

fn end(child: Child) -> (Option<i32>, String, String) {
    let Output { status, stdout, stderr } = child.wait_with_output().unwrap();
    // Remove the progress lines, which start with `[`. Whether they appear depends on the machine's
    // speed.
    let stderr = String::from_utf8(stderr).unwrap();
    let errors = stderr.split_inclusive('\n').filter(|it| !it.starts_with('[')).collect();
    (status.code(), String::from_utf8(stdout).unwrap(), errors)
}

/// Waits for a `dynamo check` that must succeed. Returns its JSON objects, without the fields that
/// depend on the search engine.
fn results(child: Child) -> Vec<Value> {
    let (code, stdout, stderr) = end(child);
    assert_eq!((code, &*stderr), (Some(0), ""), "{stdout}");
    let object = |line: &str| {
        let mut object: serde_json::Map<_, _> = serde_json::from_str(line).unwrap();
        object.retain(|key, _| {
            !["seconds", "exchanged-bytes", "smaller", "searches"].contains(&&**key)
        });
        object.into()
    };
    stdout.lines().map(object).collect()
}

/// Writes a hosts file with `count` free local addresses. Returns the `--workers` flag for the
/// file, and the first address.
fn hosts(folder: &Path, count: usize) -> (String, String) {
    let listeners: Vec<_> = (0..count).map(|_| TcpListener::bind("127.0.0.1:0").unwrap()).collect();
    let lines: Vec<_> = listeners.iter().map(|it| it.local_addr().unwrap().to_string()).collect();
    let file = folder.join("hosts");
    fs::write(&file, format!("\u{feff}# workers\r\n{}\r\n", lines.join("  # one\r\n\r\n")))
        .unwrap();
    (format!("--workers {}", file.display()), lines[0].clone())
}

fn has_a_checkpoint(folder: &Path) -> bool {
    let within = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let mut files = within(folder).flat_map(|worker| within(&worker.path()));
    let is_later = |name: &str| name.starts_with("ledger-") && name != "ledger-0";
    files.any(|file| is_later(&file.file_name().to_string_lossy()))
}

#[test]
fn two_three_and_four_workers_find_what_one_thread_finds() {
    let expected = results(start(&format!("{SAMPLE} --threads 1")));
    assert_eq!(expected.len(), 5);
    for workers in 1..=4 {
        assert_eq!(results(start(&format!("{SAMPLE} --workers {workers}"))), expected);
    }
}

#[test]
fn a_search_goes_on_after_a_worker_was_killed() {
    let folder = tempfile::tempdir().unwrap();
    let ((workers, _), spill) = (hosts(folder.path(), 3), folder.path().join("states"));
    let question = "forwarding-timeouts";
    let worker = |index| {
        start(&format!("{question} {workers} --worker {index} --resume {}", spill.display()))
    };
    let [first, mut victim, last] = [0, 1, 2].map(worker);
    // Pause the worker for a second, so that a checkpoint becomes due. Otherwise a fast machine
    // would finish before the first checkpoint.
    wait_until("the files of a worker", || spill.exists());
    kill_process(Pid::from_child(&victim), Signal::STOP).unwrap();
    thread::sleep(Duration::from_secs(1));
    kill_process(Pid::from_child(&victim), Signal::CONT).unwrap();
    wait_until("a checkpoint", || has_a_checkpoint(&spill));
    victim.kill().unwrap();
    victim.wait().unwrap();
    let (code, stdout, stderr) = end(first);
    assert_eq!((code, stdout.lines().count(), &*stderr), (Some(2), 1, ""), "{stdout}");
    assert!(stdout.contains("the same command continues"), "{stdout}");
    let (code, stdout, stderr) = end(last);
    assert_eq!((code, &*stdout, stderr.lines().count()), (Some(2), "", 1), "{stderr}");

    let [first, second, third] = [0, 1, 2].map(worker).map(results);
    assert_eq!(first, results(start(question)));
    assert!(second.is_empty() && third.is_empty(), "only worker 0 prints");
}

#[test]
fn the_timeout_ends_the_wait_for_a_frozen_worker() {
    let folder = tempfile::tempdir().unwrap();
    let ((workers, _), spill) = (hosts(folder.path(), 2), folder.path().join("states"));
    let question = format!("{ENDLESS} {workers} --timeout 3s --spill {}", spill.display());
    let [mut first, mut frozen] =
        [0, 1].map(|index| start(&format!("{question} --worker {index}")));
    wait_until("the files of a worker", || spill.exists());
    kill_process(Pid::from_child(&frozen), Signal::STOP).unwrap();
    wait_until("worker 0 ends", || first.try_wait().unwrap().is_some());
    frozen.kill().unwrap();
    frozen.wait().unwrap();
    let (code, stdout, _) = end(first);
    assert!(code == Some(2) && stdout.contains("the same command continues"), "{stdout}");
}

#[test]
fn ctrl_c_at_one_worker_ends_all_with_a_checkpoint() {
    let folder = tempfile::tempdir().unwrap();
    let spill = folder.path().join("states");
    let first = start(&format!("{ENDLESS} --workers 2 --spill {}", spill.display()));
    wait_until("the files of a worker", || spill.exists());
    kill_process(Pid::from_child(&first), Signal::INT).unwrap();
    let (code, stdout, stderr) = end(first);
    assert!(code == Some(2) && stdout.contains("an interruption"), "{stdout} {stderr}");
    assert!(stderr.contains("kept in"), "{stderr}");

    // Damage a worker's files. The exit code must differ from the one for a lost worker, because a
    // restart cannot repair this error.
    let mut folders = fs::read_dir(&spill).unwrap().map(|entry| entry.unwrap().path());
    let second = folders.find(|folder| folder.to_str().unwrap().ends_with("1-of-2")).unwrap();
    fs::read_dir(second).unwrap().for_each(|file| fs::write(file.unwrap().path(), "?").unwrap());
    let (code, _, stderr) =
        end(start(&format!("{ENDLESS} --workers 2 --spill {}", spill.display())));
    assert!(code == Some(64) && stderr.contains("is damaged"), "{stderr}");
}

#[test]
fn a_stranger_is_ignored_and_another_question_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let (workers, address) = hosts(folder.path(), 2);
    let first = start(&format!("converges-drop {workers} --worker 0"));
    let greet = |mut socket: TcpStream| socket.write_all(b"GET / HTTP/1.1\r\n\r\n").is_ok();
    wait_until("worker 0 listens", || TcpStream::connect(&address).is_ok_and(greet));
    let second = start(&format!("crash-322 {workers} --worker 1"));
    let both = [first, second].map(end);
    assert!(both.iter().all(|(code, ..)| *code != Some(0)), "{both:?}");
    let says_why =
        |(_, out, err): &(_, String, String)| format!("{out}{err}").contains("another scenario");
    assert!(both.iter().any(says_why), "{both:?}");
}

#[test]
fn a_bad_list_of_workers_is_one_sentence() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("hosts");
    let too_many: String = (0..1025).map(|_| "localhost\n").collect();
    for (text, flags, sentence) in [
        ("", "--worker 0", "0 workers"),
        (&too_many, "--worker 0", "1025 workers"),
        ("localhost:http", "--worker 0", "line 1 has no valid port"),
        ("localhost slots=4", "--worker 0", "line 1 is not an address"),
        ("localhost\nlocalhost:7500", "--worker 0", "line 2 repeats localhost:7500"),
        ("localhost\nlocalhost", "--worker 2", "the workers are 0 to 1"),
        ("localhost # first\rlocalhost", "--worker 2", "the workers are 0 to 1"),
        ("localhost\nlocalhost", "--table", "cannot be used"),
        ("localhost\nlocalhost", "--all", "--worker I"),
    ] {
        fs::write(&file, text).unwrap();
        let (code, stdout, stderr) =
            end(start(&format!("crash-322 --workers {} {flags}", file.display())));
        let said = stdout + &stderr;
        assert!(code == Some(64) && said.contains(sentence) && said.lines().count() == 1, "{said}");
    }
}

/// The suggested commands have no `--worker`, so they would be refused if they kept `--secrets`.
#[test]
fn the_commands_that_a_worker_advises_name_no_secrets() {
    let folder = tempfile::tempdir().unwrap();
    assert!(command("secrets").arg(folder.path().join("private")).status().unwrap().success());
    let secrets = folder.path().join("private/member.secrets");
    let (workers, _) = hosts(folder.path(), 1);
    let mut check = command(&format!("check hint {workers} --worker 0 --secrets"));
    let said = String::from_utf8(check.arg(secrets).output().unwrap().stdout).unwrap();
    assert!(said.contains("Next: dynamo check") && !said.contains("--secrets"), "{said}");
}

#[test]
fn workers_need_the_same_secrets_and_need_some_beyond_loopback() {
    let folder = tempfile::tempdir().unwrap();
    let secrets = |name: &str| {
        let private = folder.path().join(name);
        assert!(command("secrets").arg(&private).output().unwrap().status.success());
        format!("--secrets {}", private.join("member.secrets").display())
    };
    let (ours, others, (workers, _)) =
        (secrets("ours"), secrets("others"), hosts(folder.path(), 2));
    let worker =
        |index, secrets: &str| start(&format!("hint {workers} --worker {index} {secrets}"));
    let first = worker(0, &ours);
    for wrong in [&others, ""] {
        let (code, _, errors) = end(worker(1, wrong));
        assert!(code == Some(64) && errors.contains("has other --secrets"), "{errors}");
    }
    let second = worker(1, &ours);
    assert_eq!((results(first).len(), end(second).0), (1, Some(0)));

    fs::write(folder.path().join("hosts"), "0.0.0.0:7500\n").unwrap();
    let (code, said, _) = end(worker(0, ""));
    assert!(code == Some(64) && said.contains("--secrets"), "{said}");
}
