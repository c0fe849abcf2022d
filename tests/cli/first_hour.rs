//! Tests the commands that a new user tries first. They must find a planted bug, accept the flags
//! that a user would guess, and print short answers.
#![cfg(feature = "verify")]

use crate::support::{dynamo, dynamo_in, out, printed, refusal};

#[test]
fn the_checks_of_the_readme_notice_a_planted_bug() {
    let readme = include_str!("../../README.md");
    let first = readme.split("cargo run --release -- ").nth(1).unwrap().split('#').next().unwrap();
    // Both puts of the first check have one coordinator, so it cannot notice a replica that
    // overwrites its copy. The check of five nodes must.
    let five_nodes = "check defaults-five-nodes";
    assert!(readme.contains(five_nodes));
    for (check, bug) in [(first, "versioning=vector-clock"), (five_nodes, "store=overwrite")] {
        let text = printed(&dynamo(&format!("{check} --with {bug} --property no-lost-write")), 1);
        assert!(text.contains("no-lost-write is refuted"), "{text}");
    }
}

#[test]
fn only_the_first_unexpected_verdict_has_its_cause_and_commands() {
    let folder = tempfile::tempdir().unwrap();
    let stale = "format = 1\ncluster = { n = 2, r = 1, w = 1 }
        client = [{ steps = ['put k', 'get k'] }]\nexpect.regular = 'holds'";
    for name in ["a.toml", "b.toml"] {
        std::fs::write(folder.path().join(name), stale).unwrap();
    }
    let check = |flag| {
        printed(&dynamo_in(folder.path(), &format!("check a.toml b.toml --jobs 1 {flag}")), 1)
    };
    let (whole, fast) = (check(""), check("--fail-fast"));
    let (first, rest) = whole.strip_prefix("NOT AS EXPECTED").unwrap().split_once("\nb: ").unwrap();
    for words in ["acknowledged v1", "dynamo trace a.toml", "dynamo explore a.toml"] {
        assert!(first.contains(words), "{whole}");
    }
    assert!(rest.starts_with("regular: refuted") && !rest.contains("b.toml"), "{whole}");
    assert!(rest.trim_end().ends_with(first), "{whole}");
    assert_eq!(fast.matches("refuted").count(), 1, "{fast}");
    let json = dynamo_in(folder.path(), "check a.toml b.toml --jobs 1 --fail-fast --json");
    assert_eq!(out(&json).lines().count(), 1);
    assert!(!String::from_utf8_lossy(&json.stderr).contains("interrupt"), "{json:?}");
}

#[test]
fn a_weak_cluster_gets_a_short_answer() {
    let text = printed(&dynamo("check --n 3 --r 1 --w 1"), 0);
    assert!(text.lines().count() <= 28 && text.contains("share a cause"), "{text}");
}

#[test]
fn natural_guesses_work() {
    for (line, code, words) in [
        ("check defaults --r 1 --property regular", 1, "With r=1, 1 of the properties breaks"),
        ("check defaults --n 1 --r 1 --w 1 --nodes 2", 0, "2 nodes, N=1 R=1 W=1"),
        ("check defaults --n 5 --print", 0, "nodes = 5"),
        ("check hint --faults crashes=2,drops=1 --print", 0, "crashes = 2"),
        ("explore defaults --r 1 --print", 0, "r = 1"),
        ("trace defaults --w 1 --property regular", 0, "regular is false"),
        ("trace --n 2 --w 1 --faults disk-losses=1 --property no-lost-write", 0, "loses its disk"),
        ("check hint --property Eventual_Consistency", 0, "converges holds"),
        ("check --list hints", 0, "hint-handoff-off"),
        ("pbs --distribution normal:50:50 --samples 1000", 0, "normal:50:50"),
    ] {
        let text = printed(&dynamo(line), code);
        assert!(text.contains(words), "{line}: {text}");
    }
}

#[test]
fn other_guesses_get_the_right_command() {
    for (line, words) in [
        ("check --n 3 --clients 2", "--print > my.toml"),
        ("ring --key basket", "dynamo admin ring"),
        ("trace hint --faults 1", "--from"),
        ("check defaults --nodes 2", "n is 3"),
    ] {
        let said = refusal(&dynamo(line));
        assert!(said.contains(words), "{line}: {said}");
    }
}

#[test]
fn advice_keeps_the_actors() {
    for flags in ["", "--max-states 5 --quick"] {
        let text = out(&dynamo(&format!("check hint --property regular --encoding actor {flags}")));
        let commands = Vec::from_iter(text.lines().filter_map(|line| line.split_once(" dynamo ")));
        assert!(!commands.is_empty(), "{text}");
        for (_, command) in commands {
            let answer = out(&dynamo(command));
            assert!(answer.contains("ran as Stateright actors"), "{command}: {answer}");
        }
    }
}

#[test]
fn the_tallies_of_why_need_verbose_but_its_limits_do_not() {
    let why =
        |flags| out(&dynamo(&format!("check --n 2 --r 1 --w 1 --property regular --why {flags}")));
    assert!(why("--verbose").contains("stayed"));
    let plain = why("--faults crashes=1");
    let ending = plain.split_once("A remedy is only for this scenario.").expect(&plain).1;
    assert!(ending.contains("were searched only") && !ending.contains("stayed"), "{plain}");
    assert!(why("--faults crashes=1 --max-states 20").contains("Not known: "));
}
