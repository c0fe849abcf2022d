//! Defines the properties that Stateright checks on the actors.
//!
//! | property | Stateright checks |
//! |---|---|
//! | `no-lost-write` and the other invariants | `always`. `models/properties/property.rs` says what each means, and `cluster_model/evaluation/` evaluates it |
//! | `converges` | `always`: if nothing has to happen any more, the replicas agree |
//! | `linearizable` | `always`: its `LinearizabilityTester` accepts the clients' history |
//! | a mechanism of `reaches`, a line of `[outcomes]` | `sometimes` |
//!
//! `converges` is not checked with Stateright's `eventually`. In Stateright 0.31, `eventually`
//! misses cycles, and its result depends on the order of actions.

use crate::snapshot::Snapshot;
use crate::state::ActorState;
use dynamo_cluster_model::ClusterModel;
use dynamo_cluster_model::search::{Goal, Marks, Space};
use dynamo_scenario::{Mechanism, Property};
use stateright::{Expectation, Model};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The maximum number of user-defined properties and goals in one model.
const MAX_OWN: usize = 16;

#[derive(Clone)]
pub(crate) enum Claim {
    Holds(Property),
    Reaches(Mechanism),
    /// Asks for a single run that exercises all protocol mechanisms in `ActorCluster::goal`.
    Goal,
    /// Asks for a run with the client answers that the scenario looks for, such as those of one
    /// line of `[outcomes]`.
    Outcome,
    User(UserProperty),
}

/// A user-defined property or goal.
#[derive(Clone)]
pub struct UserProperty {
    /// The name that verdicts show.
    pub name: &'static str,
    /// Whether some state should meet the condition (`sometimes`), instead of every state.
    pub is_goal: bool,
    /// Whether this is a liveness property: every fair run must reach a state in which the
    /// condition is true.
    pub is_liveness: bool,
    condition: Arc<dyn Fn(&Snapshot<'_>) -> bool + Send + Sync>,
    reads_messages: Arc<AtomicBool>,
}

impl UserProperty {
    /// Creates an invariant, or a goal if `is_goal` is true.
    pub fn new(
        name: &'static str,
        is_goal: bool,
        condition: impl Fn(&Snapshot<'_>) -> bool + Send + Sync + 'static,
    ) -> UserProperty {
        UserProperty {
            name,
            is_goal,
            is_liveness: false,
            condition: Arc::new(condition),
            reads_messages: Arc::default(),
        }
    }

    /// Turns the condition into one that must become true in every fair run.
    pub fn eventually(self) -> UserProperty {
        UserProperty { is_liveness: true, ..self }
    }

    /// Evaluates the condition in `state`.
    pub fn is_true(&self, cluster: &ClusterModel, state: &ActorState) -> bool {
        let (keys, reads_messages) = (cluster.plan().keys(), &*self.reads_messages);
        (self.condition)(&Snapshot { state, keys, reads_messages })
    }

    /// Whether the condition has called `Snapshot::messages` in any state so far.
    pub fn reads_messages(&self) -> bool {
        self.reads_messages.load(Ordering::Relaxed)
    }

    /// Returns the reason why the user-defined properties in `all` cannot be checked together, or
    /// `None` if they can.
    pub fn refusal(all: &[UserProperty]) -> Option<&'static str> {
        let is_taken = |(index, own): (usize, &UserProperty)| {
            own.name.parse::<Property>().is_ok()
                || own.name.parse::<Mechanism>().is_ok()
                || all[..index].iter().any(|other| other.name == own.name)
        };
        if all.iter().enumerate().any(is_taken) {
            return Some(
                "a property or goal has the name of another one, or of a mechanism: rename it",
            );
        }
        (all.len() > MAX_OWN).then_some("a model takes at most 16 properties and goals of your own")
    }
}

impl Claim {
    pub(crate) fn all_of(cluster: &ClusterModel) -> Vec<Claim> {
        if cluster.has_history() && cluster.scenario().sought.is_some() {
            return vec![Claim::Outcome];
        }
        let can_judge = |property: &Property| {
            *property == Property::Converges || !property.is_about_continuations()
        };
        let is_wanted = |mechanism: &Mechanism| cluster.wanted().has(*mechanism as u32);
        let reaches = cluster.scenario().reaches.iter().copied().filter(is_wanted);
        cluster
            .asked()
            .filter(can_judge)
            .map(Claim::Holds)
            .chain(reaches.map(Claim::Reaches))
            .collect()
    }

    /// Evaluates the claim in one state. `goal` has the mechanisms of [`Claim::Goal`].
    pub(crate) fn is_true(&self, cluster: &ClusterModel, goal: Marks, state: &ActorState) -> bool {
        match self {
            Claim::Holds(Property::Converges) => {
                let has_to_happen = |action| cluster.duty(state.cluster(), action).is_some();
                state.packed.has_messages()
                    || cluster.actions(state.cluster()).iter().any(has_to_happen)
                    || cluster.goal(state.cluster()) != Goal::Missed
            }
            Claim::Holds(property) => !state.violated().has(*property),
            Claim::Reaches(mechanism) => state.reached.has(*mechanism as u32),
            Claim::Goal => state.reached.include(goal),
            Claim::Outcome => state.violated().has(Property::NotTheOutcome),
            Claim::User(own) => own.is_true(cluster, state),
        }
    }

    /// Returns the property whose bit in the cluster model's `violated` set corresponds to this
    /// claim.
    pub(crate) fn flag(&self) -> Option<Property> {
        match self {
            Claim::Holds(property) => Some(*property),
            Claim::Outcome => Some(Property::NotTheOutcome),
            Claim::Reaches(_) | Claim::Goal | Claim::User(_) => None,
        }
    }

    pub(crate) fn heading(&self) -> (Expectation, &'static str) {
        match self {
            Claim::Holds(property) => (Expectation::Always, property.name()),
            Claim::Reaches(mechanism) => (Expectation::Sometimes, mechanism.name()),
            Claim::Goal => (Expectation::Sometimes, "goal"),
            Claim::Outcome => (Expectation::Sometimes, "outcome"),
            Claim::User(UserProperty { name, is_goal: true, .. }) => (Expectation::Sometimes, name),
            Claim::User(UserProperty { name, .. }) => (Expectation::Always, name),
        }
    }
}

/// A model whose properties are closures. Stateright accepts only plain functions, which cannot
/// capture data. So each property gets a separate function that looks up the closure by a fixed index.
pub(crate) trait Numbered: Model {
    /// Evaluates the condition of the property with this number.
    fn is_true(&self, number: usize, state: &Self::State) -> bool;
}

/// The maximum number of properties in one model.
pub(crate) const MAX_PROPERTIES: usize = 64;

/// Builds a Stateright property for each pair of expectation and name in `headings`. The condition
/// of the n-th property calls [`Numbered::is_true`] with n.
///
/// # Panics
/// If there are more than [`MAX_PROPERTIES`].
pub(crate) fn numbered<M: Numbered>(
    headings: impl Iterator<Item = (Expectation, &'static str)>,
) -> Vec<stateright::Property<M>> {
    macro_rules! conditions {
        ($($number:literal)*) => { [$(|model, state| model.is_true($number, state)),*] };
    }
    let conditions: [fn(&M, &M::State) -> bool; MAX_PROPERTIES] = conditions!(
        0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31
        32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 58 59 60 61 62 63
    );
    let property = |(number, (expectation, name)): (usize, _)| stateright::Property {
        expectation,
        name,
        condition: conditions[number],
    };
    headings.enumerate().map(property).collect()
}
