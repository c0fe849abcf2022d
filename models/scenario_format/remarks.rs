//! Builds the remarks that are printed beside a verdict, to prevent misunderstandings.
//!
//! A remark is added if the scenario file uses a term that means something else in other stores,
//! such as `handoff` in Cassandra. One is also added if the checker has replaced a part of the
//! file, such as a large cluster by a smaller one.

use super::table::Table;
use super::{Scenario, ScenarioError};
use std::hash::{Hash, Hasher};

/// Details of how the user wrote the scenario, which the remarks need. They do not change any run,
/// so `==` and `Hash` ignore them.
#[derive(Clone, Debug, Default, Eq)]
pub struct Spelling {
    has_handoff: bool,
    has_local_one: bool,
    has_chosen_clients: bool,
    /// The nodes of the whole cluster, if it was reduced to a smaller one (see `large.rs`).
    /// Otherwise empty.
    pub(super) members: Vec<super::kept_nodes::Member>,
    /// The names, weights and zones of all `members`.
    pub(super) whole: super::Placement,
    /// The number of nodes to keep as a sample, if a large cluster cannot be reduced safely. With
    /// `None`, such a scenario is refused.
    pub(super) sample_size: Option<u8>,
}

impl PartialEq for Spelling {
    fn eq(&self, _: &Spelling) -> bool {
        true
    }
}

impl Hash for Spelling {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

pub(super) fn read(root: &Table<'_>, scenario: &mut Scenario) -> Result<(), ScenarioError> {
    let spelled = &mut scenario.spelling;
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

/// Records that the user has set `handoff` with a command-line flag. The remark about `handoff`
/// appears only if the user has named that setting.
pub(crate) fn name_handoff(scenario: &mut Scenario) {
    scenario.spelling.has_handoff = true;
}

/// Records that the user has given only settings, and the command has chosen the clients.
pub(crate) fn mark_chosen_clients(scenario: &mut Scenario) {
    scenario.spelling.has_chosen_clients = true;
}

/// Whether the command, and not the user, has chosen the scenario's clients.
/// `mark_chosen_clients` sets this.
pub fn has_chosen_clients(scenario: &Scenario) -> bool {
    scenario.spelling.has_chosen_clients
}

fn is_handoff_misleading(scenario: &Scenario) -> bool {
    scenario.cluster.handoff
        && !scenario.asks_sloppily()
        && !super::faults::is_calm(&scenario.faults)
}

/// Whether to omit `handoff` when `scenario` is printed as a file. If the user did not write that
/// key, a check of the printed file could show a remark about it that `scenario` itself does not
/// get.
pub(super) fn omits_handoff(scenario: &Scenario) -> bool {
    !scenario.spelling.has_handoff && is_handoff_misleading(scenario)
}

/// Returns the remarks to print beside the verdicts of `scenario`. They warn of a reduced cluster,
/// of similar zone names, and of settings that mean something else in Cassandra.
pub fn remarks(scenario: &Scenario) -> Vec<String> {
    let Spelling { has_handoff, has_local_one, ref members, .. } = scenario.spelling;
    let mut all = Vec::from_iter(super::large::remark(scenario));
    let zones = members.iter().flat_map(|member| &member.zone).chain(&scenario.placement.zones);
    all.extend(dynamo_text_files::spelling::similar_zones(zones.filter(|zone| !zone.is_empty())));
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
