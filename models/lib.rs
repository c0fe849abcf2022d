//! The model checker: explores every state of small Dynamo clusters and judges the properties of a scenario.
//!
//! The model and its searches are in `checker/`, and this crate passes them on: begin with [`scenario`] and [`check`]. Its own modules
//! choose questions for the checker and put its answers into words. They take no time, so they are not optimised.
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

pub mod incident;
pub mod moment;
pub mod museum;
pub mod promises;
pub mod shrink;
pub mod theorems;
pub mod ways;

#[doc(hidden)]
pub use dynamo_checker::families;
#[cfg(feature = "stateright")]
pub use dynamo_checker::stateright;
pub use dynamo_checker::{check, clock, explore, numbers, scenario, seal, situation, trace, world};

/// A hash of the sources of the core, of the checker and of this crate. Stored results are reused only if this hash is the
/// same: other sources may have given other results.
pub const SOURCES: &str = env!("DYNAMO_SOURCES");
