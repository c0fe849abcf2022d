//! Deprecated items, kept for compatibility. The abstraction now covers background repair, also
//! under faults.

use crate::scenario::{ReadRepair, Scenario, Versioning};
use dynamo_protocol::policy::Policy;

#[deprecated(note = "see `Strategy::first_states`")]
pub const WHOLE_STATES: u64 = 250_000;

/// A fault-free scenario with its background repair turned off. `None` if it has no such repair, or
/// if repair could deliver something that a put's own messages do not.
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
