//! Runs `dynamo check` as a user does.
#![cfg(feature = "verify")]

use crate::support::{Ended, command, finish};
use serde_json::Value;
use std::process::{Command, Stdio};

const QUESTION: &[&str] =
    &["--n", "2", "--r", "1", "--w", "1", "--quorum", "strict", "--anti-entropy", "off"];

fn check(arguments: &[&str]) -> Command {
    let mut command = command("check");
    command.args(arguments).current_dir(env!("CARGO_TARGET_TMPDIR"));
    command
}

fn run(arguments: &[&str]) -> Ended {
    finish(&mut check(arguments))
}

/// Writes a scenario file into `folder`, and returns its path. Also creates the subfolder
/// `more.toml`, which `dynamo check` must not mistake for a scenario file.
fn scenario(folder: &std::path::Path) -> String {
    let (code, printed, _) = run(&[QUESTION, &["--print"]].concat());
    assert_eq!(code, Some(0));
    std::fs::create_dir(folder.join("more.toml")).expect("a folder");
    let file = folder.join("scenario.toml");
    let expect = "\n[expect]\nread-your-writes = \"holds\"\nmonotonic-reads = \"refuted\"\n";
    std::fs::write(&file, printed + expect).expect("a file");
    file.to_str().expect("text is UTF-8").to_owned()
}

#[test]
fn a_closed_output_causes_no_panic() {
    for flags in [&[][..], &["--json"], &["--print"]] {
        let (reader, writer) = std::io::pipe().expect("a pipe");
        drop(reader);
        let mut command = check(&[QUESTION, flags].concat());
        let ended = finish(command.stdout(Stdio::from(writer)));
        assert_eq!(ended, (Some(141), String::new(), String::new()), "{flags:?}");
    }
}

#[test]
fn one_property_of_a_file_can_be_checked() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = scenario(folder.path());
    for path in [&file, folder.path().to_str().expect("text is UTF-8")] {
        let flags = ["--json", "--property", "monotonic-reads", "--property", "unique-dots"];
        let (code, stdout, stderr) = run(&[&[path], &flags[..]].concat());
        assert_eq!(code, Some(0), "{stderr}");
        let line: Value = serde_json::from_str(&stdout).expect("one JSON object");
        let asked: Vec<_> = line["properties"].as_array().expect("a list").iter().collect();
        let names: Vec<_> = asked.iter().map(|property| &property["name"]).collect();
        assert_eq!(names, ["unique-dots", "monotonic-reads"]);
        assert_eq!(asked[0]["expected"], "holds");
        assert_eq!(asked[1]["expected"], "refuted");
    }
}

#[test]
fn flags_cover_all_settings_of_failure_handling() {
    let flags = "--n 3 --nodes 4 --quorum sloppy --handoff off --anti-entropy on \
                 --durability buffered --reap on --faults disk-losses=1,partitions=2 --print";
    let (code, printed, stderr) = run(&flags.split_whitespace().collect::<Vec<_>>());
    assert_eq!(code, Some(0), "{stderr}");
    let lines: Vec<_> = printed.lines().filter_map(|line| line.split("  #").next()).collect();
    for line in [
        "quorum = \"sloppy\"",
        "handoff = \"off\"",
        "anti-entropy = \"on\"",
        "durability = \"buffered\"",
        "reap = \"on\"",
        "disk-losses = 1",
        "partitions = 2",
    ] {
        assert!(lines.iter().any(|printed| printed.trim_end() == line), "{line}\n{printed}");
    }
}

#[test]
fn contradictory_settings_are_refused() {
    for (flags, said) in [
        ("--n 1 --nodes 1 --faults partitions=1", "a partition splits the nodes in two sides"),
        ("--n 3 --faults disks=1", "timeouts, disk-losses, partitions"),
        ("--n 3 --quorum slopy", "a similar value exists: 'sloppy'"),
        ("--n 3 --reap maybe", "[possible values: "),
        ("--quorum sloppy", "no cluster was given: add --n"),
    ] {
        let (code, _, stderr) = run(&flags.split_whitespace().collect::<Vec<_>>());
        assert_eq!(code, Some(64), "{flags}: {stderr}");
        assert!(stderr.contains(said), "{flags}: {stderr}");
    }
}

