//! Dynamo for Stateright, in two encodings. `docs/stateright.md` is the manual.
//!
//! | encoding | model | a step of a node is run by |
//! |---|---|---|
//! | actor | [`ActorCluster`], of [`NodeActor`]s | Stateright's `ActorModel` |
//! | cluster | [`ClusterModel`](crate::cluster_model::ClusterModel) | the model itself, with a cache |
//!
//! [`Explorer`] shows either model in a browser, and [`json`] is the wire format of spawned actors.

pub use dynamo_actor::json;

pub use crate::cluster_model::stateright::Judged;
pub use crate::explorer::{Encodes, Explorer, ExplorerError, listen};
pub use dynamo_actor::message::Msg;
pub use dynamo_actor::model::ActorCluster;
pub use dynamo_actor::node::{NodeActor, NodeState};
pub use dynamo_actor::search::{Order, PackedActors, can_judge, run};
pub use dynamo_actor::snapshot::{Snapshot, Stored};
pub use dynamo_actor::state::ActorState;
