//! The weights, zones and names of the nodes in a scenario.

use super::limits::between;
use super::print::quoted;
use super::{Problem, RealRing, ScenarioError, table::Table};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::{MAX_NAME_BYTES, Member};
use std::fmt::Write;

/// The maximum weight of a node, unless the scenario has the ring of a real cluster.
const MAX_WEIGHT: u32 = 8;

/// The weights, zones and names of the nodes.
///
/// Without any of these, the nodes are numbered in ring order, so that the first key's preference
/// list is n0, n1, and so on. With them, a key's position on the ring can change the verdicts, so
/// `dynamo check` tries each distinct position (*placement*).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Placement {
    /// The weight of each node, from n0; empty if all nodes weigh 1.
    pub weights: Vec<u32>,
    /// The zone of each node, from n0. Nodes of one zone fail together. A node whose zone is `""`
    /// has none, and fails by itself. The list is empty if no node has a zone.
    pub zones: Vec<String>,
    /// The names of the nodes, if they are those of a real cluster.
    pub ring: RealRing,
}

impl Placement {
    /// Describes a real cluster. `members` must be in the order of the cluster's first layout.
    pub fn of_members(members: &[Member]) -> Placement {
        let names = members.iter().map(|member| member.name.clone()).collect();
        Placement::new(
            members.iter().map(|member| member.weight).collect(),
            members.iter().map(|member| member.zone.clone().unwrap_or_default()).collect(),
            RealRing::new(names, members.iter().map(|member| member.id.0).collect()),
        )
    }

    fn new(mut weights: Vec<u32>, mut zones: Vec<String>, ring: RealRing) -> Placement {
        if weights.iter().all(|weight| *weight == 1) {
            weights.clear();
        }
        if zones.iter().all(String::is_empty) {
            zones.clear();
        }
        Placement { weights, zones, ring }
    }

    /// Whether the nodes have the names, and so the ring, of a real cluster.
    pub fn is_real(&self) -> bool {
        !self.ring.names.is_empty()
    }

    /// Returns a node of the model as a member of a layout.
    pub fn member(&self, node: u64) -> Member {
        let name = self.ring.names.get(node as usize).cloned();
        Member {
            id: NodeId(node),
            name: name.unwrap_or_else(|| format!("n{node}")),
            weight: self.weight(node),
            zone: self.zone(node).cloned(),
            address: String::new(),
        }
    }

    /// The weight of a node; 1 if the scenario has no weights.
    pub fn weight(&self, node: u64) -> u32 {
        self.weights.get(node as usize).copied().unwrap_or(1)
    }

    /// The zone of a node; `None` if the node has none.
    pub fn zone(&self, node: u64) -> Option<&String> {
        self.zones.get(node as usize).filter(|zone| !zone.is_empty())
    }

    /// Whether two nodes are the same node, or are in the same zone.
    pub fn fail_together(&self, node: u64, other: u64) -> bool {
        node == other || self.zone(node).is_some_and(|zone| self.zone(other) == Some(zone))
    }

    /// The number of distinct zones among the nodes in a bit set.
    pub fn zones_of(&self, nodes: u32) -> u32 {
        if self.zones.is_empty() {
            return nodes.count_ones();
        }
        let is_in = |&node: &usize| nodes >> node & 1 == 1;
        let brings_zone = |node: &usize| {
            !(0..*node).filter(is_in).any(|other| self.fail_together(other as u64, *node as u64))
        };
        (0..self.zones.len()).filter(is_in).filter(brings_zone).count() as u32
    }

    /// Returns the placement of only these `nodes`, which are numbered again from 0.
    pub(super) fn only(&self, nodes: &[usize]) -> Placement {
        fn picked<T: Clone>(all: &[T], nodes: &[usize]) -> Vec<T> {
            nodes.iter().filter_map(|node| all.get(*node).cloned()).collect()
        }
        let ring = RealRing::new(picked(&self.ring.names, nodes), picked(&self.ring.ids, nodes));
        Placement::new(picked(&self.weights, nodes), picked(&self.zones, nodes), ring)
    }

    pub(super) fn shorten(&mut self, nodes: u8) {
        if self.is_real() {
            return self.resize(nodes.into());
        }
        self.weights.truncate(nodes.into());
        self.zones.truncate(nodes.into());
    }

