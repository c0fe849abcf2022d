//! Tests that CI checks every scenario file in `models/`. The files in `models/tests/` are exempt,
//! because the Rust tests in that folder use them.

use crate::support::root;
use std::fs;
use std::path::{Path, PathBuf};

fn read(file: impl AsRef<Path>) -> String {
    fs::read_to_string(root().join(file)).unwrap()
}

/// Returns the names of all stages of a CI script, taken from its call of `run_stages`.
fn stages(script: &str) -> Vec<&str> {
    let (_, rest) = script.split_once("\nrun_stages \"").unwrap();
    rest.split('"').next().unwrap().split(' ').collect()
}

/// Returns the arguments of each `dynamo` command in the stages of a CI script. Only lines that
/// begin with `$DYNAMO` are recognised.
fn commands(script: &str) -> Vec<Vec<&str>> {
    let lines = stages(script).into_iter().flat_map(|stage| {
        let (_, body) = script.split_once(&format!("\nstage_{stage}() {{\n")).expect(stage);
        body.lines().take_while(|line| *line != "}")
    });
    let arguments = lines.filter_map(|line| line.strip_prefix("  $DYNAMO "));
    arguments.map(|arguments| arguments.split(' ').collect()).collect()
}

/// Returns the scenario files at or below `path`. The flag is true for a scenario with
/// `tier = "long"`, which `dynamo check` runs only with `--all`.
fn scenarios(path: &Path) -> Vec<(PathBuf, bool)> {
    if let Ok(entries) = fs::read_dir(root().join(path)) {
        return entries
            .flat_map(|entry| scenarios(&path.join(entry.unwrap().file_name())))
            .collect();
    }
    if path.starts_with("models/tests") || path.extension().is_none_or(|ending| ending != "toml") {
        return Vec::new();
    }
    let file: toml::Table = read(path).parse().unwrap();
    let is_long = file.get("tier").is_some_and(|tier| tier.as_str() == Some("long"));
    Vec::from_iter(file.contains_key("format").then(|| (path.to_owned(), is_long)))
}

fn checks(command: &[&str], scenario: &Path, is_long: bool) -> bool {
    let folder = match command {
        ["museum"] => return scenario.starts_with("models/museum"),
        ["check"] | ["check", "--all"] => "models/scenarios",
        ["check", folder, ..] => folder,
        _ => return false,
    };
    scenario.starts_with(folder) && (!is_long || command.contains(&"--all"))
}

#[test]
fn every_scenario_belongs_to_a_stage() {
    let scripts = [".ci/run", ".ci/thorough"].map(read);
    let commands = Vec::from_iter(scripts.iter().flat_map(|script| commands(script)));
    let mut left = scenarios(Path::new("models"));
    assert!(left.len() > 500, "only {} scenarios were found", left.len());
    left.retain(|(file, is_long)| !commands.iter().any(|command| checks(command, file, *is_long)));
    let left = Vec::from_iter(left.into_iter().map(|(file, _)| file));
    assert!(left.is_empty(), "no stage of .ci/run or .ci/thorough checks {left:#?}");
}

#[test]
fn every_thorough_stage_runs_each_night() {
    let (script, workflow) = (read(".ci/thorough"), read(".github/workflows/nightly.yml"));
    let (_, matrix) = workflow.split_once(" stages:\n").unwrap();
    let jobs = matrix.lines().map_while(|line| line.trim().strip_prefix("- "));
    let nightly = Vec::from_iter(jobs.flat_map(str::split_whitespace));
    for stage in stages(&script) {
        assert!(nightly.contains(&stage), "add `{stage}` to .github/workflows/nightly.yml");
    }
}
