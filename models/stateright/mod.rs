//! Dynamo for Stateright, in two encodings. `docs/stateright.md` is the manual.
//!
//! | encoding | model | a step of a node is run by |
//! |---|---|---|
//! | actor | [`ActorCluster`], of [`NodeActor`]s | Stateright's `ActorModel` |
//! | cluster | [`ClusterModel`](crate::cluster_model::ClusterModel) | the model itself, with a cache |

mod actor_space;
mod checker;
pub(crate) mod explorer;
pub(crate) mod history;
pub mod json;
pub(crate) mod numbered;
mod passes;
pub(crate) mod steps;

pub use crate::actor::{LocalEvent, NodeActor, NodeState};
pub use crate::actor_model::{ActorCluster, ActorState};
pub use crate::cluster_model::stateright::{EXPLORE_EVERYTHING, Judged, Msg, OwnedTimer};
#[doc(hidden)]
pub use crate::compat::stateright::*;
pub(crate) use crate::properties::UserProperty;
pub use crate::snapshot::{Snapshot, Stored};
pub use checker::{Order, can_judge, check, run};
pub use explorer::{Encodes, Explorer, ExplorerError, free_address, listen};
pub(crate) use passes::{example_on_actors, on_actors, own_on_actors};