    /// Keeps the first `nodes` members of a real cluster. If it has fewer, adds members of weight 1
    /// and without a zone. Each gets an unused name of the form `n3`.
    pub fn resize(&mut self, nodes: usize) {
        let count = self.ring.names.len();
        if count == 0 || count == nodes {
            return;
        }
        let mut members = self.founders(count.min(nodes));
        let names = (count..).map(|number| format!("n{number}"));
        for name in names.filter(|name| !self.ring.names.contains(name)).take(nodes - members.len())
        {
            let last = members.iter().map(|member| member.id.0).max().unwrap_or(0);
            let id = NodeId(last.saturating_add(1));
            members.push(Member { id, name, weight: 1, zone: None, address: String::new() });
        }
        let omitted = self.ring.omitted.max((!self.ring.lists.is_empty()).into());
        *self = Placement::of_members(&members);
        self.ring.omitted = omitted;
    }

    pub(super) fn of(
        root: &Table<'_>,
        cluster: &Table<'_>,
        nodes: u8,
    ) -> Result<Placement, ScenarioError> {
        let most = if root.get("ring").is_some() { u32::MAX } else { MAX_WEIGHT };
        let (weights, zones) = (weights(cluster, nodes, most)?, zones(cluster, nodes)?);
        Ok(Placement::new(weights, zones, RealRing::read(root, nodes)?))
    }

    /// Returns the `weights` and `zones` lines of `[cluster]`, each with its comment. Omits a line
    /// if its list is empty.
    pub(super) fn lines(&self) -> Vec<(String, &'static str)> {
        let (of_nodes, of_zones) = if self.is_real() {
            ("in the order of [ring]", "what fails together")
        } else {
            ("of n0, n1, ...", "of n0, n1, ...: what fails together")
        };
        let mut lines = Vec::new();
        if !self.weights.is_empty() {
            lines.push((format!("weights = {:?}", self.weights), of_nodes));
        }
        if !self.zones.is_empty() {
            let zones = Vec::from_iter(self.zones.iter().map(|zone| quoted(zone))).join(", ");
            lines.push((format!("zones = [{zones}]"), of_zones));
        }
        lines
    }

    pub fn unusual(&self) -> String {
        let mut names = String::new();
        if self.ring.names.iter().enumerate().any(|(node, name)| *name != format!("n{node}")) {
            names = format!(", names [{}]", self.ring.names.join(", "));
        }
        self.lines().iter().fold(names, |mut text, (line, _)| {
            let _ = write!(
                text,
                ", {}",
                line.replacen(" = ", " ", 1).replace("\"\"", "none").replace('"', "")
            );
            text
        })
    }
}

fn weights(cluster: &Table<'_>, nodes: u8, most: u32) -> Result<Vec<u32>, ScenarioError> {
    let mut weights = Vec::new();
    for value in cluster.array("weights", "write `weights = [1, 2, 1]`")? {
        let weight = value.get_ref().as_integer().and_then(|weight| weight.as_str().parse().ok());
        let weight = weight.unwrap_or(i64::MAX);
        between("a weight", weight, 1, most.into())
            .map_err(|problem| cluster.source.problem_at(value.span().start, problem))?;
        weights.push(weight as u32);
    }
    one_each(cluster, "weights", weights.len(), nodes)?;
    Ok(weights)
}

fn zones(cluster: &Table<'_>, nodes: u8) -> Result<Vec<String>, ScenarioError> {
    let mut zones = Vec::new();
    for value in cluster.array("zones", "write `zones = [\"a\", \"a\", \"b\"]`")? {
        let zone = cluster.source.text("a zone", value)?;
        if !zone.is_empty() {
            check_zone(zone).map_err(|bad| cluster.source.problem_at(value.span().start, bad))?;
        }
        zones.push(zone.to_owned());
    }
    one_each(cluster, "zones", zones.len(), nodes)?;
    Ok(zones)
}

/// Checks the name of a zone, by the same rule as a real cluster.
pub fn check_zone(zone: &str) -> Result<(), Problem> {
    if (1..=MAX_NAME_BYTES).contains(&zone.len()) {
        return Ok(());
    }
    let help = format!("use 1 to {MAX_NAME_BYTES} bytes");
    Err(Problem::new(format!("zone {zone:?} is not a name"), help))
}

fn one_each(cluster: &Table<'_>, key: &str, len: usize, nodes: u8) -> Result<(), ScenarioError> {
    if len == 0 || len == usize::from(nodes) {
        return Ok(());
    }
    let message = format!("{key} has {len} values for {nodes} nodes");
    Err(cluster.problem_with(key, Problem::new(message, "give one for each node, n0 first")))
}
