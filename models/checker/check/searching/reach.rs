//! Finds an example run in which given protocol mechanisms occur, such as read repair. This is like
//! Stateright's `sometimes` properties. The file has both the functions that add such a goal to a
//! check, and the search for it.
//!
//! A mechanism occurs in a step, but the search engine looks only at states. So [`Reaching`] adds
//! to each state the mechanisms that the run has used so far. As in `dynamo check`, the steps of a
//! scenario's `setup` do not count. A set of mechanisms is a `Marks`, with one bit for each.

use super::searches::Searcher;
use crate::check::planning::goal::{Goal, marks};
use crate::check::planning::placed_models::PlacedModels;
use crate::check::planning::query::{GoalGroup, Query, Task};
use crate::check::planning::record::Run;
use crate::cluster_model::{Bound, Bounded, Violated};
use crate::scenario::{Property, Scenario};
use crate::search::{self, Marks, Space};
use dynamo_engine as engine;

/// A placeholder property; any property would work. The engine can search only for violations. So
/// [`Reaching`] reports this property as violated as soon as a run has used all the wanted
/// mechanisms.
const PLACEHOLDER: Property = Property::NoLostWrite;

/// Wraps a state space, so that each state also records which of the `wanted` mechanisms have
/// occurred on the way to that state.
struct Reaching<'a, S> {
    space: &'a S,
    wanted: Marks,
}

impl<S> Reaching<'_, S> {
    /// Returns the mechanisms that a run has used after one more step: those used `before`, and the
    /// wanted ones among those of the `step`. Other mechanisms would only multiply the states.
    fn with_step(&self, before: Marks, step: Marks) -> Marks {
        let wanted_in_step = Marks(step.0 & self.wanted.0);
        before.with(wanted_in_step)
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
        let (state_after, reached_after) = after;
        // Collect the mechanisms of this step separately, because `marks` may already hold those of
        // other steps.
        let mut step_marks = Marks::default();
        self.space.step_into(state_after, state, action, &mut step_marks);
        *reached_after = self.with_step(*reached, step_marks);
        *marks = marks.with(step_marks);
    }

    fn violated(&self, (_, reached): &Self::State) -> engine::Violated {
        // The placeholder property says "some wanted mechanism has not occurred yet". So a
        // counterexample to that property is the example that we seek.
        let placeholder_holds = *reached != self.wanted;
        let mut violated = Violated::default();
        violated.judge(PLACEHOLDER, placeholder_holds);
        violated.into()
    }

    fn is_broken(&self, marks: Marks) -> bool {
        self.space.is_broken(marks)
    }

    fn bytes(&self) -> u64 {
        self.space.bytes()
    }
}

/// Returns a one-element set for each distinct mechanism in the scenario's `reaches` list. The
/// check seeks a separate example run for each of these sets.
pub(crate) fn each_example(scenario: &Scenario) -> Vec<Marks> {
    let distinct = std::collections::BTreeSet::from_iter(&scenario.reaches);
    distinct.into_iter().map(|mechanism| marks(&[*mechanism])).collect()
}

impl Query<'_> {
    /// Adds the goal of finding one run in which all the `wanted` mechanisms occur. The goal gets
    /// one task for each placement of the keys on the ring.
    pub(crate) fn ask_example(&mut self, wanted: Marks, placed: &PlacedModels) {
        for model in placed.in_order().into_iter().cloned() {
            let goals = vec![Goal::Example(wanted)];
            self.tasks.push(Task::with_goals(GoalGroup::Example(wanted), model, goals));
        }
    }
}

impl Searcher<'_> {
    /// Searches breadth-first for a run in which all the `wanted` mechanisms occur. Records that
    /// run, or records that no such run exists if the search ends without hitting a limit.
    pub(crate) fn example(&mut self, wanted: Marks) {
        let model = &self.task.model;
        let limits = self.limits();
        let packed = std::sync::Arc::new(model.packed());
        let mut done = match (self.record.plan.search.delays(), self.query.actors) {
            // The nodes are Stateright actors, with or without a bound on delays. Store the example
            // as a counterexample to the placeholder property, as the other two arms do.
            #[cfg(feature = "stateright")]
            (delays, Some(_)) => {
                let actors = dynamo_actor::model::ActorCluster::new(model.clone()).within(delays);
                let (example, mut done) =
                    dynamo_actor::search::example_on_actors(actors, wanted, limits, self.progress);
                if let Some(run) = example {
                    done.refuted.push((PLACEHOLDER, run));
                }
                done
            }
            // Our own engine searches the runs with at most this many delays.
            (Some(delays), _) => {
                let bounded = Bounded::new(&packed, Bound::Delays(delays));
                let space = Reaching { space: &bounded, wanted };
                let done =
                    search::of(&space, &[PLACEHOLDER], limits, self.progress).breadth_first();
                packed.unpacked(done.map(|step| step.action))
            }
            // Our own engine searches all runs.
            (None, _) => {
                let space = Reaching { space: &*packed, wanted };
                let done =
                    search::of(&space, &[PLACEHOLDER], limits, self.progress).breadth_first();
                packed.unpacked(done)
            }
        };
        if let Some((_, run)) = done.refuted.pop() {
            // The example proves that the wanted mechanisms occur, so report them as reached.
            done.marks = done.marks.with(wanted);
            self.record.runs.push(Run::new(Goal::Example(wanted), model, run));
        } else if !done.hit_limit() {
            // The search has visited all its states, so none of its runs is an example.
            self.record.cleared.push(Goal::Example(wanted));
        }
        self.count(&done);
    }
}
