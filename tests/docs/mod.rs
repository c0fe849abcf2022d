//! Tests the documentation. Its commands must print what the pages show, and its links must have
//! targets. README.md and ARCHITECTURE.md must stay within their line limits.
//!
//! The test runs each `console` block of README.md and docs/. The blocks of one page share a
//! folder, which is empty at first. In the expected output, a line `…` matches any lines, and `…`
//! within a line matches any text. An HTML comment on the line before a block sets an option:
//!
//! | comment | meaning |
//! |---|---|
//! | `<!-- file: NAME -->` | the reader saves the block under this name |
//! | `<!-- in a clone -->` | the block needs the folder `models/` of the repository |
//! | `<!-- numbers differ -->` | numbers, and with them the widths of columns, differ from run to run |
//! | `<!-- not compared: REASON -->` | the block is not run |
//! | `<!-- slow -->` | the block is run only if `THOROUGH` is set, as in `.ci/thorough` |
//! | `<!-- changes PATH -->` | the block is a diff, and each line that it removes is in this file once |
//! | `<!-- quotes PATH -->` | the block is the whole text of this file, with or without its tests |
//! | `<!-- from PATH -->` | each paragraph of the block is in this file, apart from its indentation |
//!
//! A command that ends with ` &` keeps running in the background. The test replaces the ports 7400
//! to 7409 in a page by other ports, so that it does not disturb a cluster that you are running.

#![cfg(feature = "verify")]
#![allow(unreachable_pub, reason = "a test has no users")]

mod applications;
mod own;
mod page;
mod reader;
mod reference;

use crate::support::root;
use dynamo_cli::report::topics::TOPICS;
use dynamo_models::scenario::{Expectation, Mechanism, Property, Scenario, Tier};
use dynamo_protocol::settings::SETTINGS;
use page::{blocks, shows, without_numbers};
use reader::Reader;
use std::fs;
use std::path::Path;
use std::thread;

/// The documents that stand beside the code which they describe.
const GUIDES: [&str; 8] = [
    "models/checker/README.md",
    "models/cluster_model/trace/explain/README.md",
    "models/museum/README.md",
    "models/proofs/README.md",
    "models/simulations/README.md",
    "src/client/README.md",
    "src/runtime/server/README.md",
    "src/tools/testbed/audit/README.md",
];

/// README.md and the pages of docs/, by name.
fn pages() -> Vec<(String, String)> {
    let docs = fs::read_dir(root().join("docs")).unwrap();
    let docs = docs.map(|entry| format!("docs/{}", entry.unwrap().file_name().display()));
    let mut names: Vec<String> = docs.filter(|name| name.ends_with(".md")).collect();
    names.sort();
    names.insert(0, "README.md".into());
    let read = |name: String| {
        let text = fs::read_to_string(root().join(&name)).unwrap();
        (name, text)
    };
    names.into_iter().map(read).collect()
}

#[test]
fn commands_print_what_the_pages_show() {
    let pages = pages();
    let wrong: Vec<String> = thread::scope(|scope| {
        let follow = |(name, page)| scope.spawn(move || Reader::new().follow(name, page));
        let readers: Vec<_> = pages.iter().map(|(name, page)| follow((name, page))).collect();
        readers.into_iter().flat_map(|reader| reader.join().unwrap()).collect()
    });
    assert!(wrong.is_empty(), "these print something else:\n\n{}", wrong.join("\n\n"));
}

#[test]
fn quoted_files_are_quoted_whole() {
    for (name, page) in pages() {
        for block in blocks(&page) {
            let Some(path) = block.mark("quotes ") else { continue };
            let text = fs::read_to_string(root().join(path)).unwrap();
            let rest = text.strip_prefix(&(block.lines.join("\n") + "\n"));
            let is_whole = rest.is_some_and(|it| it.is_empty() || it.starts_with("\n#[test]"));
            assert!(is_whole, "{name}:{}: copy {path} into this block", block.line);
        }
    }
}

#[test]
fn excerpts_are_in_their_files() {
    let mut count = 0;
    for (name, page) in pages() {
        for block in blocks(&page) {
            let Some(path) = block.mark("from ") else { continue };
            let bare = |text: &str| Vec::from_iter(text.lines().map(str::trim)).join("\n");
            let file = bare(&fs::read_to_string(root().join(path)).unwrap());
            for paragraph in block.lines.join("\n").split("\n\n") {
                assert!(file.contains(&bare(paragraph)), "{name}: {path} lacks:\n{paragraph}");
                count += 1;
            }
        }
    }
    assert!(count > 0);
}

