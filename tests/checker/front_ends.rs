//! Tests that every front end (`check`, `trace`, the Explorer and the web page) shows the same
//! verdicts as the library. Together, the tested scenarios use every key of the scenario file
//! format.
#![cfg(feature = "verify")]

use crate::checker::explore::Page;
use crate::support::{command, out, root};
use dynamo::{Check, Limits, Scenario};
use dynamo_models::check::Outcome;
use dynamo_models::check::{Conclusion, Gap, caveats, placements, remarks};
use dynamo_models::scenario::SCHEMA;
use dynamo_web::{Query, Work, cluster::Clusters};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::LazyLock;

/// Scenarios of the suite that have more states than this are too slow to be used here.
const MOST_STATES: u64 = 5_000;

/// Returns the scenario files to test. These are all files in `tests/verdicts/`. For each TOML key
/// that none of them uses, the smallest suite scenario that uses it is added.
fn files() -> BTreeSet<PathBuf> {
    let own = fs::read_dir(root().join("tests/verdicts")).unwrap();
    let mut files = BTreeSet::from_iter(own.map(|it| it.unwrap().path()));
    let mut suite = BTreeSet::new();
    for line in include_str!("../../models/tests/golden/suite.txt").lines().skip(1) {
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

/// Whether the scenario `file` sets the TOML key `key` in the table that `place` describes. `place`
/// is a phrase such as `in [faults]`; a phrase without brackets means the top level.
fn has_key(file: &Path, place: &str, key: &str) -> bool {
    let top: toml::Value = toml::from_str(&fs::read_to_string(file).unwrap()).unwrap();
    let table =
        place.strip_prefix("in [").map_or(Some(&top), |it| top.get(it.trim_matches(['[', ']'])));
    table.is_some_and(|it| it.get(0).unwrap_or(it).get(key).is_some())
}

fn dynamo(verb: &str, file: &Path, flags: &[&str]) -> Output {
    command(verb).arg(file).args(flags).output().unwrap()
}

/// Normalises terminal output or HTML for comparisons: collapses whitespace to single spaces, and
/// decodes the HTML entities for `"` and `>`.
fn plain(text: &str) -> String {
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    text.replace("&quot;", "\"").replace("&gt;", ">")
}

#[track_caller]
fn assert_says(text: &str, parts: impl IntoIterator<Item: AsRef<str>>) {
    let text = plain(text);
    for part in parts {
        let part = part.as_ref();
        assert!(!part.is_empty() && text.contains(part), "`{part}` is missing in: {text}");
    }
}

/// Returns each scenario file with the verdicts that the library gives for it. Asserts that the
/// files together produce every kind of verdict and of caveat.
fn cases() -> &'static [(PathBuf, Vec<Conclusion>)] {
    static CASES: LazyLock<Vec<(PathBuf, Vec<Conclusion>)>> = LazyLock::new(|| {
        let (mut cases, mut said) = (Vec::new(), String::new());
        for file in files() {
            let report = Check::new(&Scenario::load(&file).unwrap()).with_examples().run().unwrap();
            assert_eq!(report.outcome(), Outcome::AsExpected, "{report}");
            let expected = report.conclusions();
            said += &format!("{report:#} {}", caveats(&expected).join(" "));
            said.extend(expected.iter().map(Conclusion::to_string));
            said.extend(expected.iter().filter_map(Conclusion::cause));
            cases.push((file, expected));
        }
        let verdicts = [": refuted", ": holds, but", ": possible", ": never", ": reached"];
        let caveats =
            ["tried only with", "pinned keys", "Real nodes do more", "all siblings", "no hints"];
        assert_says(&said, [verdicts, caveats].concat());
        assert_says(&said, ["In this run, the key has the owners"]);
        assert!(!said.contains("but it is refuted") && !said.contains("but it is possible"));
        cases
    });
    &CASES
}

/// Returns the verdicts on properties and outcomes, without those on whether a protocol mechanism
/// occurs. `dynamo check` prints no verdict for a mechanism that does occur.
fn asked(expected: &[Conclusion]) -> Vec<Conclusion> {
    expected.iter().filter(|it| it.mechanisms().is_empty()).cloned().collect()
}

/// Returns the caveats that `dynamo check` prints exactly as the library words them. This excludes
/// the differences between the model and real nodes, which the command words differently.
fn printed_caveats(all: &[Conclusion]) -> Vec<String> {
    let siblings = all.iter().filter_map(Conclusion::about_siblings).collect();
    [remarks(all), placements(all), siblings].concat()
}

#[test]
fn check_prints_each_verdict_with_its_cause_and_caveats() {
    for (file, expected) in cases() {
        let (text, expected) = (out(&dynamo("check", file, &[])), asked(expected));
        assert_says(&text, expected.iter().map(Conclusion::answer));
        assert_says(&text, expected.iter().filter_map(Conclusion::cause));
        assert_says(&text, printed_caveats(&expected));
        let gaps = caveats(&expected).concat();
        if gaps.contains(Gap::Heartbeats.what()) {
            assert_says(&text.to_lowercase(), ["missed heartbeats"]);
        }
        if gaps.contains(Gap::DiskCheck.what()) {
            assert_says(&text.to_lowercase(), ["checks at a restart"]);
        }
    }
}

#[test]
fn the_list_of_outcomes_says_that_its_keys_are_pinned() {
    let text =
        out(&dynamo("check", &root().join("tests/verdicts/dead-non-owner.toml"), &["--outcomes"]));
    assert_says(&text, ["This is with pinned keys"]);
}

/// Runs `dynamo check` on a folder with a copy of `file` and a second scenario that has no caveats.
/// Returns the output, which has the summary form for several scenarios.
fn among_several(file: &Path, flags: &[&str]) -> String {
    let folder = tempfile::tempdir().unwrap();
    fs::copy(file, folder.path().join("asked.toml")).unwrap();
    let other = "format = 1\ncluster = { nodes = 1, n = 1, r = 1, w = 1 }\n\
                 client = [{ steps = ['put k'] }]\nexpect.no-lost-write = 'holds'";
    fs::write(folder.path().join("other.toml"), other).unwrap();
    out(&dynamo("check", folder.path(), &[flags, &["--all"]].concat()))
}

#[test]
fn a_summary_keeps_the_caveats_of_each_file() {
    for (file, expected) in cases() {
        let (text, expected) = (among_several(file, &[]), asked(expected));
        assert_says(&text, expected.iter().filter_map(Conclusion::reservation));
        assert_says(&text, printed_caveats(&expected));
    }
}

#[test]
fn a_table_marks_each_verdict_that_says_little() {
    for (file, expected) in cases() {
        let text = among_several(file, &["--table"]);
        let rows = text.lines().filter_map(|it| it.strip_prefix("asked "));
        let cells = Vec::from_iter(rows.flat_map(str::split_whitespace));
        let marked = |mark: char| cells.iter().filter(|it| it.ends_with(mark)).count();
        let properties = expected.iter().filter(|it| it.property().is_some());
        let (reserved, others): (Vec<_>, Vec<_>) =
            properties.partition(|it| it.reservation().is_some());
        let narrow = others.iter().filter(|it| it.placement.is_some()).count();
        assert_eq!((marked('*'), marked('~')), (reserved.len(), narrow), "{text}");
    }
}

#[test]
fn the_json_of_each_encoding_has_the_verdicts() {
    for (file, expected) in cases() {
        for encoding in ["cluster", "actor"] {
            compare_json(file, encoding, expected);
        }
    }
}

fn compare_json(file: &Path, encoding: &str, expected: &[Conclusion]) {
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
        let text = |name: &str| found[name].as_str().map(String::from);
        let said = [text("verdict"), text("empty"), text("reservation"), text("placement-caveat")];
        let right =
            [Some(it.word().into()), it.empty.clone(), it.reservation(), it.placement.clone()];
        assert_eq!(said, right, "{encoding}: {it}");
        // The actor encoding may find a different run of the same length, so its cause only has to
        // exist.
        let cause = found["cause"]["text"].as_str().map(String::from);
        assert!(cause == it.cause() || (encoding == "actor" && cause.is_some()), "{it}: {cause:?}");
    }
}

