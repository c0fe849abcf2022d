//! The deprecated trait for a state space, which `dynamo_engine::Space` replaces.

use super::{Duty, Known, Marks};
use crate::cluster_model::Violated;
use crate::scenario::{FaultCounts, Property};
use dynamo_engine::long_fingerprint;
use std::hash::Hash;

/// A state space, as earlier releases defined it. Each method means the same as in
/// [`dynamo_engine::Space`].
#[deprecated(note = "use `dynamo_engine::Space`")]
pub trait Space: Sync {
    type State: Clone + Hash + Send + Sync;
    type Action: Clone;

    fn initial(&self) -> Self::State;

    fn actions(&self, state: &Self::State) -> Vec<Self::Action>;

    fn step(&self, state: &Self::State, action: &Self::Action, marks: &mut Marks) -> Self::State;

    fn step_into(
        &self,
        after: &mut Self::State,
        state: &Self::State,
        action: &Self::Action,
        marks: &mut Marks,
    ) {
        *after = self.step(state, action, marks);
    }

    fn successors(
        &self,
        state: &Self::State,
        marks: &mut Marks,
        meet: &mut impl FnMut(&Self::Action, &mut Self::State),
    ) where
        Self: Sized,
    {
        let mut after = state.clone();
        for action in self.actions(state) {
            self.step_into(&mut after, state, &action, marks);
            meet(&action, &mut after);
        }
    }

    fn fingerprint(&self, state: &Self::State) -> u128 {
        long_fingerprint(state)
    }

    fn judge(&self, _before: &Self::State, _after: &mut Self::State) {}

    fn violated(&self, state: &Self::State) -> Violated;

    fn violated_ahead(
        &self,
        _state: &Self::State,
        _open: &[Property],
        _known: &mut Known,
    ) -> Violated {
        Violated::default()
    }

    fn wanted(&self) -> Marks {
        Marks::default()
    }

    fn is_broken(&self, _marks: Marks) -> bool {
        false
    }

    fn is_fault(&self, _action: &Self::Action) -> bool {
        false
    }

    fn duty(&self, _state: &Self::State, action: &Self::Action) -> Option<Duty> {
        (!self.is_fault(action)).then(|| Duty::Recurring(self.kind(action).into()))
    }

    fn held_back(&self, _state: &Self::State) -> Vec<Duty> {
        Vec::new()
    }

    fn kind(&self, _action: &Self::Action) -> u8 {
        0
    }

    fn bytes(&self) -> u64 {
        0
    }

    fn spent(&self, _state: &Self::State) -> FaultCounts {
        FaultCounts::default()
    }

    /// Whether the replicas agree in a state. The default implementation says that they never
    /// agree, so a space must override it to check `converges`.
    fn agreement(&self, _state: &Self::State) -> Agreement {
        Agreement::Apart
    }
}

#[deprecated(note = "use `dynamo_engine::Goal`")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Agreement {
    /// The replicas differ, or some background work is unfinished.
    Apart,
    /// The replicas agree, and all of them are empty.
    OnNothing,
    /// The replicas agree, and hold some value or tombstone.
    OnSomething,
}
