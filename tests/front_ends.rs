//! Every front end gives the verdicts of the library, for scenarios that together use every key.
#![cfg(feature = "lab")]

use crate::explore_cli::Page;
use crate::support::root;
use dynamo::{Check, Limits, Scenario};
use dynamo_models::check::Outcome;
use dynamo_models::check::internal::{Conclusion, caveats, conclusions, with_examples};
use dynamo_models::scenario::internal::SCHEMA;
use dynamo_web::{Query, Work, cluster::Clusters};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// The most states of a scenario that is taken from the suite.
const MOST_STATES: u64 = 5_000;

/// The files of `tests/verdicts/`, and for each key that they lack the suite's smallest scenario.
fn files() -> BTreeSet<PathBuf> {
    let own = fs::read_dir(root().join("tests/verdicts")).unwrap();
    let mut files = BTreeSet::from_iter(own.map(|it| it.unwrap().path()));
    let mut suite = BTreeSet::new();
    for line in include_str!("../models/tests/golden/suite.txt").lines().skip(1) {
        let (name, counts) = line.split_once(": ").unwrap();
        let states: u64 =
            counts.split(" | ").filter_map(|it| it.split('/').next()?.parse::<u64>().ok()).sum();
        if states <= MOST_STATES {
            suite.insert((states, Scenario::find(root().join("models/scenarios"), name).unwrap()));
        }
    }
    let mut missing = Vec::new();
    let is_of_museum = |place: &str| place.contains("museum") || place.contains("exhibit");
    for (place, keys) in SCHEMA.iter().filter(|it| !is_of_museum(it.0)) {
        for key in *keys {
            let mut all = files.iter().chain(suite.iter().map(|it| &it.1));
            match all.find(|file| has_key(file, place, key)) {
                Some(file) => _ = files.insert(file.clone()),
                None => missing.push(format!("`{key}` {place}")),
            }
        }
    }
    assert!(missing.is_empty(), "no scenario has {missing:?}; add one to tests/verdicts/");
    files
}

/// `place` is like `in [faults]`, or has no brackets for the top of the file.
fn has_key(file: &Path, place: &str, key: &str) -> bool {
    let top: toml::Value = toml::from_str(&fs::read_to_string(file).unwrap()).unwrap();
    let table =
        place.strip_prefix("in [").map_or(Some(&top), |it| top.get(it.trim_matches(['[', ']'])));
    table.is_some_and(|it| it.get(0).unwrap_or(it).get(key).is_some())
}

fn dynamo(verb: &str, file: &Path, flags: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_dynamo")).arg(verb).arg(file).args(flags).output().unwrap()
}

#[track_caller]
fn assert_says(text: &str, verdict: &str, caveats: &[String]) {
    let text = Vec::from_iter(text.split_whitespace())
        .join(" ")
        .replace("&quot;", "\"")
        .replace("&gt;", ">");
    for part in caveats.iter().map(String::as_str).chain([verdict]) {
        assert!(text.contains(part), "`{part}` is missing in: {text}");
    }
}

fn compare_check(file: &Path, encoding: &str, expected: &[Conclusion]) {
    let output = dynamo("check", file, &["--json", "--encoding", encoding]);
    let json: Value = serde_json::from_slice(&output.stdout).unwrap();
    let list = |name: &str| json[name].as_array().unwrap();
    for it in expected {
        let Some(found) =
            list("properties").iter().chain(list("outcomes")).find(|one| one["name"] == it.name)
        else {
            assert!(!it.mechanisms().is_empty() && list("unreached").is_empty(), "{it}");
            continue;
        };
        assert_eq!(found["verdict"], it.word(), "{encoding}: {it}");
        assert_eq!(found["empty"].is_string(), it.is_good().is_none(), "{encoding}: {it}");
        assert_says(&it.caveats.join(" "), found["placement-caveat"].as_str().unwrap_or(""), &[]);
    }
}

fn compare_trace(file: &Path, expected: &Conclusion) {
    let flag = match expected.property() {
        Some(_) => "--property",
        None if expected.mechanisms().is_empty() => "--outcome",
        None => "--reaches",
    };
    let output = dynamo("trace", file, &[flag, &expected.name]);
    assert_eq!(output.status.code(), Some(expected.run.is_none().into()), "{expected}");
    if expected.run.is_none() {
        assert_says(&String::from_utf8_lossy(&output.stderr), &expected.to_string(), &[]);
    }
}

fn compare_explorer(file: &Path, expected: &[Conclusion]) {
    let page = Page::open(file, "--timeout 1h");
    assert_eq!(page.json("/.status")["caveats"], Value::from(caveats(expected)));
    for it in expected {
        let (verdict, state) = page.verdict(&it.name);
        assert!(verdict.ends_with(&it.heading()), "{verdict}, not {it}");
        assert_eq!(state.is_some(), it.run.is_some(), "{it}");
    }
}

fn compare_page(file: &Path, expected: &[Conclusion]) {
    let ask = |about| {
        let query = Query::new(about).with("text", fs::read_to_string(file).unwrap());
        let work = &mut Work {
            limits: Limits::default(),
            report: &mut |_| true,
            clusters: &Clusters::default(),
        };
        dynamo_web::answer(&query.to_string(), work)
    };
    let verdicts = ask("verdicts");
    for it in expected {
        let item = format!(
            "data-goal=\"{}\" data-verdict=\"{}\"><p><b>{}",
            it.name,
            it.word(),
            it.heading()
        );
        assert_says(&verdicts, &item, &it.caveats);
    }
    // A continuation of the empty run finds the same, or names its one placement.
    let ahead = ask("ahead");
    for it in expected.iter().filter(|it| it.mechanisms().is_empty()) {
        let item = format!("data-goal=\"{}\" data-verdict=\"{}\"", it.name, it.word());
        assert!(
            ahead.contains(&item)
                || ahead.contains("This is only for")
                || ahead.contains("Broken already"),
            "{it}: {ahead}"
        );
    }
    let has_run = expected.iter().any(|it| it.run.is_some() && it.mechanisms().is_empty());
    assert_eq!(ask("run").contains("class=\"player\""), has_run);
}

#[test]
fn all_front_ends_give_the_same_verdicts() {
    let mut said = String::new();
    for file in files() {
        println!("{}", file.display());
        let report = with_examples(Check::new(&Scenario::load(&file).unwrap())).run().unwrap();
        assert_eq!(report.outcome(), Outcome::AsExpected, "{report}");
        let expected = conclusions(&report);
        compare_check(&file, "cluster", &expected);
        compare_check(&file, "actor", &expected);
        for one in &expected {
            compare_trace(&file, one);
        }
        compare_explorer(&file, &expected);
        compare_page(&file, &expected);
        said += &report.to_string();
    }
    for kind in [
        ": refuted",
        ": holds, but",
        ": possible",
        ": never",
        ": reached",
        "only for a on n0 n1, then n2",
    ] {
        assert_says(&said, kind, &[]);
    }
}
