//! Enumerates the *placements* of a scenario's keys. A placement is a preference list that a key
//! can have, depending on its position on the ring. Symmetric lists count once.
//!
//! Without zones and weights, all nodes are interchangeable, so one placement is enough. With zones
//! or weights, a verdict can depend on the key's position on the ring. The scenario is then checked
//! once for each placement. To move the key `k`, it is renamed to a key such as `k~7` that hashes
//! to the new position. The result is an ordinary scenario, so its traces can be replayed. A key
//! whose name already has such a suffix is not moved.
//!
//! Two preference lists count as the same placement if renaming the nodes turns one into the other.
//! The renaming must not change nodes that the scenario refers to by number. For `durable-f` and
//! `available-*` it must also preserve which nodes share a zone. If the scenario has several keys,
//! only one key is moved at a time.

use crate::{ClusterModel, ModelError};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::ring::{PreferenceList, Ring};
use dynamo_scenario::{Durability, Placement, Property, Scenario, stem};
use std::collections::BTreeSet;

/// The maximum number of key names (`k~1`, `k~2`, ...) that are hashed to find a key for each
/// preference list. A list that covers only a tiny part of the ring may be missed.
const MAX_KEYS_TRIED: u32 = 1 << 22;

/// Copies of a scenario that together try each distinct position of its keys on the ring (each
/// *placement*).
#[doc(hidden)]
pub struct Placements {
    /// One scenario for each position of the keys on the ring, starting with the original scenario.
    /// The later scenarios check only the properties that the position could affect.
    pub scenarios: Vec<Scenario>,
    /// The number of ring positions that were skipped, because no key name was found that hashes to
    /// them.
    pub missed: usize,
}

/// A preference list in a normal form, so that lists that differ only by a renaming of nodes are
/// equal. Each entry describes one node. It has the node's id, if the scenario names that node, and
/// a number that identifies the node's zone.
type Shape = Vec<(Option<NodeId>, usize)>;

impl Placements {
    pub fn of(scenario: &Scenario) -> Result<Placements, ModelError> {
        let mut all = Placements { scenarios: vec![scenario.clone()], missed: 0 };
        if scenario.placement == Placement::default() {
            return Ok(all);
        }
        let model = ClusterModel::new(scenario)?;
        for key in scenario.keys().into_iter().filter(|key| stem(key) == *key) {
            all.add(scenario, model.config().ring(), key);
        }
        Ok(all)
    }

    /// Adds a scenario for each other distinct position of `key` on the ring. Each scenario renames
    /// the key, for example to `k~7`, so that it hashes to that position.
    fn add(&mut self, scenario: &Scenario, ring: &Ring, key: &str) {
        let has_zones = scenario.expect.iter().any(|(property, _)| counts_zones(*property));
        let shapes = ring.ranges().map(|(_, list)| shape(scenario, list, has_zones));
        let shapes: Vec<Shape> = shapes.collect();
        let sizes = ring.ranges().map(|(size, _)| size);
        let mut left: BTreeSet<&Shape> =
            shapes.iter().zip(sizes).filter(|(_, size)| *size > 0).map(|it| it.0).collect();
        let mut without_zones = BTreeSet::new();
        let names = (1..=MAX_KEYS_TRIED).map(|number| format!("{key}~{number}"));
        for name in [key.to_string()].into_iter().chain(names) {
            let bytes = Key::from(name.as_str());
            if !left.remove(&shapes[ring.range_of(&bytes).0 as usize]) {
                continue;
            }
            let is_new = without_zones.insert(shape(scenario, ring.preference_list(&bytes), false));
            let mut moved = moved(scenario, key, &name);
            moved.expect.retain(|(property, _)| is_new || counts_zones(*property));
            // Skip this ring position if the scenario's `[past]` or `setup` is impossible there.
            // Both can require copies on particular nodes.
            if name != key && (scenario.begins_empty() || ClusterModel::new(&moved).is_ok()) {
                self.scenarios.push(moved);
            }
            if left.is_empty() {
                break;
            }
        }
        self.missed += left.len();
    }
}

/// Whether the property must hold despite `f` failures. In a cluster with zones, `f` counts whole
/// zones instead of nodes.
fn counts_zones(property: Property) -> bool {
    matches!(property, Property::DurableF | Property::AvailableWrites | Property::AvailableReads)
}

/// Returns a copy of the scenario in which `key` is renamed to `name`, which moves the key on the
/// ring. The copy's `reaches` list is empty, because only the original scenario has to use the
/// required mechanisms.
fn moved(scenario: &Scenario, key: &str, name: &str) -> Scenario {
    let mut moved = Scenario { reaches: Vec::new(), ..scenario.clone() };
    let steps = moved.clients.iter_mut().flatten();
    steps.filter(|step| step.key == key).for_each(|step| step.key = name.into());
    moved
}

fn shape(scenario: &Scenario, list: PreferenceList<'_>, has_zones: bool) -> Shape {
    let cluster = &scenario.cluster;
    let steps = || scenario.clients.iter().flatten();
    let names_all = !scenario.begins_empty()
        || scenario.membership.is_some()
        || scenario.faults.skewed_clocks
        || scenario.refers_to_zones()
        || scenario.keys().len() > 1;
    let name = |node: NodeId| {
        let is_asked = steps().any(|step| step.contact.map(u64::from) == Some(node.0));
        (names_all || is_asked).then_some(node)
    };
    let zone = |node: NodeId| scenario.placement.zone(node.0).filter(|_| has_zones);
    let is_owner = |node: u8| list.contains_primary(NodeId(node.into()));
    let has_others = cluster.nodes > cluster.n;
    let has_fallbacks = has_others && scenario.asks_sloppily();
    let forwards = steps().any(|it| it.is_put() && !it.contact.map_or(!has_others, is_owner));
    let (mut owners, mut others) = (list.primaries().to_vec(), Vec::from_iter(list.fallbacks()));
    // Sort the owners, so that preference lists that differ only in order count as one. But do not
    // sort if the order has an effect. The order can decide which owner gets a forwarded put, which
    // owner writes durably, and which fallback replaces which owner.
    if !(has_fallbacks || forwards || cluster.durability == Durability::OneDurable) {
        owners.sort_by_key(|node| (name(*node), zone(*node)));
    }
    if !has_fallbacks {
        others.sort_by_key(|node| (name(*node), zone(*node)));
    }
    owners.extend(others);
    let first_in_zone = |node| owners.iter().position(|other| zone(*other) == zone(node));
    owners.iter().map(|&node| (name(node), first_in_zone(node).unwrap_or(0))).collect()
}

impl ClusterModel {
    /// Describes which nodes store each key, such as `k~7 on n0 (a) n1 (b) n2 (a), then n3 (b)`.
    /// Zones are in brackets. Returns `None` if the cluster has neither zones nor weights.
    pub fn placement(&self) -> Option<String> {
        let placement = &self.scenario().placement;
        let node = |node: NodeId| match placement.zone(node.0) {
            Some(zone) => format!(" {node} ({zone})"),
            None => format!(" {node}"),
        };
        let of_key = |key: &Key| {
            let list = self.config().ring().preference_list(key);
            let owners: String = list.primaries().iter().copied().map(node).collect();
            let others: String = list.fallbacks().map(node).collect();
            format!("{key} on{owners}{}{others}", if others.is_empty() { "" } else { ", then" })
        };
        let keys = self.plan().keys().iter().map(of_key);
        (*placement != Placement::default()).then(|| Vec::from_iter(keys).join("; "))
    }
}
