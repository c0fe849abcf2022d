//! Runs `dynamo simulate` and `dynamo merge` as a user does.
#![cfg(feature = "verify")]

use crate::support::{self, command, dynamo_in, finish, printed};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::Command;

fn folder() -> tempfile::TempDir {
    tempfile::tempdir().expect("a temporary folder")
}

/// The standard output of a run that ends with `code` and prints no errors.
fn text(folder: &Path, arguments: &str, code: i32) -> String {
    printed(&dynamo_in(folder, arguments), code)
}

/// The error message of a run that ends with exit code 64 and prints nothing else.
fn refusal(folder: &Path, arguments: &str) -> String {
    support::refusal(&dynamo_in(folder, arguments))
}

const SMALL: &str = "nodes = 3\n[cluster]\nn = 3\nr = 2\nw = 2\n[load]\nduration-ms = 3000\n";

#[test]
fn without_a_file_it_runs_the_default_fault_mix() {
    let folder = folder();
    let told = text(folder.path(), "simulate --runs 4", 0);
    assert!(told.starts_with("five nodes, the default fault mix: 5 nodes, N=3 R=2 W=2\n4 runs"));
    for word in ["no-lost-write         holds", "until all agree", "faults-crashes="] {
        assert!(told.contains(word), "{word}: {told}");
    }
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 0, "nothing is written");
}

#[test]
fn shards_are_merged_to_the_whole_sweep() {
    let folder = folder();
    fs::write(folder.path().join("s.toml"), SMALL).unwrap();
    let whole = text(folder.path(), "simulate s.toml --seed 5 --runs 9 --json --threads 1", 0);
    for share in 0..3 {
        let arguments = format!("simulate s.toml --seed 5 --runs 9 --json --shard {share}/3");
        let file = folder.path().join(format!("{share}.json"));
        fs::write(file, text(folder.path(), &arguments, 0)).unwrap();
    }
    let json = |text: &str| serde_json::from_str::<Value>(text).expect("one JSON object");
    let merged = json(&text(folder.path(), "merge 2.json 0.json 1.json --json", 0));
    assert_eq!(merged["outcome"], json(&whole)["outcome"]);
    assert_eq!(merged["outcome"]["runs"], 9);
    assert_eq!(merged["refinement"], json(&whole)["refinement"]);
    assert!(merged["refinement"]["steps"]["followed"].as_u64() > Some(100), "{merged}");
    let some = text(folder.path(), "merge 0.json 2.json", 2);
    assert!(some.contains("6 runs, seeds 5 to 13, 2 of 3 shares"), "{some}");
    let twice = refusal(folder.path(), "merge 0.json 1.json 0.json");
    assert!(twice.contains("0.json: shard 0/3 is there twice"), "{twice}");
    let none = refusal(folder.path(), "merge s.toml");
    assert!(none.contains("s.toml is not the output of `dynamo simulate --json`"), "{none}");
}

#[test]
fn a_step_that_the_proved_model_forbids_is_named_and_fails_the_sweep() {
    let folder = folder();
    fs::write(folder.path().join("s.toml"), SMALL).unwrap();
    assert!(text(folder.path(), "simulate s.toml", 0).contains("The code follows the model"));
    assert!(!text(folder.path(), "simulate s.toml --refine off", 0).contains("dynamo prove"));
    // `dynamo simulate` has no flag that plants a bug in the core. So run the buggy core through
    // the library, and pass its result to `dynamo merge` in a file.
    let setup = dynamo_simulator::Simulation::read(&folder.path().join("s.toml")).unwrap();
    let mut policy = dynamo_protocol::policy::Policy::default();
    assert!(policy.choose("replaces", "nothing-read"));
    let (_, refinement) = setup.run_refining(0, policy).unwrap();
    let mut sum: Value = text(folder.path(), "simulate s.toml --json", 0).parse().unwrap();
    sum["refinement"] = serde_json::to_value(refinement).unwrap();
    fs::write(folder.path().join("sum.json"), sum.to_string()).unwrap();
    let told = text(folder.path(), "merge sum.json", 1);
    for words in ["The code DEVIATES", "`siblings`", "dynamo simulate --seed 0 --refine all"] {
        assert!(told.contains(words), "{words}: {told}");
    }
}

#[test]
fn a_shard_can_come_from_a_pipe() {
    let mut shell = Command::new("sh");
    shell.args([
        "-c",
        r#""$0" simulate --json | "$0" merge /dev/stdin"#,
        env!("CARGO_BIN_EXE_dynamo"),
    ]);
    let output = shell.output().expect("a shell");
    assert!(output.status.success() && output.stdout.starts_with(b"five nodes"), "{output:?}");
}

