//! Tests the help texts and errors of all subcommands.

use crate::support::dynamo;
use serde_json::Value;

fn help(words: &str) -> String {
    let output = dynamo(&format!("{words} --help"));
    assert_eq!(output.status.code(), Some(0), "{words}");
    String::from_utf8(output.stdout).expect("text is UTF-8")
}

/// Returns the subcommands that a help text lists. Each is the first word of a line that is
/// indented by two spaces.
fn verbs(help: &str) -> Vec<String> {
    let indented = help.lines().filter_map(|line| line.strip_prefix("  "));
    let verbs = indented.filter(|line| line.starts_with(|c: char| c.is_ascii_lowercase()));
    verbs.filter_map(|line| line.split_whitespace().next()).map(String::from).collect()
}

#[test]
fn help_says_what_a_verb_is_for_and_ends_with_examples() {
    let all = help("");
    assert!(all.contains("\nRun a cluster and use it:\n"), "{all}");
    let verbs = verbs(&all);
    assert!(verbs.len() >= 8, "{all}");
    for verb in verbs {
        let text = help(&verb);
        assert!(text.starts_with(|c: char| c.is_ascii_uppercase()), "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= 100), "{text}");
        let last = text.trim_end().rsplit("\n\n").next().expect("a paragraph");
        let (title, examples) = last.split_once('\n').expect("examples");
        assert!(["Example:", "Examples:"].contains(&title), "{text}");
        assert!(examples.lines().count() <= 3, "{text}");
        assert!(examples.lines().all(|line| line.contains("dynamo ")), "{text}");
    }
}

#[test]
fn errors_are_json_where_the_output_is() {
    for (words, said) in [
        ("ring --json", "no node is given; name some, as in --node A B C:2:zone"),
        ("ring --json --nodes A", "unexpected argument '--nodes' found"),
        ("get --json", "the following required arguments were not provided: <KEY>"),
    ] {
        let output = dynamo(words);
        assert_eq!((output.status.code(), &output.stderr[..]), (Some(64), &b""[..]), "{words}");
        let object: Value = serde_json::from_slice(&output.stdout).expect("one JSON object");
        assert!(object["error"].as_str().is_some_and(|error| error.contains(said)), "{object}");
    }
    let value = dynamo("get -- --json --json");
    assert!(value.stdout.is_empty() && !value.stderr.is_empty(), "{value:?}");
}

#[test]
#[cfg(feature = "verify")]
fn help_leads_with_check_explore_and_launch_and_tells_similar_verbs_apart() {
    let all = help("");
    assert!(all.lines().next().is_some_and(|line| line.contains("Stateright")), "{all}");
    assert_eq!(verbs(&all)[..3], ["check", "explore", "cluster"]);
    for [one, other] in [["web", "explore"], ["prove", "theorems"], ["export", "backup"]] {
        for text in [&all, &help(one), &help(other)] {
            assert!([one, other].iter().all(|verb| text.contains(&format!("`{verb}`"))), "{text}");
        }
    }
}

#[test]
#[cfg(feature = "verify")]
fn short_help_fits_one_screen_and_long_help_has_headings() {
    for verb in ["check", "explore", "promises", "cluster"] {
        let short = String::from_utf8(dynamo(&format!("{verb} -h")).stdout).expect("text is UTF-8");
        assert!(short.lines().count() <= 30, "give new options a heading in help.rs:\n{short}");
        assert!(short.contains("--n <") && !short.contains("--tokens"), "{short}");
        let long = help(verb);
        let parts = ["--n <", "\nCluster:", "\nRing:", "--tokens <", "\nOutput:", "\nExit codes:"];
        assert!(parts.map(|part| long.find(part).expect(part)).is_sorted(), "{long}");
    }
}