#[test]
fn trace_gives_each_run_its_cause_and_each_other_verdict_its_caveats() {
    for (file, expected) in cases() {
        expected.iter().for_each(|one| compare_trace(file, one));
    }
}

#[test]
fn the_explorer_gives_the_verdicts() {
    cases().iter().for_each(|(file, expected)| compare_explorer(file, expected));
}

#[test]
fn the_page_gives_the_verdicts() {
    cases().iter().for_each(|(file, expected)| compare_page(file, expected));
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
        let said = String::from_utf8_lossy(&output.stderr);
        assert_says(&said, [vec![expected.to_string()], expected.caveats()].concat());
    } else if expected.mechanisms().is_empty() {
        assert_says(&out(&output), ["cause: "]);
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
            it.answer()
        );
        assert_says(&verdicts, [vec![item], it.caveats(), Vec::from_iter(it.cause())].concat());
    }
    // Checking all continuations of the empty run must give the same verdicts. There are two
    // exceptions: a property may be violated from the start, or the run may need another key
    // placement or clock skew. The page must then say so.
    let ahead = ask("ahead");
    for it in expected.iter().filter(|it| it.mechanisms().is_empty()) {
        let item = format!("data-goal=\"{}\" data-verdict=\"{}\"", it.name, it.word());
        let is_broken_already =
            it.run.as_ref().is_some_and(|run| run.steps.len() == run.model.setup().len());
        let has_other_placements = it
            .run
            .as_ref()
            .is_some_and(|run| run.model.placement().is_some() || run.model.scenario().has_skew());
        if is_broken_already && it.property().is_some() && !ahead.contains(&item) {
            assert_says(&ahead, ["Broken already".into(), it.meaning()]);
        } else if has_other_placements && !ahead.contains(&item) {
            assert_says(&ahead, ["This is only for"]);
        } else {
            assert_says(&ahead, [item]);
        }
    }
    let has_run = expected.iter().any(|it| it.run.is_some() && it.mechanisms().is_empty());
    assert_eq!(ask("run").contains("class=\"player\""), has_run);
}
