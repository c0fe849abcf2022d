//! Saves a cluster's initial (*founding*) settings in the file `founding.toml` of each node's data
//! folder.
//!
//! The file has two uses. First, it improves an error message. The core refuses a disk whose
//! founding settings differ from the configuration, but it stores only their hash
//! (`Record::Founding`), so it cannot say which setting has changed. Second, it protects the data.
//! If the configuration differs from this file, a repair of the store does not use the configured
//! versioning scheme to decide which objects are damaged. A node can start without the file.

use super::config::{MemberConfig, NodeConfig};
use std::collections::BTreeMap;
use std::fs;

const FILE: &str = "founding.toml";

const HEAD: &str =
    "# What this node's cluster was founded on. The node reads it to say what has changed.\n";

/// The keys of `[cluster]` that must never change in a node's configuration, because they determine
/// how data is placed and versioned. Later changes of N, R and W are stored in the layout instead.
const FIXED: [&str; 11] = [
    "name",
    "n",
    "r",
    "w",
    "quorum",
    "versioning",
    "clock-limit",
    "strategy",
    "partitions",
    "tokens",
    "placement",
];

type Settings = BTreeMap<String, String>;

/// Writes the cluster's initial settings to `founding.toml`, if that file is missing or the node is
/// new.
pub(super) fn keep(config: &NodeConfig, is_born: bool) {
    let file = config.data.join(FILE);
    if is_born || !file.exists() {
        // Ignore a write error. The node can start without the file.
        let text = toml::to_string(&settings(config)).unwrap_or_default();
        let _ = fs::write(file, HEAD.to_owned() + &text);
    }
}

/// Describes how `config` differs from the cluster's initial settings, as in "`partitions` was
/// 1024, and is 512 now". Returns an empty list if `founding.toml` cannot be read.
pub(super) fn changes(config: &NodeConfig) -> Vec<String> {
    let founded = fs::read_to_string(config.data.join(FILE)).ok();
    let founded =
        founded.and_then(|text| dynamo_text_files::toml_text::read::<Settings>(&text).ok());
    founded.map_or_else(Vec::new, |founded| compare(&founded, &settings(config)))
}

fn compare(founded: &Settings, now: &Settings) -> Vec<String> {
    let more = now.keys().filter(|name| !founded.contains_key(*name));
    // Ignore `tokens` and `partitions` if the strategy does not use them: earlier versions wrote
    // both for every strategy. A changed strategy is still reported.
    let has_no_use = |name: &String| {
        ["`tokens`", "`partitions`"].contains(&name.as_str()) && !now.contains_key(name)
    };
    let differs = |name: &&String| founded.get(*name) != now.get(*name) && !has_no_use(name);
    let value =
        |settings: &Settings, name| settings.get(name).map_or("not there", |v| v).to_owned();
    let names = founded.keys().chain(more).filter(differs);
    names.map(|n| format!("{n} was {}, and is {} now", value(founded, n), value(now, n))).collect()
}

fn settings(config: &NodeConfig) -> Settings {
    let cluster = toml::Table::try_from(&config.cluster).unwrap_or_default();
    let fixed = cluster.into_iter().filter(|(name, _)| FIXED.contains(&name.as_str()));
    let fixed = fixed.map(|(name, value)| (format!("`{name}`"), value.to_string()));
    let nodes = config.nodes.iter().map(|node| (format!("node {}", node.name), describe(node)));
    let order: Vec<&str> = config.nodes.iter().map(|node| node.name.as_str()).collect();
    let order = ("the order of [[nodes]]".into(), order.join(" "));
    let variant = config.protocol.name().map(|name| ("the protocol variant".into(), name.into()));
    fixed.chain(nodes).chain([order]).chain(variant).collect()
}

/// Describes a member by id, weight and zone. The address is left out, because it may change.
fn describe(node: &MemberConfig) -> String {
    let zone = node.zone.as_ref().map(|zone| format!(" in zone {zone:?}"));
    format!("id {} of weight {}{}", node.id, node.weight, zone.unwrap_or_default())
}