#[test]
fn the_diffs_for_contributors_apply() {
    let mut count = 0;
    for block in blocks(&fs::read_to_string(root().join("CONTRIBUTING.md")).unwrap()) {
        let Some(path) = block.mark("changes ") else { continue };
        let text = fs::read_to_string(root().join(path)).unwrap();
        for old in block.lines.iter().filter_map(|line| line.strip_prefix('-')) {
            assert_eq!(text.lines().filter(|line| *line == old).count(), 1, "{path}: {old}");
            count += 1;
        }
    }
    assert!(count > 0);
}

#[test]
fn the_program_with_a_property_and_a_variant_runs() {
    own::main().unwrap();
}

#[test]
fn readme_and_architecture_are_short() {
    for (name, limit) in [("README.md", 150), ("ARCHITECTURE.md", 250)] {
        let lines = fs::read_to_string(root().join(name)).unwrap().lines().count();
        assert!(
            lines <= limit,
            "{name} has {lines} lines, more than {limit}: give a topic its own page in docs/"
        );
    }
}

/// Checks the numbers of verdicts that `docs/check.md` shows for the default suite. Running the
/// suite would take a minute, so the test counts the expected verdicts in the scenario files. Other
/// tests check that those verdicts are right.
#[test]
fn the_manual_counts_the_suite() {
    let (mut wanted, mut all) = (Vec::new(), [0, 0]);
    for topic in TOPICS {
        let files = root().join("models/scenarios").join(topic.folder);
        let mut scenarios = Scenario::load_all(files).unwrap();
        scenarios.retain(|(_, scenario)| scenario.tier == Tier::Default);
        let counts = [Expectation::Holds, Expectation::Refuted].map(|verdict| {
            let expected = scenarios.iter().flat_map(|(_, scenario)| &scenario.expect);
            expected.filter(|(_, expected)| *expected == Some(verdict)).count()
        });
        all = [all[0] + counts[0], all[1] + counts[1]];
        let [hold, refuted] = counts;
        wanted.push(format!(" {:<27} {hold:>5} {refuted:>8}  {}", topic.title, topic.lesson));
    }
    wanted.push(format!(
        "As expected: {} properties hold, {} are refuted on purpose.",
        all[0], all[1]
    ));
    let file = root().join("docs/check.md");
    let mut page = fs::read_to_string(&file).unwrap();
    if std::env::var_os("UPDATE").is_some() {
        for new in &wanted {
            let old = page.lines().find(|old| without_numbers(old) == without_numbers(new));
            page = page.replacen(old.unwrap_or(new), new, 1);
        }
        fs::write(&file, &page).unwrap();
    }
    wanted.retain(|line| !page.lines().any(|shown| shown == line));
    assert!(wanted.is_empty(), "run .ci/renew; docs/check.md lacks:\n{}", wanted.join("\n"));
}

#[test]
fn every_property_is_explained() {
    let page = fs::read_to_string(root().join("docs/properties.md")).unwrap();
    for property in Property::ALL {
        let row = format!("| `{property}` | {} |", property.meaning());
        assert!(page.contains(&row), "docs/properties.md lacks this row:\n{row}");
    }
}

/// Every counter must be documented in `docs/formats.md`. The test finds counter names in the code:
/// in calls `.count("NAME")`, and in the results of `of_note` and `counter_of`.
#[test]
fn every_counter_is_explained() {
    let page = fs::read_to_string(root().join("docs/formats.md")).unwrap();
    let read = |file: &Path| fs::read_to_string(file).unwrap();
    let source = root().join("src");
    let named =
        ["transport/counters.rs", "transport/codec.rs"].map(|file| read(&source.join(file)));
    let arms = named.iter().flat_map(|text| text.split("=> \"").skip(1));
    let server = source.join("runtime/server/node");
    let parts =
        ["base", "background", "members", "requests", "status"].map(|part| server.join(part));
    let folders =
        parts.into_iter().chain([server, source.join("runtime/udp"), source.join("transport")]);
    let entries = folders.flat_map(|folder| fs::read_dir(folder).unwrap());
    let files = entries.map(|entry| entry.unwrap().path());
    let node: Vec<String> = files.filter(|path| path.is_file()).map(|path| read(&path)).collect();
    let calls = node.iter().flat_map(|text| text.split(".count(\"").skip(1));
    let names: Vec<&str> = arms.chain(calls).filter_map(|rest| rest.split('"').next()).collect();
    assert!(names.len() > 50, "only {names:?} were found");
    let is_explained = |name: &&str| {
        let group = name.split('-').next().unwrap_or_default();
        page.contains(&format!("`{name}`")) || page.contains(&format!("`{group}-...`"))
    };
    let missing: Vec<&str> = names.into_iter().filter(|name| !is_explained(name)).collect();
    assert!(missing.is_empty(), "docs/formats.md does not explain these counters: {missing:?}");
}

