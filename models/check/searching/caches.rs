//! Keeps the cached node steps of the placement that is being searched, so that its next search
//! starts warm. The caches of all placements together would fill the memory, so they are dropped
//! when the placement changes.

use super::shorten::states_of;
use crate::check::planning::query::{GoalGroup, Task};
use crate::check::planning::record::Search;
use crate::cluster_model::internal::{KnownGossip, from_the_start, share_steps};
use crate::cluster_model::{Abstraction, Action, ClusterModel, Kind, Packed};
use std::sync::Arc;

/// The ways in which the model of one search differs from the model of its task.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Extras {
    /// Whether nodes may suspect a silent peer.
    pub(crate) heartbeats: bool,
    /// Whether a restarted node checks its disk with its neighbours.
    pub(crate) disk_check: bool,
    /// Whether messages that seem to have no effect stay in flight.
    pub(crate) unpruned: bool,
}

/// One model in its two forms.
#[derive(Clone)]
pub(crate) struct Space {
    /// The plain form, on which counterexamples are replayed.
    pub(crate) model: ClusterModel,
    /// The compact form with cached steps, which the engine searches.
    pub(crate) packed: Arc<Packed>,
}

#[derive(Default)]
pub(crate) struct Caches {
    /// The model of the placement that the caches belong to.
    model: Option<ClusterModel>,
    pub(crate) spaces: Vec<((GoalGroup, Extras), Space)>,
    /// The abstractions that have run out of budget. The next round reuses their cached steps.
    pub(crate) abstractions: Vec<((GoalGroup, Search), Abstraction)>,
    /// What the coarse abstraction has learned about gossip. All placements of a layout change
    /// share it, so it is never dropped.
    pub(crate) gossip: KnownGossip,
}

impl Caches {
    /// Drops all cached steps, to free their memory.
    pub(crate) fn clear(&mut self) {
        let gossip = std::mem::take(&mut self.gossip);
        *self = Caches::default();
        self.gossip = gossip;
    }

    /// Prepares for a search of `model`, and drops the cached steps that it cannot use.
    pub(crate) fn move_to(&mut self, model: &ClusterModel) {
        let Some(old) = self.model.replace(model.clone()) else { return };
        if old.scenario() == model.scenario() {
            return;
        }
        self.abstractions.clear();
        for old in self.spaces.drain(..).map(|(_, space)| space.model).chain([old]) {
            if !share_steps(&old, model) {
                old.forget_steps();
            }
        }
    }

    /// Returns the model of `task` with `extras`, from the cache if possible. If the scenario
    /// cannot have the check of the disk, the result lacks it.
    pub(crate) fn space(&mut self, task: &Task, past: Option<&[Action]>, extras: Extras) -> Space {
        if let Some((_, known)) = self.spaces.iter().find(|it| it.0 == (task.group, extras)) {
            return known.clone();
        }
        let model = match extras.disk_check.then(|| checking_disks(&task.model, past)) {
            Some(None) => return self.space(task, past, Extras { disk_check: false, ..extras }),
            checking => checking.flatten().unwrap_or_else(|| task.model.clone()),
        };
        let model = if extras.unpruned { model.without_pruning() } else { model };
        let searched =
            if extras.heartbeats { model.clone().with_heartbeats() } else { model.clone() };
        let space = Space { model, packed: Arc::new(searched.packed()) };
        self.spaces.push(((task.group, extras), space.clone()));
        space
    }
}

/// Returns `model` with the check of the disk at each restart. Returns `None` if the scenario
/// cannot have that check, or if the actions `past` are impossible with it.
fn checking_disks(model: &ClusterModel, past: Option<&[Action]>) -> Option<ClusterModel> {
    let Some(past) = past else { return model.checking_disks() };
    // If the saved run has a restart, the check of the disk would change the states that follow it.
    if model.setup().iter().chain(past).any(|it| Kind::of(it) == Kind::Recover) && !past.is_empty()
    {
        return None;
    }
    let checking = from_the_start(model).checking_disks()?;
    let state = states_of(&checking, past)?.pop()?;
    Some(checking.continued(&state))
}

impl Drop for Caches {
    fn drop(&mut self) {
        let models = self.spaces.iter().map(|(_, space)| &space.model);
        models.chain(&self.model).for_each(ClusterModel::forget_steps);
    }
}
