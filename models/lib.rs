//! The model checker: explores every state of small Dynamo clusters and judges the properties of a scenario.
//!
//! Read these files of this folder first. They are compiled as part of `checker/`, which is optimised and links to them.
//!
//! | file | what it is |
//! |---|---|
//! | `actor.rs` | the protocol's node as a Stateright actor |
//! | `actor_model.rs` | a cluster of these actors as a Stateright model |
//! | `cluster_model.rs` | the cluster model: the same runs, without Stateright |
//! | `properties.rs` | the properties that Stateright checks, and the view of a state for properties of users |
//!
//! This crate passes the modules of `checker/` on: begin with [`scenario`] and [`check`]. Its own modules choose questions for
//! the checker and put its answers into words. They take no time, so they are not optimised.
//!
//! | module | what it is for |
//! |---|---|
//! | [`theorems`] | for each configuration, which properties hold, and the minimal faults that break the others |
//! | [`promises`] | the same for one given cluster, in terms of what its clients can rely on |
//! | [`ways`] | the minimal sets of faults that break a property in some worlds |
//! | [`shrink`] | finds what makes a scenario too large to explore |
//! | [`incident`] | from a broken promise in a long run to the shortest run that breaks it |
//! | [`moment`] | what real nodes held of a key at some step, as a scenario |
//! | [`museum`] | known bugs of Dynamo-like stores, each as a scenario that shows it |

pub mod museum;
pub mod promises;
mod questions;

#[doc(hidden)]
pub use dynamo_checker::families;
#[cfg(feature = "stateright")]
pub use dynamo_checker::stateright;
pub use dynamo_checker::{check, clock, explore, numbers, scenario, seal, situation, trace, world};
pub use questions::{incident, moment, shrink, theorems, ways};

/// A hash of the sources of the core, of the checker and of this crate. Stored results are reused only if this hash is the
/// same: other sources may have given other results.
pub const SOURCES: &str = env!("DYNAMO_SOURCES");
