//! The second half of `no-false-failure`: a refused put has no effect. A client sends such a put
//! again, so a false refusal applies it twice.
//!
//! Every search looks for a false refusal, even if the scenario does not list the property.

use crate::identify::set_of;
use crate::{ClusterModel, Puts, State};
use dynamo_judge::internal::refused;
use dynamo_scenario::{Fault, Property, Scenario};

impl ClusterModel {
    /// The puts that were refused, and that a copy or a hint on any disk holds.
    pub(crate) fn falsely_refused(&self, state: &State) -> Puts {
        let refused = refused(&state.run.ghost);
        if refused.is_empty() {
            return refused;
        }
        let disks = self.disks(state);
        let copies = disks.iter().flat_map(|disk| &disk.copies);
        set_of(copies.flat_map(|copy| copy.held.shared(refused).iter()))
    }

    pub(crate) fn judge_refusals(&self, state: &mut State) {
        if !self.falsely_refused(state).is_empty() && self.asks(Property::NoFalseFailure) {
            state.violated.judge(Property::NoFalseFailure, false);
        }
    }
}

/// `model`, in which only a false refusal violates `no-false-failure`.
pub fn judging_only_refusals(model: ClusterModel) -> ClusterModel {
    ClusterModel { excuses_failures: true, ..model }
}

/// Whether a false refusal is a known limit in `scenario`, or the work of an injected bug. A node
/// on an unnoticed backup has forgotten a put, and refuses its second copy while it checks its disk.
pub fn may_refuse_falsely(scenario: &Scenario) -> bool {
    let faults = &scenario.faults;
    (faults.unnoticed && faults[Fault::RepeatedPut] + faults[Fault::Duplicate] > 0)
        || scenario.cluster.policy.unsafe_choices().next().is_some()
}
