//! Enumerates the *placements* of a scenario's keys. A placement is a preference list that a key
//! can have, depending on its position on the ring. Symmetric lists count once.
//!
//! With one key and no zones, weights or layout changes, the nodes are numbered along the key's
//! preference list. If the scenario refers to nodes by number, this numbering is only one of
//! several possibilities, and `keys = "anywhere"` tries the others.
//!
//! In all other scenarios, a verdict can depend on the key's position on the ring, and the scenario
//! is checked once for each placement. To move the key `k`, it is renamed to a key such as `k~7`
//! that hashes to the new position. The result is an ordinary scenario, so its traces can be
//! replayed. A key whose name already has such a suffix is not moved, nor is any key with
//! `keys = "pinned"`.
//!
//! With a layout change, two placements differ if the key has a different set of owners in some
//! layout. The first owner and the first fallback also count if they have a special role, such as
//! receiving forwarded puts. Apart from that, only one order of each set is tried, and the report
//! says so. This saves much time: a join of a fourth node has 4 pairs of owner sets, but dozens of
//! pairs of preference lists.
//!
//! Two preference lists count as the same placement if renaming the nodes turns one into the other.
//! The renaming must not change nodes that the scenario refers to by number. For `durable-f` and
//! `available-*` it must also preserve which nodes share a zone. With several keys, a placement
//! has a list for each key, and one renaming must fit them all.
//!
//! A scenario with `[ring]` has the ring of a real cluster, and exactly the placements of that ring.
//!
//! With skewed clocks, each placement is checked once for each kind of skew. If the scenario keeps
//! some nodes down (`down`), each placement is checked once for each choice of these nodes.

use crate::model::{ModelError, model_like};
use crate::rules::ClusterModel;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::ring::{Position, PreferenceList, Ring};
use dynamo_scenario::{Down, NodeNumbers};
use dynamo_scenario::{Durability, Move, Placement, Property, Scenario, SetupStep, stem};
use std::collections::BTreeSet;

/// The maximum number of key names (`k~1`, `k~2`, ...) that are hashed to find a key for each
/// preference list. A list that covers only a tiny part of the ring may be missed.
const MAX_KEYS_TRIED: u32 = 1 << 22;

/// The maximum number of placements that are checked for a scenario with several keys. The number
/// of possible placements grows exponentially with the keys, and each needs a full check.
const MAX_TUPLES: usize = 64;

/// Copies of a scenario that together try each distinct position of its keys on the ring (each
/// *placement*).
pub struct Placements {
    /// One scenario for each position of the keys on the ring, starting with the original scenario.
    /// The later scenarios check only the properties that the position could affect.
    pub scenarios: Vec<Scenario>,
    /// A lower bound on the number of placements that are not in `scenarios`. A placement is
    /// omitted if there are too many, if this ring does not have it, or if no key name was found
    /// that hashes to it.
    pub missed: usize,
}

/// A preference list in a normal form, so that lists that differ only by a renaming of nodes are
/// equal. Each entry describes one node. It has the node's id, if the scenario names that node, and
/// a number that identifies the node's zone.
type Shape = Vec<(Option<NodeId>, usize)>;

/// One position of one key on the ring. `name` is a key name that hashes to this position.
struct Spot {
    name: String,
    /// Whether this position differs from an earlier one only in which nodes share a zone. If so,
    /// only the properties that count zones need to be checked for it.
    is_for_zones: bool,
    /// For each node, its index in the key's preference list in the cluster's first layout. Nodes
    /// get the same index if their order has no effect.
    roles: Vec<usize>,
    /// `owns[node][layout]` says whether the node owns the key in that layout. The layouts are
    /// those of `ClusterModel::rings`.
    owns: Vec<Vec<bool>>,
}

