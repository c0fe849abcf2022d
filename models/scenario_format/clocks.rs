//! Chooses the clock skews that a check tries when `skewed-clocks` is on. A skew says how many
//! ticks each node's clock is ahead. Time advances by one tick with each write of a run.

use super::limits::between;
use super::table::Table;
use super::{MAX_NODES, Problem, Scenario, ScenarioError, SearchBounds};
use dynamo_properties::bounded_history::MAX_PUTS;
use std::collections::BTreeSet;

/// A clock skew: for each node, the number of ticks by which its clock is ahead.
pub type Clocks = [u8; MAX_NODES as usize];

/// A difference between two clocks that is larger than the number of ticks in any run. The slower
/// clock then never catches up with a reading of the faster one.
const FAR: u8 = MAX_PUTS as u8 + 1;

/// Parses the key `clocks` of `[search]`.
pub(super) fn read(
    table: &Table<'_>,
    scenario: &Scenario,
) -> Result<Option<Clocks>, ScenarioError> {
    let Some(_) = table.get("clocks") else { return Ok(None) };
    let help = "set skewed-clocks to `on`, and write the ticks that each node is ahead, as in `clocks = [0, 9, 0]`";
    let (values, mut clocks) = (table.array("clocks", help)?, Clocks::default());
    let fail = |problem| table.problem_with("clocks", problem);
    if !scenario.faults.skewed_clocks || values.len() != scenario.cluster.nodes.into() {
        return Err(fail(Problem::new(
            "clocks needs skewed clocks, and one number for each node",
            help,
        )));
    }
    for (clock, value) in clocks.iter_mut().zip(values) {
        let ticks = value.get_ref().as_integer().and_then(|it| it.as_str().parse().ok());
        let ticks = ticks.ok_or_else(|| fail(Problem::new("a clock is not a number", help)))?;
        between("a clock", ticks, 0, u8::MAX.into()).map_err(fail)?;
        *clock = ticks as u8;
    }
    Ok(Some(clocks))
}

impl Scenario {
    /// Whether clock skew matters in this scenario: `skewed-clocks` is on, versions carry
    /// timestamps, and there are at least two nodes.
    pub fn has_skew(&self) -> bool {
        self.faults.skewed_clocks && self.cluster.versioning.has_stamps() && self.cluster.nodes > 1
    }

    /// Returns the number of ticks by which the clock of `node` is ahead. With `skewed-clocks`,
    /// node `i` is `i` ticks ahead, unless the scenario sets `clocks`. This default skew is small,
    /// so that two writes can get equal timestamps.
    pub fn skew(&self, node: u64) -> u64 {
        let ticks = self.clocks().map_or(node, |clocks| clocks[node as usize].into());
        if self.faults.skewed_clocks { ticks } else { 0 }
    }

    /// Returns a copy of this scenario for each other clock skew that a check must try. These are
    /// skews with clocks far apart, in different orders, and finally no skew at all. Returns
    /// nothing if skew does not matter, or if the scenario sets `clocks`.
    pub fn with_other_clocks(&self) -> impl Iterator<Item = Scenario> {
        let writes = |key| self.puts().iter().filter(|it| it.step.key == key).count();
        let others = (self.has_skew() && self.clocks().is_none()).then(|| {
            let stampers = self.keys().into_iter().map(writes).max().unwrap_or(0);
            far_apart(self.cluster.nodes.into(), stampers).into_iter().chain([Clocks::default()])
        });
        others.into_iter().flatten().map(|clocks| {
            let search = SearchBounds { clocks: Some(clocks), ..self.search };
            Scenario { reaches: Vec::new(), search, ..self.clone() }
        })
    }
}

/// Returns skews in which all clocks are far apart. For every set of `stampers` nodes, each order
/// of their clocks occurs in at least one skew. `stampers` is the largest number of nodes that can
/// put a timestamp on one key.
fn far_apart(nodes: usize, stampers: usize) -> Vec<Clocks> {
    let longer = |order: Vec<usize>| {
        Vec::from_iter(
            (0..nodes).filter(|it| !order.contains(it)).map(|it| [&order[..], &[it]].concat()),
        )
    };
    let orders =
        (0..nodes).fold(vec![Vec::new()], |all, _| all.into_iter().flat_map(longer).collect());
    let sets = (0..1_u32 << nodes).filter(|set| set.count_ones() as usize == stampers.min(nodes));
    let mut covered = BTreeSet::new();
    let is_new = |order: &Vec<usize>| {
        let before = covered.len();
        covered.extend(
            sets.clone()
                .map(|set| Vec::from_iter(order.iter().copied().filter(|it| set >> it & 1 == 1))),
        );
        covered.len() > before
    };
    // Try each order together with its reverse. No two nodes are in the same order in both, so
    // fewer skews are needed in total.
    let both = orders.into_iter().flat_map(|it| [it.iter().rev().copied().collect(), it]);
    let rank = |order: &[usize], node| order.iter().position(|it| *it == node).unwrap_or(0) as u8;
    both.filter(is_new).map(|order| std::array::from_fn(|node| FAR * rank(&order, node))).collect()
}
