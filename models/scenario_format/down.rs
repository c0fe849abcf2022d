//! The key `down` of `[faults]`. It takes members down from the start of a run, and all other
//! members already know that they are down.

use super::{Problem, Scenario};
use dynamo_protocol::words::listed;
use std::fmt;

pub(super) const KEY: &str = "down";

/// The members that are down until the clients have finished.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Down {
    /// The nodes that are down, with one bit for each node. If the scenario gives only a count, as
    /// in `down = 2`, these are the lowest nodes. `other_choices` returns the other combinations.
    nodes: u8,
    is_named: bool,
}

impl Down {
    /// Creates the value for `down = COUNT`: any `count` nodes are down. `count` must be below 8.
    pub(super) fn any(count: u8) -> Down {
        Down { nodes: (1 << count) - 1, is_named: false }
    }

    /// Creates the value for a list such as `down = [0, 2]`. Each node's number must be below 8.
    pub(super) fn named(nodes: &[u8]) -> Down {
        Down { nodes: nodes.iter().fold(0, |all, it| all | 1 << it), is_named: true }
    }

    /// Returns the count if the scenario gives only a count, as in `down = 2`. Returns 0 if the
    /// scenario names the nodes.
    pub(super) fn unnamed(self) -> usize {
        if self.is_named { 0 } else { self.nodes().count() }
    }

    #[inline]
    pub fn is_none(self) -> bool {
        self.nodes == 0
    }

    #[inline]
    pub fn has(self, node: u64) -> bool {
        node < 8 && self.nodes >> node & 1 == 1
    }

    pub fn names(self, node: u64) -> bool {
        self.is_named && self.has(node)
    }

    pub fn nodes(self) -> impl Iterator<Item = u64> {
        (0..8).filter(move |node| self.has(*node))
    }

    /// Returns the same nodes as an explicit list, so that a check tries no other combination of
    /// nodes.
    #[must_use]
    pub fn chosen(self) -> Down {
        Down { is_named: true, ..self }
    }

    /// For `down = COUNT`, returns a copy of `scenario` for each other combination of that many
    /// members. Returns nothing if the scenario names the nodes that are down.
    pub fn other_choices(scenario: &Scenario) -> Vec<Scenario> {
        let first = scenario.faults.down;
        let mut others = Vec::new();
        for nodes in first.nodes + 1..1 << scenario.founders() {
            if !first.is_named && nodes.count_ones() == first.nodes.count_ones() {
                let mut other = Scenario { reaches: Vec::new(), ..scenario.clone() };
                other.faults.down = Down { nodes, is_named: true };
                others.push(other);
            }
        }
        others
    }

    /// Takes one more member down.
    pub fn add_one(scenario: &mut Scenario) -> Result<(), Problem> {
        Down::check(scenario)?;
        let down = &mut scenario.faults.down;
        if down.is_named {
            return Err(Problem::new("down names its nodes", "add the node in the file"));
        }
        down.nodes = down.nodes << 1 | 1;
        Down::check(scenario)
    }

    /// Returns the size of the smallest cluster that contains all nodes that are down, and at least
    /// `running` other nodes.
    pub(super) fn least_nodes(self, running: u8) -> u8 {
        (u8::BITS - self.nodes.leading_zeros()).max(self.nodes.count_ones() + u32::from(running))
            as u8
    }

    pub fn check(scenario: &Scenario) -> Result<(), Problem> {
        let (down, members) = (scenario.faults.down, scenario.founders());
        if down.is_none() {
            return Ok(());
        }
        if down.nodes >= (1 << members) - 1 {
            let message =
                format!("down is {}, but the number of members is {members}", down.value());
            return Err(Problem::new(message, "take only members down, and leave one running"));
        }
        if scenario.past.len() == scenario.clients.iter().flatten().count() {
            let message =
                "down lasts until the clients have finished, but all their steps are in [past]";
            return Err(Problem::new(message, "add a step"));
        }
        Ok(())
    }

    /// Formats the value of `down` for a scenario file: a count such as `2`, or a list such as
    /// `[0, 2]`.
    pub(super) fn value(self) -> String {
        let nodes = Vec::from_iter(self.nodes());
        if self.is_named { format!("{nodes:?}") } else { nodes.len().to_string() }
    }
}

/// Prints `any 2 nodes` or `n5 and n6`.
impl fmt::Display for Down {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.nodes.count_ones() {
            _ if self.is_named => {
                f.write_str(&listed(self.nodes().map(|it| format!("n{it}")), " and "))
            }
            1 => f.write_str("any one node"),
            count => write!(f, "any {count} nodes"),
        }
    }
}