impl Placements {
    pub fn of(scenario: &Scenario) -> Result<Placements, ModelError> {
        let ring = &scenario.placement.ring;
        // Node ids break ties in a layout change. The model renumbers them, so it may miss a case.
        let has_other_ties = !ring.ids.is_empty() && has_changes(scenario);
        let missed = ring.omitted + usize::from(has_other_ties);
        let mut all = Placements { scenarios: vec![scenario.clone()], missed };
        if has_placements(scenario) && !scenario.pins_keys() {
            let model = ClusterModel::new(scenario)?;
            let spots = Vec::from_iter(scenario.keys().iter().map(|key| all.spots(&model, key)));
            let others =
                all.tuples(&model, &spots).into_iter().skip(1).map(|it| moved(scenario, &it));
            let has_names =
                (0..scenario.cluster.nodes.into()).any(|it| is_named(scenario, NodeId(it)));
            if has_names && !is_uneven(scenario) && scenario.membership.is_none() {
                all.missed += renumbered(scenario, model.config().ring());
            }
            // Skip placements in which the scenario's `[past]` or `setup` is impossible. Both can
            // require particular nodes to store the key.
            all.scenarios.extend(
                others.filter(|it| scenario.begins_empty() || model_like(&model, it).is_ok()),
            );
        }
        let skewed = all.scenarios.iter().flat_map(Scenario::with_other_clocks);
        let skewed = Vec::from_iter(skewed.filter(|it| ClusterModel::new(it).is_ok()));
        all.scenarios.extend(skewed);
        let choices = Vec::from_iter(all.scenarios.iter().flat_map(Down::other_choices));
        all.scenarios.extend(choices);
        Ok(all)
    }

    /// Returns one position on the ring for each distinct placement of `key`. The first is the
    /// position of the key's original name.
    fn spots(&mut self, model: &ClusterModel, key: &str) -> Vec<Spot> {
        let (scenario, rings) = (model.scenario(), model.rings());
        if stem(key) != key {
            return vec![Spot::new(model, key.into(), false)];
        }
        let has_zones = scenario.expect.iter().any(|(property, _)| counts_zones(*property));
        let has_shapes = is_uneven(scenario) || rings.len() == 1;
        let class = |position, has_zones| {
            let lists = rings.iter().map(|ring| ring.preference_list_at(position));
            let founding = lists.clone().next().filter(|_| has_shapes);
            let owners = lists.filter(|_| rings.len() > 1).map(|list| owners(scenario, list));
            (founding.map(|list| shape(scenario, list.all(), has_zones)), Vec::from_iter(owners))
        };
        let starts = BTreeSet::from_iter(rings.iter().flat_map(Ring::starts));
        let ranges = (0..).zip(rings[0].starts());
        let barred = ranges.filter(|(range, _)| !scenario.allows_range(&rings[0], *range));
        let barred = BTreeSet::from_iter(barred.map(|(_, start)| start));
        let allowed = starts.difference(&barred);
        let mut left = BTreeSet::from_iter(allowed.map(|&start| class(start, has_zones)));
        let (mut without_zones, mut ranges, mut spots) =
            (BTreeSet::new(), BTreeSet::new(), Vec::new());
        let names = (1..=MAX_KEYS_TRIED).map(|number| format!("{key}~{number}"));
        for name in [key.to_string()]
            .into_iter()
            .chain(names.filter(|it| !scenario.keys().contains(&it.as_str())))
        {
            let position = Position::of(name.as_bytes());
            let start = starts.range(..=position).next_back();
            let is_allowed = start.is_none_or(|start| !barred.contains(start));
            if ranges.insert(start) && is_allowed && left.remove(&class(position, has_zones)) {
                spots.push(Spot::new(model, name, !without_zones.insert(class(position, false))));
            }
            if left.is_empty() {
                break;
            }
        }
        self.missed += left.len();
        spots
    }

    /// Returns the distinct combinations of one position for each key. `keys` has the possible
    /// positions of each key. The first combination leaves all keys at their original positions.
    fn tuples<'a>(&mut self, model: &ClusterModel, keys: &'a [Vec<Spot>]) -> Vec<Vec<&'a Spot>> {
        let scenario = model.scenario();
        let is_even = !is_uneven(scenario) || (keys.len() > 1 && has_every_order(model));
        let is_symmetric = is_even && !names_all(scenario);
        let mut tuples: Vec<Vec<&Spot>> = vec![Vec::new()];
        for spots in keys {
            tuples = tuples
                .iter()
                .flat_map(|it| spots.iter().map(move |spot| [&it[..], &[spot]].concat()))
                .collect();
            let (mut lists, mut owners) = (BTreeSet::new(), BTreeSet::new());
            tuples.retain(|it| {
                !is_symmetric || lists.insert(columns(scenario, it, |spot| &spot.roles))
            });
            if keys.len() > 1 && tuples.len() > MAX_TUPLES {
                // There are too many combinations, so drop some. Prefer those with new sets of
                // owners to those that only order the same owners differently.
                let (new, known): (Vec<_>, Vec<_>) = tuples
                    .into_iter()
                    .partition(|it| owners.insert(columns(scenario, it, |spot| &spot.owns)));
                tuples = [new, known].concat();
                self.missed += tuples.drain(MAX_TUPLES..).len();
            }
        }
        tuples
    }
}

