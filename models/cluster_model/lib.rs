//! The cluster model: the protocol's own nodes, a network, scripted clients, and faults with budgets.
//! Programs reach this crate through `dynamo-models`.
//!
//! | source | what it is |
//! |---|---|
//! | `model.rs` | [`ClusterModel`], which puts the rules together. Start here |
//! | `state.rs`, `action.rs` | [`State`] and [`Action`] |
//! | `client.rs`, `network.rs`, `faults.rs`, `operators.rs` | the rules |
//! | `identify.rs` | which puts a copy or an answer has |
//! | `properties/` | evaluate safety, convergence and availability |
//! | `reductions/` | make the state space smaller |
//! | `packed/` | the same states as rows of numbers, for speed |
//! | [`search`] | runs `dynamo-engine` with Dynamo's properties and faults |
//! | [`trace`] | one run, and its formats |
//!
//! Traces cannot be a crate above this one: `Model::as_svg` in `stateright.rs` draws a trace, and
//! only this crate may implement that trait for [`ClusterModel`].

#![warn(missing_docs)]

mod action;
mod ambient;
mod client;
#[doc(hidden)]
mod compat;
mod config;
mod demands;
mod describe;
mod disk;
mod down;
mod driver;
mod duties;
mod expiry;
mod faults;
mod founding;
pub mod hashed;
mod heartbeats;
mod identify;
mod inputs;
#[doc(hidden)]
pub mod internal;
mod members;
mod memo;
mod model;
mod network;
#[doc(hidden)]
pub mod numbers;
mod observe;
mod operators;
mod packed;
#[doc(hidden)]
pub mod placements;
mod plan;
mod premise;
mod properties;
mod recovery;
mod reductions;
mod refinement;
mod rivals;
pub mod search;
mod sessions;
mod setup;
mod shown;
mod space;
mod state;
#[cfg(feature = "stateright")]
#[doc(hidden)]
pub mod stateright;
mod table;
pub mod trace;
mod variant;
mod waits;
mod witness;
mod work;

pub use action::Action;
pub(crate) use action::names_of;
#[doc(hidden)]
pub use describe::write_node;
pub use disk::Disk;
#[doc(hidden)]
pub use dynamo_judge::small::{Ghost, Operation, Phase, Puts};
pub use dynamo_scenario::Kind;
#[doc(hidden)]
pub use expiry::expire;
#[doc(hidden)]
pub use memo::{Event, Handled};
pub use model::{ClusterModel, ModelError};
pub use observe::Seen;
pub use packed::{Packed, PackedAction, PackedState};
pub use plan::{Plan, client_of, request_id};
pub use properties::availability::Unanswered;
#[doc(hidden)]
pub use reductions::abstraction::{AbstractState, AbstractStep, Abstraction, PremiseError};
#[doc(hidden)]
pub use reductions::bounded::{Bound, Bounded, BoundedAction, BoundedState, Class};
#[doc(hidden)]
pub use reductions::narrowed::{MOST_STATES_AHEAD, Narrowed, Orders};
#[doc(hidden)]
pub use space::{DEVIATED, reached};
pub use state::{
    Client, Envelope, Host, Memory, Network, Nodes, Process, Run, State, Violated, Waiting,
};
#[doc(hidden)]
pub use variant::Variant;
#[doc(hidden)]
pub use {compat::Hosts, table::Table};
#[doc(hidden)]
pub use {demands::Demand, premise::Premise, witness::Unmet};
