//! Tests that the output of `dynamo` never claims more than was actually checked.
#![cfg(feature = "verify")]

mod drawn;

use crate::support::{dynamo_in, out};
use serde_json::{Value, json};
use std::process::Output;

/// Runs `dynamo` with the arguments `words`, in a temporary folder in which the file `input.toml`
/// contains `text`.
fn with_input(text: &str, words: &str) -> Output {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("input.toml"), text).unwrap();
    dynamo_in(folder.path(), words)
}

fn checked(input: &str, flags: &str) -> Value {
    let output = with_input(input, &format!("check {flags} --threads 1 --json"));
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{flags}: {output:?}"))
}

/// Returns the text of a node's configuration file, with the settings `cluster`. `zones` has one
/// character for each member: its zone, or `-` if it has none.
fn node_file(cluster: &str, zones: &str) -> String {
    let mut text = format!("node = 'm0'\ndata = 'data'\ncluster = {{ {cluster} }}\n");
    for (id, zone) in zones.chars().enumerate() {
        let port = 7400 + id;
        text += &format!("[[nodes]]\nname = 'm{id}'\nid = {id}\naddress = '127.0.0.1:{port}'\n");
        if zone != '-' {
            text += &format!("zone = '{zone}'\n");
        }
    }
    text
}

#[test]
fn a_history_in_which_nothing_is_judged_does_not_pass() {
    let output = with_input("0 :invoke :write 1\n0 :info :write 1\n", "audit --history input.toml");
    assert_eq!(output.status.code(), Some(2), "{}", out(&output));
}

#[test]
fn a_nodes_file_keeps_the_nodes_that_matter() {
    for (cluster, zones, flags) in [
        ("n = 2, r = 2, w = 2", "----", "timeouts=1 --property regular"),
        ("n = 2, r = 2, w = 2", "------------", "timeouts=1 --property regular"),
        ("n = 3, r = 1, w = 3", "aaabbbccc", "partitions=1 --property durable-f"),
    ] {
        let answer =
            checked(&node_file(cluster, zones), &format!("--config input.toml --faults {flags}"));
        assert_eq!(answer["properties"][0]["verdict"], "refuted", "{zones}");
    }
}

#[test]
fn a_verdict_on_a_sample_of_the_nodes_says_so() {
    for (zones, flags, nodes) in [
        ("---------", "--reap on", 7),
        ("---------", "--with reap=on", 7),
        ("aaabbbccc", "--nodes 2", 2),
    ] {
        let file = node_file("n = 1, r = 1, w = 1, anti-entropy = 'off'", zones);
        let answer =
            checked(&file, &format!("--config input.toml {flags} --property regular --without c1"));
        let reservation = answer["properties"][0]["reservation"].to_string();
        assert!(reservation.contains(&format!("{nodes} nodes do not stand for all 9")), "{answer}");
    }
}

#[test]
fn causes_and_traces_have_the_users_node_numbers() {
    let file = "format = 1\ncluster = { nodes = 12, n = 2, r = 2, w = 2, quorum = 'strict' }
        client = [{ steps = ['put k@10'] }]\nfaults.down = [7]\noutcomes.'c0.1 = failed' = '?'";
    let cause = &checked(file, "input.toml")["outcomes"][0]["cause"];
    assert!(cause["text"].to_string().contains("n7 was down"), "{cause}");
    assert_eq!(cause["facts"][0]["nodes"], json!([7]));
    for command in [
        "check --verbose",
        "trace",
        "trace --format svg",
        "trace --format mermaid",
        "trace --format shiviz",
    ] {
        let output = with_input(file, &format!("{command} input.toml"));
        let text = out(&output) + &String::from_utf8_lossy(&output.stderr);
        assert!(text.contains("4 of the 12 nodes stand for all"), "{text}");
        assert!(["n2", "n3", "@3"].iter().all(|node| !text.contains(node)), "{text}");
    }
}

#[test]
fn no_lost_write_gets_two_writers_or_says_that_it_had_one() {
    let verdict =
        |flags: &str| checked("", &format!("--n 2 --versioning {flags}"))["properties"][0].clone();
    for more in ["", "--property read-your-writes"] {
        let asked = verdict(&format!("vector-clock --property no-lost-write {more}"));
        assert_eq!(asked["verdict"], "refuted", "{more}");
    }
    assert_eq!(verdict("dotted")["reservation"], "no concurrent write was tried");
    assert!(verdict("dotted --property no-lost-write")["reservation"].is_null());
    assert!(verdict("vector-clock")["reservation"].to_string().contains("can lose one"));
    assert_eq!(verdict("last-writer-wins --w 1 --property no-lost-write")["verdict"], "refuted");
}

#[test]
fn a_remedy_does_more_than_keep_two_puts_apart() {
    for (w, rest, choice, is_remedy) in [
        (2, "client = [{ steps = ['put k'] }, { steps = ['put k'] }]", "w=1", false),
        (1, "client = [{ steps = ['put k'] }]\nfaults.disk-losses = 1", "w=2", true),
    ] {
        let cluster = format!(
            "nodes = 2, n = 2, r = 1, w = {w}, versioning = 'last-writer-wins', anti-entropy = 'off'"
        );
        let file =
            format!("format = 1\ncluster = {{ {cluster} }}\n{rest}\nexpect.no-lost-write = '?'");
        let answer = checked(&file, "input.toml --why");
        let found = answer["why"][0]["found"].as_array().unwrap();
        assert_eq!(found.iter().any(|reason| reason["choice"] == choice), is_remedy, "{found:?}");
    }
}

#[test]
fn a_plain_answer_says_how_it_was_reached() {
    for (flags, method) in [
        ("--n 2", "every run"),
        ("--n 2 --delays 1", "every run within the delays"),
        ("--n 3 --anti-entropy on", "an abstraction of the runs"),
        ("--n 3 --max-states 5 --quick", "some runs"),
    ] {
        let text = out(&with_input("", &format!("check {flags} --property regular")));
        let text = Vec::from_iter(text.split_whitespace()).join(" ");
        assert!(text.contains(&format!(" states: {method}.")), "{text}");
    }
}