impl Spot {
    fn new(model: &ClusterModel, name: String, is_for_zones: bool) -> Spot {
        let (scenario, position) = (model.scenario(), Position::of(name.as_bytes()));
        let lists = Vec::from_iter(model.rings().iter().map(|it| it.preference_list_at(position)));
        let (n, (orders_owners, orders_others)) =
            (lists[0].primaries().len(), orders(scenario, lists[0].primaries()));
        let role = |node| match lists[0].all().position(|it| it == node).unwrap_or(n) {
            place if place < n && !orders_owners => 0,
            place if place >= n && !orders_others => n,
            place => place,
        };
        let nodes = (0..scenario.cluster.nodes.into()).map(NodeId);
        let owns = |node| lists.iter().map(|it| it.contains_primary(node)).collect();
        Spot {
            name,
            is_for_zones,
            roles: nodes.clone().map(role).collect(),
            owns: nodes.map(owns).collect(),
        }
    }
}

/// Returns a normal form of `tuple`, which has one position for each key. The result lists each
/// node's role for each key, as `of` selects it. The list is sorted, so it does not change if nodes
/// are renamed that the scenario does not refer to by number.
fn columns<'a, T: Ord>(
    scenario: &Scenario,
    tuple: &[&'a Spot],
    of: fn(&Spot) -> &Vec<T>,
) -> Vec<(Option<NodeId>, Vec<&'a T>)> {
    let column = |node: u8| {
        let name = Some(NodeId(node.into())).filter(|it| is_named(scenario, *it));
        (name, tuple.iter().map(|spot| &of(spot)[usize::from(node)]).collect())
    };
    let mut columns = Vec::from_iter((0..scenario.cluster.nodes).map(column));
    columns.sort();
    columns
}

fn is_uneven(scenario: &Scenario) -> bool {
    scenario.placement != Placement::default()
}

/// Whether the model has a real ring without zones, in which each order of the nodes is a preference
/// list. Renaming the nodes then turns each placement into another one of the same ring.
fn has_every_order(model: &ClusterModel) -> bool {
    let (placement, ring) = (&model.scenario().placement, model.config().ring());
    let lists = ring.ranges().map(|(_, list)| Vec::from_iter(list.all()));
    placement.is_real()
        && placement.zones.is_empty()
        && BTreeSet::from_iter(lists).len() == (1..=ring.members()).product::<usize>()
}

/// Whether some operator command in `scenario` begins a layout change, such as a join or a leave.
pub fn has_changes(scenario: &Scenario) -> bool {
    let orders = scenario.membership.iter().flat_map(|it| &it.operators).flatten();
    orders.flat_map(|order| &order.what).any(Move::is_planned)
}

pub fn has_placements(scenario: &Scenario) -> bool {
    is_uneven(scenario)
        || has_changes(scenario)
        || scenario.keys().len() > 1
        || (scenario.tries_keys_anywhere() && names_matter(scenario))
}

/// Whether the check tries only the default owners of the scenario's key, although other owners
/// could change a verdict.
pub(crate) fn has_default_placement(scenario: &Scenario) -> bool {
    !has_placements(scenario) && names_matter(scenario)
}

/// Whether moving the scenario's only key could change the role of a node that the scenario refers
/// to by number. For example, a client's contact node could stop being an owner.
fn names_matter(scenario: &Scenario) -> bool {
    let has_contact = scenario.clients.iter().flatten().any(|step| step.contact.is_some());
    if !has_contact && scenario.begins_empty() && scenario.clocks().is_none() {
        return false;
    }
    let nodes = u64::from(scenario.founders());
    let rotated = |by| shape(scenario, (0..nodes).map(|it| NodeId((it + by) % nodes)), false);
    (1..nodes).any(|by| rotated(by) != rotated(0))
}

