//! Tests the shape of the tree, and the direction of the dependencies between its crates.
//! ARCHITECTURE.md explains both.

use crate::support::root;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// For the crates in each folder, the folders whose crates they may use. The first matching row
/// counts. Tools, tests and the package `dynamo` have no row, because they may use every crate.
const MAY_USE: [(&str, &[&str]); 7] = [
    ("src/protocol", &["src/support/source_hash"]),
    ("src/support", &["src/protocol", "src/support"]),
    ("src/transport", &["src/protocol", "src/support"]),
    ("src/client", &["src/protocol", "src/support", "src/transport"]),
    ("src/runtime/server", &["src/protocol", "src/support", "src/transport"]),
    ("src/runtime", &["src/protocol", "src/support", "src/transport", "src/client", "src/runtime"]),
    ("models", &["src/protocol", "src/support", "models"]),
];

/// The folders of `src/` that are not crates, but hold only crates.
const GROUPS: [&str; 3] = ["runtime", "support", "tools"];

/// Whether the crate in the folder `user` may depend on the crate in the folder `used`.
fn may_use(user: &Path, used: &Path) -> bool {
    match MAY_USE.iter().find(|(folder, _)| user.starts_with(folder)) {
        Some((_, allowed)) => allowed.iter().any(|folder| used.starts_with(folder)),
        // A new folder of `src/` may use nothing until it has a row.
        None => !user.starts_with("src") || user.starts_with("src/tools"),
    }
}

/// Lists each dependency between two crates of the workspace, as the folders of the user and of
/// the used crate. Dependencies that only tests have are omitted.
fn dependencies() -> Vec<(PathBuf, PathBuf)> {
    let mut cargo = Command::new(env!("CARGO"));
    let output = cargo.args(["metadata", "--offline", "--no-deps", "--format-version=1"]).output();
    let metadata: Value = serde_json::from_slice(&output.unwrap().stdout).unwrap();
    let workspace = metadata["workspace_root"].as_str().unwrap();
    let relative = |path: &str| Path::new(path).strip_prefix(workspace).unwrap().to_owned();
    let mut all = Vec::new();
    for package in metadata["packages"].as_array().unwrap() {
        let user = relative(package["manifest_path"].as_str().unwrap()).with_file_name("");
        for dependency in package["dependencies"].as_array().unwrap() {
            if let Some(used) = dependency["path"].as_str()
                && dependency["kind"] != "dev"
            {
                all.push((user.clone(), relative(used)));
            }
        }
    }
    all
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect()
}

#[test]
fn dependencies_point_only_downward() {
    let mut wrong = dependencies();
    for (folder, _) in MAY_USE {
        assert!(wrong.iter().any(|(user, _)| user.starts_with(folder)), "{folder} has no crate");
    }
    wrong.retain(|(user, used)| !may_use(user, used));
    assert!(wrong.is_empty(), "the first crate must not use the second: {wrong:?}");
}

#[test]
fn an_upward_dependency_is_found() {
    for (user, used) in [
        ("src/protocol", "src/support/text_files"),
        ("src/client", "src/runtime/server"),
        ("src/runtime/server", "src/runtime/udp"),
        ("src/runtime/udp", "src/tools/simulator"),
        ("src/runtime/udp", "models/properties"),
        ("src/another", "src/protocol"),
        ("models/actor", "src/transport"),
    ] {
        assert!(!may_use(Path::new(user), Path::new(used)), "{user} uses {used}");
    }
}

#[test]
fn src_has_at_most_seven_folders_and_each_is_a_crate_or_a_group_of_crates() {
    let mut folders = entries(&root().join("src"));
    folders.retain(|path| !path.ends_with("lib.rs") && !path.ends_with("main.rs"));
    assert!(folders.len() <= 7, "{folders:#?}");
    for folder in folders {
        let is_group = GROUPS.iter().any(|group| folder.ends_with(group));
        let crates = if is_group { entries(&folder) } else { vec![folder] };
        for path in crates {
            assert!(path.join("Cargo.toml").exists(), "{} is not a crate", path.display());
        }
    }
}
