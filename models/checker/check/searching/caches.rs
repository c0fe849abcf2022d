//! Builds the model for each search, and keeps it with its cache of computed node steps. The next
//! search in the same placement of the keys then need not compute these steps again. The caches of
//! all placements together would fill the memory, so they are dropped when the placement changes.
//! Only the abstraction of the latest unfinished search stays.

use super::shorten::states_of;
use crate::check::planning::query::{GoalGroup, Task};
use crate::check::planning::record::Search;
use crate::cluster_model::KnownGossip;
use crate::cluster_model::{Abstraction, Action, ClusterModel, Kind, Packed};
use crate::scenario::Scenario;
use std::sync::Arc;

/// The ways in which the model of one search differs from the model of its task.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Extras {
    /// Whether nodes may suspect a silent peer.
    pub(crate) heartbeats: bool,
    /// Whether a restarted node asks its neighbours if its disk was rolled back.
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

/// The models and cached node steps that the searches of one check share.
#[derive(Default)]
pub(crate) struct Caches {
    /// The model of the placement that the caches belong to.
    model: Option<ClusterModel>,
    /// The models that were built for this placement. A model depends on the set of properties that
    /// it evaluates (`GoalGroup`), and on the behaviour that it adds to the scenario, such as missed
    /// heartbeats (`Extras`).
    pub(crate) spaces: Vec<((GoalGroup, Extras), Space)>,
    /// The abstractions whose search has used up its budget of states, each with the scenario of
    /// its placement. The next attempt, with a larger budget, reuses their cached steps.
    abstractions: Vec<((GoalGroup, Search), Scenario, Abstraction)>,
    /// The cached effects of gossip on nodes, which the coarse abstraction has computed for a
    /// layout change. They are valid in every placement of the keys, so they are never dropped.
    pub(crate) gossip: KnownGossip,
}

impl Caches {
    /// Drops all cached steps, to free their memory. Only the results about gossip stay.
    pub(crate) fn clear(&mut self) {
        let gossip = std::mem::take(&mut self.gossip);
        *self = Caches::default();
        self.gossip = gossip;
    }

    /// Prepares for a search of `model`, and drops the cached steps that it cannot use.
    pub(crate) fn move_to(&mut self, model: &ClusterModel) {
        let Some(previous) = self.model.replace(model.clone()) else { return };
        // Each placement of the keys has its own, different copy of the scenario. So if the
        // scenarios are equal, the placement has not changed, and the caches stay.
        if previous.scenario() == model.scenario() {
            return;
        }
        self.abstractions.drain(..self.abstractions.len().saturating_sub(1));
        let cached_models = self.spaces.drain(..).map(|(_, space)| space.model);
        for old_model in cached_models.chain([previous]) {
            // Keep a cache of steps if the new model uses that same cache.
            if !old_model.share_steps(model) {
                old_model.forget_steps();
            }
        }
    }

    /// Keeps the `abstraction` of an unfinished `search` for the next attempt of `task`.
    pub(crate) fn keep_abstraction(
        &mut self,
        task: &Task,
        search: Search,
        abstraction: Abstraction,
    ) {
        self.abstractions.push(((task.group, search), task.model.scenario().clone(), abstraction));
    }

    /// Returns the abstraction that an earlier attempt of `search` has left for `task`, if any.
    /// Drops one that another placement has left.
    pub(crate) fn take_abstraction(&mut self, task: &Task, search: Search) -> Option<Abstraction> {
        let index = self.abstractions.iter().position(|(key, ..)| *key == (task.group, search))?;
        let (_, scenario, abstraction) = self.abstractions.remove(index);
        (scenario == *task.model.scenario()).then_some(abstraction)
    }

    /// Returns the model of `task` with `extras`, from the cache if possible. If the check
    /// continues a saved run, `past` has the actions of that run.
    ///
    /// `extras` may ask that a restarted node checks its disk. If the scenario does not permit
    /// that, the result is the model without this extra.
    pub(crate) fn space(&mut self, task: &Task, past: Option<&[Action]>, extras: Extras) -> Space {
        let key = (task.group, extras);
        if let Some((_, cached)) = self.spaces.iter().find(|(cached_key, _)| *cached_key == key) {
            return cached.clone();
        }
        let model = if extras.disk_check {
            let Some(with_disk_check) = checking_disks(&task.model, past) else {
                return self.space(task, past, Extras { disk_check: false, ..extras });
            };
            with_disk_check
        } else {
            task.model.clone()
        };
        let model = if extras.unpruned { model.without_pruning() } else { model };
        let searched_model =
            if extras.heartbeats { model.clone().with_heartbeats() } else { model.clone() };
        let space = Space { model, packed: Arc::new(searched_model.packed()) };
        self.spaces.push((key, space.clone()));
        space
    }
}

/// Returns a copy of `model` in which each restarted node checks whether its disk was rolled back.
/// If `model` continues a saved run, `past` has the actions of that run.
///
/// Returns `None` if the scenario does not permit this disk check, or if the check would change the
/// saved run or make it impossible.
fn checking_disks(model: &ClusterModel, past: Option<&[Action]>) -> Option<ClusterModel> {
    let Some(saved_run) = past else { return model.checking_disks() };
    // If a node restarts in the setup or in the saved run, a check of its disk would change the
    // states of the saved run that follow the restart.
    let is_restart = |action: &Action| Kind::of(action) == Kind::Recover;
    let has_restart = model.setup().iter().chain(saved_run).any(is_restart);
    if has_restart && !saved_run.is_empty() {
        return None;
    }
    // Replay the saved run on the changed model, and let the search begin where that run ends.
    let with_disk_check = model.at_the_start().checking_disks()?;
    let last_state = states_of(&with_disk_check, saved_run)?.pop()?;
    Some(with_disk_check.continued(&last_state))
}

impl Drop for Caches {
    /// Frees the cached steps. Clones of the models share them, and may live on in a report.
    fn drop(&mut self) {
        let models = self.spaces.iter().map(|(_, space)| &space.model);
        models.chain(&self.model).for_each(ClusterModel::forget_steps);
    }
}
