//! Implements Stateright's `Model` for the cluster model.

use crate::rules::ClusterModel;
use crate::state::{Action, State, Violated};
use crate::trace::{Trace, svg};
use ::stateright::actor::{Actor, ActorModel, ActorModelState};
use ::stateright::{Model, Path, Property};
use dynamo_engine::{Marks, Space};
use dynamo_scenario::Property as Question;
use std::hash::Hash;

/// The name of a dummy property that is always true. Stateright stops once it has found a
/// counterexample or example for every property. This property never gets one, so the search
/// continues.
pub(crate) const EXPLORE_EVERYTHING: &str = "explore everything";

impl Model for ClusterModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![self.initial()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend(ClusterModel::actions(self, state));
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        Some(self.step(state, &action))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        with_dummy(properties(self.asked()))
    }

    fn format_action(&self, action: &Action) -> String {
        action.to_string()
    }

    fn format_step(&self, state: &State, action: Action) -> Option<String> {
        Some(self.describe(&self.step(state, &action)))
    }

    fn as_svg(&self, path: Path<State, Action>) -> Option<String> {
        Some(diagram(self, &path.into_actions()))
    }
}

pub fn diagram(model: &ClusterModel, actions: &[Action]) -> String {
    svg::diagram(&Trace::new(model, None, actions))
}

/// Converts the properties in `asked` to Stateright properties. Skips those that Stateright cannot
/// decide.
pub fn properties<M: Judged>(asked: impl Iterator<Item = Question>) -> Vec<Property<M>> {
    asked.filter_map(|asked| Some(Property::always(asked.name(), condition(asked)?))).collect()
}

/// Appends the always-true property `EXPLORE_EVERYTHING`, which keeps Stateright from stopping
/// its search early.
pub fn with_dummy<M: Model>(mut properties: Vec<Property<M>>) -> Vec<Property<M>> {
    properties.push(Property::always(EXPLORE_EVERYTHING, |_, _| true));
    properties
}

type Condition<M> = fn(&M, &<M as Model>::State) -> bool;

/// Returns the condition of a property as a plain function, because Stateright accepts no closures.
/// Returns `None` for convergence and availability, which only our engine can decide.
fn condition<M: Judged>(property: Question) -> Option<Condition<M>> {
    macro_rules! holds {
        ($($Property:ident),*) => {
            match property {
                $(Question::$Property => Some(|model, state| {
                    !model.false_at(state).has(Question::$Property)
                }),)*
                Question::Converges | Question::CanConverge | Question::AvailableWrites | Question::AvailableReads => None,
            }
        };
    }
    holds!(
        NoLostWrite,
        UniqueDots,
        NoFalseConcurrency,
        BoundedSiblings,
        ReadYourWrites,
        MonotonicReads,
        Regular,
        Linearizable,
        DurableF,
        NoResurrection,
        NoFalseFailure,
        OnlyMerges,
        Refines,
        NoSiblings,
        NoLostItem,
        NoReturnedItem,
        NoPanic,
        NotTheOutcome
    )
}

pub trait Judged:
    Model<State: Hash + Clone + PartialEq + Send + Sync, Action: Clone + PartialEq>
{
    fn false_at(&self, state: &Self::State) -> Violated;

    /// Returns the state after `action`, or `None` if the action does nothing. Adds the protocol
    /// mechanisms that the step uses to `marks`.
    fn after(
        &self,
        state: &Self::State,
        action: Self::Action,
        _marks: &mut Marks,
    ) -> Option<Self::State> {
        self.next_state(state, action)
    }

    /// Whether `marks` records a step that violated an assumption of the model, for example that a
    /// node never drops data from a copy (`only-merges`). After such a step, the state space may be
    /// infinite.
    fn has_broken_premise(&self, _marks: Marks) -> bool {
        false
    }
}

impl Judged for ClusterModel {
    fn false_at(&self, state: &Self::State) -> Violated {
        state.violated
    }

    fn after(
        &self,
        state: &Self::State,
        action: Self::Action,
        marks: &mut Marks,
    ) -> Option<Self::State> {
        Some(Space::step(self, state, &action, marks))
    }
}

/// Lets another crate say which properties are false in a state of a plain `ActorModel`. That crate
/// cannot implement [`Judged`] for the model, because the model's type belongs to Stateright (the
/// orphan rule). It implements this trait for its actor instead.
pub trait JudgedActor: Actor<Msg: Ord, Timer: Ord> {
    /// The properties of `model` that are false in `state`.
    fn false_at(model: &ClusterModel, state: &ActorModelState<Self>) -> Violated;
}

impl<A: JudgedActor> Judged for ActorModel<A, ClusterModel>
where
    Self: Model<State = ActorModelState<A>, Action: Clone + PartialEq>,
    ActorModelState<A>: Hash + Clone + PartialEq + Send + Sync,
{
    fn false_at(&self, state: &Self::State) -> Violated {
        A::false_at(&self.cfg, state)
    }
}
