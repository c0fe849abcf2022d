//! Tests that `--config` checks and simulates the very cluster of a node's file: its ring, weights,
//! names and zones.
#![cfg(feature = "verify")]

use crate::support::{dynamo_in, out, printed, refusal};
use dynamo_udp::config::NodeConfig;
use serde_json::Value;
use std::fs;
use std::process::Output;
use tempfile::TempDir;

const STRICT: &str = "n = 3, r = 2, w = 2, quorum = 'strict'";

/// A folder with the file `node.toml`.
struct NodeFile(TempDir);

impl NodeFile {
    /// `members` has `NAME:ID:WEIGHT:ZONE` for each member, between commas. The zone may be empty.
    fn new(cluster: &str, members: &str) -> NodeFile {
        let first = members.split(':').next().unwrap();
        let mut text = format!("node = '{first}'\ndata = 'data'\ncluster = {{ {cluster} }}\n");
        for (port, member) in (7400..).zip(members.split(',')) {
            let [name, id, weight, zone] = Vec::from_iter(member.split(':'))[..] else { panic!() };
            text += &format!("[[nodes]]\nname = '{name}'\nid = {id}\nweight = {weight}\n");
            text += &format!("address = '127.0.0.1:{port}'\n");
            if !zone.is_empty() {
                text += &format!("zone = '{zone}'\n");
            }
        }
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("node.toml"), text).unwrap();
        NodeFile(folder)
    }

    /// Members `host-0`, `host-1`, ... with ids 100, 99, ... `zones` has one letter per member.
    fn of_hosts(cluster: &str, zones: &str, heaviest: usize) -> NodeFile {
        let member = |(index, zone): (usize, char)| {
            let (id, weight) = (100 - index, if index == 2 { heaviest } else { 1 });
            format!("host-{index}:{id}:{weight}:{}", zone.to_string().replace('-', ""))
        };
        NodeFile::new(cluster, &Vec::from_iter(zones.chars().enumerate().map(member)).join(","))
    }

    fn run(&self, verb: &str, input: &str, flags: &str) -> Output {
        fs::write(self.0.path().join("input.toml"), input).unwrap();
        dynamo_in(self.0.path(), &format!("{verb} input.toml --config node.toml {flags}"))
    }

    fn first_outcome(&self, input: &str) -> Value {
        let output = self.run("check", input, "--json --threads 1");
        let answer: Value =
            serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        answer["outcomes"][0].clone()
    }

    /// Whether the real ring has a range with fewer than W owners outside the members `down`.
    fn lacks_a_quorum(&self, down: &[u64]) -> bool {
        let config = NodeConfig::read(&self.0.path().join("node.toml")).unwrap();
        let config = config.protocol().unwrap();
        config.ring().ranges().any(|(_, list)| {
            let running = list.primaries().iter().filter(|node| !down.contains(&(100 - node.0)));
            running.count() < config.settings().w.into()
        })
    }
}

fn put_with(down: &str) -> String {
    format!(
        "format = 1\nclient = [{{ steps = ['put k'] }}]\nfaults.down = {down}\n\
         outcomes.'c0.1 = failed' = '?'"
    )
}

fn has_word(text: &str, word: &str) -> bool {
    text.split(|letter: char| !letter.is_alphanumeric()).any(|other| other == word)
}

#[test]
fn a_put_can_fail_exactly_if_a_range_of_the_real_ring_lacks_a_quorum() {
    let mut verdicts = Vec::new();
    for ring in ["partitions = 12", "strategy = 1, tokens = 1", "strategy = 2, tokens = 1"] {
        for (zones, heaviest) in
            [("------", 1), ("ab-ab-", 20), ("------------", 1), ("abcabcabc-", 3)]
        {
            let file = NodeFile::of_hosts(&format!("{STRICT}, {ring}"), zones, heaviest);
            for down in [[0, 1], [0, 3], [1, 5], [3, 4]] {
                let outcome = file.first_outcome(&put_with(&format!("{down:?}")));
                let fails = file.lacks_a_quorum(&down);
                let case = format!("{ring}, {zones}, {down:?}: {outcome}");
                assert_eq!(outcome["verdict"], if fails { "possible" } else { "never" }, "{case}");
                verdicts.push(fails);
            }
        }
    }
    assert!(verdicts.contains(&true) && verdicts.contains(&false));
}

