//! Words of a file that mean something else in other stores, or that the scenario has replaced. Each gets a line beside the answer.

use super::table::Table;
use super::{Scenario, ScenarioError};
use std::hash::{Hash, Hasher};

/// The words of this kind that a file uses. They change no run, so all values are equal.
#[derive(Clone, Copy, Debug, Default, Eq)]
pub(crate) struct Spelled {
    has_handoff: bool,
    has_local_one: bool,
    has_chosen_clients: bool,
    /// The whole cluster, if the scenario's nodes stand for more.
    pub(super) members: &'static [super::large::Member],
    /// The number of nodes to keep if more can matter. Without it, such a scenario is refused.
    pub(super) sample_size: Option<u8>,
}

impl PartialEq for Spelled {
    fn eq(&self, _: &Spelled) -> bool {
        true
    }
}

impl Hash for Spelled {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

pub(super) fn read(root: &Table<'_>, scenario: &mut Scenario) -> Result<(), ScenarioError> {
    let spelled = &mut scenario.faults.zones.scope.spelled;
    let cluster = root.required_table("[cluster]")?;
    spelled.has_handoff = cluster.get("handoff").is_some();
    for size in ["r", "w"] {
        spelled.has_local_one |= cluster.given(size) == Some("local-one".into());
    }
    for client in root.array("client", "")? {
        for step in Table::of(root.source, "[[client]]", client)?.array("steps", "")? {
            spelled.has_local_one |= root.source.text("a step", step)?.contains("=local-one");
        }
    }
    Ok(())
}

/// Records that a flag has named `handoff`.
pub(crate) fn name_handoff(scenario: &mut Scenario) {
    scenario.faults.zones.scope.spelled.has_handoff = true;
}

/// Records that the user has given only settings, and the command has chosen the clients.
pub(crate) fn mark_chosen_clients(scenario: &mut Scenario) {
    scenario.faults.zones.scope.spelled.has_chosen_clients = true;
}

/// See [`mark_chosen_clients`].
pub fn has_chosen_clients(scenario: &Scenario) -> bool {
    scenario.faults.zones.scope.spelled.has_chosen_clients
}

fn is_handoff_misleading(scenario: &Scenario) -> bool {
    scenario.cluster.handoff
        && !scenario.asks_sloppily()
        && !super::faults::is_calm(&scenario.faults)
}

/// Whether a printed file must omit `handoff`, because it would gain a remark that `scenario` lacks.
pub(super) fn omits_handoff(scenario: &Scenario) -> bool {
    !scenario.faults.zones.scope.spelled.has_handoff && is_handoff_misleading(scenario)
}

/// One sentence for each such word.
pub fn remarks(scenario: &Scenario) -> Vec<String> {
    let Spelled { has_handoff, has_local_one, members, .. } = scenario.faults.zones.scope.spelled;
    let mut all = Vec::from_iter(super::large::remark(scenario));
    let zones = members.iter().flat_map(|member| &member.zone).chain(&scenario.placement.zones);
    all.extend(dynamo_text::internal::similar_zones(zones));
    if has_handoff && is_handoff_misleading(scenario) {
        all.push("Unlike in Cassandra, strict quorums keep no hints for a dead node, even with handoff = \"on\". For its hints, use a spare node, sloppy quorums, `put k pw=2` and `get k strict`.".into());
    }
    if has_local_one && !scenario.placement.zones.is_empty() {
        all.push(
            "LOCAL_ONE is read as `one`: unlike in Cassandra, a replica in any zone may answer."
                .into(),
        );
    }
    all
}
