//! A state of the Stateright actors.
//!
//! | file | job |
//! |---|---|
//! | `steps.rs` | the state of one actor, and one step of it in Stateright's `ActorModel` |
//! | `history.rs` | the clients' calls and answers |

pub(crate) mod history;
pub(crate) mod steps;

use dynamo_cluster_model::Delayed;
use dynamo_cluster_model::State;
use dynamo_cluster_model::hashed::Hashed;
use dynamo_cluster_model::search::Marks;
use history::History;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use steps::Slot;

/// A state of an [`ActorCluster`](crate::model::ActorCluster).
#[derive(Clone)]
pub struct ActorState {
    pub(crate) actors: Vec<Hashed<Slot>>,
    pub(crate) history: Hashed<History>,
    /// The same state in the form that the cluster model uses, which includes the clients and the
    /// faults so far. The property checks read this field.
    pub cluster: State,
    /// The protocol mechanisms (such as read repair) that were used. A mechanism from the
    /// scenario's `reaches` is in the set if the last step used it. A mechanism from
    /// `ActorCluster::goal` is in the set if any step of the run used it.
    pub(crate) reached: Marks,
    /// This state as the bound on delays tracks it: with its late messages and the number of delays
    /// so far. `None` if the model has no such bound, or if the run has exceeded it.
    pub(crate) delayed: Option<Arc<Delayed>>,
}

impl ActorState {
    /// Returns this state in the cluster model's representation.
    pub fn cluster(&self) -> &State {
        &self.cluster
    }

    /// Returns the fields that equality and hashing use. Of each actor it takes only `callers`,
    /// because `self.cluster` already contains the rest of the actor's state.
    fn identity(&self) -> impl Hash + PartialEq + '_ {
        let callers: Vec<_> = self.actors.iter().filter_map(|slot| slot.callers()).collect();
        (
            &self.cluster,
            callers,
            &self.history,
            self.reached,
            self.delayed.as_ref().map(|it| it.fingerprint),
        )
    }
}

impl Hash for ActorState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.identity().hash(hasher);
    }
}

impl PartialEq for ActorState {
    fn eq(&self, other: &ActorState) -> bool {
        self.identity() == other.identity()
    }
}

impl fmt::Debug for ActorState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.cluster.fmt(f)
    }
}
