//! Defines the properties that Stateright checks on the actors. Also defines `Snapshot`, the view
//! of a state that user-defined properties inspect.
//!
//! | property | Stateright checks |
//! |---|---|
//! | `no-lost-write` and the other invariants | `always`. `src/judge/property.rs` says what each means, and `cluster_model/properties/` evaluates it |
//! | `converges` | `always`: if nothing has to happen any more, the replicas agree |
//! | `linearizable` | `always`: its `LinearizabilityTester` accepts the clients' history |
//! | a mechanism of `reaches` | `sometimes` |
//!
//! `converges` is not checked with Stateright's `eventually`. In Stateright 0.31, `eventually`
//! misses cycles, and its result depends on the order of actions.

use crate::actor_model::{ActorCluster, ActorState};
use crate::cluster_model::{ClusterModel, Disk, Envelope, client_of};
use crate::scenario::{Mechanism, Property};
use crate::search::{Goal, Space};
use crate::stateright::numbered::{Numbered, numbered};
use ::stateright::Expectation;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::message::Answer;
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Object;
use std::sync::Arc;

/// The maximum number of user-defined properties and goals in one model.
const MAX_OWN: usize = 16;

#[derive(Clone)]
pub(crate) enum Claim {
    Holds(Property),
    Reaches(Mechanism),
    /// Asks for a single run that exercises all protocol mechanisms in [`ActorCluster::goal`].
    Goal,
    User(UserProperty),
}

/// A user-defined property or goal.
#[derive(Clone)]
pub(crate) struct UserProperty {
    pub(crate) name: &'static str,
    pub(crate) is_goal: bool,
    pub(crate) condition: Arc<dyn Fn(&Snapshot<'_>) -> bool + Send + Sync>,
}

impl UserProperty {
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

    fn heading(&self) -> (Expectation, &'static str) {
        match self {
            Claim::Holds(property) => (Expectation::Always, property.name()),
            Claim::Reaches(mechanism) => (Expectation::Sometimes, mechanism.name()),
            Claim::Goal => (Expectation::Sometimes, "goal"),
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
                    || self.actions(state).iter().any(has_to_happen)
                    || self.goal(state) != Goal::Missed
            }
            Claim::Holds(property) => !state.cluster().violated.has(*property),
            Claim::Reaches(mechanism) => state.reached.has(*mechanism as u32),
            Claim::Goal => state.reached.include(self.goal),
            Claim::User(own) => (own.condition)(&Snapshot { state }),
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
        self.with(UserProperty { name, is_goal: false, condition: Arc::new(condition) })
    }

    /// Adds a goal: a condition that must be true in some state. Panics in the same cases as
    /// [`ActorCluster::always`].
    #[must_use]
    pub fn sometimes(
        self,
        name: &'static str,
        condition: impl Fn(&Snapshot<'_>) -> bool + Send + Sync + 'static,
    ) -> ActorCluster {
        self.with(UserProperty { name, is_goal: true, condition: Arc::new(condition) })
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

/// One state of a cluster, as seen by a user-defined property.
///
/// Nodes are named n0, n1, ..., in the order of the first key's preference list. Puts write the
/// values `v1`, `v2`, ..., in the order in which the scenario lists them. If nodes have zones or
/// weights, the search moves a key around the ring by renaming it (`cart~5`). Any node may then be
/// the key's first owner.
pub struct Snapshot<'a> {
    state: &'a ActorState,
}

/// The versions of one key on one disk: a copy, or a hint.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Stored<'a> {
    /// The node that stores it.
    pub node: NodeId,
    /// For a hint, the owner to which it must be delivered. For an owner's own copy, this equals
    /// `node`.
    pub home: NodeId,
    /// The key.
    pub key: &'a Key,
    /// The siblings with their clocks.
    pub object: &'a Object,
}

impl Stored<'_> {
    /// Returns the values of the siblings, sorted. Tombstones have no value, so they are omitted.
    pub fn values(&self) -> Vec<String> {
        let values = self.object.siblings().filter_map(|written| written.value.as_ref());
        let mut values: Vec<String> = values.map(ToString::to_string).collect();
        values.sort();
        values
    }
}

impl<'a> Snapshot<'a> {
    /// Returns the copies that nodes store as owners, without hints. Includes the disks of nodes
    /// that are down.
    pub fn copies(&self) -> impl Iterator<Item = Stored<'a>> + use<'a> {
        self.stored(|node, name| match name {
            RecordKey::Object(key) => Some((node, key)),
            _ => None,
        })
    }

    /// The hints that fallbacks keep for owners.
    pub fn hints(&self) -> impl Iterator<Item = Stored<'a>> + use<'a> {
        self.stored(|_, name| match name {
            RecordKey::Hint { home, key } => Some((*home, key)),
            _ => None,
        })
    }

    /// Returns the messages in flight between nodes. If state-space reductions are on, messages
    /// that can no longer have an effect are missing.
    pub fn messages(&self) -> impl Iterator<Item = &'a Envelope> + use<'a> {
        self.state.cluster.network.iter().map(|envelope| &**envelope)
    }

    /// Returns the answers that clients have received so far, each with the client's index. They
    /// are sorted by client, and then in request order. The checker adds one read at the end of a
    /// run; its answer belongs to an extra, last client. Writes from the scenario's `[past]` have
    /// no answers here.
    pub fn answers(&self) -> impl Iterator<Item = (usize, &'a Answer)> + use<'a> {
        let answers = self.state.history.answers.iter().flatten();
        answers.map(|(id, answer)| (client_of(id.client), answer))
    }

    /// The nodes that are up.
    pub fn nodes(&self) -> impl Iterator<Item = &'a Node<Disk>> + use<'a> {
        self.state.cluster.nodes.iter().filter_map(|host| host.up())
    }

    fn stored(
        &self,
        place: fn(NodeId, &RecordKey) -> Option<(NodeId, &Key)>,
    ) -> impl Iterator<Item = Stored<'a>> + use<'a> {
        (0..).map(NodeId).zip(&self.state.cluster.nodes).flat_map(move |(node, host)| {
            host.disk().records().filter_map(move |(name, record)| {
                let (Record::Object(object), (home, key)) = (record, place(node, name)?) else {
                    return None;
                };
                Some(Stored { node, home, key, object })
            })
        })
    }
}
