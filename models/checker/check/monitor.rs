//! Follows a given run (a sequence of steps), and says after each step whether one goal is met: a
//! property is violated, an outcome has happened, or a mechanism is used. The Explorer and the web
//! page use this to highlight the states of a run.
//!
//! `Monitor` follows one goal. `outcomes_of` and `broken_in` use it to evaluate all outcomes or all
//! properties of a saved run. `UserProperties` holds the properties that a user has written in
//! Rust.

use super::planning::goal::Goal;
use crate::cluster_model::model_like;
use crate::cluster_model::{Action, Class, ClusterModel, State};
use crate::scenario::{OutcomeClaim, Property, Scenario, Sought};
use crate::search::{Marks, Space};
use crate::trace::Trace;
#[cfg(feature = "stateright")]
use dynamo_actor::{model::ActorCluster, properties::UserProperty, state::ActorState};

/// The present state of a run, in a model that can evaluate one goal. The variants differ in that
/// model, because each kind of goal needs other facts recorded.
#[derive(Clone)]
pub(crate) enum Monitor {
    /// For a built-in property or an outcome, which the cluster model evaluates itself. The goal is
    /// met if the state lists the property `flag` as violated.
    Flag { model: ClusterModel, state: State, flag: Property },
    /// For the goal of using some protocol mechanisms, such as read repair. The goal is met if the
    /// last step has used all of `wanted`. Both sets have one bit for each mechanism.
    Mechanisms { model: ClusterModel, state: State, wanted: Marks, of_last_step: Marks },
    /// For a property that a user has written, which reads the state of the actors.
    #[cfg(feature = "stateright")]
    User { actors: Box<ActorCluster>, state: ActorState, property: UserProperty },
}

/// The properties of a check that a user has written in Rust. Without the feature `stateright`,
/// there are none.
#[derive(Clone, Default)]
pub(crate) struct UserProperties(#[cfg(feature = "stateright")] pub(super) Vec<UserProperty>);

impl std::fmt::Debug for UserProperties {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("OwnProperties")
    }
}

/// Returns a model like `model` that evaluates all properties and outcomes of `scenario`. The model
/// of a single search evaluates only its own goals.
pub(crate) fn asking_all(model: &ClusterModel, scenario: &Scenario) -> Option<ClusterModel> {
    model_like(model, &model.scenario().clone().asking_as(scenario)).ok()
}

/// Returns the lines of the scenario's `[outcomes]` that are true at the end of `run`.
pub fn outcomes_of(run: &Trace) -> Vec<&OutcomeClaim> {
    let mut true_lines = Vec::new();
    for (index, line) in run.model.scenario().outcomes.iter().enumerate() {
        if is_met_after(Goal::Outcome(Sought::Line(index)), run, run.steps.len()) {
            true_lines.push(line);
        }
    }
    true_lines
}

/// Returns the scenario's properties that are false after the first `step_count` steps of `run`.
/// Convergence and availability are never listed, because one state cannot show their violation.
pub(crate) fn broken_in(run: &Trace, step_count: usize) -> Vec<Property> {
    let properties = run.model.scenario().expect.iter().map(|(property, _)| *property);
    properties
        .filter(|property| is_met_after(Goal::Violation(*property), run, step_count))
        .collect()
}

/// Whether `goal` is met after the first `step_count` steps of `run`, which include the steps of
/// the scenario's setup. The result is false if no monitor can evaluate the goal.
fn is_met_after(goal: Goal, run: &Trace, step_count: usize) -> bool {
    let Some(model) = asking_all(&run.model, run.model.scenario()) else { return false };
    let Some(mut monitor) = Monitor::new(goal, &model, &UserProperties::default()) else {
        return false;
    };
    // The monitor starts in the state after the setup, so skip the steps of the setup.
    let setup_steps = run.model.setup().len();
    for step in &run.steps[setup_steps..step_count] {
        monitor.step(&step.action);
    }
    monitor.is_met()
}