/// All search engines must give the same verdicts. Each non-default engine must warn that its
/// counterexamples may not be the shortest, and must list the properties that it does not check.
#[test]
fn other_engines_give_a_second_opinion() {
    let flags = ["--property", "read-your-writes", "--property", "regular", "--json", "--engine"];
    let json = |engine: &str| -> Value {
        let (code, stdout, stderr) = run(&[QUESTION, &flags, &[engine]].concat());
        assert_eq!(code, Some(1), "{engine}: {stderr}");
        serde_json::from_str(&stdout).expect("one JSON object")
    };
    let verdicts = |line: &Value| -> Vec<(Value, Value)> {
        let properties = line["properties"].as_array().expect("a list").iter();
        properties.map(|p| (p["name"].clone(), p["verdict"].clone())).collect()
    };
    let ours = json("dynamo");
    assert_eq!(ours["engine"], "dynamo");
    assert_eq!(ours["properties"][1]["shortest"], true, "regular is refuted");
    for engine in ["stateright-bfs", "stateright-dfs", "dynamo-dfs"] {
        let theirs = json(engine);
        assert_eq!(theirs["engine"], engine);
        assert_eq!(theirs["properties"][1]["shortest"], engine == "stateright-bfs");
        let is_as_long = theirs["properties"][1]["steps"] == ours["properties"][1]["steps"];
        assert!(is_as_long || engine != "stateright-bfs");
        assert_eq!(theirs["coverage"].is_null(), engine.starts_with("stateright"));
        assert_eq!(verdicts(&theirs), verdicts(&ours));
        let flags = ["--engine", engine, "--property", "converges", "--property", "unique-dots"];
        let (code, stdout, _) = run(&[QUESTION, &flags].concat());
        assert_eq!(code, Some(0));
        let unjudged = format!("Engine {engine} does not check: converges");
        assert!(stdout.contains(&unjudged), "{stdout}");
        assert!(!stdout.contains("the shortest"), "{stdout}");
    }
}

#[test]
fn check_and_trace_take_the_actors() {
    let as_actors = |words: &[&str]| {
        let (code, stdout, _) = finish(command("").args(words).args(["--encoding", "actor"]));
        (code, stdout)
    };
    let (code, stdout) = as_actors(&["check", "hint-handoff-off", "--json"]);
    let line: Value = serde_json::from_str(&stdout).expect("one JSON object");
    assert_eq!(
        (code, &line["encoding"], &line["engine"]),
        (Some(0), &"actor".into(), &"stateright-bfs".into())
    );
    for (words, shown) in [
        (&["trace", "hint-handoff-off", "--property", "converges"][..], "converges is false"),
        (&["trace", "hint"], "hint-released"),
        (&["trace", "hint", "--delays", "1"], "hint-released"),
        (&["trace", "hint", "--outcome", "c0.1 = stored"], "c0.1 = stored"),
        (&["check", "hint", "--delays", "1"], "ran as Stateright actors"),
    ] {
        let (code, stdout) = as_actors(words);
        assert!(code == Some(0) && stdout.contains(shown), "{stdout}");
    }
    assert_eq!(as_actors(&["trace", "hint", "--property", "no-lost-write"]).0, Some(1));
    assert_eq!(as_actors(&["check", "hint", "--engine", "dynamo-dfs"]).0, Some(64));
}

#[test]
fn the_first_line_says_what_another_engine_has_not_searched() {
    for (words, part) in [
        ("defaults-join --engine dynamo-dfs --max-states 1", "a bound on delays"),
        ("hint --encoding actor --verbose", "missed heartbeats"),
    ] {
        let (_, stdout, _) = run(&Vec::from_iter(words.split(' ')));
        assert!(stdout.starts_with(&format!("Searches with {part} use the default")), "{stdout}");
    }
}

