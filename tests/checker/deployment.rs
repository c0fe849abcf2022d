//! Tests the commands that check whether a node's configuration file gives the required guarantees,
//! such as `dynamo promises --require`.
#![cfg(feature = "verify")]

use crate::support::{command, file, finish};
use std::path::PathBuf;

const REQUIRED: &str =
    "no-lost-write,concurrent-writes,regular,converges,zone-durable,zone-writes,zone-reads";

/// Writes the file of a node with N=3 and R=W=2. `zones` has one letter for each member.
fn node_file(zones: &str) -> PathBuf {
    let mut text = String::from(
        "node = 'n0'\ndata = 'data'\ncluster = { n = 3, r = 2, w = 2, quorum = 'strict' }\n",
    );
    for (id, zone) in zones.chars().enumerate() {
        let address = format!("127.0.0.1:{}", 7400 + id);
        text += &format!(
            "[[nodes]]\nname = 'n{id}'\nid = {id}\naddress = '{address}'\nzone = '{zone}'\n"
        );
    }
    file(&format!("deployment-{zones}.toml"), &text)
}

#[test]
fn the_gate_passes_the_recommended_settings_and_fails_each_weaker_one() {
    let (three_zones, two_zones) = (node_file("aabbcc"), node_file("aaabbb"));
    let gate = |node: &PathBuf, flags: &str| {
        finish(command(&format!("promises --require {REQUIRED} {flags} --config")).arg(node))
    };
    assert_eq!(gate(&three_zones, "").0, Some(0));
    assert_eq!(gate(&two_zones, "").0, Some(1));
    for flags in [
        "--w 1",
        "--r 1",
        "--w 3",
        "--r 3",
        "--n 2",
        "--quorum sloppy",
        "--versioning last-writer-wins",
        "--versioning vector-clock",
        "--durability buffered",
        "--anti-entropy off",
    ] {
        let (code, output, errors) = gate(&three_zones, flags);
        assert!(code == Some(1) && output.contains("NOT KEPT"), "{flags}: {output}{errors}");
    }
}

#[test]
fn a_node_file_replaces_the_cluster_of_a_scenario_and_keeps_its_expectations() {
    let needs = file(
        "deployment-needs.toml",
        "format = 1\nclient = [{ steps = ['put k'] }]\nfaults.disk-losses = 1\nexpect.no-lost-write = 'holds'",
    );
    let node = node_file("abc");
    let run = |words: &str| finish(command(words).arg(&needs).arg("--config").arg(&node)).0;
    assert_eq!((run("check"), run("check --w 1")), (Some(0), Some(1)));
    assert_eq!(run("trace --w 1 --property no-lost-write"), Some(0));
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_faults_that_lose_a_write_are_tried_on_reads() {
    let flags = "--n 3 --r 2 --w 2 --quorum strict --nodes 6 --faults 2 --timeout 20s";
    let (_, output, _) =
        finish(&mut command(&format!("promises {flags} --require no-lost-write,regular")));
    assert!(
        output.contains("REQUIRED, BUT NOT KEPT: no-lost-write")
            && !output.contains("A limit came"),
        "{output}"
    );
}

#[test]
fn a_zone_may_have_a_number_or_any_letters_as_its_name() {
    for (zones, down, code) in [
        ("112222", "'2'", 1),
        ("112222", "['2']", 1),
        ("üüéééé", "'é'", 1),
        ("112222", "1", 0),
        ("aabbbb", "'1'", 0),
    ] {
        let text = format!(
            "format = 1\nclient = [{{ steps = ['put k'] }}]\nfaults.down = {down}\n\
             outcomes = {{ 'c0.1 = failed' = 'never' }}"
        );
        let mut check = command("check --config");
        check.arg(node_file(zones)).arg(file("zone-names.toml", &text));
        let (exit, output, errors) = finish(&mut check);
        assert_eq!(exit, Some(code), "{zones} {down}: {output}{errors}");
    }
}

/// The name of this zone has a combining mark, which Rust's `{:?}` escapes in a form that TOML lacks.
#[test]
fn a_printed_scenario_with_zones_in_any_script_can_be_read_again() {
    let text = "format = 1\nclient = [{ steps = ['put k'] }]\n\
                cluster = { nodes = 3, n = 3, r = 2, w = 2, zones = ['मुंबई', 'b', 'c'] }";
    let print = |text: &str| finish(command("check --print").arg(file("zone-marks.toml", text)));
    let (_, printed, errors) = print(text);
    assert!(printed.contains("मुंबई"), "{printed}{errors}");
    assert_eq!(print(&printed), (Some(0), printed.clone(), String::new()));
}
