//! Translates between Dynamo's types (properties, faults, replica agreement) and the generic ones
//! of the search engine, which identifies properties and faults by number.

use super::{Agreement, Duty, Exploration, Known, Marks, Space};
use dynamo_engine::{self as engine, FAULT_KINDS, Goal, PropertyKind, Spent};
use dynamo_scenario::{Fault, Property};
use smallvec::SmallVec;

const _: () = assert!(Fault::ALL.len() <= FAULT_KINDS, "the engine counts too few kinds of fault");

/// Converts properties for the engine. A property's number is its index in [`Property::ALL`], which
/// is also its bit in [`crate::Violated`].
pub(super) fn numbered(asked: &[Property]) -> Vec<engine::Property> {
    let kind = |property| match property {
        Property::Converges => PropertyKind::Liveness,
        Property::CanConverge => PropertyKind::Reachability,
        _ => PropertyKind::Invariant,
    };
    asked.iter().map(|&property| engine::Property::new(property as u8, kind(property))).collect()
}

/// Converts every property to an invariant, for searches that store no state graph. Such a search
/// cannot find cycles, so it refutes a property only if `Space` reports a violating state.
pub(super) fn invariants(asked: &[Property]) -> Vec<engine::Property> {
    asked.iter().map(|&property| engine::Property::invariant(property as u8)).collect()
}

#[inline]
fn name(property: engine::Property) -> Property {
    Property::ALL[usize::from(property.number())]
}

pub(super) fn named<A>(found: engine::Exploration<A>) -> Exploration<A> {
    found.map_properties(name)
}

/// Adapts this crate's [`Space`] trait to the engine's. The adapter must forward every method,
/// including the methods that have a default implementation.
pub(super) struct Adapter<'a, S>(pub(super) &'a S);

#[deny(clippy::missing_trait_methods)]
impl<S: Space> engine::Space for Adapter<'_, S> {
    type State = S::State;
    type Action = S::Action;

    fn initial(&self) -> S::State {
        self.0.initial()
    }

    fn actions(&self, state: &S::State) -> Vec<S::Action> {
        self.0.actions(state)
    }

    fn step(&self, state: &S::State, action: &S::Action, marks: &mut Marks) -> S::State {
        self.0.step(state, action, marks)
    }

    fn step_into(
        &self,
        after: &mut S::State,
        state: &S::State,
        action: &S::Action,
        marks: &mut Marks,
    ) {
        self.0.step_into(after, state, action, marks);
    }

    fn successors(
        &self,
        state: &S::State,
        marks: &mut Marks,
        meet: &mut impl FnMut(&S::Action, &mut S::State),
    ) {
        self.0.successors(state, marks, meet);
    }

    fn fingerprint(&self, state: &S::State) -> u128 {
        self.0.fingerprint(state)
    }

    fn judge(&self, before: &S::State, after: &mut S::State) {
        self.0.judge(before, after);
    }

    fn violated(&self, state: &S::State) -> engine::Violated {
        engine::Violated(self.0.violated(state).0.into())
    }

    fn violated_ahead(
        &self,
        state: &S::State,
        open: &[engine::Property],
        known: &mut Known,
    ) -> engine::Violated {
        let open: SmallVec<[Property; 16]> = open.iter().copied().map(name).collect();
        engine::Violated(self.0.violated_ahead(state, &open, known).0.into())
    }

    fn wanted(&self) -> Marks {
        self.0.wanted()
    }

    fn is_broken(&self, marks: Marks) -> bool {
        self.0.is_broken(marks)
    }

    fn is_fault(&self, action: &S::Action) -> bool {
        self.0.is_fault(action)
    }

    fn duty(&self, state: &S::State, action: &S::Action) -> Option<Duty> {
        self.0.duty(state, action)
    }

    fn held_back(&self, state: &S::State) -> Vec<Duty> {
        self.0.held_back(state)
    }

    fn kind(&self, action: &S::Action) -> u8 {
        self.0.kind(action)
    }

    fn bytes(&self) -> u64 {
        self.0.bytes()
    }

    fn spent(&self, state: &S::State) -> Spent {
        let spent = self.0.spent(state);
        Spent(std::array::from_fn(|kind| Fault::ALL.get(kind).map_or(0, |&fault| spent[fault])))
    }

    fn goal(&self, state: &S::State) -> Goal {
        match self.0.agreement(state) {
            Agreement::Apart => Goal::Missed,
            Agreement::OnNothing => Goal::Vacuous,
            Agreement::OnSomething => Goal::Met,
        }
    }
}
