//! The choice of the model and of the engine that searches it.

use super::can_judge_depth_first;
use crate::scenario::Property;

/// The model that a [`Check`](super::Check) searches. Both encodings have the same actions and
/// the same verdicts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Encoding {
    /// The hand-written cluster model. It is the faster encoding.
    #[default]
    Cluster,
    /// Stateright actors: [`ActorCluster`](crate::stateright::ActorCluster).
    #[cfg(feature = "stateright")]
    Actor,
}

impl Encoding {
    /// Returns the engine that searches this model if the user chooses none.
    pub(super) fn usual_engine(self) -> Engine {
        match self {
            Encoding::Cluster => Engine::Dynamo,
            #[cfg(feature = "stateright")]
            Encoding::Actor => Engine::StaterightBfs,
        }
    }
}

/// The search algorithm that a [`Check`](super::Check) uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Engine {
    /// This project's own breadth-first search. It is the default for the cluster model.
    Dynamo,
    /// This project's own depth-first search, which needs less memory. Its counterexamples may not
    /// be the shortest, and it does not check the properties about convergence.
    DynamoDfs,
    /// Stateright's breadth-first checker. It is the default for the actor model.
    #[cfg(feature = "stateright")]
    StaterightBfs,
    /// Stateright's depth-first checker.
    #[cfg(feature = "stateright")]
    StaterightDfs,
}

impl Engine {
    pub(super) fn is_depth_first(self) -> bool {
        match self {
            Engine::Dynamo => false,
            Engine::DynamoDfs => true,
            #[cfg(feature = "stateright")]
            Engine::StaterightBfs => false,
            #[cfg(feature = "stateright")]
            Engine::StaterightDfs => true,
        }
    }

    /// Whether this engine can check `property` on the given model (`encoding`). Always true for
    /// the actor model, because our own engine then checks every property that Stateright cannot
    /// check.
    pub fn can_judge(self, encoding: Encoding, property: Property) -> bool {
        if encoding != Encoding::Cluster {
            return true;
        }
        match self {
            Engine::Dynamo => true,
            Engine::DynamoDfs => can_judge_depth_first(property),
            #[cfg(feature = "stateright")]
            Engine::StaterightBfs | Engine::StaterightDfs => {
                dynamo_actor::search::can_judge(property)
            }
        }
    }
}
