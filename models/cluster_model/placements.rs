//! Enumerates the *placements* of a scenario's keys. A placement is a preference list that a key
//! can have, depending on its position on the ring. Symmetric lists count once.
//!
//! Without zones, weights and changes, all nodes are interchangeable, so one placement is enough.
//! Otherwise a verdict can depend on the key's position on the ring, and the scenario is checked
//! once for each placement. To move the key `k`, it is renamed to a key such as `k~7` that hashes
//! to the new position. The result is an ordinary scenario, so its traces can be replayed. A key
//! whose name already has such a suffix is not moved, nor is any key with `keys = "pinned"`.
//!
//! In a change, placements differ by the key's set of owners in each layout. The first owner and the
//! first fallback count too if they have a task. Of the other orders only one is tried, and the bounds
//! say so: a join of a fourth node has 4 pairs of sets, but dozens of pairs of lists.
//!
//! Two preference lists count as the same placement if renaming the nodes turns one into the other.
//! The renaming must not change nodes that the scenario refers to by number. For `durable-f` and
//! `available-*` it must also preserve which nodes share a zone. If the scenario has several keys,
//! only one key is moved at a time.
//!
//! With skewed clocks, each placement is checked once for each kind of skew.

use crate::{ClusterModel, ModelError};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::ring::{Position, PreferenceList, Ring};
use dynamo_scenario::{Durability, Move, Placement, Property, Scenario, stem};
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
        if has_placements(scenario) && !scenario.pins_keys() {
            let model = ClusterModel::new(scenario)?;
            for key in scenario.keys().into_iter().filter(|key| stem(key) == *key) {
                all.add(scenario, model.rings(), key);
            }
        }
        let skewed = all.scenarios.iter().flat_map(Scenario::with_other_clocks);
        let skewed = Vec::from_iter(skewed.filter(|it| ClusterModel::new(it).is_ok()));
        all.scenarios.extend(skewed);
        Ok(all)
    }

    /// Adds a scenario for each other distinct position of `key` on the ring. Each scenario renames
    /// the key, for example to `k~7`, so that it hashes to that position.
    fn add(&mut self, scenario: &Scenario, rings: &[Ring], key: &str) {
        let has_zones = scenario.expect.iter().any(|(property, _)| counts_zones(*property));
        let class = |position, has_zones| {
            let lists = rings.iter().map(|ring| ring.preference_list_at(position));
            let founding = lists.clone().next().filter(|_| is_uneven(scenario));
            let owners = lists.filter(|_| rings.len() > 1).map(|list| owners(scenario, list));
            (founding.map(|list| shape(scenario, list, has_zones)), Vec::from_iter(owners))
        };
        let starts = BTreeSet::from_iter(rings.iter().flat_map(Ring::starts));
        let mut left = BTreeSet::from_iter(starts.iter().map(|&start| class(start, has_zones)));
        let (mut without_zones, mut ranges) = (BTreeSet::new(), BTreeSet::new());
        let names = (1..=MAX_KEYS_TRIED).map(|number| format!("{key}~{number}"));
        for name in [key.to_string()].into_iter().chain(names) {
            let position = Position::of(name.as_bytes());
            let is_new_range = ranges.insert(starts.range(..=position).next_back());
            if !is_new_range || !left.remove(&class(position, has_zones)) {
                continue;
            }
            let is_new = without_zones.insert(class(position, false));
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

fn is_uneven(scenario: &Scenario) -> bool {
    scenario.placement != Placement::default()
}

/// Whether an operator plans another layout.
#[doc(hidden)]
pub fn has_changes(scenario: &Scenario) -> bool {
    let orders = scenario.membership.iter().flat_map(|it| &it.operators).flatten();
    orders.flat_map(|order| &order.what).any(Move::is_planned)
}

fn has_placements(scenario: &Scenario) -> bool {
    is_uneven(scenario) || has_changes(scenario)
}

/// The owners in ascending order, and then the nodes that have a task because of their place in the
/// list: the first owner, and the first fallback.
fn owners(scenario: &Scenario, list: PreferenceList<'_>) -> Vec<NodeId> {
    // A put without a contact is tried at every owner anyway.
    let puts = scenario.clients.iter().flatten().filter(|it| it.is_put());
    let mut contacts = puts.filter_map(|it| Some(NodeId(it.contact?.into())));
    let forwards = contacts.any(|it| !list.contains_primary(it));
    let cluster = &scenario.cluster;
    let has_task = forwards || cluster.reap || cluster.durability == Durability::OneDurable;
    let may_stand_in = scenario.asks_sloppily() && !scenario.faults.budgets.is_none();
    let mut nodes = list.primaries().to_vec();
    nodes.sort_unstable();
    nodes.extend(list.all().next().filter(|_| has_task));
    nodes.extend(list.fallbacks().next().filter(|_| may_stand_in));
    nodes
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
    /// Zones are in brackets. In a change it gives the old and the new owners, as in
    /// `k on n0 n1 -> n2 n0`. Returns `None` if the cluster has no zones, weights or changes.
    pub fn placement(&self) -> Option<String> {
        let node = |node: NodeId| match self.scenario().placement.zone(node.0) {
            Some(zone) => format!(" {node} ({zone})"),
            None => format!(" {node}"),
        };
        let of_key = |key: &Key| {
            let owners = |ring: &Ring| {
                String::from_iter(ring.preference_list(key).primaries().iter().copied().map(node))
            };
            let founding = self.config().ring();
            let mut later = Vec::from_iter(self.rings()[1..].iter().map(owners));
            later.dedup();
            let others = String::from_iter(founding.preference_list(key).fallbacks().map(node));
            let rest = match (later.is_empty(), others.is_empty()) {
                (false, _) => format!(" ->{}", later.join(" or")),
                (true, false) => format!(", then{others}"),
                (true, true) => String::new(),
            };
            format!("{key} on{}{rest}", owners(founding))
        };
        let keys = self.plan().keys().iter().map(of_key);
        has_placements(self.scenario()).then(|| Vec::from_iter(keys).join("; "))
    }

    /// Whether a planned change gives some key other owners, or other quorums.
    #[doc(hidden)]
    pub fn moves_a_key(&self) -> bool {
        self.plan().keys().iter().any(|key| {
            let home = |ring: &Ring| {
                let owners = ring.preference_list(key).primaries().iter().copied();
                (BTreeSet::from_iter(owners), ring.replication(self.config().settings()))
            };
            self.rings().iter().any(|ring| home(ring) != home(self.config().ring()))
        })
    }
}
