//! The model checker: explores every state of small Dynamo clusters and judges the properties of a scenario.
//!
//! Read these files of this folder first.
//!
//! | file | what it is |
//! |---|---|
//! | `actor.rs` | the protocol's node as a Stateright actor |
//! | `actor_model.rs` | a cluster of these actors as a Stateright model |
//! | `cluster_model.rs` | the cluster model: the same runs, without Stateright |
//! | `properties.rs` | the properties that Stateright checks, and the view of a state for properties of users |
//!
//! To use the crate, begin with [`scenario`] and [`check`].
//!
//! | module | what it is for |
//! |---|---|
//! | [`scenario`] | the question, read from a TOML file: cluster, clients, faults, properties |
//! | [`world`] | the cluster model: the protocol's own nodes, network, clients, faults, judged properties |
//! | [`explore`] | the searches of `dynamo-engine`, with Dynamo's properties and faults |
//! | [`check`] | decides each property of a scenario by the cheapest search that can |
//! | `families` | generated scenarios, tried by seeded runs |
//! | [`hashed`] | values that cache their hash |
//! | [`trace`] | one run as text, JSON, Mermaid, SVG or ShiViz, and its replay |
//! | [`situation`] | what a node was given and did, to compare real runs with a state space |
//! | [`numbers`] | numbers as texts show them |
//! | `stateright` | the same cluster as a Stateright model and as Stateright actors |
//! | [`theorems`] | for each configuration, which properties hold, and the minimal faults that break the others |
//! | [`promises`] | the same for one given cluster, in terms of what its clients can rely on |
//! | [`ways`] | the minimal sets of faults that break a property in some worlds |
//! | [`shrink`] | finds what makes a scenario too large to explore |
//! | [`incident`] | from a broken promise in a long run to the shortest run that breaks it |
//! | [`moment`] | what real nodes held of a key at some step, as a scenario |
//! | [`museum`] | known bugs of Dynamo-like stores, each as a scenario that shows it |

pub mod check;
mod compat;
pub mod explore;
#[doc(hidden)]
pub mod families;
pub mod museum;
pub mod promises;
mod questions;
pub mod scenario;
mod shared;
#[cfg(feature = "stateright")]
pub mod stateright;
pub mod trace;
pub mod world;

#[doc(hidden)]
pub use compat::seal;
pub use dynamo_engine::clock;
pub use questions::{incident, moment, shrink, theorems, ways};
use shared::placements;
pub use shared::{hashed, numbers, situation};

/// A hash of the sources of the core, of the engine and of this crate. Stored results are reused only if this hash is the
/// same: other sources may have given other results.
pub const SOURCES: &str = env!("DYNAMO_SOURCES");