#[test]
fn a_sample_of_the_nodes_does_not_claim_all_placements() {
    let file = NodeFile::of_hosts("n = 1, r = 1, w = 1, quorum = 'strict'", "---------", 1);
    let input = "format = 1\nclient = [{ steps = ['put a', 'put b'] }]\n\
                 outcomes.'c0.1 = failed' = '?'";
    let outcome = file.first_outcome(input);
    assert!(outcome["verdict"] == "never" && outcome["all-placements"] == false, "{outcome}");
}

#[test]
fn a_saved_trace_and_a_printed_scenario_keep_the_ring() {
    for zones in ["abab", "aaaaabbbbbb"] {
        let file = NodeFile::of_hosts(&format!("{STRICT}, partitions = 16"), zones, 20);
        let (input, folder) = (put_with("'b'"), file.0.path());
        let trace = out(&file.run("trace", &input, "--format json"));
        fs::write(folder.join("trace.json"), trace).unwrap();
        printed(&dynamo_in(folder, "replay trace.json"), 0);
        let scenario = printed(&file.run("check", &input, "--print"), 0);
        assert!(scenario.contains("\"host-0\""), "{scenario}");
        fs::write(folder.join("printed.toml"), scenario).unwrap();
        assert!(out(&dynamo_in(folder, "check printed.toml --json")).contains("\"possible\""));
    }
}

#[test]
fn steps_faults_and_output_have_the_names_of_the_file() {
    let file = NodeFile::new(STRICT, "Alpha:7:1:East US 1,n9:2:1:dc1/rack2,db_3:0:1:");
    let input = "format = 1\nclient = [{ steps = ['put k@db_3'] }]\n\
                 faults.down = ['East US 1', 'n9']\noutcomes.'c0.1 = failed' = '?'";
    for (verb, flags) in
        [("check", ""), ("check", "--verbose"), ("trace", ""), ("trace", "--format svg")]
    {
        let text = printed(&file.run(verb, input, flags), 0);
        assert!(["Alpha", "n9", "db_3"].iter().all(|name| text.contains(name)), "{text}");
        assert!(!["n0", "n1", "n2"].iter().any(|name| has_word(&text, name)), "{text}");
    }
    let diagram = printed(&file.run("trace", input, "--format mermaid"), 0);
    assert!(diagram.contains(" as Alpha\n"), "{diagram}");
    let said = refusal(&file.run("check", &input.replace("@db_3", "@n0"), ""));
    assert!(said.contains("`n0` is unknown"), "{said}");
}

#[test]
fn a_setup_and_an_operator_name_the_nodes_of_the_file() {
    let file = NodeFile::new(STRICT, "a-1:1:1:,a-2:2:1:,B:3:1:,k:4:1:");
    let print = |[first, second, third, fourth]: [&str; 4]| {
        let input = format!(
            "format = 1\nsetup = ['crash {third}']\nfaults.crashes = 1\n\
             client = [{{ steps = ['put k@{second}'] }}]\n[membership]\nfounders = 3\n\
             operators = [['join {fourth}@{first}']]\ngossips = ['{first}-{second}']"
        );
        printed(&file.run("check", &input, "--print"), 0)
    };
    assert_eq!(print(["a-1", "a-2", "B", "k"]), print(["0", "1", "2", "3"]));
}

#[test]
fn the_file_replaces_a_setting_in_every_spelling() {
    let file = NodeFile::of_hosts("n = 2, r = 1, w = 1, versioning = 'vector-clock'", "---", 1);
    let print = |cluster: &str| {
        let input = format!("format = 1\nclient = [{{ steps = ['put k'] }}]\n{cluster}");
        printed(&file.run("check", &input, "--print"), 0)
    };
    for cluster in ["cluster.N = 3", "Cluster.read_repair = 'off'", "cluster.clock_limit = 1"] {
        assert_eq!(print(cluster), print(""), "{cluster}");
    }
}

#[test]
fn the_simulator_takes_and_prints_the_names_of_the_file() {
    let file = NodeFile::new(STRICT, "n1:1:1:a,n2:2:1:b,Gamma:0:1:");
    for (target, name) in [("'n2'", "n2"), ("1", "n2"), ("'Gamma'", "Gamma"), ("'a'", "zone a")] {
        let input = format!(
            "nodes = 3\ncluster = {{ n = 3, r = 2, w = 2 }}\nload.duration-ms = 300\n\
             faults.events = [{{ at-ms = 100, for-ms = 100, crash = {target} }}]"
        );
        let text = printed(&file.run("simulate", &input, "--threads 1"), 0);
        assert!(text.contains(&format!("crash {name}")), "{text}");
    }
}
