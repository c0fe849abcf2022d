//! Tests `dynamo check --why`, and the flags with which an operator describes a real cluster, such
//! as its zones and the nodes that are down.
#![cfg(feature = "verify")]

use crate::support::{
    Cluster, DYNAMO, dynamo, dynamo_with, file, out, patient, refusal, wait_until,
};
use dynamo_models::check::{Check, Status};
use dynamo_models::scenario::Scenario;
use dynamo_protocol::settings::{Quorum, Settings};
use dynamo_transport::status::Digests;
use dynamo_udp::client::{Key, Read};
use dynamo_udp::local::Plan;
use serde_json::Value;

const RACKS: &str = "--n 3 --quorum strict --zones a,a,a,b,b,b,c,c,c";

fn json(line: &str) -> Value {
    serde_json::from_str(&out(&dynamo(&format!("{line} --json")))).unwrap()
}

#[test]
fn each_printed_command_shows_its_run() {
    let text = "format = 1\ncluster = { nodes = 2, n = 2, r = 1, w = 1, anti-entropy = 'off' }
        client = [{ steps = ['put k@0 w=all', 'get k@1'] }]
        faults.disk-losses = 1\nexpect.regular = 'holds'";
    let path = file("why.toml", text);
    let ask = |flags: &[&str]| dynamo_with(&[&["check", path.to_str().unwrap()], flags].concat());
    assert!(out(&ask(&[])).contains("why.toml --why\n"));
    let (said, data) = (ask(&["--why"]), out(&ask(&["--why", "--json"])));
    let data: Value = serde_json::from_str(&data).unwrap();
    let found = data["why"][0]["found"].as_array().unwrap();
    assert!(said.status.success() && found.iter().any(|it| it["bug"] == "F7"), "{said:?}");
    for command in found.iter().map(|it| it["command"].as_str().unwrap()) {
        assert!(out(&said).contains(&format!("See the run: {command}\n")));
        let run = out(&dynamo(command.strip_prefix("dynamo ").unwrap()));
        assert!(run.contains("regular is false"), "{command}: {run}");
    }
}

#[test]
fn the_scenario_may_come_from_a_pipe() {
    let line = "\"$0\" check --n 1 --property regular --print | \"$0\" check /dev/stdin --why";
    let said = std::process::Command::new("sh").args(["-c", line, DYNAMO]).output().unwrap();
    assert!(out(&said).contains("\nWhy:\n"), "{said:?}");
}

#[test]
fn wrong_uses_are_refused() {
    for (line, words) in [
        ("check --why", "needs one scenario"),
        ("check generated --why", "needs one scenario"),
        ("check hint --with r=9", "r is 9"),
        ("check hint --with c7.1=all", "not a setting, a decision or a request"),
        ("check --n 3 --faults down=east", "the nodes have no zones"),
        ("promises --n 3 --zones a,b,c --nodes 4", "3 values for 4 nodes"),
    ] {
        assert!(refusal(&dynamo(line)).contains(words), "{line}");
    }
}

#[test]
fn check_and_promises_agree_about_a_rack_that_is_down() {
    for (w, verdict) in [(2, "holds"), (3, "refuted")] {
        let checked =
            json(&format!("check {RACKS} --w {w} --faults down=b --property available-writes"));
        let promised = json(&format!("promises {RACKS} --w {w}"));
        assert_eq!(checked["properties"][0]["verdict"], verdict);
        assert_eq!(promised["zones"][1]["verdict"], verdict);
        assert_eq!(promised["may-be-down"]["puts"], 3 - w);
    }
}

#[test]
fn the_table_of_promises_counts_the_nodes_that_may_be_down() {
    let table = out(&dynamo("promises --n 3 --quorum strict --every r,w"));
    let row = table.lines().find(|it| it.contains("313-strict")).unwrap();
    assert!(row.trim_end().ends_with("0 of 3*  2 of 3*"), "{table}");
}

fn a_put_can_fail(cluster: &str, down: &[usize]) -> bool {
    let text = format!(
        "format = 1\ncluster = {{ {cluster} }}\nclient = [{{ steps = ['put k'] }}]
        faults.down = {down:?}\noutcomes.'c0.1 = failed' = '?'"
    );
    let report = Check::new(&Scenario::parse(&text, "a test").unwrap()).run().unwrap();
    let status = report.outcomes()[0].status;
    assert_ne!(status, Status::Inconclusive);
    status == Status::Reached
}

/// Kills the last node of `down`; the others must already be dead. Then tries 100 puts, and returns
/// whether one of them fails. Asserts that each acknowledged put can be read.
fn a_real_put_fails(cluster: &mut Cluster, down: &[usize]) -> bool {
    cluster.kill(*down.last().unwrap());
    for node in (0..cluster.configs.len()).filter(|it| !down.contains(it)) {
        let suspects = || cluster.examine(node, Digests::Nothing).suspects.len();
        wait_until("the dead nodes are suspected", || suspects() == down.len());
    }
    let mut client = cluster.client(cluster.configs.len() - 1);
    for key in (0..100).map(|it| Key::from(format!("k{it}").as_str())) {
        match client.put(&key, "v".into(), None) {
            Ok(_) => assert!(matches!(client.get(&key), Ok(Read::Found { .. })), "{key}"),
            Err(_) => return true,
        }
    }
    false
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn real_clusters_of_nine_and_twelve_nodes_agree_with_the_checker() {
    for (nodes, zones, spare) in [(9, "aaabbbccc", 3), (12, "", 1)] {
        let zones = Vec::from_iter(zones.chars().map(String::from));
        let settings = Settings { quorum: Quorum::Strict, ..Settings::new(3, 2, 2) };
        let plan = Plan { cluster: settings, ..patient(nodes) };
        let mut cluster = Cluster::start_changed(&plan, &|cluster| {
            for member in cluster.configs.iter_mut().flat_map(|it| &mut it.nodes) {
                member.zone = zones.get(member.id as usize).cloned();
            }
        });
        let text =
            format!("nodes = {nodes}, n = 3, r = 2, w = 2, quorum = 'strict', zones = {zones:?}");
        for down in (1..=spare + 1).map(|count| Vec::from_iter(0..count)) {
            let checked = a_put_can_fail(&text, &down);
            assert_eq!(
                [checked, a_real_put_fails(&mut cluster, &down)],
                [down.len() > spare; 2],
                "{down:?}"
            );
        }
    }
}

#[test]
fn with_takes_the_switches_of_faults() {
    let printed = |with: &str| out(&dynamo(&format!("check hint --print --with {with}")));
    for switch in ["skewed-clocks", "lasting", "disk-check", "restored-disks"] {
        let line = format!("{switch} = \"on\"");
        assert!(
            printed(switch).contains(&line) && printed(&format!("{switch}=on")).contains(&line)
        );
        assert!(!printed(&format!("{switch},{switch}=off")).contains(&line), "{switch}");
    }
}