#[test]
fn what_stateright_cannot_do_is_refused() {
    for (flags, said) in [
        ("--engine stateright-bfs --coverage", "with --engine dynamo"),
        ("--engine spin", "stateright-bfs"),
    ] {
        let flags: Vec<_> = flags.split(' ').collect();
        let (code, _, stderr) = run(&[QUESTION, &flags].concat());
        assert_eq!(code, Some(64), "{flags:?}: {stderr}");
        assert!(stderr.contains(said), "{flags:?}: {stderr}");
    }
    let limited = ["--engine", "stateright-bfs", "--max-states", "10"];
    let (code, stdout, _) = run(&[QUESTION, &limited].concat());
    assert_eq!(code, Some(2), "{stdout}");
    assert!(stdout.contains("has stopped, because the limit of states came first"), "{stdout}");
}

/// The totals in the printed coverage table must equal those in the JSON output.
#[test]
fn coverage_is_printed() {
    let question = [QUESTION, &["--faults", "crashes=1"]].concat();
    let (_, stdout, stderr) = run(&[&question[..], &["--json"]].concat());
    let line: Value = serde_json::from_str(&stdout).unwrap_or_else(|_| panic!("{stderr}"));
    let taken = line["coverage"]["taken"].as_object().expect("kinds");
    let steps: u64 = taken.values().map(|kind| kind["steps"].as_u64().expect("a count")).sum();
    assert_eq!(Some(steps), line["generated"].as_u64());
    let (_, stdout, _) = run(&[&question[..], &["--coverage"]].concat());
    let words = |line: &str| line.split_whitespace().map(str::to_string).collect::<Vec<_>>();
    let table: Vec<_> = stdout.lines().map(words).collect();
    for (name, kind) in taken {
        let row = [name.clone(), kind["steps"].to_string(), kind["new"].to_string()];
        assert!(table.contains(&row.to_vec()), "{row:?}\n{stdout}");
    }
    let never = line["coverage"]["never-taken"].as_array().expect("a list");
    let never: Vec<_> = never.iter().map(|name| name.as_str().expect("a name")).collect();
    let never = if never.is_empty() { "none".into() } else { never.join(", ") };
    assert!(stdout.contains(&format!("never taken: {never}\n")), "{stdout}");
}

/// With symmetry reduction on or off, all engines agree on the number of states. The output says
/// whether the reduction was used.
#[test]
fn clients_that_are_alike_begin_in_their_order() {
    let unique = |flags: &[&str]| {
        let file =
            concat!(env!("CARGO_MANIFEST_DIR"), "/models/scenarios/versions/four-writers.toml");
        let (code, stdout, stderr) =
            run(&[&[file, "--property", "regular", "--without", "timeout", "--json"], flags]
                .concat());
        assert_eq!(code, Some(0), "{stderr}");
        let line: Value = serde_json::from_str(&stdout).expect("one JSON object");
        let bounds = line["bounds"].as_str().expect("a sentence");
        let in_order = bounds.ends_with("clients that are alike begin in their order");
        assert_eq!(in_order, !flags.contains(&"off"), "{bounds}");
        assert_eq!(bounds.ends_with("nothing left out"), !in_order, "{bounds}");
        line["unique"].as_u64().expect("a count")
    };
    let (some, all) = (unique(&[]), unique(&["--reductions", "off"]));
    assert!(all > 24 * some, "{some} of {all}");
    assert_eq!(unique(&["--engine", "stateright-dfs"]), some);
    assert_eq!(unique(&["--engine", "dynamo-dfs"]), some);
    assert_eq!(unique(&["--engine", "dynamo-dfs", "--reductions", "off"]), all);
}

