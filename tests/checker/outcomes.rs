//! Tests the command line as a user would use it: asks whether outcomes are possible, follows the
//! printed advice, and reads counterexamples.

#![cfg(feature = "verify")]

use crate::support::{dynamo, dynamo_with, file, out, refusal, root};
use serde_json::Value;
use std::process::Output;

const LOCK: &str = r#"format = 1
title = "An unlock that may fail"
cluster = { nodes = 3, n = 3, r = 2, w = 2, anti-entropy = "off", read-repair = "off" }
client = [{ steps = ["put k@0", "get k@0", "delete k@0", "get k@1"] }]
faults.timeouts = 1
[outcomes]
"#;

fn ask(name: &str, text: &str, arguments: &[&str]) -> Output {
    let path = file(&format!("answers-{name}.toml"), text);
    dynamo_with(&[arguments, &[path.to_str().unwrap()]].concat())
}

#[test]
fn an_outcome_is_possible_or_never() {
    for (outcome, verdict) in
        [("c0.3 = failed, c0.4 = v1", "possible"), ("c0.1 = stored, c0.2 = none", "never")]
    {
        for expected in ["possible", "never"] {
            let text = format!("{LOCK}'{outcome}' = '{expected}'");
            let checked = ask("verdict", &text, &["check", "--json"]);
            assert_eq!(checked.status.code(), Some((verdict != expected).into()));
            let line = &serde_json::from_str::<Value>(&out(&checked)).unwrap()["outcomes"][0];
            assert_eq!(line["verdict"], verdict);
            assert_eq!(line["not-covered"].is_array(), verdict == "never");
            assert_eq!(
                out(&ask("verdict", &text, &["trace"])).contains(outcome),
                verdict == "possible"
            );
        }
    }
}

#[test]
fn the_list_of_outcomes_can_be_pasted_and_says_if_it_is_complete() {
    let bare = LOCK.replace("[outcomes]", "");
    let list = out(&ask("list", &bare, &["check", "--outcomes"]));
    assert!(list.contains("The list is complete."), "{list}");
    let table = list.split("\n\n").nth(1).unwrap();
    assert!(
        table.lines().count() > 4
            && ask("list", &format!("{bare}{table}"), &["check"]).status.success()
    );
    let cut = ask("list", &bare, &["check", "--outcomes", "--max-states", "5"]);
    assert!(cut.status.code() == Some(2) && out(&cut).contains("INCOMPLETE"));
}

#[test]
fn clients_with_equal_steps_are_told_apart() {
    let text = "format = 1\ntitle = 't'\ncluster = { nodes = 1, n = 1, r = 1, w = 1 }
        client = [{ steps = ['get k', 'put k'] }, { steps = ['get k', 'put k'] }]
        outcomes = { 'c0.1 = v2' = 'possible', 'c1.1 = v1' = 'possible', 'c0.1 = v2, c1.1 = v1' = 'never' }";
    assert!(ask("twins", text, &["check"]).status.success());
}

#[test]
fn a_wrong_outcome_is_refused_with_its_line() {
    for (line, error) in [
        ("'c1.1 = v1' = 'never'", "no request `c1.1`"),
        ("'c0.2 = v2' = 'never'", "cannot end in `v2`"),
        ("'c0.2 = stored' = 'never'", "cannot end in `stored`"),
        ("'c0.1 = v1' = 'never'", "write `stored` or `failed`"),
        ("'c0.4 = deleted' = 'never'", "write `none`"),
        ("'c0.2 = v1, c0.2 = none' = 'never'", "two answers"),
        ("'c0.2 = v1' = 'holds'", "possible"),
        ("c0.2 = 'v1'", "with quotes"),
    ] {
        let said = refusal(&ask("wrong", &format!("{LOCK}{line}"), &["check"]));
        assert!(said.contains(":7") && said.contains(error), "{said}");
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_checks_of_the_tutorial_are_short_and_their_advice_ends() {
    let page = std::fs::read_to_string(root().join("docs/tutorial.md")).unwrap();
    let files =
        Vec::from_iter(page.split("```toml\n").skip(1).filter_map(|it| it.split("```").next()));
    let (dotted, safe) = (files[0].replace("versioning", "#"), files[1].replace("w = 1", "w = 2"));
    let mut followed = 0;
    for text in [files[0], &dotted, &safe, files[2]] {
        let checked = ask("tutorial", text, &["check"]);
        let said = out(&checked);
        assert!(said.lines().count() <= 12, "{said}");
        for advice in said.lines().filter_map(|line| Some(line.split_once(": dynamo ")?.1)) {
            let (plain, quoted) = advice.split_once('\'').unwrap_or((advice, ""));
            let next = dynamo_with(&Vec::from_iter(
                plain.split_whitespace().chain(quoted.strip_suffix('\'')),
            ));
            assert!(
                matches!(next.status.code(), Some(0 | 1)) && !out(&next).contains("Next:"),
                "{advice}: {next:?}"
            );
            followed += 1;
        }
    }
    assert_eq!(followed, 6);
}

#[test]
fn a_change_is_told_in_words() {
    let [folded, whole, picture] =
        ["", "--unfold", "--format svg"].map(|it| out(&dynamo(&format!("trace E1 {it}"))));
    for text in [&folded, &whole, &picture] {
        for words in [
            "n0 → n1, moving",
            "page with no copy",
            "cause: The injected bug",
            "n1 joins",
            "present-layout",
        ] {
            assert!(text.contains(words), "{words}: {text}");
        }
        let is_hash = |word: &str| word.len() == 8 && word.chars().all(|it| it.is_ascii_hexdigit());
        assert!(!text.split([' ', ',', '\n', '<']).any(is_hash), "{text}");
    }
    assert!(folded.matches("gossip").count() * 3 < whole.matches("gossip").count());
}
