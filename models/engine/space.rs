//! The interface between the engine and a model: [`Space`].

use crate::fairness::Duty;
use crate::hash::long_fingerprint;
use crate::known::Known;
use crate::property::{Goal, Property, Spent, Violated};
use serde::{Deserialize, Serialize};
use std::hash::Hash;

/// A state space with one initial state. Only `initial`, `actions`, `step` and `violated` are required.
pub trait Space: Sync {
    type State: Clone + Hash + Send + Sync;
    type Action: Clone;

    fn initial(&self) -> Self::State;
    /// All actions that are possible at a state. The order must be the same at each call: checkpoints contain
    /// indexes into this list, and counterexamples depend on the order.
    fn actions(&self, state: &Self::State) -> Vec<Self::Action>;
    /// The state after an action. Adds to `marks` what the step has exercised.
    fn step(&self, state: &Self::State, action: &Self::Action, marks: &mut Marks) -> Self::State;

    /// The same step, written into `after`, which is a state from an earlier step: parts that are equal need
    /// not be copied again. What the other parts of a state determine is not in the fingerprint, and may be
    /// left to [`Space::judge`]. Most states were visited before, and are never judged.
    fn step_into(
        &self,
        after: &mut Self::State,
        state: &Self::State,
        action: &Self::Action,
        marks: &mut Marks,
    ) {
        *after = self.step(state, action, marks);
    }

    /// Calls `meet` with each action of a state, in order, and with what [`Space::step_into`] makes of it. `meet` may
    /// call no method of the space that takes a step or judges, except [`Space::judge`] and [`Space::duty`].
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

    /// The hash by which a state is remembered. It must be the same on every machine. A search in memory keeps its lower
    /// 64 bits.
    fn fingerprint(&self, state: &Self::State) -> u128 {
        long_fingerprint(state)
    }

    /// Completes a state that [`Space::step_into`] has made. The engine calls it only if the state was not
    /// visited before.
    fn judge(&self, _before: &Self::State, _after: &mut Self::State) {}

    /// The invariants that are false at a state.
    fn violated(&self, state: &Self::State) -> Violated;

    /// The properties among `open` that are false at a state because of what cannot follow it. The space
    /// decides this by a search from the state, and keeps what it learns in `known` for the next search.
    fn violated_ahead(
        &self,
        _state: &Self::State,
        _open: &[Property],
        _known: &mut Known,
    ) -> Violated {
        Violated::default()
    }

    /// The marks that the search must reach before it stops early: it goes on for them when every property is
    /// refuted.
    fn wanted(&self) -> Marks {
        Marks::default()
    }

    /// Whether steps with these marks have broken a premise of the space.
    fn is_broken(&self, _marks: Marks) -> bool {
        false
    }

    /// Whether an action is a fault. Reachability considers only continuations without further faults.
    fn is_fault(&self, _action: &Self::Action) -> bool {
        false
    }

    /// Why a fair run has to take an action. `None` for a fault, and for any other action that need not happen and does
    /// not happen for ever. By default each kind of action is one duty.
    fn duty(&self, _state: &Self::State, action: &Self::Action) -> Option<Duty> {
        (!self.is_fault(action)).then(|| Duty::Recurring(self.kind(action).into()))
    }

    /// The duties that stay pending at a state, although it offers no action for them.
    fn held_back(&self, _state: &Self::State) -> Vec<Duty> {
        Vec::new()
    }

    /// The kind of an action, for [`crate::Coverage`]. Less than [`crate::KINDS`].
    fn kind(&self, _action: &Self::Action) -> u8 {
        0
    }

    /// The memory that the space itself takes, for example for caches.
    fn bytes(&self) -> u64 {
        0
    }

    /// The faults that every run to a state has had, for [`crate::Search::minimal_faults`].
    fn spent(&self, _state: &Self::State) -> Spent {
        Spent::default()
    }

    /// Whether a state is at the goal. By default none is, so a space that is asked for liveness or reachability must
    /// implement this method.
    fn goal(&self, _state: &Self::State) -> Goal {
        Goal::Missed
    }
}

/// The parts of a model that steps have exercised, as a set of bits. They show that a verdict covers the part
/// that it is about. The space defines the bits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Marks(pub u32);

impl Marks {
    #[inline]
    pub fn add(&mut self, bit: u32) {
        self.0 |= 1 << bit;
    }

    #[inline]
    pub fn has(self, bit: u32) -> bool {
        self.0 >> bit & 1 == 1
    }

    #[inline]
    pub fn include(self, others: Marks) -> bool {
        others.0 & !self.0 == 0
    }

    #[must_use]
    #[inline]
    pub fn with(self, other: Marks) -> Marks {
        Marks(self.0 | other.0)
    }
}