/// When a simulation fails, `dynamo simulate` suggests commands. They must reproduce the failure,
/// and write a smaller setup file that fails too.
#[test]
fn the_suggested_commands_repeat_and_shrink_a_failure() {
    let folder = folder();
    let head = SMALL.replace("r = 2\nw = 2", "r = 1\nw = 1\nhandoff = \"off\"");
    let file = head.replace(
        "[load]",
        "anti-entropy = \"off\"\nread-repair = \"off\"\n[network]\nloss = 0.2\n[load]",
    );
    fs::write(folder.path().join("s.toml"), file).unwrap();
    let told = text(folder.path(), "simulate s.toml --runs 3", 1);
    assert!(told.contains("converges             VIOLATED"), "{told}");
    let commands: Vec<&str> =
        told.lines().filter_map(|l| l.trim().strip_prefix("dynamo ")).collect();
    let [again, smaller] = commands[..] else { panic!("{told}") };
    assert!(text(folder.path(), again, 1).contains("converges             VIOLATED"));
    let shrunk = text(folder.path(), smaller, 1);
    let last = shrunk.lines().last().and_then(|line| line.trim().strip_prefix("dynamo "));
    let last = last.unwrap_or_else(|| panic!("{shrunk}"));
    assert!(text(folder.path(), last, 1).contains("converges             VIOLATED"));
    let nothing = refusal(folder.path(), "simulate --seed 0 --shrink x.toml");
    assert!(nothing.contains("nothing is wrong in the run of seed 0"), "{nothing}");
}

#[test]
fn bad_files_and_flags_are_refused_in_one_sentence() {
    let folder = folder();
    let says = |file: &str, complaint: &str| {
        fs::write(folder.path().join("s.toml"), file).unwrap();
        let said = refusal(folder.path(), "simulate s.toml");
        assert!(said.contains(complaint) && said.lines().count() == 1, "{said}");
    };
    says("nodes = 3\n", "s.toml:1: missing field `cluster`");
    says(&SMALL.replace("duration-ms", "duration"), "s.toml:7: unknown field `duration`");
    says(&SMALL.replace("n = 3", "n = 4"), "s.toml:3: n is 4 but nodes is 3; a key cannot");
    says(&SMALL.replace("3000", "0"), "s.toml: load.duration-ms is 0; use 1 to");
    let events = "[[faults.events]]\nat-ms = 5\nfor-ms = 5\n";
    says(&format!("{SMALL}{events}"), "the event at 5 ms must have exactly one of crash");
    says(
        &format!("{SMALL}{events}crash = 7\n"),
        "the event at 5 ms names node 7; the last one is 2",
    );
    says(
        &format!("{SMALL}[[network.links]]\nfrom = [9]\nlatency = {{ constant = 1 }}\n"),
        "a link names node 9; the last one is 2",
    );
    let gone = refusal(folder.path(), "simulate none.toml");
    assert!(gone.contains("cannot read none.toml"), "{gone}");
    assert!(refusal(folder.path(), "simulate --shard 3/3").contains("use 0/4 to 3/4"));
    assert!(refusal(folder.path(), "simulate --runs 0").contains("0 runs; use 1 to"));
}

/// Checks that all simulation setups in the repository are valid. Running them would take too long
/// for a test.
#[test]
fn all_setups_of_the_project_are_read() {
    let files = fs::read_dir("models/simulations").unwrap();
    let files = files.map(|file| file.unwrap().path()).filter(|path| !path.ends_with("README.md"));
    let read = files.map(|path| dynamo_simulator::Simulation::read(&path).unwrap());
    assert!(read.filter(|setup| !setup.title.is_empty()).count() >= 2);
}

#[test]
fn regular_is_demanded_where_a_theorem_promises_it() {
    let folder = folder();
    let erase = "[[faults.events]]\nat-ms = 50\nfor-ms = 10\nerase = 0\n";
    for (cluster, rest, is_demanded) in [
        ("r = 2, quorum = 'strict'", String::new(), true),
        ("r = 2, quorum = 'strict'", erase.into(), true),
        ("r = 2, quorum = 'strict'", erase.repeat(2), false),
        ("r = 2, quorum = 'strict'", "may-fail = ['regular']".into(), false),
        ("r = 2, quorum = 'strict'", "changes.levels = ['one']".into(), false),
        ("r = 2, quorum = 'strict', durability = 'buffered'", String::new(), false),
        ("r = 1, quorum = 'strict'", String::new(), false),
        ("r = 2, quorum = 'sloppy'", String::new(), false),
    ] {
        let setup = format!(
            "nodes = 4\ncluster = {{ n = 3, w = 2, {cluster} }}\nload.duration-ms = 100\n{rest}"
        );
        fs::write(folder.path().join("setup.toml"), &setup).unwrap();
        let said = text(folder.path(), "simulate setup.toml", 0);
        let row = said.lines().find(|line| line.starts_with(" regular ")).expect(&said);
        assert_eq!(!row.contains("may break"), is_demanded, "{setup}\n{said}");
    }
}

