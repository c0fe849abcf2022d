//! Tests `dynamo` on machines that lack something, such as disk space. Each test creates
//! that situation in its own mount namespace.

use std::process::{Command, Output};

/// Runs the shell `script` in an empty folder, inside new user, mount and network namespaces. The
/// script may therefore mount file systems.
fn unshared(script: &str) -> Output {
    let folder = tempfile::tempdir().unwrap();
    Command::new("unshare")
        .args(["--map-root-user", "--mount", "--net", "bash", "-ec"])
        .arg(format!("ip link set lo up; {script}"))
        .current_dir(folder.path())
        .env("DYNAMO", env!("CARGO_BIN_EXE_dynamo"))
        .env("XDG_STATE_HOME", folder.path())
        .output()
        .unwrap()
}

#[test]
#[ignore = "needs user namespaces"]
fn installed_unshare_torture_is_inconclusive_if_the_disk_takes_no_put() {
    let output = unshared(
        r#"mkdir small; mount -t tmpfs -o size=15m none small
        "$DYNAMO" torture --seconds 10 --nodes 3 --clients 1 --no-kills --data small"#,
    );
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains("no put was acknowledged"), "{output:?}");
    assert_eq!(output.status.code(), Some(2));
}
