//! Tests the command `dynamo prove`. The tests of the proof itself are in `models/proofs/`.

use crate::support::{command, finish};
use std::fs;
use std::path::Path;
use std::process::Command;

/// Runs `dynamo prove`, and returns its exit code and all its output.
fn prove(folder: &Path, path: Option<&str>, arguments: &[&str]) -> (i32, String) {
    let mut prove = command("prove");
    let (code, output, errors) =
        finish(prove.current_dir(folder).envs(path.map(|path| ("PATH", path))).args(arguments));
    (code.unwrap(), output + &errors)
}

#[test]
fn without_a_solver_it_says_how_to_install_one_and_still_writes_obligations() {
    let folder = tempfile::tempdir().unwrap();
    let prove = |arguments| prove(folder.path(), Some("/nowhere"), arguments);
    for arguments in [&[][..], &["--solver", "cvc5"]] {
        let (code, said) = prove(arguments);
        assert!(code == 64 && said.contains("apt-get install"), "{said}");
    }
    assert_eq!(prove(&["--emit", "out"]).0, 0);
    assert!(folder.path().join("out/changes.init.heir_survives.smt2").exists());
    let script = fs::read_to_string(folder.path().join("out/regular.smt2")).unwrap();
    assert!(script.starts_with("(set-logic UF)") && script.ends_with("(check-sat)\n"));
    for (text, problem) in [("type", "mine.ivy, line 1: expected a name"), ("", "no invariant")] {
        fs::write(folder.path().join("mine.ivy"), text).unwrap();
        let (code, said) = prove(&["mine.ivy"]);
        assert!(code == 64 && said.contains(problem), "{said}");
    }
}

#[test]
fn a_chain_of_arrows_needs_parentheses() {
    let folder = tempfile::tempdir().unwrap();
    for chain in ["p -> p -> p", "p -> p <-> p", "p <-> p -> p", "p <-> p <-> p"] {
        fs::write(folder.path().join("mine.ivy"), format!("relation p invariant [i] {chain}"))
            .unwrap();
        let (code, said) = prove(folder.path(), None, &["mine.ivy"]);
        assert!(code == 64 && said.contains("needs parentheses"), "{chain}: {said}");
    }
}

#[test]
#[cfg(unix)]
fn the_premises_of_convergence_are_listed_as_assumed() {
    let (_, said) = with_fake_solver("converges", "echo sat", "echo unknown", "1m");
    let assumed = said.split_once("Assumed:").expect(&said).1;
    let assumed = Vec::from_iter(assumed.split_whitespace()).join(" ");
    for premise in ["a fixed layout", "A round of anti-entropy makes progress"] {
        assert!(assumed.contains(premise), "{said}");
    }
}

#[test]
fn models_are_found_by_name_and_an_included_file_beside_the_model_comes_first() {
    let folder = tempfile::tempdir().unwrap();
    let prove = |arguments: &[&str]| prove(folder.path(), None, arguments);
    fs::write(folder.path().join("mine.ivy"), prove(&["--print", "changes"]).1).unwrap();
    let emit = |model| prove(&[model, "--emit", "out"]);
    let expected = (0, emit("changes").1);
    let released = concat!(env!("CARGO_MANIFEST_DIR"), "/models/proofs/layouts.ivy");
    for model in ["mine.ivy", "layouts.ivy", released] {
        assert_eq!(emit(model), expected);
    }
    fs::write(folder.path().join("views.ivy"), "type").unwrap();
    assert!(emit("mine.ivy").1.contains("in views.ivy, line 1"));
    assert_eq!(prove(&["--print", "mine.ivy"]).0, 64);
}

#[test]
#[ignore = "needs z3"]
fn installed_z3_proves_the_model_and_refutes_it_without_a_guard() {
    let folder = tempfile::tempdir().unwrap();
    let prove = |arguments| prove(folder.path(), None, arguments);
    let (code, said) = prove(&["--json"]);
    let proof: serde_json::Value = serde_json::from_str(&said).unwrap();
    assert_eq!((code, &proof["theorems"][0]["outcome"]), (0, &"proved".into()));
    let model = prove(&["--print"]).1;
    let weaker = Vec::from_iter(model.lines().filter(|line| !line.contains("not_grown")));
    fs::write(folder.path().join("mine.ivy"), weaker.join("\r\n")).unwrap();
    let (code, said) = prove(&["mine.ivy"]);
    assert!(code == 1 && said.starts_with("NOT PROVED: 1 of"), "{said}");
    assert!(said.contains("release.vote_kept fails") && !said.contains("Theorems:"), "{said}");
}

