//! Released items that the checker no longer uses. Its abstraction covers repair in the background, with faults too.

use crate::scenario::{ReadRepair, Scenario, Versioning};
use dynamo_protocol::policy::Policy;

#[deprecated(note = "see `Strategy::first_states`")]
pub const WHOLE_STATES: u64 = 250_000;

/// A scenario without faults, without its repair in the background; `None` if it has none, or if repair could bring an owner
/// something that no put's message brings.
#[deprecated(note = "`check` abstracts repair by itself")]
pub fn without_repair(scenario: &Scenario) -> Option<Scenario> {
    let cluster = &scenario.cluster;
    let is_covered = scenario.faults.budgets.is_none()
        && scenario.begins_empty()
        && scenario.membership.is_none()
        && !cluster.reap
        && cluster.versioning == Versioning::Dotted
        && cluster.policy == Policy::default();
    let mut smaller = Scenario { reaches: Vec::new(), ..scenario.clone() };
    smaller.cluster.anti_entropy = false;
    if cluster.read_repair == ReadRepair::Async {
        smaller.cluster.read_repair = ReadRepair::Off;
    }
    (is_covered && smaller.cluster != *cluster).then_some(smaller)
}
