//! A state of the Stateright actors.
//!
//! | file | job |
//! |---|---|
//! | `steps.rs` | one step of one actor in Stateright's `ActorModel` |
//! | `history.rs` | the clients' calls and answers |

pub(crate) mod history;
pub(crate) mod steps;

use dynamo_cluster_model::hashed::Hashed;
use dynamo_cluster_model::search::{Marks, Space as _};
use dynamo_cluster_model::{Background, Delayed, Packed, PackedState, State, Violated};
use history::History;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, OnceLock};

/// A state of an [`ActorCluster`](crate::model::ActorCluster).
#[derive(Clone)]
pub struct ActorState {
    /// The actors, the messages in flight, the clients and the faults so far, in compact form: each
    /// part is stored as an index into `tables`.
    pub(crate) packed: PackedState,
    /// The shared tables that map the indexes in `packed` to the parts of the state.
    pub(crate) tables: Arc<Packed>,
    /// The state `packed` in its expanded form, computed on first use. Most states of a search
    /// never need this form.
    pub(crate) unpacked: OnceLock<Box<State>>,
    /// The clients' calls and answers, if a property reads them.
    pub(crate) history: Option<Hashed<History>>,
    /// The set of background messages (those that belong to no client request) that the run has
    /// sent so far. Present only if the search lets such messages arrive any number of times.
    pub(crate) background: Option<Background>,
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
        let unpack = || State { violated: self.violated(), ..self.tables.unpack(&self.packed) };
        self.unpacked.get_or_init(|| Box::new(unpack()))
    }

    /// Returns the properties that are false in this state.
    pub(crate) fn violated(&self) -> Violated {
        let mut violated = Violated(self.tables.violated(&self.packed).0 as u32);
        if let Some(history) = &self.history {
            history.judge(&mut violated);
        }
        violated
    }

    /// Returns the fields that equality and hashing use.
    fn identity(&self) -> impl Hash + PartialEq + '_ {
        let cluster = match &self.delayed {
            Some(delayed) => delayed.fingerprint,
            None => self.tables.fingerprint(&self.packed),
        };
        // Rotate the hash of the background set. Otherwise a message in that set and the same
        // message in flight could give the same sum, although the states differ.
        let background = self.background.map_or(0, |set| set.hash.rotate_left(1));
        (cluster.wrapping_add(background), &self.history, self.reached)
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
        self.cluster().fmt(f)
    }
}
