//! Tests that the commands quoted in `reports/` are valid: their subcommands, flags, packages,
//! tests and benchmarks must exist. The commands are not run, because some take hours. Also
//! tests that each report, or each of its sections, names exactly one commit.
#![cfg(feature = "verify")]

use crate::support::root;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const INDEX: &str = "README.md";

/// Extracts the commands from a Markdown page: from inline code, fenced blocks and indented lines.
/// A command in inline code may span several lines.
fn commands(page: &str) -> Vec<String> {
    let mut texts = Vec::new();
    for (index, text) in page.split('`').enumerate() {
        match text.starts_with("cargo ") || text.starts_with("dynamo ") {
            true if index % 2 == 1 => texts.push(text.replace('\n', " ")),
            _ if index % 2 == 1 => texts.extend(text.lines().map(str::to_owned)),
            _ => texts
                .extend(text.lines().filter(|line| line.starts_with("    ")).map(str::to_owned)),
        }
    }
    let parts = texts.iter().flat_map(|text| text.split([';', '|', '>', '#']));
    let parts = parts.map(|part| part.trim().trim_start_matches("do ").trim_start_matches("time "));
    let is_command = |part: &&str| {
        ["cargo bench ", "cargo test ", "dynamo "].iter().any(|start| part.starts_with(start))
    };
    parts.filter(is_command).map(str::to_owned).collect()
}

/// The manifest of a package of the workspace.
fn manifest(package: &str) -> Option<toml::Table> {
    let read = |folder: PathBuf| -> toml::Table {
        fs::read_to_string(folder.join("Cargo.toml")).unwrap().parse().unwrap()
    };
    let members = read(root().into())["workspace"]["members"].as_array().unwrap().clone();
    let mut all = members.iter().map(|member| read(root().join(member.as_str().unwrap())));
    all.find(|manifest| manifest["package"]["name"].as_str() == Some(package))
}

/// Returns the reason why `command` is invalid, or `None` if it is valid.
fn fault(command: &str) -> Option<String> {
    let words: Vec<&str> = command.split_whitespace().collect();
    if words[0] == "dynamo" {
        let help = crate::support::dynamo_with(&[words[1], "--help"]);
        let text = String::from_utf8(help.stdout).unwrap();
        let known: Vec<&str> = text.split([' ', '\n', ',']).collect();
        let mut flags = words.iter().filter(|word| word.starts_with("--"));
        return match flags.find(|flag| !known.contains(flag)) {
            _ if !help.status.success() => Some(format!("there is no verb {}", words[1])),
            flag => Some(format!("{} has no {}", words[1], flag?)),
        };
    }
    // Ignore the words after `--`. Cargo passes them on to the test or the benchmark.
    let mut words = words.into_iter().take_while(|word| *word != "--");
    let (mut package, mut target) = ("dynamo", None);
    while let Some(word) = words.next() {
        match word {
            "-p" => package = words.next()?,
            "--bench" | "--test" => target = Some((word.trim_start_matches('-'), words.next()?)),
            _ => {}
        }
    }
    let Some(manifest) = manifest(package) else {
        return Some(format!("there is no package {package}"));
    };
    let (kind, name) = target?;
    let targets = manifest.get(kind).and_then(|targets| targets.as_array()).into_iter().flatten();
    let is_there = targets.into_iter().any(|target| target["name"].as_str() == Some(name));
    (!is_there).then(|| format!("{package} has no {kind} {name}"))
}

/// Returns the file name and the text of each report.
fn reports() -> Vec<(String, String)> {
    let files = fs::read_dir(root().join("reports")).unwrap().map(|file| file.unwrap().path());
    let pages = files.filter(|path| path.extension().is_some_and(|extension| extension == "md"));
    let name = |path: &Path| path.file_name().unwrap().display().to_string();
    let all = Vec::from_iter(pages.map(|path| (name(&path), fs::read_to_string(path).unwrap())));
    assert!(all.len() > 10, "only {} reports were found", all.len());
    all
}

