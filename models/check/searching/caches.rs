//! The cached steps of one placement. Those of all placements together would fill the memory.

use super::shorten::states_of;
use crate::check::planning::query::{GoalGroup, Task};
use crate::check::planning::record::Search;
use crate::cluster_model::internal::{KnownGossip, from_the_start, share_steps};
use crate::cluster_model::{Abstraction, Action, ClusterModel, Kind, Packed};
use std::sync::Arc;

/// How a searched model differs from the task's.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Extras {
    pub(crate) heartbeats: bool,
    pub(crate) disk_check: bool,
    pub(crate) unpruned: bool,
}

#[derive(Clone)]
pub(crate) struct Space {
    /// The model on which runs are replayed.
    pub(crate) model: ClusterModel,
    /// The form that is searched.
    pub(crate) packed: Arc<Packed>,
}

#[derive(Default)]
pub(crate) struct Caches {
    model: Option<ClusterModel>,
    pub(crate) spaces: Vec<((GoalGroup, Extras), Space)>,
    pub(crate) abstractions: Vec<((GoalGroup, Search), Abstraction)>,
    /// All placements of a change share this.
    pub(crate) gossip: KnownGossip,
}

impl Caches {
    /// Drops all that takes much memory.
    pub(crate) fn clear(&mut self) {
        let gossip = std::mem::take(&mut self.gossip);
        *self = Caches::default();
        self.gossip = gossip;
    }

    /// Drops all that `model` cannot use.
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

/// `None` also if the steps of `past` are impossible with the check of the disk.
fn checking_disks(model: &ClusterModel, past: Option<&[Action]>) -> Option<ClusterModel> {
    let Some(past) = past else { return model.checking_disks() };
    // After a restart, the same actions would lead to other states.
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