/// Returns the nodes that identify a placement in a layout change. The result begins with the
/// owners in `list`, sorted by id. The first owner and the first fallback follow, each only if that
/// position gives the node a special role in this scenario.
fn owners(scenario: &Scenario, list: PreferenceList<'_>) -> Vec<NodeId> {
    let has_task = first_owner_has_task(scenario, list.primaries());
    let has_faults = !scenario.faults.budgets.is_none() || !scenario.faults.down.is_none();
    let may_stand_in = scenario.asks_sloppily() && has_faults;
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

/// Returns a copy of the scenario in which each key is renamed so that it hashes to its position in
/// `tuple`. The copy's `reaches` list is empty, because only the original scenario has to use the
/// required mechanisms.
fn moved(scenario: &Scenario, tuple: &[&Spot]) -> Scenario {
    let mut moved = Scenario { reaches: Vec::new(), ..scenario.clone() };
    for (key, spot) in scenario.keys().into_iter().zip(tuple) {
        let steps = moved.clients.iter_mut().flatten();
        steps.filter(|step| step.key == key).for_each(|step| step.key = spot.name.clone());
        moved.expect.retain(|(property, _)| !spot.is_for_zones || counts_zones(*property));
    }
    moved
}

/// If the setup step `step` begins a fault at one node, such as a crash, returns that node. Such a
/// step sends no message, so all other nodes remain interchangeable.
fn stopped_node(step: &SetupStep) -> Option<u8> {
    use dynamo_scenario::Kind::{Crash, Fill, LoseDisk, OneWayPartition, Partition, ShutDown};
    match step {
        SetupStep::Once {
            kind: Crash | ShutDown | LoseDisk | Fill | Partition | OneWayPartition,
            of,
            ..
        } => *of,
        _ => None,
    }
}

/// Whether the scenario's `[past]` and `setup` are certain to be possible for every placement of
/// its keys. The check skips each placement in which they are impossible.
pub fn begins_alike_anywhere(scenario: &Scenario) -> bool {
    scenario.past.is_empty() && scenario.setup.iter().all(|step| stopped_node(step).is_some())
}

fn names_all(scenario: &Scenario) -> bool {
    !begins_alike_anywhere(scenario)
        || scenario.membership.is_some()
        || scenario.faults.skewed_clocks
        || scenario.refers_to_zones()
}

fn is_named(scenario: &Scenario, node: NodeId) -> bool {
    let contacts = scenario.clients.iter().flatten().filter_map(|step| step.contact);
    let stopped = scenario.setup.iter().filter_map(stopped_node);
    names_all(scenario)
        || scenario.faults.down.names(node.0)
        || contacts.chain(stopped).any(|it| u64::from(it) == node.0)
}

/// Returns two flags: whether the order of the owners in a preference list can affect a run, and
/// whether the order of the remaining nodes can. The order decides which owner gets a forwarded
/// put, writes durably or removes tombstones. It also decides which fallback replaces which owner.
fn orders(scenario: &Scenario, owners: &[NodeId]) -> (bool, bool) {
    let has_fallbacks = scenario.cluster.nodes > scenario.cluster.n && scenario.asks_sloppily();
    (has_fallbacks || first_owner_has_task(scenario, owners), has_fallbacks)
}

fn first_owner_has_task(scenario: &Scenario, owners: &[NodeId]) -> bool {
    let (cluster, mut steps) = (&scenario.cluster, scenario.clients.iter().flatten());
    let is_owner = |node: u8| owners.contains(&NodeId(node.into()));
    let has_others = usize::from(cluster.nodes) > owners.len();
    let forwards = steps.any(|it| it.is_put() && !it.contact.map_or(!has_others, is_owner));
    forwards || cluster.reap || cluster.durability == Durability::OneDurable
}

/// Counts the preference lists that `ring` does not have, but would have if n0 swapped its number
/// with another node. The caller reports these as missed placements. The nodes are numbered by the
/// hash of the first key's name, so on such a ring another key name could give another verdict.
fn renumbered(scenario: &Scenario, ring: &Ring) -> usize {
    let lists = || ring.starts().map(|it| ring.preference_list_at(it).all());
    let known = BTreeSet::from_iter(lists().map(|it| shape(scenario, it, false)));
    let swapped = (1..scenario.cluster.nodes.into()).flat_map(|other| {
        let swap =
            move |it: NodeId| NodeId(if it.0 == 0 || it.0 == other { other - it.0 } else { it.0 });
        lists().map(move |it| shape(scenario, it.map(swap), false))
    });
    BTreeSet::from_iter(swapped).difference(&known).count()
}

fn shape(scenario: &Scenario, list: impl Iterator<Item = NodeId>, has_zones: bool) -> Shape {
    // With several keys, keep all node ids here. One renaming must fit all keys, so
    // `Placements::tuples` removes symmetric placements later.
    let has_several = scenario.keys().len() > 1;
    let name = |node: NodeId| (has_several || is_named(scenario, node)).then_some(node);
    let zone = |node: NodeId| scenario.placement.zone(node.0).filter(|_| has_zones);
    let mut owners = Vec::from_iter(list);
    let mut others = owners.split_off(scenario.cluster.n.into());
    let (orders_owners, orders_others) = orders(scenario, &owners);
    if !orders_owners {
        owners.sort_by_key(|node| (name(*node), zone(*node)));
    }
    if !orders_others {
        others.sort_by_key(|node| (name(*node), zone(*node)));
    }
    owners.extend(others);
    let first_in_zone = |node: NodeId| {
        owners
            .iter()
            .position(|other| !has_zones || scenario.placement.fail_together(other.0, node.0))
    };
    owners.iter().map(|&node| (name(node), first_in_zone(node).unwrap_or(0))).collect()
}

/// Returns a hash that groups similar key placements in a layout change. Two placements have the
/// same hash if they differ only by a renaming of nodes that no client or operator contacts by
/// number. The checker still searches both, because the order of node ids can affect a change.
pub(crate) fn kind(model: &ClusterModel) -> u64 {
    let scenario = model.scenario();
    let mut contacts =
        BTreeSet::from_iter(scenario.clients.iter().flatten().filter_map(|it| it.contact));
    contacts.extend(model.operators().iter().flatten().map(|order| order.contact));
    let column = |node: u8| {
        let (id, mut roles) = (NodeId(node.into()), Vec::new());
        for ring in model.rings() {
            for list in model.plan().keys().iter().map(|key| ring.preference_list(key)) {
                let has_task = owners(scenario, list)[list.primaries().len()..].contains(&id);
                roles.push((ring.contains(id), list.contains_primary(id), has_task));
            }
        }
        (contacts.get(&node), model.down().has(id.0), scenario.placement.zone(id.0), roles)
    };
    let mut columns = Vec::from_iter((0..scenario.cluster.nodes).map(column));
    columns.sort();
    crate::state::hashed::fingerprint(&(columns, scenario.clocks()))
}

impl ClusterModel {
    /// Describes which nodes store each key, such as `k~7 on n0 (a) n1 (b) n2 (a), then n3 (b)`.
    /// Zones are in brackets. In a change it gives the old and the new owners, as in
    /// `k on n0 n1 -> n2 n0`. Returns `None` for one key without zones, weights, changes or `down`.
    pub fn placement(&self) -> Option<String> {
        if !self.down().is_none() {
            let down = NodeNumbers::of(self.scenario()).down(self.down().chosen());
            return Some(format!("{}, with {down} down", self.owners()));
        }
        has_placements(self.scenario()).then(|| self.owners())
    }

    pub(crate) fn owners(&self) -> String {
        let numbers = NodeNumbers::of(self.scenario());
        let node = |node: NodeId| match self.scenario().placement.zone(node.0) {
            Some(zone) => format!(" {} ({zone})", numbers.name(node.0)),
            None => format!(" {}", numbers.name(node.0)),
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
            format!("{} on{}{rest}", self.labelled(&key.to_string()), owners(founding))
        };
        let keys = self.plan().keys().iter().map(of_key);
        Vec::from_iter(keys).join("; ")
    }

    /// Whether some layout change that the operators can make gives a key of the scenario other
    /// owners, or other values of N, R or W.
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
