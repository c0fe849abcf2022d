//! Tests the command `dynamo prove`. The tests of the proof itself are in `models/proofs/`.

use std::fs;
use std::path::Path;
use std::process::Command;

/// Runs `dynamo prove`, and returns its exit code and all its output.
fn prove(folder: &Path, path: Option<&str>, arguments: &[&str]) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_dynamo"));
    command.current_dir(folder).envs(path.map(|path| ("PATH", path))).arg("prove").args(arguments);
    let output = command.output().unwrap();
    (
        output.status.code().unwrap(),
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
    )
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
    let script = fs::read_to_string(folder.path().join("out/regular.smt2")).unwrap();
    assert!(script.starts_with("(set-logic UF)") && script.ends_with("(check-sat)\n"));
    for (text, problem) in [("type", "mine.ivy, line 1: expected a name"), ("", "no invariant")] {
        fs::write(folder.path().join("mine.ivy"), text).unwrap();
        let (code, said) = prove(&["mine.ivy"]);
        assert!(code == 64 && said.contains(problem), "{said}");
    }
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
