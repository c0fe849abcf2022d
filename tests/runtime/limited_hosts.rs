//! Tests `dynamo` on machines that lack something, such as disk space or `/proc`. Each test creates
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

#[test]
#[ignore = "needs user namespaces and Linux 6.13"]
fn installed_unshare_without_proc_a_put_replaces_only_what_its_script_has_read() {
    let output = unshared(
        r#""$DYNAMO" cluster --nodes 3 >log 2>&1 &
        trap "kill $!" EXIT
        "$DYNAMO" status --wait 60 >&2
        mount -t tmpfs none /proc
        "$DYNAMO" put k read >&2
        old=$("$DYNAMO" get k | cat)
        bash -c '"$DYNAMO" put k blind; true' >&2
        "$DYNAMO" get k --no-context 2>&1 | grep "^ " | sort | xargs
        "$DYNAMO" put k new >&2
        "$DYNAMO" get k 2>&1 | grep "^ " | sort | xargs"#,
    );
    assert_eq!(String::from_utf8_lossy(&output.stdout), "blind read\nblind new\n", "{output:?}");
}
