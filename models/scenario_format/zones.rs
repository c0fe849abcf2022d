//! Faults of whole zones: the keys `zone-cuts` and `zone-loss` in `[faults]`.
//!
//! Neither key adds an action to the model. `zone-cuts` allows network partitions that only
//! separate whole zones. `zone-loss` lets the nodes of one zone lose their disks, in any order and
//! with any steps in between.

use super::table::Table;
use super::{Fault, MAX_BUDGET, Placement, Problem, Scenario, ScenarioError};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::names::unknown;

pub(super) const CUTS: &str = "zone-cuts";
pub(super) const LOSS: &str = "zone-loss";

/// Parses `zone-cuts` and `zone-loss` from `[faults]`, and stores them in `scenario.faults`.
pub(super) fn read(root: &Table<'_>, scenario: &mut Scenario) -> Result<(), ScenarioError> {
    let Some(table) = root.table("[faults]")? else { return Ok(()) };
    let (Placement { zones, .. }, faults) = (&scenario.placement, &mut scenario.faults);
    let fail = |key, message: &str, help| table.problem_with(key, Problem::new(message, help));
    let add_zones = "add `zones = [\"a\", \"a\", \"b\"]` to [cluster], one for each node";
    if let Some(cuts) = table.bounded(CUTS, 0, MAX_BUDGET)? {
        if zones.iter().all(|zone| *zone == zones[0]) {
            return Err(fail(CUTS, "zone-cuts needs two zones", add_zones));
        }
        if faults[Fault::Partition] > 0 {
            return Err(fail(
                CUTS,
                "partitions include the cuts between zones",
                "remove one of the two keys",
            ));
        }
        (faults.zone_cuts, faults.budgets[Fault::Partition]) = (true, cuts);
    }
    if let Some(zone) = table.string(LOSS)? {
        let Some(first) = zones.iter().position(|known| known == zone && !zone.is_empty()) else {
            return Err(
                match Vec::from_iter(
                    zones.iter().map(String::as_str).filter(|name| !name.is_empty()),
                )
                .as_slice()
                {
                    [] => fail(LOSS, "zone-loss needs zones", add_zones),
                    names => table.problem_with(LOSS, unknown("zone", zone, names)),
                },
            );
        };
        let Ok(first) = u8::try_from(first) else {
            return Err(fail(LOSS, "the zone has none of the first 256 nodes", "name another"));
        };
        faults.lost_zone = Some(first);
        if table.integer(Fault::DiskLoss.budget())?.is_none() {
            let nodes = zones.iter().filter(|known| *known == zone).count();
            faults.budgets[Fault::DiskLoss] = nodes.min(MAX_BUDGET.into()) as u8;
        }
    }
    Ok(())
}

impl Scenario {
    /// The only zone that loses disks, if the scenario names one.
    pub fn lost_zone(&self) -> Option<&String> {
        self.placement.zone(self.faults.lost_zone?.into())
    }

    pub fn may_lose_disk(&self, node: NodeId) -> bool {
        self.lost_zone().is_none_or(|zone| self.placement.zone(node.0) == Some(zone))
    }

    /// Whether a network partition may separate the nodes in the bit set `side` from all other
    /// nodes.
    pub fn may_separate(&self, side: u8) -> bool {
        let all = (1 << self.cluster.nodes) - 1;
        let zones = |nodes| self.placement.zones_of(nodes);
        !self.faults.zone_cuts || zones(side.into()) + zones(all & !u32::from(side)) == zones(all)
    }
}
