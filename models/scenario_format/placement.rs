//! The weights and zones of the nodes in a scenario.

use super::limits::between;
use super::print::quoted;
use super::{MAX_KEY_CHARS, Problem, ScenarioError, table::Table};
use std::fmt::Write;

/// The maximum weight of a node.
pub(crate) const MAX_WEIGHT: u8 = 8;

/// The weights and zones of the nodes.
///
/// Without weights and zones, the nodes are numbered in ring order, so that the first key's
/// preference list is n0, n1, and so on. With weights or zones, a key's position on the ring can
/// change the verdicts, so `dynamo check` tries each distinct position (*placement*).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Placement {
    /// The weight of each node, from n0; empty if all nodes weigh 1.
    pub weights: Vec<u8>,
    /// The zone of each node, from n0. Nodes of one zone fail together. If empty, each node is its
    /// own zone.
    pub zones: Vec<String>,
}

impl Placement {
    /// The weight of a node; 1 if the scenario has no weights.
    pub fn weight(&self, node: u64) -> u32 {
        self.weights.get(node as usize).map_or(1, |&weight| weight.into())
    }

    /// The zone of a node; `None` if the scenario has no zones.
    pub fn zone(&self, node: u64) -> Option<&String> {
        self.zones.get(node as usize)
    }

    /// The number of distinct zones among the nodes in a bit set.
    pub fn zones_of(&self, nodes: u32) -> u32 {
        if self.zones.is_empty() {
            return nodes.count_ones();
        }
        let is_in = |&node: &usize| nodes >> node & 1 == 1;
        let brings_zone = |node: &usize| {
            !(0..*node).filter(is_in).any(|other| self.zones[other] == self.zones[*node])
        };
        (0..self.zones.len()).filter(is_in).filter(brings_zone).count() as u32
    }

    pub(super) fn shorten(&mut self, nodes: u8) {
        self.weights.truncate(nodes.into());
        self.zones.truncate(nodes.into());
    }

    pub(super) fn of(cluster: &Table<'_>, nodes: u8) -> Result<Placement, ScenarioError> {
        Ok(Placement { weights: weights(cluster, nodes)?, zones: zones(cluster, nodes)? })
    }

    /// Returns the `weights` and `zones` lines of `[cluster]`, each with its comment. Omits a line
    /// if its list is empty.
    pub(super) fn lines(&self) -> Vec<(String, &'static str)> {
        let mut lines = Vec::new();
        if !self.weights.is_empty() {
            lines.push((format!("weights = {:?}", self.weights), "of n0, n1, ..."));
        }
        if !self.zones.is_empty() {
            let zones = Vec::from_iter(self.zones.iter().map(|zone| quoted(zone))).join(", ");
            lines.push((format!("zones = [{zones}]"), "of n0, n1, ...: what fails together"));
        }
        lines
    }

    pub fn unusual(&self) -> String {
        self.lines().iter().fold(String::new(), |mut text, (line, _)| {
            let _ = write!(text, ", {}", line.replace(" = ", " ").replace('"', ""));
            text
        })
    }
}

fn weights(cluster: &Table<'_>, nodes: u8) -> Result<Vec<u8>, ScenarioError> {
    let mut weights = Vec::new();
    for value in cluster.array("weights", "write `weights = [1, 2, 1]`")? {
        let weight = value.get_ref().as_integer().and_then(|weight| weight.as_str().parse().ok());
        let weight = weight.unwrap_or(i64::MAX);
        between("a weight", weight, 1, MAX_WEIGHT.into())
            .map_err(|problem| cluster.source.problem_at(value.span().start, problem))?;
        weights.push(weight as u8);
    }
    one_each(cluster, "weights", weights.len(), nodes)?;
    Ok(if weights.iter().all(|&weight| weight == 1) { Vec::new() } else { weights })
}

fn zones(cluster: &Table<'_>, nodes: u8) -> Result<Vec<String>, ScenarioError> {
    let mut zones = Vec::new();
    for value in cluster.array("zones", "write `zones = [\"a\", \"a\", \"b\"]`")? {
        let zone = cluster.source.text("a zone", value)?;
        check_zone(zone).map_err(|it| cluster.source.problem_at(value.span().start, it))?;
        zones.push(zone.to_owned());
    }
    one_each(cluster, "zones", zones.len(), nodes)?;
    Ok(zones)
}

/// Checks the name of a zone.
pub fn check_zone(zone: &str) -> Result<(), Problem> {
    let is_plain = |c: char| c.is_alphanumeric() || "._-".contains(c);
    if (1..=MAX_KEY_CHARS).contains(&zone.chars().count()) && zone.chars().all(is_plain) {
        return Ok(());
    }
    let help = format!("use 1 to {MAX_KEY_CHARS} letters, digits, `.`, `_` and `-`");
    Err(Problem::new(format!("zone {zone:?} is not a name"), help))
}

fn one_each(cluster: &Table<'_>, key: &str, len: usize, nodes: u8) -> Result<(), ScenarioError> {
    if len == 0 || len == usize::from(nodes) {
        return Ok(());
    }
    let message = format!("{key} has {len} values for {nodes} nodes");
    Err(cluster.problem_with(key, Problem::new(message, "give one for each node, n0 first")))
}
