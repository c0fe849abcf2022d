//! Generates the tables of the reference pages in `docs/` from the Rust declarations of the
//! settings, and checks that the pages contain exactly these tables. With `UPDATE=1`, the tests
//! rewrite the pages instead.

use super::root;
use dynamo_models::cluster_model::Kind;
use dynamo_models::scenario::SetupStep;
use dynamo_protocol::policy::Policy;
use dynamo_udp::faults::FaultConfig;
use std::fs;
use toml::Value;

const MARK: &str = "<!-- .ci/renew generates the rest of this page from the source. -->\n";

fn read(file: &str) -> String {
    fs::read_to_string(root().join(file)).unwrap()
}

fn ends_with(page: &str, generated: &str) {
    let text = read(page);
    let (head, old) = text.split_once(MARK).unwrap();
    match std::env::var_os("UPDATE") {
        // Another test may be reading the page, so replace it atomically with a rename.
        Some(_) => {
            let (page, new) = (root().join(page), root().join(format!("{page}.new")));
            fs::write(&new, format!("{head}{MARK}{generated}")).unwrap();
            fs::rename(new, page).unwrap();
        }
        None => assert_eq!(old, generated, "{page} is out of date: run .ci/renew"),
    }
}

/// Joins the lines of `source` that start with `prefix`, without that prefix.
fn comment(source: &str, prefix: &str) -> String {
    Vec::from_iter(source.lines().filter_map(|line| line.trim().strip_prefix(prefix))).join(" ")
}

/// Renders the fields of the struct `name` in the Rust text `source` as a Markdown table. `parsed`
/// supplies the default values: it is the result of parsing a TOML table that has only the required
/// keys.
fn keys(source: &str, name: &str, heading: &str, parsed: &Value) -> String {
    let (before, rest) = source.split_once(&format!("\npub struct {name} {{\n")).expect(name);
    let has_defaults = before.lines().last().unwrap().contains("serde(default");
    let mut text =
        format!("\n### {heading}\n\n| key | value | default | meaning |\n|---|---|---|---|\n");
    let mut above = String::new();
    for line in rest.lines().take_while(|line| *line != "}") {
        let Some((field, kind)) = line.strip_prefix("    pub ").and_then(|it| it.split_once(": "))
        else {
            above += &format!("{line}\n");
            continue;
        };
        let above = std::mem::take(&mut above);
        if above.contains("serde(skip)") {
            continue;
        }
        let (key, kind) = (field.replace('_', "-"), value(kind.trim_end_matches(',')));
        let default = match parsed.get(&key) {
            _ if !has_defaults && !above.contains("serde(default") => "required".into(),
            _ if kind.contains("table") => String::new(),
            Some(value) => format!("`{value}`"),
            None if kind == "boolean" => "`false`".into(),
            None => "none".into(),
        };
        let meaning = comment(&above, "/// ")
            .replace("is `None`", "is not set")
            .replace("`None`", "No value")
            .replace('_', "-");
        assert!(!meaning.is_empty(), "{name}::{field} has no comment");
        text += &format!("| `{key}` | {kind} | {default} | {meaning} |\n");
    }
    for key in parsed.as_table().unwrap().keys() {
        assert!(text.contains(&format!("\n| `{key}` |")), "{name} has no field for {key}");
    }
    text
}

/// Returns the name that the documentation uses for a value of the Rust type `kind`, such as
/// "integer" for `u32`.
fn value(kind: &str) -> String {
    let inside = |outer: &str| kind.strip_prefix(outer)?.strip_suffix('>');
    if let Some(item) = inside("Vec<") {
        return format!("list ({})", value(item));
    }
    let plain = match kind {
        "u32" | "u64" | "i64" | "usize" => "integer",
        "f64" => "number",
        "Target" => "target",
        "bool" => "boolean",
        "String" => "text",
        "SocketAddr" => "address",
        "Delay" | "Latency" | "Choice" | "Contact" | "Property" => &kind.to_lowercase(),
        "crate::disk::Sabotage" => {
            let names = dynamo_udp::disk::Sabotage::ALL.iter().map(|it| format!("`\"{it}\"`"));
            &Vec::from_iter(names).join(", ")
        }
        _ if kind.starts_with('(') => "pair",
        _ => "table",
    };
    inside("Option<").map_or(plain.into(), value)
}

const SIMULATION: &str = "nodes = 3
    cluster = { n = 3, r = 2, w = 2 }
    network.links = [{ latency = 'wan' }]
    faults.crashes = { every-ms = 1, lasts.constant = 1 }
    faults.partitions = { every-ms = 1, lasts.constant = 1 }
    faults.clogs = { every-ms = 1, lasts.constant = 1 }
    faults.slowness = { every-ms = 1, lasts.constant = 1, extra-ms = 1 }
    faults.events = [{ at-ms = 1, for-ms = 1 }]";

