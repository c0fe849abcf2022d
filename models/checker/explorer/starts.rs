//! The model that Stateright's Explorer serves. It has several initial states: one for exploring
//! the scenario freely, and one for each counterexample or example that the page links to.
//!
//! Each run needs its own initial state, because the runs of one scenario can come from different
//! models. For example, the model for `linearizable` records the history, and a counterexample may
//! need the keys at other positions on the ring.

use super::{Encodes, joined};
use crate::check::planning::goal::Goal;
use crate::cluster_model::Action;
use crate::trace::Trace;
use ::stateright::Model;

#[derive(Clone)]
pub(super) struct Start<M> {
    /// The text that the page shows for this run's initial state.
    pub(super) label: String,
    /// What the run demonstrates, such as the violation of a property. `None` if it has no verdict,
    /// as for the start from which the user explores freely.
    pub(super) goal: Option<Goal>,
    pub(super) model: M,
    pub(super) run: Trace,
    /// For each action after the setup, its position among the actions that are possible at that point.
    pub(super) indexes: Vec<usize>,
    pub(super) is_unfolded: bool,
}

impl<M> Start<M> {
    /// Returns the URL path to the last state of the run. `index` is the position of this `Start`
    /// in the list of all starts.
    pub(super) fn link(&self, index: usize) -> String {
        joined(&[&[index], &self.indexes[..]].concat())
    }

    /// Whether `self` and `other` have the same goal, the same scenario and the same actions.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|it| it.run.steps.iter().map(|step| &step.action));
        self.goal == other.goal
            && self.run.model.scenario() == other.run.model.scenario()
            && own.eq(others)
    }
}

#[derive(Clone)]
pub(super) struct Starts<M>(pub(super) Vec<Start<M>>);

impl<M: Encodes> Model for Starts<M> {
    /// The index of the initial state from which the run began, and the current state in that run's
    /// model.
    type State = (usize, <M as Model>::State);
    type Action = Action;

    fn init_states(&self) -> Vec<Self::State> {
        self.0.iter().map(|start| start.model.init_states().remove(0)).enumerate().collect()
    }

    fn actions(&self, (start, state): &Self::State, actions: &mut Vec<Action>) {
        self.0[*start].model.actions(state, actions);
    }

    fn next_state(&self, (start, state): &Self::State, action: Action) -> Option<Self::State> {
        Some((*start, self.0[*start].model.next_state(state, action)?))
    }

    /// Returns nothing: `states.rs` supplies the text of a state.
    fn format_step(&self, _: &Self::State, _: Action) -> Option<String> {
        None
    }
}
