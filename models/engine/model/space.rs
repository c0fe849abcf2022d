//! Adapts a Stateright model to [`Space`]. A space has only one initial state, so an artificial
//! root precedes the model's initial states.

use crate::{Duty, Goal, Marks, Property, Space, Violated, stem};
use stateright::{Expectation, Model, Path};
use std::hash::Hash;

/// The bit in `Marks` that records a step to a state outside `Model::within_boundary`.
pub(super) const CROSSED_BOUNDARY: u32 = 0;

type Condition<M> = fn(&M, &<M as Model>::State) -> bool;

pub struct ModelSpace<'a, M: Model> {
    model: &'a M,
    initial: Vec<M::State>,
    /// The `always` and `sometimes` properties to check. The engine identifies each property by its
    /// index in this vector.
    checked: Vec<stateright::Property<M>>,
    /// The condition of the `eventually` property being checked, if any. States that meet the
    /// condition are goal states, and have no successors.
    until: Option<Condition<M>>,
    fairness: Option<fn(&M::Action) -> u64>,
}

#[derive(Clone, Hash)]
pub enum Node<S> {
    Root,
    State(S),
    /// Represents all states outside `Model::within_boundary`. It is used only to check
    /// `eventually` properties. It counts as a goal state, because a run that leaves the boundary
    /// is not a counterexample.
    Outside,
}

#[derive(Clone)]
pub enum PathStep<A> {
    /// A step from the artificial root to the model's initial state with this index.
    Start(usize),
    Take(A),
}

impl<'a, M: Model> ModelSpace<'a, M> {
    /// Creates the space for checking `always` and `sometimes` properties. A `sometimes` property
    /// is checked as the invariant "the condition never holds", so a counterexample is the wanted
    /// example.
    pub(super) fn checking(model: &'a M, checked: Vec<stateright::Property<M>>) -> Self {
        let mut initial = model.init_states();
        initial.retain(|state| model.within_boundary(state));
        ModelSpace { model, initial, checked, until: None, fairness: None }
    }

    /// Creates the space for checking an `eventually` property. Each run ends at its first state
    /// that meets `condition`.
    pub(super) fn until(
        model: &'a M,
        condition: Condition<M>,
        fairness: Option<fn(&M::Action) -> u64>,
    ) -> Self {
        ModelSpace { until: Some(condition), fairness, ..ModelSpace::checking(model, Vec::new()) }
    }
}

impl<M> ModelSpace<'_, M>
where
    M: Model + Sync,
    M::State: Clone + Hash + PartialEq + Send + Sync,
    M::Action: Clone + PartialEq,
{
    /// Returns the steps that the model lists for a state. The model's `next_state` may still
    /// reject some of these steps.
    fn offered(&self, node: &Node<M::State>) -> Vec<PathStep<M::Action>> {
        match node {
            Node::Root => (0..self.initial.len()).map(PathStep::Start).collect(),
            Node::State(state) if self.goal(node) == Goal::Missed => {
                let mut actions = Vec::new();
                self.model.actions(state, &mut actions);
                actions.into_iter().map(PathStep::Take).collect()
            }
            Node::State(_) | Node::Outside => Vec::new(),
        }
    }

    /// Returns the state after a step, or `None` if the model rejects the step or the resulting
    /// state.
    fn after(
        &self,
        node: &Node<M::State>,
        step: &PathStep<M::Action>,
        marks: &mut Marks,
    ) -> Option<Node<M::State>> {
        let next = match (node, step) {
            (_, PathStep::Start(index)) => return Some(Node::State(self.initial[*index].clone())),
            (Node::State(state), PathStep::Take(action)) => {
                self.model.next_state(state, action.clone())?
            }
            (Node::Root | Node::Outside, PathStep::Take(_)) => return None,
        };
        if self.model.within_boundary(&next) {
            return Some(Node::State(next));
        }
        marks.add(CROSSED_BOUNDARY);
        self.until.map(|_| Node::Outside)
    }

    /// Converts a trace of the engine to a Stateright `Path`.
    pub(super) fn path(&self, trace: &[PathStep<M::Action>]) -> Option<Path<M::State, M::Action>> {
        let [PathStep::Start(index), steps @ ..] = trace else { return None };
        let actions = steps.iter().filter_map(|step| match step {
            PathStep::Start(_) => None,
            PathStep::Take(action) => Some(action),
        });
        Path::from_actions(self.model, self.initial[*index].clone(), actions)
    }

    /// If the counterexample of an `eventually` property ends in a cycle, returns the number of
    /// model actions before that cycle.
    pub(super) fn cycle_start(&self, trace: &[PathStep<M::Action>]) -> Option<usize> {
        self.until?;
        let mut nodes = vec![Node::Root];
        for step in trace {
            nodes.push(self.step(nodes.last()?, step, &mut Marks::default()));
        }
        let stem = stem(self, &Vec::from_iter(&nodes), &Vec::from_iter(trace))?;
        (stem < trace.len()).then(|| stem - 1)
    }
}

impl<M> Space for ModelSpace<'_, M>
where
    M: Model + Sync,
    M::State: Clone + Hash + PartialEq + Send + Sync,
    M::Action: Clone + PartialEq,
{
    type State = Node<M::State>;
    type Action = PathStep<M::Action>;

    fn initial(&self) -> Self::State {
        Node::Root
    }

    fn actions(&self, node: &Self::State) -> Vec<Self::Action> {
        let mut steps = self.offered(node);
        steps.retain(|step| self.after(node, step, &mut Marks::default()).is_some());
        steps
    }

    fn step(&self, node: &Self::State, step: &Self::Action, marks: &mut Marks) -> Self::State {
        self.after(node, step, marks).expect("`next_state` gives the same result at each call")
    }

    fn successors(
        &self,
        node: &Self::State,
        marks: &mut Marks,
        meet: &mut impl FnMut(&Self::Action, &mut Self::State),
    ) {
        for step in self.offered(node) {
            if let Some(mut after) = self.after(node, &step, marks) {
                meet(&step, &mut after);
            }
        }
    }

    fn violated(&self, node: &Self::State) -> Violated {
        let Node::State(state) = node else { return Violated::default() };
        let is_discovered = |property: &stateright::Property<M>| {
            (property.condition)(self.model, state)
                == (property.expectation == Expectation::Sometimes)
        };
        let discovered = (0..).zip(&self.checked).filter(|(_, property)| is_discovered(property));
        discovered.map(|(number, _)| Property::invariant(number)).collect()
    }

    /// With weak fairness, each action has its own fairness constraint (duty). Otherwise all
    /// actions share one constraint: a run must continue while any action is enabled.
    fn duty(&self, _: &Self::State, step: &Self::Action) -> Option<Duty> {
        Some(Duty::Recurring(match (step, self.fairness) {
            (PathStep::Take(action), Some(name)) => name(action),
            _ => 0,
        }))
    }

    fn goal(&self, node: &Self::State) -> Goal {
        match node {
            Node::State(state) if self.until.is_some_and(|it| it(self.model, state)) => Goal::Met,
            Node::State(_) => Goal::Missed,
            Node::Root | Node::Outside => Goal::Vacuous,
        }
    }
}