/// A search that is interrupted and resumed must give the same result as an uninterrupted search.
#[test]
fn a_check_continues_from_its_checkpoint() {
    let folder = tempfile::tempdir().expect("a folder");
    let kept = folder.path().join("kept");
    let kept = kept.to_str().expect("a name");
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/models/scenarios/quorums/crash-322.toml");
    let flags = [file, "--checkpoint", kept];
    let (code, stdout, stderr) = run(&[&flags[..], &["--max-states", "5000"]].concat());
    assert_eq!(code, Some(2), "{stdout}{stderr}");
    assert!(stderr.contains("the same command goes on from there"), "{stderr}");
    let verdicts = |flags: &[&str]| {
        let (code, stdout, stderr) = run(&[flags, &["--json"]].concat());
        assert_eq!(code, Some(0), "{stderr}");
        let mut line: Value = serde_json::from_str(&stdout).expect("one JSON object");
        line.as_object_mut().expect("an object").remove("seconds");
        line
    };
    assert_eq!(verdicts(&flags), verdicts(&[file]));
    for entry in std::fs::read_dir(kept).expect("the folder") {
        std::fs::write(entry.expect("a file").path(), "scribble").expect("it is ours");
    }
    let (code, _, stderr) = run(&flags);
    assert_eq!(code, Some(64), "{stderr}");
    assert!(
        stderr.contains("is not a checkpoint, or is damaged: remove it to start again"),
        "{stderr}"
    );
    let (code, _, stderr) = run(&[&flags[..], &["--engine", "stateright-bfs"]].concat());
    assert_eq!(code, Some(64), "{stderr}");
    assert!(stderr.contains("use --checkpoint with --engine dynamo"), "{stderr}");
}

/// Every search engine must stop at the process's memory limit, and the output must mention that
/// limit.
#[test]
fn memory_is_limited() {
    for engine in ["dynamo", "dynamo-dfs", "stateright-bfs"] {
        let flags = ["--max-memory", "1MiB", "--engine", engine];
        let (code, stdout, stderr) = run(&[QUESTION, &["--faults", "drops=2"], &flags].concat());
        assert_eq!(code, Some(2), "{engine}: {stdout}{stderr}");
        assert!(stdout.contains("has stopped, because the limit of memory came first"), "{stdout}");
        assert!(stdout.contains("The limit of memory is 1.00 MiB; --max-memory"), "{stdout}");
    }
}

/// A search that reaches the memory limit is tried again with its states on disk. The memory that
/// the first attempt has freed must not count against the limit of the second.
#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_search_gets_further_on_disk() {
    let flags = "--n 3 --faults crashes=1,partitions=1 --property no-lost-write --reductions off \
                 --threads 1 --max-memory 128MiB --max-states 900000 --quick --json";
    let line: Value = serde_json::from_str(&run(&Vec::from_iter(flags.split(' '))).1).unwrap();
    let searches = line["searches"].as_array().unwrap();
    assert!(searches.iter().any(|it| it["end"] == "moves to disk"), "{searches:?}");
    assert_eq!(line["limited-by"], "the limit of states", "{searches:?}");
}

#[test]
fn a_limit_starts_no_check_of_another_scenario() {
    // No abstraction can decide the property `refines`, so `--max-states` leaves it inconclusive.
    let asked = ["--property", "no-lost-write", "--property", "refines"];
    let large = [QUESTION, &["--faults", "crashes=3,drops=3,timeouts=3"], &asked].concat();
    let (code, stdout, stderr) = run(&[&large[..], &["--max-states", "800", "--json"]].concat());
    assert_eq!(code, Some(2), "{stderr}");
    let line: Value = serde_json::from_str(&stdout).expect("one JSON object");
    assert_eq!(line["smaller"]["can-be-explored"], Value::Array(Vec::new()));
    let (_, stdout, _) = run(&[&large[..], &["--max-states", "800"]].concat());
    assert!(stdout.contains("MAY NEVER HAPPEN"), "{stdout}");
    let (code, _, stderr) = run(&[&large[..], &["--without", "partition"]].concat());
    assert_eq!(code, Some(64));
    assert!(stderr.contains("the scenario has no `partition` that could be left out"), "{stderr}");
}