#[test]
#[ignore = "needs z3"]
fn installed_z3_proves_nothing_from_a_contradiction_or_a_broken_axiom() {
    let folder = tempfile::tempdir().unwrap();
    for (text, expected, part) in [
        ("axiom [a] p axiom [b] ~p invariant [i] false", 1, "init.satisfiable fails"),
        ("after init { assume [a] false; p := true } invariant [i] false", 1, "are contradictory"),
        ("export action t = { assume [a] false; ensure false }", 1, "t.satisfiable fails"),
        ("axiom [a] p export action t = { require [b] ~p; ensure false }", 1, "t.satisfiable"),
        ("export action go = { assume [a] false; p := true }", 1, "go.satisfiable fails"),
        ("export action go = { require [a] p; require [b] ~p; p := true }", 1, "go.satisfiable"),
        ("axiom [a] p export action go = { p := false }", 64, "an axiom reads it"),
        ("axiom [a] p after init { p := false }", 64, "an axiom reads it"),
        ("axiom [a] p export action go = { ensure p }", 0, "Proved: all 2"),
    ] {
        let model = format!("relation p {text} export action easy = {{ ensure true }}");
        fs::write(folder.path().join("mine.ivy"), model).unwrap();
        let (code, said) = prove(folder.path(), None, &["mine.ivy"]);
        assert!(code == expected && said.contains(part), "{text}: {said}");
        assert_eq!(said.contains("Theorems:"), expected == 0, "{text}: {said}");
    }
}

/// Runs `dynamo prove` on `model`, with a shell script in place of the solver z3. The folder has
/// the model `mine.ivy`, with a single proof obligation. The script runs the shell command
/// `on_assumptions` when it is asked whether the assumptions are consistent, and `on_obligation`
/// when it is asked about an obligation.
#[cfg(unix)]
fn with_fake_solver(
    model: &str,
    on_assumptions: &str,
    on_obligation: &str,
    timeout: &str,
) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    let script = format!(
        "#!/bin/sh\ncase \"$1$(cat)\" in\n--version) echo version 0;;\n\
         *assert*) {on_obligation};;\n*) {on_assumptions};;\nesac\n"
    );
    fs::write(folder.path().join("script"), script).unwrap();
    fs::write(folder.path().join("mine.ivy"), "invariant [i] true").unwrap();
    // Let a separate process (`install`) create the executable. If this process wrote it, a child
    // forked by another test could still hold it open for writing, and running it would fail with
    // "text file busy".
    let copied = Command::new("install").current_dir(&folder).args(["script", "z3"]).status();
    assert!(copied.unwrap().success());
    let path = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
    prove(folder.path(), Some(&path), &[model, "--solver", "z3", "--timeout", timeout])
}

#[test]
#[cfg(unix)]
fn only_clean_answers_of_the_solver_are_a_proof() {
    for (on_assumptions, on_obligation, expected, part) in [
        ("echo sat", "echo unsat", 0, "Proved: all 1"),
        ("echo sat", "case $3 in *=2) echo unsat;; *) echo unknown;; esac", 0, "Proved: all 1"),
        ("echo sat", "echo unsat; echo '(error x)'", 64, "z3 failed: (error x)"),
        ("echo sat", "echo unsat; exit 1", 64, "z3 failed: exit status: 1"),
        ("echo unsat", "echo unsat", 1, "the assumptions are contradictory"),
        ("echo unknown", "echo unsat", 2, "the assumptions may be contradictory"),
    ] {
        let (code, said) = with_fake_solver("mine.ivy", on_assumptions, on_obligation, "1m");
        assert!(code == expected && said.contains(part), "{on_obligation}: {said}");
    }
}

#[test]
#[cfg(unix)]
fn a_solver_that_hangs_is_killed() {
    for hang in ["exec sleep 60", "echo unsat; exec sleep 60 >&-"] {
        let (code, said) = with_fake_solver("mine.ivy", "echo sat", hang, "1s");
        assert!(code == 2 && said.contains("stopped 1 of 1 obligations"), "{hang}: {said}");
    }
}