#[test]
fn the_file_of_the_simulator() {
    let source = read("src/tools/simulator/file/setup.rs");
    let parsed =
        Value::try_from(toml::from_str::<dynamo_simulator::Simulation>(SIMULATION).unwrap())
            .unwrap();
    let mut text = keys(&source, "Simulation", "The top level", &parsed);
    for (name, path) in [
        ("Network", "network"),
        ("Link", "network.links"),
        ("Machines", "machines"),
        ("Load", "load"),
        ("Mix", "load.mix"),
        ("Faults", "faults"),
        ("Crashes", "faults.crashes"),
        ("Partitions", "faults.partitions"),
        ("Every", "faults.clogs"),
        ("Slowness", "faults.slowness"),
        ("ScheduledFault", "faults.events"),
    ] {
        text += &match path.split('.').fold(&parsed, |table, key| &table[key]) {
            Value::Array(list) => keys(&source, name, &format!("`[[{path}]]`"), &list[0]),
            table => keys(&source, name, &format!("`[{path}]`"), table),
        };
    }
    ends_with("docs/simulation.md", &text);
}

#[test]
fn the_examples_of_the_simulators_values_parse() {
    let page = read("docs/simulation.md");
    for (kind, key) in [
        ("delay", "load.think"),
        ("latency", "network.latency"),
        ("choice", "load.choice"),
        ("contact", "load.contact"),
    ] {
        let examples = comment(&page, &format!("| {kind} |"));
        assert!(examples.contains('`'), "{kind}");
        for example in examples.split('`').skip(1).step_by(2) {
            let file = format!("{SIMULATION}\n{key} = {example}");
            toml::from_str::<dynamo_simulator::Simulation>(&file).expect(example);
        }
    }
}

#[test]
fn the_faults_of_a_node() {
    let source = read("src/runtime/udp/faults.rs");
    let file = "partitions = [{ from-ms = 0, until-ms = 1, others = [] }]";
    let parsed = Value::try_from(toml::from_str::<FaultConfig>(file).unwrap()).unwrap();
    let text = keys(&source, "FaultConfig", "`[faults]`", &parsed)
        + &keys(&source, "Partition", "`[[faults.partitions]]`", &parsed["partitions"][0]);
    ends_with("docs/audit.md", &text);
}

#[test]
fn the_choices_of_a_policy() {
    let source = read("src/protocol/policy.rs");
    let mut text = String::from(
        "\n| key | safe choice | meaning | wrong choices, and their bugs |\n|---|---|---|---|\n",
    );
    for (key, choices) in Policy::DECISIONS {
        let entry = source.split("\n\n").find(|entry| entry.contains(&format!(" \"{key}\": ")));
        let comment = comment(entry.expect(key), "// ");
        // A *canary* is a wrong choice that exists only to show that some test can fail. It is not
        // in the museum of known bugs, so the manual omits its decision.
        if comment.contains(" Canary:") {
            continue;
        }
        let parts = Vec::from_iter(comment.split(" Museum bug"));
        assert_eq!(parts.len(), choices.len(), "explain each choice of {key}");
        let wrong = choices.iter().zip(&parts).skip(1).map(|(choice, bugs)| {
            let (ids, _) = bugs.trim_start_matches(['s', ' ']).split_once(':').expect(key);
            format!("`{choice}` ({ids})")
        });
        let wrong = Vec::from_iter(wrong).join(", ");
        let (terms, rule) = parts[0].split_once("Correct: ").expect(key);
        let meaning = format!("{terms}{}{}", rule[..1].to_uppercase(), &rule[1..]);
        text += &format!("| `{key}` | `{}` | {meaning} | {wrong} |\n", choices[0]);
    }
    ends_with("models/museum/README.md", &text);
}

#[test]
fn the_steps_of_a_setup() {
    let mut text = String::from("\n| step | what happens |\n|---|---|\n");
    for (name, meaning) in Kind::NAMES {
        let forms: &[&str] = match *name {
            // These actions cannot be written as steps of a scenario's `setup`. A setup has no
            // final read and no late put, and it performs the other three actions automatically.
            "final-read" | "late-put" | "lose" | "request-timeout" | "straggler-timeout" => {
                continue;
            }
            "call" | "lose-answer" => &[" CLIENT", " CLIENT-NODE"],
            "repeat" | "omit" | "new-session" => &[" CLIENT"],
            "order" => &[" OPERATOR"],
            "deliver" | "retry" | "handoff" | "exchange" | "gossip" => &[" NODE", " NODE-PEER"],
            "give-up" | "drop" | "duplicate" | "heal" | "suspect" => &[""],
            "expire" => &["", " NODE"],
            _ => &[" NODE"],
        };
        let steps = Vec::from_iter(forms.iter().map(|form| format!("{name}{form}")));
        for step in &steps {
            let words = ["CLIENT", "OPERATOR", "NODE", "PEER"].iter();
            words
                .fold(step.clone(), |it, word| it.replace(word, "0"))
                .parse::<SetupStep>()
                .unwrap();
        }
        text += &format!("| `{}` | {} |\n", steps.join("`, `"), meaning.trim());
    }
    ends_with("docs/scenarios.md", &text);
}