#[test]
fn the_commands_of_the_reports_exist() {
    let (mut count, mut wrong) = (0, Vec::new());
    for (name, page) in reports() {
        for command in commands(&page) {
            count += 1;
            wrong.extend(fault(&command).map(|fault| format!("{name}: {command}: {fault}")));
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
    assert!(count > 40, "only {count} commands were found");
}

/// Returns the words of `page` that look like the short hash of a commit, each cut to seven digits.
/// A hash must contain a letter and a digit, or it could be a number or a word.
fn commits(page: &str) -> BTreeSet<&str> {
    let is_hash = |word: &&str| {
        (7..=12).contains(&word.len())
            && word.bytes().all(|byte| byte.is_ascii_hexdigit())
            && word.contains(char::is_alphabetic)
            && word.contains(char::is_numeric)
    };
    page.split(|c: char| !c.is_alphanumeric()).filter(is_hash).map(|word| &word[..7]).collect()
}

/// Whether it is clear at which commit each measurement in the report `page` was made. Either the
/// whole page names exactly one commit, or its introduction names none and each section names one.
fn names_its_commits(page: &str) -> bool {
    match page.split_once("\n## ") {
        Some((introduction, sections)) if commits(page).len() > 1 => {
            commits(introduction).is_empty()
                && sections.split("\n## ").all(|section| commits(section).len() == 1)
        }
        _ => commits(page).len() == 1,
    }
}

#[test]
fn each_section_has_the_figures_of_one_commit() {
    assert!(names_its_commits("# T\n## A\n5e5d68a\n## B\n46cc41b"));
    assert!(!names_its_commits("# T\n## A\n5e5d68a\n## B\n46cc41b\n## C"));
    assert!(!names_its_commits("# T\n## A\n5e5d68a 46cc41b"));
    assert_eq!(commits("5e5d68a, 5e5d68af, 10000000, defaced, (46cc41b)").len(), 2);
    for (name, page) in reports().into_iter().filter(|(name, _)| name != INDEX) {
        assert!(names_its_commits(&page), "{name} names the commits {:?}", commits(&page));
    }
}

#[test]
fn a_command_that_does_not_exist_is_noticed() {
    let page =
        "`cargo bench\n--bench swift -- 3`\n\n    for s in 1 2; do dynamo dance --seed $s; done\n";
    assert_eq!(commands(page), ["cargo bench --bench swift -- 3", "dynamo dance --seed $s"]);
    for (command, expected) in [
        ("cargo bench --bench growth [MOST]", None),
        ("cargo bench --bench swift -- 3", Some("dynamo has no bench swift")),
        ("cargo test -p dynamo-library-tests --test mistakes -- --ignored", None),
        ("cargo test -p dynamo-models --test luck", Some("dynamo-models has no test luck")),
        ("cargo test -p dynamo-moon", Some("there is no package dynamo-moon")),
        ("dynamo pbs --table", None),
        ("dynamo pbs --chairs", Some("pbs has no --chairs")),
        ("dynamo dance --seed 1", Some("there is no verb dance")),
    ] {
        assert_eq!(fault(command).as_deref(), expected, "{command}");
    }
}

#[test]
fn the_index_has_one_row_with_a_command_for_each_report() {
    let index = fs::read_to_string(root().join("reports").join(INDEX)).unwrap();
    let rows = index.lines().filter(|line| line.starts_with("| [") && line.contains("| `"));
    let mut listed = Vec::from_iter(rows.filter_map(|row| row.split(['(', ')']).nth(1)));
    listed.push(INDEX);
    listed.sort_unstable();
    let files = BTreeSet::from_iter(reports().into_iter().map(|(name, _)| name));
    assert_eq!(listed, Vec::from_iter(files));
}

#[test]
fn the_report_on_the_museum_has_every_exhibit() {
    let page = fs::read_to_string(root().join("reports/museum.md")).unwrap().to_lowercase();
    for file in fs::read_dir(root().join("models/museum")).unwrap() {
        let name = file.unwrap().file_name().display().to_string().to_lowercase();
        let id = name.split(['-', '.']).next().unwrap();
        let is_missing = name.ends_with(".toml") && !page.contains(&format!("\n| {id} "));
        assert!(!is_missing, "{id} is missing: run `dynamo report museum --out reports`");
    }
}