impl Monitor {
    /// Starts a monitor in the initial state of `model`, which must come from [`asking_all`].
    /// Returns `None` if one state is not enough to evaluate the goal, as for convergence.
    #[cfg_attr(not(feature = "stateright"), allow(unused_variables))]
    pub(crate) fn new(
        goal: Goal,
        model: &ClusterModel,
        user_goals: &UserProperties,
    ) -> Option<Monitor> {
        // Convergence and availability depend on the states that follow.
        if goal.class() != Class::Safety {
            return None;
        }
        // For a built-in property or an outcome, choose the model that evaluates it. The arms of
        // all other goals return at once.
        let model = match goal {
            // A lemma (a property that only serves to rule out an outcome) is not shown to the
            // user. Liveness cannot be seen in one state.
            Goal::Lemma(_) | Goal::User { is_liveness: true, .. } => return None,
            // `linearizable` and outcomes need a model that records the clients' operations.
            Goal::Violation(Property::Linearizable) => model.clone().with_history(),
            Goal::Violation(_) => model.clone(),
            Goal::Outcome(outcome) => {
                let seeking_outcome = model.scenario().clone().seeking(outcome);
                model_like(model, &seeking_outcome).ok()?.with_history()
            }
            Goal::Example(wanted) => {
                return Some(Monitor::Mechanisms {
                    state: model.initial(),
                    model: model.clone(),
                    wanted,
                    of_last_step: Marks::default(),
                });
            }
            #[cfg(feature = "stateright")]
            Goal::User { name, .. } => {
                let property = user_goals.0.iter().find(|property| property.name == name)?.clone();
                // Pruning removes messages that can have no effect. A property that reads the
                // messages must still see them.
                let model = if property.reads_messages() {
                    model.clone().without_pruning()
                } else {
                    model.clone()
                };
                let actors = Box::new(ActorCluster::new(model).with(property.clone()));
                return Some(Monitor::User { state: actors.initial(), actors, property });
            }
            #[cfg(not(feature = "stateright"))]
            Goal::User { .. } => return None,
        };
        Some(Monitor::Flag { state: model.initial(), model, flag: goal.flag() })
    }

    /// Returns the model in which the monitor follows the run.
    pub(crate) fn model(&self) -> &ClusterModel {
        match self {
            Monitor::Flag { model, .. } | Monitor::Mechanisms { model, .. } => model,
            #[cfg(feature = "stateright")]
            Monitor::User { actors, .. } => &actors.cluster,
        }
    }

    /// Advances the monitor's state by one step of the run.
    pub(crate) fn step(&mut self, action: &Action) {
        match self {
            Monitor::Flag { model, state, .. } => *state = ClusterModel::step(model, state, action),
            Monitor::Mechanisms { model, state, of_last_step, .. } => {
                // Forget the mechanisms of earlier steps. `Space::step` adds those of this step.
                *of_last_step = Marks::default();
                *state = Space::step(model, state, action, of_last_step);
            }
            #[cfg(feature = "stateright")]
            Monitor::User { actors, state, .. } => {
                let mut ignored_mechanisms = Marks::default();
                let action = actors.packed.pack_action(action.clone());
                *state = actors.step(state, &action, &mut ignored_mechanisms);
            }
        }
    }

    /// Whether the present state meets the goal: the property is violated, the outcome or the
    /// user's wanted condition is true, or the last step has used the wanted mechanisms.
    pub(crate) fn is_met(&self) -> bool {
        match self {
            Monitor::Flag { state, flag, .. } => state.violated.has(*flag),
            Monitor::Mechanisms { wanted, of_last_step, .. } => of_last_step.include(*wanted),
            #[cfg(feature = "stateright")]
            Monitor::User { actors, state, property } => {
                let is_true = property.is_true(&actors.cluster, state);
                // The check seeks a state in which a wanted condition (`is_goal`) is true, or in
                // which an invariant is false.
                if property.is_goal { is_true } else { !is_true }
            }
        }
    }
}
