//! The models in which a check has sought some goals. The scenario's properties share one such
//! space, and each line of `[outcomes]` has its own.

use super::planning::placed_models::PlacedModels;
use crate::cluster_model::{ClusterModel, Unmet};
use crate::scenario::Down;
use crate::scenario::{Scenario, Sought};
use std::sync::{Arc, OnceLock};

/// The models in which a check has searched either for violations of the scenario's properties, or
/// for one line of `[outcomes]`. The other fields limit every verdict from these models.
#[derive(Debug)]
pub(crate) struct SearchSpace {
    /// One model for each placement of the keys on the ring.
    pub(crate) placed: PlacedModels,
    /// Whether the check began in the middle of a saved run, and so covers only the continuations
    /// of that run.
    pub(crate) has_past: bool,
    /// The events without which a verdict is vacuously true, such as a fault that the scenario
    /// allows, and for which no example run was found. Each comes with the set of nodes that were
    /// down from the start in the search that missed it. `searching/follow_ups.rs` sets this field.
    pub(crate) unmet: OnceLock<Vec<(Down, Unmet)>>,
}

impl SearchSpace {
    pub(crate) fn new(placed: PlacedModels, has_past: bool) -> Arc<SearchSpace> {
        Arc::new(SearchSpace { placed, has_past, unmet: OnceLock::new() })
    }

    /// The model in which each key has the name, and so the ring position, that the scenario gives
    /// it.
    pub(crate) fn model(&self) -> &ClusterModel {
        &self.placed.models[0]
    }

    pub(crate) fn scenario(&self) -> &Scenario {
        self.model().scenario()
    }

    /// The outcome that the models seek, or `None` if they evaluate properties.
    pub(crate) fn sought(&self) -> Option<Sought> {
        self.scenario().sought
    }

    pub(crate) fn unmet(&self) -> &[(Down, Unmet)] {
        self.unmet.get().map_or(&[], Vec::as_slice)
    }
}
