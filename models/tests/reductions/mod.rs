//! Tests that state-space reductions do not change verdicts. There are three reductions: a smaller
//! abstract model, the removal of irrelevant messages, and symmetry between equal clients. Each
//! small scenario is explored with and without them. The module `packed` compares the model with
//! the compact form that searches use. Other tests show that a wrong reduction is noticed.

mod abstraction;
mod changes;
mod coarse;
mod later;
mod messages;
mod outcomes;
mod packed;
mod random;
mod repeating;
mod stories;
mod symmetry;
mod verdicts;

use dynamo_engine as engine;
use dynamo_models::cluster_model::{Action, ClusterModel, State};
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::search::{self, Exploration, Goal, Known, Limits, Marks, Space, Spent};
use std::collections::BTreeMap;

/// The state limit of these tests. They skip scenarios with more states.
const MOST_STATES: u64 = 10_000;

/// Returns the two models of a scenario: without and with the history of operations.
fn passes(scenario: &Scenario) -> [ClusterModel; 2] {
    let model = ClusterModel::new(scenario).expect("a cluster");
    [model.clone(), model.with_history()]
}

fn explored<S: Space<Action = Action>>(space: &S, asked: &[Property]) -> Exploration<Action> {
    explored_up_to(MOST_STATES, space, asked)
}

fn explored_up_to<S: Space<Action = Action>>(
    states: u64,
    space: &S,
    asked: &[Property],
) -> Exploration<Action> {
    let limits = Limits { states: Some(states), ..Limits::default() };
    search::of(space, asked, limits, &mut |_| true).minimal_faults()
}

/// Maps each violated property and set of faults to the length of its counterexample.
type Breaks = BTreeMap<(Property, String), usize>;

/// Returns the length of each counterexample in `done`, by property and set of faults. `model`
/// replays each trace to count its faults.
fn found(model: &ClusterModel, done: &Exploration<Action>) -> Breaks {
    let spent = |trace: &[Action]| {
        let step = |state, action: &Action| {
            assert!(model.actions(&state).contains(action), "{action} is possible");
            model.step(&state, action)
        };
        trace.iter().fold(model.initial(), step).spent.to_string()
    };
    let found =
        |(property, trace): &(Property, Vec<Action>)| ((*property, spent(trace)), trace.len());
    done.refuted.iter().map(found).collect()
}

/// Totals over all comparisons. They count the scenarios, the states without and with the
/// reduction, and the refuted properties.
#[derive(Default)]
struct Compared {
    worlds: usize,
    whole: u64,
    reduced: u64,
    refuted: usize,
}

impl Compared {
    /// Explores a small scenario with and without a reduction, and passes both results to `same`.
    /// The traces of the reduced search are replayed on the model `steps`.
    fn compare(
        &mut self,
        whole: &ClusterModel,
        reduced: &ClusterModel,
        steps: &ClusterModel,
        same: impl Fn(&Breaks, &Breaks),
    ) {
        let asked: Vec<Property> = whole.asked().collect();
        if asked.is_empty() {
            return;
        }
        let all = explored(whole, &asked);
        if all.hit_limit() {
            return;
        }
        let some = explored(reduced, &asked);
        let breaks = found(whole, &all);
        // The reduced search must not have more states than the unreduced one. Skip this check if
        // the unreduced search stopped early, because it then counted only some of its states.
        assert!(all.stopped.is_some() || some.progress.unique <= all.progress.unique);
        same(&breaks, &found(steps, &some));
        self.worlds += 1;
        self.whole += all.progress.unique;
        self.reduced += some.progress.unique;
        self.refuted += breaks.len();
    }

    fn print(&self) {
        let Compared { worlds, whole, reduced, refuted } = self;
        println!("{worlds} worlds, {whole} states, {reduced} reduced, {refuted} refutations");
    }
}

/// A cluster model with a deliberately wrong reduction. The function `next` removes some of the
/// possible actions, and the function `after` edits the state after each step.
struct Bold {
    model: ClusterModel,
    next: fn(&State, Vec<Action>) -> Vec<Action>,
    after: fn(&mut State),
}

impl Space for Bold {
    type State = State;
    type Action = Action;

    fn initial(&self) -> State {
        self.model.initial()
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        (self.next)(state, self.model.actions(state))
    }

    fn step(&self, state: &State, action: &Action, marks: &mut Marks) -> State {
        let mut after = Space::step(&self.model, state, action, marks);
        (self.after)(&mut after);
        after
    }

    fn violated(&self, state: &State) -> engine::Violated {
        state.violated.into()
    }

    fn violated_ahead(
        &self,
        state: &State,
        open: &[engine::Property],
        known: &mut Known,
    ) -> engine::Violated {
        self.model.violated_ahead(state, open, known)
    }

    fn is_fault(&self, action: &Action) -> bool {
        action.is_fault()
    }

    fn spent(&self, state: &State) -> Spent {
        search::spent(state.spent)
    }

    fn goal(&self, state: &State) -> Goal {
        Space::goal(&self.model, state)
    }
}

/// Whether a deliberately wrong reduction changes the counterexamples of the model `whole`. The
/// reduction filters the actions with `next`, and edits each new state with `after`.
fn is_too_bold(
    whole: &ClusterModel,
    next: fn(&State, Vec<Action>) -> Vec<Action>,
    after: fn(&mut State),
) -> bool {
    let asked: Vec<Property> = whole.asked().collect();
    let bold = Bold { model: whole.clone(), next, after };
    // Use a higher state limit, because some wrong reductions change the result only in larger
    // scenarios.
    let most = 3 * MOST_STATES;
    let all = explored_up_to(most, whole, &asked);
    found(whole, &all) != found(whole, &explored_up_to(most, &bold, &asked))
}

/// Builds a scenario. `cluster` has settings separated by spaces. In `scripts`, `,` separates steps
/// and `|` separates clients.
fn world(cluster: &str, scripts: &str, more: &str) -> Scenario {
    let clients = scripts.replace(',', ", ").replace('|', "; ");
    crate::scenario(&cluster.replace(' ', ", "), &clients, more)
}
