//! The trait bound `Explorable`, which is part of the released API of `stateright::Explorer`. To
//! keep that API unchanged, the Explorer still uses its model through the deprecated trait
//! [`Space`].

use super::explore::{Adapter, Space, explore};
use crate::actor_model::ActorCluster;
use crate::cluster_model::stateright::{Encoded, EncodedAction, EncodedState, Judged as _};
use crate::cluster_model::{ClusterModel, Violated};
use crate::scenario::Property;
use crate::search::{self, Exploration, Limits, Marks, Progress};
use ::stateright::Model;
use std::fmt::Debug;
use std::hash::Hash;

/// A model that both Stateright's Explorer and our own engine can explore. The cluster model and
/// both actor models implement this trait.
pub trait Explorable:
    Model<
        State: Debug + Hash + Clone + PartialEq + Send + Sync,
        Action: Debug + Clone + PartialEq + Send + Sync,
    > + Space<State = <Self as Model>::State, Action = <Self as Model>::Action>
    + Clone
    + Send
    + Sync
    + 'static
{
    /// Checks the properties in `asked` with our own search engine, and not with Stateright's.
    fn explore(
        &self,
        asked: &[Property],
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Exploration<<Self as Model>::Action> {
        explore(self, asked, limits, report)
    }
}

impl Explorable for ClusterModel {}

impl Explorable for ActorCluster {}

impl Explorable for Encoded {}

/// Wraps `model` so that it implements the engine's current `Space` trait.
pub(crate) fn space<M: Explorable>(
    model: &M,
) -> impl search::Space<State = <M as Model>::State, Action = <M as Model>::Action> {
    Adapter(model)
}

/// Lets our own engine explore the actors too, because it finds shortest traces.
impl Space for Encoded {
    type State = EncodedState;
    type Action = EncodedAction;

    fn initial(&self) -> EncodedState {
        self.init_states().remove(0)
    }

    fn actions(&self, state: &EncodedState) -> Vec<EncodedAction> {
        let mut actions = Vec::new();
        Model::actions(self, state, &mut actions);
        actions
    }

    /// Applies an action. If Stateright ignores the action, returns the unchanged state.
    fn step(&self, state: &EncodedState, action: &EncodedAction, _: &mut Marks) -> EncodedState {
        self.next_state(state, action.clone()).unwrap_or_else(|| state.clone())
    }

    fn violated(&self, state: &EncodedState) -> Violated {
        self.false_at(state)
    }
}
