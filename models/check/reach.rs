//! Finds examples of success: a run that exercises given mechanisms, like Stateright's `sometimes`
//! properties.
//!
//! A mechanism occurs in a step, but the search engine looks only at states. So [`Reaching`] adds
//! to each state the mechanisms that the run has used so far. As in `dynamo check`, the steps of a
//! scenario's `setup` do not count.

use super::Encoding;
use crate::cluster_model::{Action, Bound, Bounded, ClusterModel, Violated};
use crate::scenario::{Mechanism, Property};
use crate::search::{self, Exploration, Limits, Marks, Progress, Space};
use dynamo_engine as engine;

/// A placeholder property; any property would work. The engine can search only for violations. So
/// [`Reaching`] reports this property as violated as soon as a run has used all the wanted
/// mechanisms.
const GOAL: Property = Property::NoLostWrite;

/// Wraps a space. Each state also records which mechanisms of `goal` its
/// run has exercised so far.
struct Reaching<'a, S> {
    space: &'a S,
    goal: Marks,
}

impl<S> Reaching<'_, S> {
    fn with_step(&self, before: Marks, step: Marks) -> Marks {
        before.with(Marks(step.0 & self.goal.0))
    }
}

impl<S: Space<State: Default>> Space for Reaching<'_, S> {
    type State = (S::State, Marks);
    type Action = S::Action;

    fn initial(&self) -> Self::State {
        (self.space.initial(), Marks::default())
    }

    fn actions(&self, (state, _): &Self::State) -> Vec<S::Action> {
        self.space.actions(state)
    }

    fn step(&self, state: &Self::State, action: &S::Action, marks: &mut Marks) -> Self::State {
        let mut after = Self::State::default();
        self.step_into(&mut after, state, action, marks);
        after
    }

    fn step_into(
        &self,
        after: &mut Self::State,
        (state, reached): &Self::State,
        action: &S::Action,
        marks: &mut Marks,
    ) {
        let mut of_step = Marks::default();
        self.space.step_into(&mut after.0, state, action, &mut of_step);
        after.1 = self.with_step(*reached, of_step);
        *marks = marks.with(of_step);
    }

    fn violated(&self, (_, reached): &Self::State) -> engine::Violated {
        let mut violated = Violated::default();
        violated.judge(GOAL, *reached != self.goal);
        violated.into()
    }

    fn is_broken(&self, marks: Marks) -> bool {
        self.space.is_broken(marks)
    }

    fn bytes(&self) -> u64 {
        self.space.bytes()
    }
}

/// Searches breadth-first. Returns a shortest run that reaches all `mechanisms`, if the search has
/// found one.
pub(super) fn search(
    encoding: Encoding,
    model: &ClusterModel,
    mechanisms: &[Mechanism],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> (Option<Vec<Action>>, Exploration<Action>) {
    let mut goal = Marks::default();
    mechanisms.iter().for_each(|&mechanism| goal.add(mechanism as u32));
    let model = model.clone().up_to_symmetry();
    let packed = std::sync::Arc::new(model.packed());
    let done = packed.unpacked(match (model.scenario().delays(), encoding) {
        (Some(delays), Encoding::Cluster) => {
            let space = Reaching { space: &Bounded::new(&packed, Bound::Delays(delays)), goal };
            search::of(&space, &[GOAL], limits, report).breadth_first().map(|it| it.action)
        }
        (None, Encoding::Cluster) => {
            search::of(&Reaching { space: &*packed, goal }, &[GOAL], limits, report).breadth_first()
        }
        #[cfg(feature = "stateright")]
        (delays, Encoding::Actor) => {
            let actors = crate::stateright::ActorCluster::over(packed.clone(), model, delays);
            return crate::stateright::example_on_actors(actors, goal, limits, report);
        }
    });
    (done.trace(GOAL).map(<[Action]>::to_vec), done)
}
