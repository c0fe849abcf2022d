//! Tests that a slow check suggests a command that opens a saved run instead of searching again.

#![cfg(feature = "verify")]

use crate::support::{command, file, finish};
use std::path::Path;

/// Finding this counterexample takes over 20,000 states, so the check saves it on any machine.
const LIVELOCK: &str = r#"format = 1
cluster = { nodes = 3, n = 3, r = 2, w = 2, reap = "on" }
client = [{ steps = ["put k", "get k", "delete k"] }]
faults = { crashes = 1 }
policy = { reaped-tombstone = "taken-again" }
expect = { converges = "holds" }
"#;

/// Checks `LIVELOCK` with this cache folder, and returns the arguments of the advised `dynamo trace`.
fn advice(cache: &Path) -> String {
    let scenario = file("saved-livelock.toml", LIVELOCK);
    let (code, output, errors) =
        finish(command("check").arg(scenario).env("XDG_CACHE_HOME", cache));
    assert_eq!(code, Some(1), "{output}{errors}");
    let advice = output.lines().find_map(|line| line.strip_prefix("See a run: dynamo trace "));
    advice.unwrap_or_else(|| panic!("{output}")).into()
}

#[test]
fn a_slow_check_advises_its_saved_run_if_it_can_write_one() {
    let cache = tempfile::tempdir().unwrap();
    let saved = advice(cache.path());
    assert!(Path::new(&saved).starts_with(cache.path().join("dynamo/runs")), "{saved}");
    let (code, run, errors) = finish(command("trace").arg(&saved));
    assert!(code == Some(0) && run.contains("converges"), "{run}{errors}");

    assert!(advice(Path::new("/dev/null")).ends_with("saved-livelock.toml --property converges"));
}
