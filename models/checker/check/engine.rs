//! The choice of the model and of the engine that searches it.

use super::can_judge_depth_first;
use crate::cluster_model::{Action, ClusterModel};
use crate::scenario::Property;
use crate::search::{Exploration, Limits, Progress};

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

/// Searches the full cluster model for violations of `properties`, with one of Stateright's
/// checkers or with our depth-first engine. `engine` must not be our breadth-first engine.
pub(super) fn search_with(
    engine: Engine,
    model: &ClusterModel,
    properties: &[Property],
    limits: Limits,
    progress: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<Action> {
    // `Engine::order` returns a search order only for Stateright's engines.
    #[cfg(feature = "stateright")]
    if let Some(order) = engine.order() {
        return dynamo_actor::search::run(model.clone(), properties, order, limits, progress);
    }
    assert_eq!(engine, Engine::DynamoDfs);
    model.search_depth_first(properties, limits, progress)
}
