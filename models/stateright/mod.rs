//! Dynamo for Stateright, in two encodings. `docs/stateright.md` is the manual.
//!
//! | encoding | model | a step of a node is run by |
//! |---|---|---|
//! | actor | [`ActorCluster`], of [`NodeActor`]s | Stateright's `ActorModel` |
//! | cluster | [`ClusterModel`](crate::world::ClusterModel) | the model itself, with a cache |
//!
//! [`ActorEncoding`] is a third, smaller model. It is a plain `ActorModel` in which clients are
//! actors too. It supports only strict quorums without background work. Unlike the actor model
//! above, it does not take its possible actions from the cluster model. So
//! `models/tests/encodings.rs` can use it as an independent check of the reachable states.

#[path = "../actor.rs"]
mod actor;
#[path = "../actor_model.rs"]
mod actor_model;
mod actors;
mod checker;
mod encoding;
mod explorer;
mod history;
pub mod json;
mod model;
mod numbered;
mod passes;
#[path = "../properties.rs"]
mod properties;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::compat::actors::DynamoNode;
pub use actor::{LocalEvent, NodeActor, NodeState};
pub use actor_model::{ActorCluster, ActorState};
pub use actors::{Msg, OwnedTimer, Participant, ParticipantState, Saved};
pub use checker::{Judged, Order, can_judge, check, run};
pub use encoding::{
    ActorEncoding, Encoded, EncodedAction, EncodedState, EncodingError, observed, seen,
};
pub use explorer::{
    Browsable, Encodes, Explorable, Explorer, ExplorerError, Opening, browse_actors,
    browse_cluster, explorer_path, free_address, listen, serve,
};
pub use model::EXPLORE_EVERYTHING;
pub(crate) use passes::{example_on_actors, on_actors, own_on_actors};
pub(crate) use properties::UserProperty;
pub use properties::{Snapshot, Stored};
