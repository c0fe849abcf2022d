//! Tests how `dynamo check` and `dynamo promises` are split into parts (`--shard`), and how
//! `dynamo merge` combines the results. Also tests the files in `deploy/` that run the parts as
//! array jobs.
#![cfg(feature = "verify")]

use crate::support::{DYNAMO, dynamo_in, out, without_status};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::Command;

const DEPLOY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy");
const CHECK: &str = "check hint-handoff-off available-313 converges-drop durable-one-disk";
const PROMISES: &str = "promises --n 5 --every r,w --quorum strict";

fn run(folder: &Path, arguments: &str) -> (Option<i32>, String) {
    let output = dynamo_in(folder, arguments);
    (output.status.code(), out(&output) + &without_status(&output.stderr))
}

/// Runs the tasks of an array job as the scheduler Slurm would. Returns the names of their result
/// files.
fn array_job(folder: &Path, job: &str, shards: u32, question: &str) -> Vec<String> {
    let task = |task: u32| {
        let mut bash = Command::new("bash");
        bash.arg(format!("{DEPLOY}/slurm/questions.sbatch")).arg(shards.to_string());
        bash.args(question.split(' ')).current_dir(folder).env("DYNAMO", DYNAMO);
        bash.env("SLURM_ARRAY_JOB_ID", job).env("SLURM_ARRAY_TASK_ID", task.to_string());
        assert!(bash.status().unwrap().success());
        format!("questions-{job}-{task}.json")
    };
    (0..shards).map(task).collect()
}

fn objects(text: &str) -> Vec<Value> {
    let object = |line: &str| {
        let mut object: serde_json::Map<_, _> = serde_json::from_str(line).unwrap();
        object.retain(|key, _| key != "seconds" && key != "outcome");
        object.into()
    };
    text.lines().map(object).collect()
}

#[test]
fn merged_shards_are_the_whole() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    // Split both jobs into five parts (shards). The fifth part of `dynamo check` is empty, and
    // `dynamo merge` must accept that.
    let [checks, promises] =
        [("1", CHECK), ("2", PROMISES)].map(|(job, it)| array_job(folder, job, 5, it));
    for (files, whole) in [(&checks, format!("{CHECK} --jobs 1")), (&promises, PROMISES.into())] {
        let (code, merged) = run(folder, &format!("merge --json {} {}", files[3], files.join(" ")));
        assert_eq!(code, Some(0), "{merged}");
        assert_eq!(objects(&merged), objects(&run(folder, &format!("{whole} --json")).1));
    }
    assert_eq!(run(folder, &format!("merge {}", promises.join(" "))), run(folder, PROMISES));
    let first_line = |command: &str| run(folder, command).1.lines().next().map(String::from);
    assert_eq!(first_line(&format!("merge {}", checks.join(" "))), first_line(CHECK));

    let (code, text) = run(folder, &format!("merge {} {}", checks[0], checks[2]));
    assert!(
        code == Some(2) && text.contains("2 of 4 answers are missing; run --shard 1/5, 3/5"),
        "{text}"
    );
    let (code, text) = run(folder, &format!("merge {} {}", checks[0], promises[1]));
    assert!(code == Some(64) && text.contains("other scenarios"), "{text}");
    let whole = fs::read_to_string(folder.join(&checks[0])).unwrap();
    fs::write(folder.join("cut.json"), &whole[..whole.len() - 20]).unwrap();
    let (code, text) = run(folder, "merge cut.json");
    assert!(code == Some(64) && text.contains("line 1 of cut.json"), "{text}");
}

#[test]
fn a_merge_keeps_what_is_wrong_or_open() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let scenario = run(folder, "check --n 2 --r 1 --w 1 --print").1;
    fs::write(folder.join("wrong.toml"), scenario + "[expect]\nregular = \"holds\"\n").unwrap();
    let files = array_job(folder, "1", 2, "check wrong.toml converges-drop");
    let (code, text) = run(folder, &format!("merge {}", files.join(" ")));
    assert!(code == Some(1) && text.contains("wrong: regular: refuted"), "{text}");

    let open = array_job(folder, "2", 1, "check lecture-322-concurrent --max-states 5").remove(0);
    let (code, text) = run(folder, &format!("merge {open}"));
    assert!(code == Some(2) && text.starts_with("INCONCLUSIVE in 1 of 1"), "{text}");
    let again = array_job(folder, "3", 1, "check lecture-322-concurrent").remove(0);
    let other =
        array_job(folder, "4", 1, "check lecture-322-concurrent --engine dynamo-dfs").remove(0);
    assert_eq!(run(folder, &format!("merge {other} {again}")).0, Some(64), "it judges less");
    for files in [format!("{open} {again}"), format!("{again} {open}")] {
        assert_eq!(run(folder, &format!("merge {files}")).0, Some(0));
    }
}

#[test]
fn a_merge_skips_the_status_lines_in_a_log() {
    let folder = tempfile::tempdir().unwrap();
    let answer = run(folder.path(), "check converges-drop --shard 0/1 --json").1;
    for (line, code) in [("[3 s] a: 1 of 2 verdicts open.", 0), ("[3 apples]", 64)] {
        fs::write(folder.path().join("log"), format!("{line}\n{answer}{line}\n")).unwrap();
        assert_eq!(run(folder.path(), "merge log").0, Some(code));
    }
}

#[test]
fn a_yes_keeps_its_condition_in_a_table() {
    let (code, text) =
        run(Path::new("."), "promises --like cassandra-quorum --durability durable --every r");
    let row = text.lines().find(|line| line.contains("322-strict")).expect("a row");
    assert!(code == Some(0) && row.matches("Yes (1)").count() == 3, "{text}");
    assert!(text.contains("\n(1) This holds while one client at a time writes the key"), "{text}");
}

#[test]
#[ignore = "needs kubernetes-validate, from PyPI"]
fn installed_kubernetes_files_fit_the_schema_of_the_api() {
    let is_valid = |file: &Path| {
        let output =
            Command::new("kubernetes-validate").arg("--strict").arg(file).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        output.status.success() && text.lines().all(|line| line.contains(" passed for "))
    };
    let wrong = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
    for file in
        ["questions", "simulate", "workers"].map(|it| format!("{DEPLOY}/kubernetes/{it}.yaml"))
    {
        assert!(is_valid(Path::new(&file)), "{file}");
        let text = fs::read_to_string(file).unwrap();
        fs::write(&wrong, text.replace("completionMode", "completionKind")).unwrap();
    }
    assert!(!is_valid(wrong.path()), "the tool notices nothing");
}
