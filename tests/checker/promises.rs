//! Runs `dynamo promises` as a user does, and compares it with the table of theorems.
#![cfg(feature = "verify")]

use crate::support::{dynamo, printed};
use dynamo_models::analyses::promises::{Promise, table};
use dynamo_models::scenario::Fault;
use serde_json::Value;
use std::process::Output;

fn promises(arguments: &str) -> Output {
    dynamo(&format!("promises {arguments}"))
}

fn said(arguments: &str) -> String {
    let output = promises(arguments);
    assert_eq!(output.status.code(), Some(0), "{arguments}: {output:?}");
    String::from_utf8(output.stdout).expect("text")
}

/// Returns the words with which `dynamo promises` describes `fault`.
fn clause(fault: Fault) -> &'static str {
    match fault {
        Fault::Crash => "a node crashes",
        Fault::Drop => "a message is lost",
        Fault::Duplicate => "a message arrives twice",
        Fault::Timeout => "a node has an early timeout",
        Fault::DiskLoss => "disk",
        Fault::Partition => "the network splits",
        _ => panic!("promises are not asked with a {fault}"),
    }
}

#[test]
fn sentences_say_what_the_table_of_theorems_says() {
    let rows = [
        ("322-strict-async", "--n 3 --r 2 --w 2 --quorum strict --anti-entropy off"),
        ("322-sloppy-async", "--n 3 --r 2 --w 2 --anti-entropy off"),
        (
            "311-strict-blocking",
            "--n 3 --r 1 --w 1 --quorum strict --read-repair blocking --anti-entropy off",
        ),
    ];
    for (name, flags) in rows {
        let row = table::row(&name.parse().unwrap()).expect("a row");
        let answers: Value = serde_json::from_str(&said(&format!("{flags} --json"))).expect("JSON");
        let mut compared = 0;
        for answer in answers["promises"].as_array().expect("a list") {
            let promise: Promise = answer["name"].as_str().unwrap().parse().unwrap();
            if promise == Promise::ConcurrentWrites {
                continue;
            }
            let (ways, sentence) =
                (row.broken_by(promise.property()).unwrap(), &answer["sentence"]);
            let sentence = sentence.as_str().unwrap();
            let verdict = if ways.is_empty() { "holds" } else { "refuted" };
            assert_eq!(answer["verdict"], verdict, "{name}: {sentence}");
            let needs_none = ways.iter().any(|way| way.total() == 0);
            assert_eq!(
                sentence.contains("even if nothing fails"),
                needs_none,
                "{name}: {sentence}"
            );
            for (fault, _) in ways.iter().flat_map(|way| way.iter()) {
                assert!(sentence.contains(clause(fault)), "{name}, {fault}: {sentence}");
            }
            compared += 1;
        }
        assert!(compared >= 6, "{name}: {answers}");
    }
}

