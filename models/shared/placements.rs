//! The placements of a scenario's keys: the preference lists that its ring has, up to symmetry.
//!
//! Without zones and weights all nodes are interchangeable, and they are numbered along the first
//! key's preference list. With zones or weights a verdict can depend on where the key lies on the
//! ring. So the scenario is checked once for each placement, with its key `k` replaced by a key
//! such as `k~7` that hashes there. The result is an ordinary scenario whose traces replay. A key
//! with a `~` is not moved again.
//!
//! Two lists are the same placement if a renaming of nodes turns one into the other. The renaming
//! keeps the nodes that the scenario names. For `durable-f` and `available-*` it also keeps which
//! nodes share a zone. Of several keys, one moves at a time.

use crate::scenario::{Durability, Placement, Property, Scenario};
use crate::world::{ClusterModel, ModelError};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::ring::{PreferenceList, Ring};
use std::collections::BTreeSet;

/// How many key names are tried to find one for each placement. A placement that covers a tiny part
/// of the ring may be missed.
const MAX_KEYS_TRIED: u32 = 1 << 22;

/// The scenarios that together cover all placements.
pub(crate) struct Placements {
    /// The original scenario first. Each other one checks only the properties for which its
    /// placement makes a difference.
    pub(crate) scenarios: Vec<Scenario>,
    /// The number of placements for which no key was found.
    pub(crate) missed: usize,
}

/// A preference list up to symmetry. For each node: its id if the scenario refers to it, and the
/// index of its zone.
type Shape = Vec<(Option<NodeId>, usize)>;

impl Placements {
    pub(crate) fn of(scenario: &Scenario) -> Result<Placements, ModelError> {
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

    /// Adds the other placements of one key.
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
            // A past or a setup fixes where copies lie, which rules out some placements.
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

/// A key without its placement suffix, such as `~7`.
pub(crate) fn stem(key: &str) -> &str {
    let is_number = |text: &str| text.parse::<u32>().is_ok_and(|it| it.to_string() == text);
    key.rsplit_once('~').filter(|(_, number)| is_number(number)).map_or(key, |(stem, _)| stem)
}

/// Whether the property is about `f` failing zones.
fn counts_zones(property: Property) -> bool {
    matches!(property, Property::DurableF | Property::AvailableWrites | Property::AvailableReads)
}

/// The scenario with one key renamed. It drops `reaches`, which applies to the first placement
/// only.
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
    // Sort the nodes only where their order is irrelevant. The order decides which owner gets a
    // forwarded put, which one writes durably, and which fallback stands in for which owner.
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
    /// Where the keys lie, such as `k~7 on n0 (a) n1 (b) n2 (a), then n3 (b)`. `None` without zones
    /// and weights.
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
