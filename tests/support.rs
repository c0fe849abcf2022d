//! Runs the command `dynamo` for the tests.
#![cfg_attr(not(feature = "verify"), allow(dead_code))]

pub(crate) use dynamo_harness::commands::{Ended, command, finish};
pub(crate) use dynamo_harness::*;

use dynamo_protocol::ids::Key;
use std::path::{Path, PathBuf};
use std::process::Output;

pub(crate) const DYNAMO: &str = env!("CARGO_BIN_EXE_dynamo");

pub(crate) fn dynamo(words: &str) -> Output {
    dynamo_in(Path::new("."), words)
}

pub(crate) fn dynamo_in(folder: &Path, words: &str) -> Output {
    command(words).current_dir(folder).output().expect("dynamo runs")
}

pub(crate) fn dynamo_with(arguments: &[&str]) -> Output {
    command("").args(arguments).output().expect("dynamo runs")
}

/// Returns the standard output of a command. Asserts that the command exited with `code`, and
/// printed nothing but progress lines to standard error.
pub(crate) fn printed(output: &Output, code: i32) -> String {
    assert!(
        output.status.code() == Some(code) && without_status(&output.stderr).is_empty(),
        "{output:?}"
    );
    out(output)
}

/// Returns the standard error `errors` without the progress lines of a running check. Whether such
/// lines appear depends on the machine's speed.
pub(crate) fn without_status(errors: &[u8]) -> String {
    let is_status = |line: &str| line.starts_with('[') && line.contains(" s] ");
    String::from_utf8_lossy(errors).split_inclusive('\n').filter(|it| !is_status(it)).collect()
}

pub(crate) fn out(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).expect("text")
}

pub(crate) fn complaint(output: &Output) -> String {
    assert_eq!(output.status.code(), Some(64), "{output:?}");
    String::from_utf8(output.stderr.clone()).expect("text")
}

/// The error message of a run that ends with exit code 64 and prints nothing else.
pub(crate) fn refusal(output: &Output) -> String {
    assert_eq!(out(output), "");
    complaint(output)
}

pub(crate) fn key(number: usize) -> Key {
    Key::from(format!("key-{number}").as_str())
}

pub(crate) fn file(name: &str, text: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    std::fs::write(&path, text).expect("the file can be written");
    path
}

/// Returns the root folder of the repository.
pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Opens a pseudo-terminal, and returns its master and its slave side.
pub(crate) fn terminal() -> (std::fs::File, std::fs::File) {
    use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
    let outer = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
    grantpt(&outer).unwrap();
    unlockpt(&outer).unwrap();
    let name = ptsname(&outer, Vec::new()).unwrap();
    let inner =
        std::fs::File::options().read(true).write(true).open(name.to_str().unwrap()).unwrap();
    (std::fs::File::from(outer), inner)
}
