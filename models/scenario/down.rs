//! The key `down` of `[faults]`: members that are down from the start, which all others have noticed.

use super::limits::between;
use super::table::Table;
use super::{Faults, Problem, Scenario, ScenarioError};
use dynamo_protocol::words::listed;
use std::fmt;

pub(super) const KEY: &str = "down";

/// The members that are down until the clients have finished.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[doc(hidden)]
pub struct Down {
    /// A bit set. If the scenario gives only their number, this is the first choice: n0, n1 and so on.
    nodes: u8,
    is_named: bool,
}

#[doc(hidden)]
impl Down {
    /// `count` must be below 8.
    pub(super) fn any(count: u8) -> Down {
        Down { nodes: (1 << count) - 1, is_named: false }
    }

    #[inline]
    pub fn of(faults: &Faults) -> Down {
        faults.zones.scope.down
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

    /// This one choice of nodes.
    #[must_use]
    pub fn chosen(self) -> Down {
        Down { is_named: true, ..self }
    }

    /// `scenario` with each further choice of as many members.
    pub fn other_choices(scenario: &Scenario) -> Vec<Scenario> {
        let first = Down::of(&scenario.faults);
        let mut others = Vec::new();
        for nodes in first.nodes + 1..1 << scenario.founders() {
            if !first.is_named && nodes.count_ones() == first.nodes.count_ones() {
                let mut other = Scenario { reaches: Vec::new(), ..scenario.clone() };
                other.faults.zones.scope.down = Down { nodes, is_named: true };
                others.push(other);
            }
        }
        others
    }

    /// Takes one more member down.
    pub fn add_one(scenario: &mut Scenario) -> Result<(), Problem> {
        Down::check(scenario)?;
        let down = &mut scenario.faults.zones.scope.down;
        if down.is_named {
            return Err(Problem::new(format!("down names {down}"), "add the node in the file"));
        }
        down.nodes = down.nodes << 1 | 1;
        Down::check(scenario)
    }

    /// The size of the smallest cluster that has these nodes, and `running` others.
    pub(super) fn least_nodes(self, running: u8) -> u8 {
        (u8::BITS - self.nodes.leading_zeros()).max(self.nodes.count_ones() + u32::from(running))
            as u8
    }

    pub fn check(scenario: &Scenario) -> Result<(), Problem> {
        let (down, members) = (Down::of(&scenario.faults), scenario.founders());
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

    /// The value in a file.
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

pub(super) fn read(root: &Table<'_>, scenario: &mut Scenario) -> Result<(), ScenarioError> {
    let Some(table) = root.table("[faults]")? else { return Ok(()) };
    let Some(value) = table.get(KEY) else { return Ok(()) };
    let fail = |problem| table.problem_with(KEY, problem);
    let help = "write how many, as in `down = 2`, or which, as in `down = [0, 2]`";
    let last = scenario.founders() - 1;
    let mut down = Down::default();
    if value.get_ref().is_integer() {
        down = Down::any(table.bounded(KEY, 0, last)?.unwrap_or(0));
    } else {
        for item in table.array(KEY, help)? {
            let name = item.get_ref().as_str().map(super::steps::node_number);
            let number = item.get_ref().as_integer().map(|it| it.as_str()).or(name);
            let node: Option<i64> = number.and_then(|it| it.parse().ok());
            let node =
                node.ok_or_else(|| fail(Problem::new("an item of down is not a node", help)))?;
            between("a node of down", node, 0, last.into()).map_err(fail)?;
            if down.has(node as u64) {
                return Err(fail(Problem::new(
                    format!("down names n{node} twice"),
                    "name it once",
                )));
            }
            down = Down { nodes: down.nodes | 1 << node, is_named: true };
        }
    }
    scenario.faults.zones.scope.down = down;
    Down::check(scenario).map_err(fail)
}
