//! The parts of the cluster model: its state, its actions, and the rules for clients, network and
//! faults. [`ClusterModel`] in `models/cluster_model.rs` puts them together.

mod action;
mod agree;
mod ahead;
mod cart;
mod client;
#[path = "../cluster_model.rs"]
mod cluster_model;
mod config;
mod describe;
mod disk;
mod driver;
mod duties;
mod expiry;
mod faults;
mod founding;
mod heartbeats;
mod idle;
mod inputs;
mod judge;
mod kind;
mod memo;
mod network;
mod observe;
mod operators;
mod packed;
mod plan;
mod refinement;
mod rivals;
mod setup;
mod shown;
mod space;
mod state;
mod symmetry;
mod table;
mod variant;
mod witness;

pub use action::Action;
pub(crate) use action::names_of;
pub use ahead::Unanswered;
pub use cluster_model::{ClusterModel, ModelError};
#[cfg(feature = "stateright")]
pub(crate) use describe::write_node;
pub use disk::Disk;
#[cfg(feature = "stateright")]
pub(crate) use driver::Hosts;
#[doc(hidden)]
pub use dynamo_judge::small::{Ghost, Operation, Phase, Puts};
#[cfg(feature = "stateright")]
pub(crate) use expiry::expire;
pub use kind::Kind;
pub(crate) use memo::{Event, Handled};
pub use observe::Seen;
#[doc(hidden)]
pub use packed::{Abstraction, PremiseError};
pub(crate) use packed::{MOST_STATES_AHEAD, Narrowed, Orders};
pub use packed::{Packed, PackedAction, PackedState};
pub use plan::{Plan, client_of, request_id};
pub(crate) use space::{DEVIATED, reached};
pub use state::{
    Client, Envelope, Host, Memory, Network, Nodes, Process, Run, State, Violated, Waiting,
};
pub(crate) use variant::Variant;
pub(crate) use witness::Premise;
