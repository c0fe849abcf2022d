//! Starts the command `dynamo` for this project's tests.

use std::process::Command;

/// The exit code, the standard output and the standard error of a command that has ended.
pub type Ended = (Option<i32>, String, String);

/// Returns the command `dynamo`, with the space-separated `words` as its first arguments.
pub fn command(words: &str) -> Command {
    let mut command = Command::new(super::program());
    command.args(words.split_whitespace());
    // Disable the cache. A slow check would save its run there, and print other advice.
    command.env("XDG_CACHE_HOME", "/dev/null");
    command
}

/// Runs `command` until it exits.
pub fn finish(command: &mut Command) -> Ended {
    let output = command.output().expect("the command starts");
    let text = |bytes| String::from_utf8(bytes).expect("the output is UTF-8");
    (output.status.code(), text(output.stdout), text(output.stderr))
}
