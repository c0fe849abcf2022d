//! Follows a given run step by step, and says after each step whether one goal is met. The Explorer
//! and the web page use this to mark the states of a run.

use super::planning::goal::Goal;
use crate::cluster_model::internal::model_like;
use crate::cluster_model::{Action, Class, ClusterModel, State};
use crate::scenario::{OutcomeClaim, Property, Scenario, Sought};
use crate::search::{Marks, Space};
use crate::trace::Trace;
#[cfg(feature = "stateright")]
use crate::{actor_model::ActorCluster, actor_state::ActorState, properties::UserProperty};

/// The present state of a run, in a model that can evaluate one goal. The variants differ in that
/// model, because each kind of goal needs other facts recorded.
#[derive(Clone)]
pub(crate) enum Monitor {
    /// For a built-in property or an outcome, which the cluster model evaluates itself.
    Flag { model: ClusterModel, state: State, flag: Property },
    /// For an example of mechanisms, which is met by a step that uses them.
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

/// The lines of `[outcomes]` that are true at the end of `run`.
pub fn outcomes_of(run: &Trace) -> Vec<&'static OutcomeClaim> {
    let lines = run.model.scenario().outcomes().iter().enumerate();
    let met =
        lines.filter(|(line, _)| is_met(Goal::Outcome(Sought::Line(*line)), run, run.steps.len()));
    met.map(|(_, claim)| claim).collect()
}

/// The scenario's properties that are false after `step` steps of `run`.
pub fn broken_in(run: &Trace, step: usize) -> Vec<Property> {
    let listed = run.model.scenario().expect.iter().map(|it| it.0);
    listed.filter(|it| is_met(Goal::Violation(*it), run, step)).collect()
}

/// Whether `goal` is met after the first `step` steps of `run`.
fn is_met(goal: Goal, run: &Trace, step: usize) -> bool {
    let model = asking_all(&run.model, run.model.scenario());
    let Some(mut monitor) =
        model.and_then(|it| Monitor::new(goal, &it, &UserProperties::default()))
    else {
        return false;
    };
    for step in &run.steps[run.model.setup().len()..step] {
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
        let model = match goal {
            _ if goal.class() != Class::Safety => return None,
            Goal::Lemma(_) | Goal::User { is_liveness: true, .. } => return None,
            Goal::Violation(Property::Linearizable) => model.clone().with_history(),
            Goal::Violation(_) => model.clone(),
            Goal::Outcome(sought) => {
                model_like(model, &model.scenario().clone().seeking(sought)).ok()?.with_history()
            }
            Goal::Example(wanted) => {
                let (state, of_last_step) = (model.initial(), Marks::default());
                return Some(Monitor::Mechanisms {
                    model: model.clone(),
                    state,
                    wanted,
                    of_last_step,
                });
            }
            #[cfg(feature = "stateright")]
            Goal::User { name, .. } => {
                let property = user_goals.0.iter().find(|it| it.name == name)?.clone();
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

    pub(crate) fn model(&self) -> &ClusterModel {
        match self {
            Monitor::Flag { model, .. } | Monitor::Mechanisms { model, .. } => model,
            #[cfg(feature = "stateright")]
            Monitor::User { actors, .. } => &actors.cluster,
        }
    }

    pub(crate) fn step(&mut self, action: &Action) {
        match self {
            Monitor::Flag { model, state, .. } => *state = ClusterModel::step(model, state, action),
            Monitor::Mechanisms { model, state, of_last_step, .. } => {
                *of_last_step = Marks::default();
                *state = Space::step(model, state, action, of_last_step);
            }
            #[cfg(feature = "stateright")]
            Monitor::User { actors, state, .. } => {
                *state = actors.step(state, action, &mut Marks::default())
            }
        }
    }

    /// Whether the property is false now, or the outcome or the mechanism is reached.
    pub(crate) fn is_met(&self) -> bool {
        match self {
            Monitor::Flag { state, flag, .. } => state.violated.has(*flag),
            Monitor::Mechanisms { wanted, of_last_step, .. } => of_last_step.include(*wanted),
            #[cfg(feature = "stateright")]
            Monitor::User { actors, state, property } => {
                property.is_true(&actors.cluster, state) == property.is_goal
            }
        }
    }
}