#[test]
fn every_setting_is_explained() {
    let page = fs::read_to_string(root().join("docs/settings.md")).unwrap();
    let is_missing = |key: &&str| !page.contains(&format!("`{key}`"));
    let missing: Vec<&str> =
        SETTINGS.iter().map(|setting| setting.key).filter(is_missing).collect();
    assert!(missing.is_empty(), "docs/settings.md does not explain these settings: {missing:?}");
}

/// Every key of a scenario file must be documented. The test gets the keys of each TOML table from
/// the parser's error message for an unknown key.
#[test]
fn every_key_of_a_scenario_is_explained() {
    let read = |page| fs::read_to_string(root().join("docs").join(page)).unwrap();
    let page = read("scenarios.md");
    let is_shown = |key: &str| {
        [format!("\n{key} = "), format!("`{key}`"), format!("[{key}]")]
            .iter()
            .any(|form| page.contains(form))
    };
    let file =
        "format = 1\ntitle = 't'\n[cluster]\nn = 1\nr = 1\nw = 1\n[[client]]\nsteps = ['put k']\n";
    let tables = ["past", "membership", "faults"].map(|it| format!("{file}[{it}]\nzzzzzz = 1"));
    let others = [format!("zzzzzz = 1\n{file}"), format!("{file}zzzzzz = 1")];
    let mut keys = Vec::from_iter(Mechanism::ALL.iter().map(ToString::to_string));
    for text in tables.iter().chain(&others) {
        let refusal = Scenario::parse(text, "x").unwrap_err().to_string();
        let listed = Vec::from_iter(refusal.split('`').skip(3).step_by(2).map(String::from));
        assert!(!listed.is_empty(), "{refusal}");
        keys.extend(listed);
    }
    keys.retain(|key| !is_shown(key));
    assert!(keys.is_empty(), "docs/scenarios.md does not explain {keys:?}");
}

/// Checks that the targets of Markdown links exist. Also checks references in backquotes, of the
/// form `path` or `path:name`.
#[test]
fn links_and_places_exist() {
    let read = |name: &str| (name.to_owned(), fs::read_to_string(root().join(name)).unwrap());
    let others = ["ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md"].into_iter().chain(GUIDES);
    let others = others.map(read);
    let mut wrong = Vec::new();
    for (name, page) in pages().into_iter().chain(others) {
        let folder = root().join(&name).parent().unwrap().to_owned();
        let prose = without_blocks(&page);
        let links = prose.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.starts_with("http")) {
            let (path, heading) = link.split_once('#').unwrap_or((link, ""));
            let target = if path.is_empty() { root().join(&name) } else { folder.join(path) };
            if !target.exists() || !(heading.is_empty() || has_heading(&target, heading)) {
                wrong.push(format!("{name}: the link {link} leads nowhere"));
            }
        }
        for place in prose.split('`').skip(1).step_by(2).filter(|place| is_place(place)) {
            let (path, item) = place.split_once(':').unwrap_or((place, ""));
            let path = root().join(path);
            if !path.exists()
                || !(item.is_empty() || fs::read_to_string(path).unwrap().contains(item))
            {
                wrong.push(format!("{name}: there is no `{place}`"));
            }
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

fn without_blocks(page: &str) -> String {
    let outside = page.split("\n```").step_by(2);
    outside.collect::<Vec<_>>().join("\n")
}

fn has_heading(file: &Path, wanted: &str) -> bool {
    let name = |heading: &str| -> String {
        let heading = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        heading.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
    };
    let text = fs::read_to_string(file).unwrap();
    text.lines().any(|line| line.starts_with('#') && name(line) == wanted)
}

fn is_place(text: &str) -> bool {
    let folders =
        ["src/", "models/", "tests/", "benches/", "docs/", "reports/", "deploy/", "examples/"];
    folders.iter().any(|folder| text.starts_with(folder)) && !text.contains([' ', '*'])
}

#[test]
fn a_page_that_is_wrong_is_noticed() {
    let is_shown = |shown: &str, printed: &str| {
        shows(&shown.lines().collect::<Vec<_>>(), &printed.lines().collect::<Vec<_>>())
    };
    assert!(is_shown("a\n…\nd", "a\nb\nc\nd"));
    assert!(is_shown("at … ms", "at 12 ms"));
    assert!(!is_shown("a\n…\nd", "a\nb"));
    assert!(!is_shown("a", "a\nb"));
    assert_eq!(without_numbers("took 0.25 s   of 3"), without_numbers("took 12 s of 40"));
    let page = "```console\n$ echo one\ntwo\n```\n";
    let wrong = Reader::new().follow("page", page);
    assert_eq!(wrong, ["page:2: $ echo one\none\n"]);
}
