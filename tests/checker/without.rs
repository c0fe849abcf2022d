//! Tests the flag `--without`, which removes parts of a scenario. It must not hide a violation, and
//! must have the same meaning in `check`, `trace` and `explore`.

#![cfg(feature = "verify")]

use crate::support::{command, file, finish};

/// A scenario in which last-writer-wins loses one of two concurrent puts, even without any fault.
const CART: &str = r#"format = 1
cluster = { nodes = 3, n = 3, r = 2, w = 2, versioning = "last-writer-wins" }
client = [{ steps = ["get cart", "put cart"] }, { steps = ["get cart", "put cart"] }]
faults.crashes = 1
expect.no-lost-write = "holds"
"#;

/// Runs the subcommand `verb` on the text `scenario`, with `without` as the value of `--without`.
/// Returns the exit code and the standard output.
fn run(verb: &str, scenario: &str, without: &str) -> (i32, String) {
    let path = file(&format!("without-{verb}-{}-{without}.toml", scenario.len()), scenario);
    let print = if verb == "explore" { "--print" } else { "" };
    let (code, output, _) =
        finish(command(&format!("{verb} {print}")).arg(path).args(["--without", without]));
    (code.unwrap(), output)
}

#[test]
fn an_expected_holds_stays_unless_a_request_is_removed() {
    for part in ["any-contact", "crash", "read-repair,crash"] {
        let (code, output) = run("check", CART, part);
        assert_eq!(code, 1, "{part}: {output}");
        assert!(output.contains("dynamo explore") && output.contains(" --without "), "{output}");
    }
    assert!(!run("check", CART, "c1.1").1.contains("The file expects"));
}

#[test]
fn an_expected_refutation_may_need_the_part_that_is_left_out() {
    let needs_loss = r#"format = 1
        cluster = { nodes = 2, n = 2, r = 2, w = 1, quorum = "strict" }
        client = [{ steps = ["put k"] }]
        faults.disk-losses = 1
        expect.no-lost-write = "refuted""#;
    let (code, output) = run("check", needs_loss, "disk-loss");
    assert!(code == 0 && output.contains("no-lost-write holds"), "{output}");
}

#[test]
fn trace_and_explore_leave_parts_out_too() {
    let (code, output) = run("trace", CART, "any-contact");
    assert!(code == 0 && output.contains("c1 asks n1: put cart"), "{output}");
    let (code, output) = run("explore", CART, "crash");
    assert!(code == 0 && output.contains("crashes = 0"), "{output}");
}