#[test]
fn a_broken_promise_names_the_command_that_shows_it_and_the_way_out() {
    let text = said("--n 3 --r 2 --w 2 --verbose");
    let command = "dynamo promises --n 3 --r 2 --w 2 --show read-your-writes";
    assert!(text.contains(command), "{text}");
    assert!(text.contains("quorum = strict"), "{text}");
    assert!(text.contains("a fallback takes the write"), "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 100), "{text}");
    let run = said(command.strip_prefix("dynamo promises").unwrap());
    assert!(run.contains("  1. Client c0 asks n0 to write k = v1."), "{run}");
    assert!(run.contains("Fault: "), "{run}");
    let strict = said("--n 3 --r 2 --w 2 --quorum strict --show read-your-writes");
    assert!(strict.contains("A client reads its own acknowledged writes"), "{strict}");
}

#[test]
fn settings_that_the_table_does_not_have_are_explored() {
    let last = said("--n 2 --r 2 --w 2 --nodes 2 --versioning last-writer-wins --anti-entropy off");
    assert!(last.contains("one value can disappear"), "{last}");
    assert!(last.contains("versioning = dotted"), "{last}");
    let wrong = promises("--n 3 --r 4");
    assert_eq!(wrong.status.code(), Some(64), "{wrong:?}");
}

#[test]
fn searched_answers_are_not_said_to_follow_from_rules() {
    let bounds = |flag: &str| {
        let text = said(&format!("--n 1 --r 1 --w 1 --quorum strict --json {flag}"));
        serde_json::from_str::<Value>(&text).expect("JSON")["bounds"].to_string()
    };
    assert!(bounds("").contains("follow from rules"));
    assert!(!bounds("--search").contains("follow from rules"));
}

fn json(arguments: &str) -> Value {
    serde_json::from_str(&said(&format!("{arguments} --json"))).expect("JSON")
}

/// Runs `dynamo promises`, and returns the names of the properties whose answer has the given
/// `basis`, such as `rule` or `proof`.
fn with_basis(arguments: &str, basis: &str) -> Vec<String> {
    let answers = json(arguments);
    let answers = answers["promises"].as_array().expect("a list").iter();
    let name = |answer: &Value| {
        assert_eq!(answer["by-rule"], basis == "rule");
        assert!(basis != "proof" || answer["verdict"] == "holds", "{answer}");
        answer["name"].as_str().expect("a name").to_owned()
    };
    answers.filter(|answer| answer["basis"] == basis).map(name).collect()
}

#[test]
fn each_answer_says_whether_it_is_proved_searched_or_by_rule() {
    let proved = [
        "no-lost-write",
        "durable-f",
        "concurrent-writes",
        "read-your-writes",
        "regular",
        "converges",
    ];
    for flags in ["--n 5 --r 3 --w 3 --quorum strict", "--n 9 --quorum strict"] {
        assert_eq!(with_basis(flags, "proof"), proved, "{flags}");
        assert_eq!(with_basis(flags, "rule"), ["monotonic-reads", "linearizable"], "{flags}");
        assert!(with_basis(&format!("{flags} --durability buffered"), "proof").is_empty());
        assert!(said(flags).contains("Proved of the model for any size: no-lost-write, durable-f"));
        let text =
            said(&format!("{flags} --verbose")).split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(text.matches("Basis: proved of the model for any size").count(), 6, "{text}");
        assert!(
            text.contains("the code follows the model in the steps that were compared"),
            "{text}"
        );
    }
    assert!(with_basis("--n 9", "rule").contains(&"regular".into()), "sloppy quorums");
    assert_eq!(
        with_basis("--n 2 --quorum strict", "search"),
        ["durable-f", "monotonic-reads", "linearizable"]
    );
    assert!(with_basis("--n 1 --quorum strict --search", "proof").is_empty());
}

#[test]
fn a_cluster_that_is_too_large_for_the_checker_is_not_searched() {
    for flags in ["--n 9 --search", "--n 9 --show regular", "--n 9 --nodes 8"] {
        assert_eq!(promises(flags).status.code(), Some(64), "{flags}");
    }
    assert!(!said("--n 9").contains("See how"));
    let open = promises("--n 9 --durability one-durable");
    assert_eq!(open.status.code(), Some(2), "{open:?}");
    assert!(String::from_utf8_lossy(&open.stdout).contains("too large to search"), "{open:?}");
}

/// Runs `dynamo check` with `arguments`, and returns its output. Asserts that the exit code is 0 if
/// `all_hold` is true, and 1 otherwise.
fn checked(arguments: &str, all_hold: bool) -> String {
    printed(&dynamo(&format!("check {arguments}")), i32::from(!all_hold))
}

#[test]
fn reads_go_back_if_some_node_is_no_owner() {
    for n in 2..=7 {
        let answer = |nodes: u8| {
            let flags = format!("--n {n} --r 1 --w {n} --quorum strict --read-repair blocking");
            json(&format!("{flags} --nodes {nodes}"))["promises"][5].clone()
        };
        let (owners, more) = (answer(n), answer(n + 1));
        assert_eq!(owners["name"], "monotonic-reads");
        assert_eq!(
            owners["condition"],
            format!("This holds while the cluster has only {n} nodes.")
        );
        assert_eq!(more["broken-by"], serde_json::json!([{ "disk-loss": 1 }]), "{n}");
    }
    let flags = "--n 2 --r 1 --w 2 --read-repair blocking --faults disk-losses=1 --nodes 3";
    let found = checked(&format!("{flags} --quorum strict --property monotonic-reads"), false);
    assert!(found.contains("monotonic-reads is refuted"), "{found}");
}

#[test]
fn a_preset_has_the_defaults_of_its_store_and_says_how_that_differs() {
    for (like, quorum, difference) in [
        ("cassandra-quorum", 3, "commitlog_sync"),
        ("cassandra-one", 1, "commitlog_sync"),
        ("riak", 3, "sync_strategy"),
    ] {
        let cluster = &json(&format!("--like {like} --n 5"))["cluster"];
        assert!(cluster["r"] == quorum && cluster["w"] == quorum, "{like}: {cluster}");
        assert_eq!(cluster["durability"], "buffered", "{like}");
        assert!(said(&format!("--like {like} --n 5")).contains(difference), "{like}");
    }
}

#[test]
fn a_preset_says_whether_deleted_values_stay_deleted() {
    for (flags, holds, words) in [
        ("cassandra-quorum", Some(false), "after one lost message"),
        ("cassandra-one --n 2 --faults 0", Some(true), "gc_grace_seconds"),
        ("riak", Some(false), "left a hint"),
        ("riak --quorum strict", None, "delete_mode"),
    ] {
        let answer = &json(&format!("--like {flags}"))["deletes-stay"];
        assert_eq!(answer["holds"].as_bool(), holds, "{flags}: {answer}");
        assert!(answer["sentence"].as_str().unwrap().contains(words), "{flags}: {answer}");
    }
}

#[test]
fn a_nodes_file_is_asked_about_the_loss_of_a_zone() {
    let folder = tempfile::tempdir().unwrap();
    for (settings, zones, expected) in [
        ("n = 4\nr = 2\nw = 3\nquorum = 'strict'", "ababa", ["refuted"; 3]),
        ("n = 3\nr = 1\nw = 3\nquorum = 'strict'", "aabb", ["holds", "refuted", "holds"]),
        ("n = 3\nr = 2\nw = 2\nquorum = 'strict'", "aaaabbbbcccc", ["holds"; 3]),
        ("n = 2\nr = 2\nw = 2\nquorum = 'sloppy'", "aaaaabbbbb", ["holds"; 3]),
    ] {
        let mut text = format!("node = 'm0'\ndata = 'data'\n[cluster]\n{settings}\n");
        for (id, zone) in zones.chars().enumerate() {
            let address = format!("127.0.0.1:{}", 7400 + id);
            text += &format!(
                "[[nodes]]\nname = 'm{id}'\nid = {id}\naddress = '{address}'\nzone = '{zone}'\n"
            );
        }
        let file = folder.path().join("node.toml");
        std::fs::write(&file, text).unwrap();
        let flags = format!("--config {} --anti-entropy off --read-repair off", file.display());
        let verdicts = |list: &Value| [0, 1, 2].map(|index| list[index]["verdict"].clone());
        assert_eq!(verdicts(&json(&flags)["zones"]), expected, "{zones}");
        // Check the largest cluster only in thorough runs, because it takes longer than all the
        // others together.
        if zones.len() > 10 && !dynamo_fixtures::sample::is_thorough() {
            continue;
        }
        let asked = "--property durable-f --property available-writes --property available-reads";
        let found = checked(&format!("{flags} {asked} --json"), expected == ["holds"; 3]);
        let found: Value = serde_json::from_str(&found).expect("JSON");
        assert_eq!(verdicts(&found["properties"]), expected, "{zones}");
    }
}

fn answer(arguments: &str, promise: &str) -> Value {
    let all = json(arguments);
    all["promises"].as_array().unwrap().iter().find(|it| it["name"] == promise).unwrap().clone()
}

#[test]
fn a_yes_names_what_it_does_not_cover_and_a_no_denies_the_promise() {
    let flags = "--n 3 --r 2 --w 2 --quorum strict";
    let regular = answer(flags, "regular")["not-covered"].to_string();
    assert!(["backups", "levels", "sloppy"].iter().all(|it| regular.contains(it)), "{regular}");
    let no = "No   An acknowledged write survives the loss of two disks.\n     Risk:  ";
    assert!(said(flags).contains(no));
}

#[test]
fn only_a_proved_convergence_covers_lost_disks() {
    for (flags, basis) in [
        ("--n 9", "proof"),
        ("--n 9 --versioning last-writer-wins", "rule"),
        ("--n 9 --handoff off", "rule"),
        ("--n 1 --search", "search"),
    ] {
        let answer = answer(&format!("{flags} --quorum strict"), "converges");
        assert!(answer["verdict"] == "holds" && answer["basis"] == basis, "{answer}");
        assert_eq!(answer["sentence"].to_string().contains("lost disk"), basis == "proof");
    }
}

#[test]
fn presets_follow_the_other_flags_as_their_stores_do() {
    for (flags, promise, verdict) in [
        ("cassandra-quorum --r LOCAL_ONE --w all", "monotonic-reads", "refuted"),
        ("cassandra-one --r TWO --w quorum --faults 0", "monotonic-reads", "holds"),
        ("cassandra-quorum --nodes 6", "regular", "holds"),
    ] {
        let answer = answer(&format!("--durability durable --like {flags}"), promise);
        assert_eq!(answer["verdict"], verdict, "{flags}");
    }
    assert!(said("--like riak --pw 2").contains("a read with pr=0 can miss a write with pw=2"));
    assert_eq!(said("--like riak --pw 2"), said("--like riak --pw 2 --pr 0"));
}

#[test]
fn a_yes_that_riak_can_break_says_so() {
    let text = said("--like riak --durability durable");
    let yes = text.split("Yes  ").find(|it| it.starts_with("An acknowledged write survives"));
    assert!(yes.unwrap().contains("In Riak:    W counts vnodes"), "{text}");
}

#[test]
fn advice_has_only_settings_of_the_compared_store() {
    let text = said("--like cassandra-one").split_whitespace().collect::<Vec<_>>().join(" ");
    for advice in text.split("To get it:").skip(1).filter_map(|it| it.split('.').next()) {
        assert!(!advice.contains("blocking") || advice.contains(" r = "), "{advice}");
    }
    assert!(text.contains("To get it:") && text.contains("raises a stamp"), "{text}");
}
