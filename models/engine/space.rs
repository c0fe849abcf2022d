//! The interface between the engine and a model: [`Space`].

use crate::fairness::Duty;
use crate::hash::long_fingerprint;
use crate::known::Known;
use crate::property::{Goal, Property, Spent, Violated};
use serde::{Deserialize, Serialize};
use std::hash::Hash;

/// A state space with one initial state. An implementation must define `initial`, `actions`, `step`
/// and `violated`. The other methods have defaults.
pub trait Space: Sync {
    /// A state. States with equal hashes count as the same state.
    type State: Clone + Hash + Send + Sync;
    /// The label of a transition.
    type Action: Clone;

    /// The initial state.
    fn initial(&self) -> Self::State;
    /// All actions that are possible at a state. The order must be the same at each call:
    /// checkpoints contain indexes into this list, and counterexamples depend on the order.
    fn actions(&self, state: &Self::State) -> Vec<Self::Action>;
    /// Returns the state after `action`. Also records in `marks` (coverage flags) which parts of
    /// the model the step has used.
    fn step(&self, state: &Self::State, action: &Self::Action, marks: &mut Marks) -> Self::State;

    /// Like [`Space::step`], but writes the successor into `after`. `after` holds some earlier
    /// state, so an implementation can skip copying the parts that are already equal.
    ///
    /// This method may omit derived data that is not part of the fingerprint. [`Space::judge`] then
    /// computes that data, for new states only. That saves time, because most successors are not
    /// new.
    fn step_into(
        &self,
        after: &mut Self::State,
        state: &Self::State,
        action: &Self::Action,
        marks: &mut Marks,
    ) {
        *after = self.step(state, action, marks);
    }

    /// Calls `meet` for each action that is possible in `state`, in order. `meet` receives the
    /// action and the successor state from [`Space::step_into`]. `meet` may call [`Space::judge`]
    /// and [`Space::duty`]. Apart from that, it must not take steps or evaluate properties.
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

    /// Returns the hash by which a search recognises a visited state. It must be the same on every
    /// machine. A search in memory stores only the lower 64 bits.
    fn fingerprint(&self, state: &Self::State) -> u128 {
        long_fingerprint(state)
    }

    /// Computes the derived data that [`Space::step_into`] left out. The engine calls it only for
    /// states that were not visited before.
    fn judge(&self, _before: &Self::State, _after: &mut Self::State) {}

    /// The invariants that are false at a state.
    fn violated(&self, state: &Self::State) -> Violated;

    /// Checks the properties that depend on the future of this state, and returns those in `open`
    /// that are violated. An implementation runs its own (nested) search from the state, and caches
    /// the results in `known`.
    fn violated_ahead(
        &self,
        _state: &Self::State,
        _open: &[Property],
        _known: &mut Known,
    ) -> Violated {
        Violated::default()
    }

    /// Returns the coverage flags that the search must look for. The search does not stop early
    /// until steps have set all these flags, even if every property is already refuted.
    fn wanted(&self) -> Marks {
        Marks::default()
    }

    /// Whether the coverage flags in `marks` show that an assumption of the model is violated. The
    /// state space may then be infinite, so the search stops early.
    fn is_broken(&self, _marks: Marks) -> bool {
        false
    }

    /// Whether an action is a fault. Reachability considers only continuations without further
    /// faults.
    fn is_fault(&self, _action: &Self::Action) -> bool {
        false
    }

    /// Returns the fairness constraint (duty) that `action` fulfils. A fair run must eventually
    /// fulfil each duty. Return `None` for a fault, and for an optional action that cannot repeat
    /// for ever. By default, each kind of action is one duty.
    fn duty(&self, _state: &Self::State, action: &Self::Action) -> Option<Duty> {
        (!self.is_fault(action)).then(|| Duty::Recurring(self.kind(action).into()))
    }

    /// Returns the fairness constraints (duties) that wait to be fulfilled in this state, although
    /// their actions are not enabled here.
    fn held_back(&self, _state: &Self::State) -> Vec<Duty> {
        Vec::new()
    }

    /// The kind of an action, for [`crate::Coverage`]. Less than [`crate::KINDS`].
    fn kind(&self, _action: &Self::Action) -> u8 {
        0
    }

    /// Draws the next action of a random walk, or returns `None` to end the walk. `walk` is the
    /// number of that walk, and `step` the number of its actions so far. By default, each walk
    /// gives other weights to the kinds of action, as in swarm testing.
    fn draw(&self, state: &Self::State, walk: u64, step: u64) -> Option<Self::Action> {
        const LONGEST_WALK: u64 = 128;
        if step >= LONGEST_WALK {
            return None;
        }
        let weight =
            |action: &Self::Action| 1 << (2 * (crate::fingerprint(&(walk, self.kind(action))) % 4));
        crate::weighted(&self.actions(state), weight, crate::fingerprint(&(walk, step)))
    }

    /// The number of bytes that the space itself uses, for example for caches.
    fn bytes(&self) -> u64 {
        0
    }

    /// Returns the number of faults of each kind on the way to a state, for
    /// [`crate::Search::minimal_faults`]. All runs that lead to the state must have the same
    /// counts.
    fn spent(&self, _state: &Self::State) -> Spent {
        Spent::default()
    }

    /// Whether a state is a goal state. By default none is, so a space must implement this method
    /// to check liveness or reachability.
    fn goal(&self, _state: &Self::State) -> Goal {
        Goal::Missed
    }
}

/// A bit set of coverage flags. Each bit records that a step has used some part of the model, and
/// the state space defines which part. The flags show that a verdict is not vacuous.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Marks(pub u32);

impl Marks {
    /// Sets a bit, which must be below 32.
    #[inline]
    pub fn add(&mut self, bit: u32) {
        self.0 |= 1 << bit;
    }

    /// Whether a bit is set.
    #[inline]
    pub fn has(self, bit: u32) -> bool {
        self.0 >> bit & 1 == 1
    }

    /// Whether every bit of `others` is set.
    #[inline]
    pub fn include(self, others: Marks) -> bool {
        others.0 & !self.0 == 0
    }

    /// The union of both sets.
    #[must_use]
    #[inline]
    pub fn with(self, other: Marks) -> Marks {
        Marks(self.0 | other.0)
    }
}
