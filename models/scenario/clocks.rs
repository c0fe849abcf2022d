//! The skews that a check tries with `skewed-clocks`. Each write of a run is one tick.

use super::limits::between;
use super::table::Table;
use super::{MAX_NODES, Problem, Scenario, ScenarioError};
use dynamo_judge::small::MAX_PUTS;
use std::collections::BTreeSet;

/// The ticks that each node's clock is ahead.
pub(crate) type Clocks = [u8; MAX_NODES as usize];

/// A skew that outlasts any run.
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
    /// Whether clocks that disagree stamp versions.
    #[doc(hidden)]
    pub fn has_skew(&self) -> bool {
        self.faults.skewed_clocks && self.cluster.versioning.has_stamps() && self.cluster.nodes > 1
    }

    /// The ticks that the clock of `node` is ahead. The first skew that is tried lets stamps tie.
    #[doc(hidden)]
    pub fn skew(&self, node: u64) -> u64 {
        let ticks = self.clocks().map_or(node, |clocks| clocks[node as usize].into());
        if self.faults.skewed_clocks { ticks } else { 0 }
    }

    /// This scenario with each further skew: none, and far apart in enough orders.
    #[doc(hidden)]
    pub fn with_other_clocks(&self) -> impl Iterator<Item = Scenario> {
        let writes = |key| self.puts().iter().filter(|it| it.step.key == key).count();
        let others = (self.has_skew() && self.clocks().is_none()).then(|| {
            let stampers = self.keys().into_iter().map(writes).max().unwrap_or(0);
            far_apart(self.cluster.nodes.into(), stampers).into_iter().chain([Clocks::default()])
        });
        others
            .into_iter()
            .flatten()
            .map(|it| Scenario { reaches: Vec::new(), ..self.clone() }.with_clocks(it))
    }
}

/// Skews in which any `stampers` of the nodes come in each order.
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
    // The reverse of an order covers most that is new.
    let both = orders.into_iter().flat_map(|it| [it.iter().rev().copied().collect(), it]);
    let rank = |order: &[usize], node| order.iter().position(|it| *it == node).unwrap_or(0) as u8;
    both.filter(is_new).map(|order| std::array::from_fn(|node| FAR * rank(&order, node))).collect()
}