/// For several scenarios, the output starts with the overall result. Unexpected verdicts come
/// before all other details.
#[test]
fn many_scenarios_are_summed_up() {
    let suite = |arguments: &[&str]| {
        let mut command = check(arguments);
        finish(command.current_dir(env!("CARGO_MANIFEST_DIR")))
    };
    let (code, stdout, stderr) = suite(&["hint-handoff-off", "available-313"]);
    assert_eq!(code, Some(0), "{stderr}");
    assert!(
        stdout.starts_with("As expected: 5 properties hold, 2 are refuted on purpose."),
        "{stdout}"
    );
    assert!(stdout.contains("\nNext:\n  dynamo trace hint-handoff-off --property"), "{stdout}");
    assert!(stdout.lines().all(|line| line.chars().count() <= 100), "{stdout}");
    let (_, tables, _) = suite(&["hint-handoff-off", "available-313", "--table"]);
    assert!(tables.contains("\nhint-handoff-off") && tables.contains("As expected: "), "{tables}");
    assert!(tables.lines().all(|line| line.chars().count() <= 100), "{tables}");

    let folder = tempfile::tempdir().expect("a folder");
    let file = scenario(folder.path());
    let wrong = std::fs::read_to_string(&file).expect("it is there");
    let wrong = wrong.replace("read-your-writes = \"holds\"", "read-your-writes = \"refuted\"");
    std::fs::write(folder.path().join("wrong.toml"), wrong).expect("a file");
    let (code, stdout, stderr) = run(&[folder.path().to_str().expect("text is UTF-8")]);
    assert_eq!(code, Some(1), "{stderr}");
    assert!(stdout.starts_with("NOT AS EXPECTED in scenario: "), "{stdout}");
    assert!(stdout.contains("\nNOT AS EXPECTED in 1 of 2 scenarios."), "{stdout}");
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn each_verdict_of_a_large_scenario_names_its_search() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/models/ordinary/client-retries.toml");
    let (code, printed, _) = run(&[file, "--json"]);
    assert_eq!(code, Some(0));
    let report: Value = serde_json::from_str(&printed).expect("one object");
    let properties = report["properties"].as_array().expect("a list");
    let of = |name: &str| properties.iter().find(|it| it["name"] == name).expect("it is asked");
    assert_eq!(of("converges")["method"], "abstraction");
    assert_eq!(of("linearizable")["method"], "narrowed");
    assert_eq!(of("linearizable")["shortest"], false);

    let (_, printed, _) = run(&[file, "--verbose"]);
    assert!(
        printed.contains("converges: holds, in the abstraction")
            && printed.contains("A shorter run may exist")
    );
}

#[test]
fn flags_describe_the_cluster_that_real_nodes_form() {
    let flags = "--n 3 --r 2 --w 2 --nodes 5 --faults crashes=1 --property regular";
    let (code, stdout, _) = run(&Vec::from_iter(flags.split_whitespace()));
    assert!(code == Some(1) && stdout.contains("regular is refuted"), "{stdout}");
    let (_, printed, _) = run(&["--n", "3", "--print"]);
    assert!(printed.contains("quorum = \"sloppy\"") && printed.contains("anti-entropy = \"on\""));
}

#[test]
fn a_retired_choice_of_a_policy_has_no_effect_and_gets_a_warning() {
    let plain = "format = 1\ncluster = { nodes = 1, n = 1, r = 1, w = 1 }\nclient = [{ steps = ['put k'] }]\n";
    let print = |text: &str| {
        let file = tempfile::NamedTempFile::with_suffix(".toml").unwrap();
        std::fs::write(&file, text).unwrap();
        finish(command("check --print").arg(file.path()))
    };
    let (_, expected, warnings) = print(plain);
    assert_eq!(warnings, "");
    for (key, choice) in [
        ("fetched-keys", "all"),
        ("ended-cleanup", "repeated"),
        ("new-disk-counter", "next"),
        ("small-batches", "count"),
        ("refill-at-restart", "kept"),
    ] {
        let (code, printed, warnings) = print(&format!("{plain}policy.{key} = '{choice}'\n"));
        assert_eq!((code, &printed), (Some(0), &expected), "{warnings}");
        assert!(warnings.contains(&format!("`{key}` in [policy] no longer has an effect")));
        assert_eq!(print(&format!("{plain}policy.{key} = 'other'\n")).0, Some(64));
    }
}
