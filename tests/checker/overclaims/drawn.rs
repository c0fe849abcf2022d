//! Asks drawn settings in each form in which the command chooses the scenario. A "holds" without a
//! reservation must survive the scenarios of `dynamo promises`, and every other form.

use super::{node_file, with_input};
use dynamo_fixtures::sample::draft::Draft;
use dynamo_fixtures::sample::{is_thorough, is_whole};
use dynamo_models::analyses::promises::{Promise, counterexample, smallest};
use dynamo_models::scenario::{Cluster, Faults, Scenario};
use dynamo_models::search::{Limits, Threads};
use dynamo_models::trace::Found;
use serde_json::Value;
use std::collections::BTreeMap;

/// The limit of each check. An open verdict claims nothing.
const STATES: u64 = 4_000;

#[derive(Debug)]
struct DrawnCluster {
    /// The entries of `[cluster]`.
    settings: String,
    /// See [`node_file`].
    zones: String,
    fault: &'static str,
    properties: [&'static str; 2],
}

impl DrawnCluster {
    fn new(seed: u64) -> DrawnCluster {
        let draft = &mut Draft::new(seed);
        let n = 2 + draft.below(2);
        let (r, w) = (1 + draft.below(n), 1 + draft.below(n));
        draft.cluster.push(format!("n={n}, r={r}, w={w}"));
        let nodes = draft.one_of(&[3, 3, 3, 4, 4, 4, 5, 5, 6, 7, 8, 9, 10, 11, 12]);
        draft.setting("quorum", "strict sloppy");
        draft.setting("versioning", "dotted dotted vector-clock last-writer-wins");
        draft.setting("read-repair", "off off async blocking");
        draft.setting("anti-entropy", "off off off on");
        let faults =
            "drops=0 drops=0 drops=0 drops=1 crashes=1 timeouts=1 disk-losses=1 partitions=1";
        let first = "no-lost-write durable-f read-your-writes regular monotonic-reads linearizable converges";
        DrawnCluster {
            settings: draft.cluster.join(", "),
            zones: draft.word("- - - - ab abc").chars().cycle().take(nodes).collect(),
            fault: draft.word(faults),
            properties: [draft.word(first), draft.word("unique-dots no-lost-write")],
        }
    }

    fn commands(&self) -> [String; 4] {
        let mut flags = format!("--{}", self.settings.replace(", ", " --").replace('\'', ""));
        flags += &format!(" --nodes {}", self.zones.len());
        if !self.zones.starts_with('-') {
            flags += &format!(
                " --zones {}",
                Vec::from_iter(self.zones.chars().map(String::from)).join(",")
            );
        }
        let [first, second] = self.properties.map(|name| format!("--property {name}"));
        let forms = [
            format!("{flags} {first}"),
            format!("{flags} {first} {second}"),
            format!("--config input.toml {first}"),
            flags,
        ];
        forms.map(|form| format!("check {form} --faults {} --max-states {STATES}", self.fault))
    }

    fn verdicts(&self, command: &str) -> Vec<Value> {
        let file = node_file(&self.settings, &self.zones);
        let output = with_input(&file, &format!("{command} --quick --threads 1 --json"));
        let answer: Value = serde_json::from_slice(&output.stdout).expect("one JSON document");
        if answer["error"].to_string().contains("can matter") && !command.contains("--config") {
            return Vec::new();
        }
        answer["properties"].as_array().unwrap_or_else(|| panic!("{command}: {answer}")).clone()
    }

    fn has_run_against(&self, promise: Promise) -> bool {
        let text = format!(
            "format = 1\ncluster = {{ {} }}\nclient = [{{ steps = ['put k'] }}]",
            self.settings
        );
        let cluster = Scenario::parse(&text, "drawn").unwrap().cluster;
        let cluster = smallest(Cluster { nodes: self.zones.len() as u8, ..cluster });
        let faults: Faults = self.fault.parse().unwrap();
        let limits =
            Limits { states: Some(STATES), threads: 1.try_into().ok(), ..Limits::default() };
        let found = counterexample(&cluster, promise, faults.budgets, limits, &mut |_| true);
        matches!(found.unwrap(), Found::Trace(_))
    }

    /// The number of properties with a bare "holds", or one of them that is false.
    fn claims(&self) -> Result<usize, String> {
        let (mut bare, mut refuted) = (BTreeMap::new(), BTreeMap::new());
        for command in self.commands() {
            for verdict in self.verdicts(&command) {
                let name = verdict["name"].as_str().unwrap().to_string();
                if verdict["verdict"] == "refuted" {
                    refuted.insert(name, command.clone());
                } else if verdict["verdict"] == "holds" && verdict["reservation"].is_null() {
                    bare.insert(name, command.clone());
                }
            }
        }
        for (name, command) in &bare {
            if let Some(other) = refuted.get(name) {
                return Err(format!("{name} holds in `{command}`, but not in `{other}`"));
            }
            let mut promises =
                Promise::ALL.iter().filter(|promise| promise.property().name() == name);
            if promises.any(|promise| self.has_run_against(*promise)) {
                return Err(format!(
                    "{name} holds in `{command}`, but `promises` has a run: {self:?}"
                ));
            }
        }
        Ok(bare.len())
    }
}

#[test]
fn no_form_of_a_check_claims_what_another_refutes() {
    let draws = match (is_whole(), is_thorough()) {
        (true, _) => 300,
        (false, true) => 40,
        (false, false) => 4,
    };
    let results = Threads::new(None).share(Vec::from_iter(0..draws), |seed| {
        let result = DrawnCluster::new(seed).claims();
        println!("seed {seed}: {result:?}");
        result
    });
    let failed = results.iter().filter(|result| result.is_err()).count();
    assert_eq!(failed, 0, "of {draws} draws");
    let claims: usize = results.iter().flatten().sum();
    assert!(claims as u64 >= draws, "only {claims} verdicts are a bare \"holds\"");
}
