//! Tests that the TOML table `[cluster]` has the same meaning in a scenario and in a node's
//! configuration file. Otherwise a node could run with settings other than the checked ones.
#![cfg(feature = "verify")]

use crate::support::{dynamo, dynamo_in, printed, refusal};
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::Scenario;
use dynamo_protocol::settings::Settings;
use dynamo_server::cluster::ClusterTable;
use dynamo_udp::config::NodeConfig;
use dynamo_udp::local::Plan;
use std::collections::HashSet;
use std::fs;
use std::path::Path;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// The contents of all tables `[cluster]` in `text`, without their headers.
fn tables(text: &str) -> Vec<String> {
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    let headers = lines
        .iter()
        .enumerate()
        .filter(|(_, line)| line.split('#').next().is_some_and(|it| it.trim() == "[cluster]"));
    let table = |(header, _): (usize, &&str)| {
        let is_inside = |line: &&&str| !line.is_empty() && !line.starts_with('[');
        lines[header + 1..].iter().take_while(is_inside).map(|line| format!("{line}\n")).collect()
    };
    headers.map(table).collect()
}

/// Returns a node's configuration file. It has `table` as its `[cluster]` table, and the members of
/// `scenario`.
fn node_file(table: &str, scenario: &Scenario) -> String {
    let mut text = format!("node = \"n0\"\ndata = \"data\"\n[cluster]\n{table}");
    for id in 0..scenario.cluster.nodes {
        let (port, weight) = (7400 + u16::from(id), scenario.placement.weight(id.into()));
        text += &format!(
            "[[nodes]]\nname = \"n{id}\"\nid = {id}\naddress = \"127.0.0.1:{port}\"\nweight = {weight}\n"
        );
        if let Some(zone) = scenario.placement.zone(id.into()) {
            text += &format!("zone = {zone:?}\n");
        }
    }
    text
}

#[test]
fn what_was_checked_can_be_run() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("n0.toml");
    let mut different = HashSet::new();
    let suite = Path::new(ROOT).join("models/scenarios");
    let topics: Vec<_> = fs::read_dir(&suite).unwrap().map(|topic| topic.unwrap().path()).collect();
    for (name, scenario) in Scenario::load_all(&suite).unwrap() {
        let mut paths = topics.iter().map(|topic| topic.join(&name).with_extension("toml"));
        let path = paths.find(|path| path.exists()).unwrap_or_else(|| panic!("{name}: no file"));
        let written: toml::Table = fs::read_to_string(path).unwrap().parse().unwrap();
        let table = toml::to_string(&written["cluster"]).unwrap();
        fs::write(&file, node_file(&table, &scenario)).unwrap();
        let config = NodeConfig::read(&file).unwrap_or_else(|error| panic!("{name}: {error}"));
        let model = ClusterModel::new(&scenario).unwrap();
        let run = config.protocol().unwrap();
        assert_eq!(run.settings(), model.config().settings(), "{name}");
        different.insert(*run.settings());
    }
    assert!(different.len() > 30, "{} different tables", different.len());
}

/// Parses a scenario that has `table` as its `[cluster]` table, and returns the resulting settings.
fn checked(table: &str) -> Settings {
    let text = format!(
        "format = 1\ntitle = \"t\"\n[cluster]\n{table}[[client]]\nsteps = [\"get k\", \"put k\"]\n"
    );
    let scenario = Scenario::parse(&text, "pasted.toml");
    let scenario = scenario.unwrap_or_else(|error| panic!("{error}\n{text}"));
    *ClusterModel::new(&scenario).unwrap().config().settings()
}

#[test]
fn what_runs_can_be_checked() {
    let read = |file: &str| fs::read_to_string(Path::new(ROOT).join(file)).unwrap();
    let help = dynamo("node --help");
    let folder = tempfile::tempdir().unwrap();
    let (configs, _) = Plan::default().on_free_ports(folder.path()).unwrap();
    for (source, text) in [
        ("docs/cluster.md", read("docs/cluster.md")),
        ("docs/membership.md", read("docs/membership.md")),
        ("faults.toml", read("models/simulations/faults.toml")),
        ("hour.toml", read("models/simulations/hour.toml")),
        ("probes.toml", read("models/simulations/probes.toml")),
        ("dynamo node --help", String::from_utf8(help.stdout).unwrap()),
        ("dynamo cluster", toml::to_string(&configs[0]).unwrap()),
    ] {
        let tables = tables(&text);
        assert!(!tables.is_empty(), "{source}");
        for table in tables {
            let run: ClusterTable =
                toml::from_str(&table).unwrap_or_else(|e| panic!("{source}: {e}"));
            assert_eq!(checked(&table), run.settings, "{source}\n{table}");
        }
    }
}

#[test]
fn every_file_takes_the_same_spellings() {
    let folder = tempfile::tempdir().unwrap();
    let write = |table: &str| {
        let node = "node = 'A_b'\ndata = 'D_1'\nnodes = [{ name = 'A_b', id = 0, address = '127.0.0.1:7400', zone = 'EU_1' }]";
        let scenario = "format = 1\nclient = [{ steps = ['put k'] }]";
        for (name, head) in [("node", node), ("simulation", "nodes = 1"), ("scenario", scenario)] {
            let file = folder.path().join(name).with_extension("toml");
            fs::write(file, format!("{head}\n[Cluster]\n{table}")).unwrap();
        }
    };
    let table = "N = '1'\nr = 'ONE'\nw = 1\nquorum = 'STRICT'\nanti_entropy = false\nread-repair = false\nname = 'My_1'\n";
    let commands =
        ["check scenario.toml", "simulate simulation.toml", "promises --config node.toml"];
    for (table, cause) in
        [("n =\u{a0}1", "a no-break space"), (&format!("{table}n = 1"), "`N` is unknown")]
    {
        write(table);
        for command in commands {
            let said = refusal(&dynamo_in(folder.path(), command));
            assert!(said.contains(cause), "{command}: {said}");
        }
    }
    write(table);
    let simulation =
        dynamo_simulator::Simulation::read(&folder.path().join("simulation.toml")).unwrap();
    write(&format!("{table}zones = ['EU_1']"));
    let node = NodeConfig::read(&folder.path().join("node.toml")).unwrap();
    assert_eq!([node.cluster.settings, simulation.cluster.settings], [checked(table); 2]);
    assert!(node.cluster.name.as_deref() == Some("My_1") && node.data.ends_with("D_1"));
}

#[test]
fn flags_take_the_spellings_of_files() {
    let scenario = |flags| printed(&dynamo(&format!("check --n 3 --print {flags}")), 0);
    assert_eq!(
        scenario("--versioning=Vector_Clock --anti-entropy true --property NO_LOST_WRITE"),
        scenario("--versioning vector-clock --anti-entropy on --property no-lost-write"),
    );
}
