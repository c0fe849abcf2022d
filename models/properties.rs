//! Defines the properties that Stateright checks on the actors.
//!
//! | property | Stateright checks |
//! |---|---|
//! | `no-lost-write` and the other invariants | `always`. `src/judge/property.rs` says what each means, and `cluster_model/properties/` evaluates it |
//! | `converges` | `always`: if nothing has to happen any more, the replicas agree |
//! | `linearizable` | `always`: its `LinearizabilityTester` accepts the clients' history |
//! | a mechanism of `reaches`, a line of `[outcomes]` | `sometimes` |
//!
//! `converges` is not checked with Stateright's `eventually`. In Stateright 0.31, `eventually`
//! misses cycles, and its result depends on the order of actions.

use crate::actor_model::{ActorCluster, ActorState};
use crate::cluster_model::ClusterModel;
use crate::scenario::{Mechanism, Property};
use crate::search::{Goal, Space};
use crate::snapshot::Snapshot;
use crate::stateright::numbered::{Numbered, numbered};
use ::stateright::Expectation;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The maximum number of user-defined properties and goals in one model.
const MAX_OWN: usize = 16;

#[derive(Clone)]
pub(crate) enum Claim {
    Holds(Property),
    Reaches(Mechanism),
    /// Asks for a single run that exercises all protocol mechanisms in [`ActorCluster::goal`].
    Goal,
    /// The outcome that the scenario seeks.
    Outcome,
    User(UserProperty),
}

/// A user-defined property or goal.
#[derive(Clone)]
pub(crate) struct UserProperty {
    pub(crate) name: &'static str,
    pub(crate) is_goal: bool,
    condition: Arc<dyn Fn(&Snapshot<'_>) -> bool + Send + Sync>,
    reads_messages: Arc<AtomicBool>,
}

impl UserProperty {
    pub(crate) fn new(
        name: &'static str,
        is_goal: bool,
        condition: impl Fn(&Snapshot<'_>) -> bool + Send + Sync + 'static,
    ) -> UserProperty {
        UserProperty {
            name,
            is_goal,
            condition: Arc::new(condition),
            reads_messages: Arc::default(),
        }
    }

    pub(crate) fn is_true(&self, actors: &ActorCluster, state: &ActorState) -> bool {
        let (keys, reads_messages) = (actors.cluster.plan().keys(), &*self.reads_messages);
        (self.condition)(&Snapshot { state, keys, reads_messages })
    }

    /// Whether the condition has looked at the network in some state.
    pub(crate) fn reads_messages(&self) -> bool {
        self.reads_messages.load(Ordering::Relaxed)
    }

    /// Returns the reason why the user-defined properties in `all` cannot be checked together, or
    /// `None` if they can.
    pub(crate) fn refusal(all: &[UserProperty]) -> Option<&'static str> {
        let is_taken = |(place, own): (usize, &UserProperty)| {
            own.name.parse::<Property>().is_ok()
                || own.name.parse::<Mechanism>().is_ok()
                || all[..place].iter().any(|other| other.name == own.name)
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
        if cluster.has_history() && cluster.scenario().sought().is_some() {
            return vec![Claim::Outcome];
        }
        let can_judge = |it: &Property| *it == Property::Converges || !it.is_about_continuations();
        let is_wanted = |it: &Mechanism| cluster.wanted().has(*it as u32);
        let reaches = cluster.scenario().reaches.iter().copied().filter(is_wanted);
        cluster
            .asked()
            .filter(can_judge)
            .map(Claim::Holds)
            .chain(reaches.map(Claim::Reaches))
            .collect()
    }

    /// The flag of the cluster model that a discovery of this claim stands for.
    pub(crate) fn flag(&self) -> Option<Property> {
        match self {
            Claim::Holds(property) => Some(*property),
            Claim::Outcome => Some(Property::Linearizable),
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

impl Numbered for ActorCluster {
    fn is_true(&self, number: usize, state: &ActorState) -> bool {
        match &self.claims[number] {
            Claim::Holds(Property::Converges) => {
                let has_to_happen = |action| self.duty(state, action).is_some();
                !state.cluster.network.is_empty()
                    || self.cluster.actions(&state.cluster).iter().any(has_to_happen)
                    || self.goal(state) != Goal::Missed
            }
            Claim::Holds(property) => !state.cluster().violated.has(*property),
            Claim::Reaches(mechanism) => state.reached.has(*mechanism as u32),
            Claim::Goal => state.reached.include(self.goal),
            Claim::Outcome => state.cluster.violated.has(Property::Linearizable),
            Claim::User(own) => own.is_true(self, state),
        }
    }
}

impl ActorCluster {
    /// Adds an invariant: a condition that must be true in every state.
    ///
    /// # Panics
    /// If the name is already in use, or the model already has 16 user-defined properties and
    /// goals.
    #[must_use]
    pub fn always(
        self,
        name: &'static str,
        condition: impl Fn(&Snapshot<'_>) -> bool + Send + Sync + 'static,
    ) -> ActorCluster {
        self.with(UserProperty::new(name, false, condition))
    }

    /// Adds a goal: a condition that must be true in some state. Panics in the same cases as
    /// [`ActorCluster::always`].
    #[must_use]
    pub fn sometimes(
        self,
        name: &'static str,
        condition: impl Fn(&Snapshot<'_>) -> bool + Send + Sync + 'static,
    ) -> ActorCluster {
        self.with(UserProperty::new(name, true, condition))
    }

    pub(crate) fn with(mut self, own: UserProperty) -> ActorCluster {
        let earlier = self.claims.iter().filter_map(|claim| match claim {
            Claim::User(own) => Some(own.clone()),
            _ => None,
        });
        if let Some(why) = UserProperty::refusal(&Vec::from_iter(earlier.chain([own.clone()]))) {
            panic!("`{}`: {why}", own.name);
        }
        self.keep_answers();
        self.claims.push(Claim::User(own));
        self
    }

    pub(crate) fn stateright_properties(&self) -> Vec<::stateright::Property<ActorCluster>> {
        numbered(self.claims.iter().map(Claim::heading))
    }
}