/// With W=1, one lost disk can lose a write. `--minimise` must turn the simulated failure into a
/// counterexample of the model checker, with one put and one fault.
#[test]
fn a_broken_promise_is_traced_to_its_shortest_run() {
    let folder = folder();
    let erase = |node: u32| {
        format!("[[faults.events]]\nat-ms = {}\nfor-ms = 100\nerase = {node}\n", 500 + 400 * node)
    };
    let setup = "nodes = 3\nholds = ['no-lost-write']\n[cluster]\nn = 3\nr = 1\nw = 1\nread-repair = 'off'\n\
                 anti-entropy = 'off'\n[load]\nkeys = 1\nduration-ms = 2000\n[network]\nloss = 0.8\n";
    let setup = setup.to_owned() + &(0..3).map(erase).collect::<String>();
    fs::write(folder.path().join("risky.toml"), setup).expect("the file can be written");
    let said = text(folder.path(), "simulate risky.toml --minimise lost.json", 1);
    assert!(said.contains("2 actions (1 client operation, 1 fault"), "{said}");
    text(folder.path(), "replay lost.json", 0);
}

#[test]
fn the_table_of_changes_is_checked_and_goes_with_the_results() {
    let folder = folder();
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
    for (line, problem) in [
        ("spare = 1", "s.toml:9: unknown field `spare`"),
        ("spares = 1", "changes.spares is 1; use 0 to 0"),
        ("founders = 0", "changes.founders is 0; use 1 to 3"),
        ("levels = ['most']", "changes.levels"),
        ("replications = [{ n = 2, r = 3, w = 1 }]", "N=2 R=3 W=1 is impossible"),
    ] {
        write("s.toml", &format!("{SMALL}[changes]\n{line}"));
        let said = refusal(folder.path(), "simulate s.toml");
        assert!(said.contains(problem), "{said}");
    }
    for (name, founders, shard) in [("a", 1, 0), ("b", 1, 1), ("c", 2, 1)] {
        write("s.toml", &format!("{SMALL}[changes]\nfounders = {founders}"));
        write(
            name,
            &text(folder.path(), &format!("simulate s.toml --runs 2 --json --shard {shard}/2"), 0),
        );
    }
    assert!(text(folder.path(), "merge a b", 0).contains("changes-ended=2"));
    assert!(refusal(folder.path(), "merge a c").contains("another setup"));
}

#[test]
fn the_table_of_the_library_is_checked_and_goes_with_the_results() {
    let folder = folder();
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
    let head = "nodes = 3\ncluster = { n = 3, r = 2, w = 2 }\nload.duration-ms = 200\n";
    for (rest, problem) in [
        ("[library]\nclients = 2", "s.toml:5: unknown field `clients`"),
        ("sealed = true\n[library]", "remove `sealed`"),
        ("load.contact = 'first'\n[library]", "remove load.contact"),
        ("load.probes-ms = [1]\n[library]", "remove load.probes-ms"),
        ("load.rate = 1\nload.keys = 500\nsteady.writes = 'hot'\n[library]", "remove [steady]"),
    ] {
        write("s.toml", &format!("{head}{rest}"));
        let said = refusal(folder.path(), "simulate s.toml");
        assert!(said.contains(problem), "{said}");
    }
    for (name, table, shard) in [("a", "[library]", 0), ("b", "[library]", 1), ("c", "", 1)] {
        write("s.toml", &format!("{head}{table}"));
        let command = format!("simulate s.toml --runs 2 --json --shard {shard}/2");
        write(name, &text(folder.path(), &command, 0));
    }
    assert!(text(folder.path(), "merge a b --json", 0).contains(r#""library":{}"#));
    assert!(refusal(folder.path(), "merge a c").contains("another setup"));
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn every_step_of_a_changing_cluster_is_compared_with_the_models() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/models/simulations/changes.toml");
    let (_, json, _) = finish(command("simulate --runs 2 --refine all --json").arg(file));
    let sum: Value = serde_json::from_str(&json).unwrap();
    let steps = &sum["refinement"]["steps"];
    assert!(steps["followed"].as_u64() > Some(1_000) && steps["deviated"] == 0, "{steps}");
    assert!(steps["outside"]["changes of the layout"].is_null(), "{steps}");
}
