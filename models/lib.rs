//! The model checker for Dynamo: it explores every state of a small cluster, and checks the
//! properties of a scenario.
//!
//! To use the crate, load a [`scenario::Scenario`] and run a [`check::Check`].
//!
//! | module | what it is for |
//! |---|---|
//! | [`scenario`] | the input, read from a TOML file: cluster, clients, faults, properties |
//! | [`check`] | decides each property of a scenario with the cheapest sufficient search |
//! | [`trace`] | one run as text, JSON, Mermaid, SVG or ShiViz, and its replay |
//! | `stateright` | the cluster as a Stateright model and as Stateright actors |
//! | [`world`] | the cluster model: real protocol nodes, a network, clients and faults |
//! | [`explore`] | the limits, progress and results of a search, from `dynamo-engine` |
//! | [`hashed`] | shared values that cache their hash, from which states are built |
//!
//! To read the source, start with these files:
//!
//! | file | what it is |
//! |---|---|
//! | `actor.rs` | the protocol's node as a Stateright actor |
//! | `actor_model.rs` | a cluster of these actors as a Stateright model |
//! | `cluster_model.rs` | the cluster model: the same runs, without Stateright |
//! | `properties.rs` | the properties that Stateright checks, and user-defined ones |
//!
//! The remaining modules implement verbs of the `dynamo` command, and are hidden from this
//! documentation:
//!
//! | module | what it is for |
//! |---|---|
//! | `promises` | what one cluster configuration guarantees, and the faults that break it |
//! | `theorems` | the same for many configurations, as a table |
//! | `ways` | the search for minimal sets of faults that both of these use |
//! | `museum` | known bugs of Dynamo-like stores, each with a scenario that shows it |
//! | `families` | randomly generated scenarios, tested by seeded runs |
//! | `shrink` | finds the parts that make a scenario too large to check |
//! | `incident` | reduces a violation in a long run to a shortest counterexample |
//! | `moment` | turns the state of a key in a real cluster into a scenario |
//! | `situation` | compares the steps of real nodes with those of a state space |
//! | `numbers` | formats numbers for messages |

#![warn(missing_docs)]

pub mod check;
#[doc(hidden)]
mod compat;
pub mod explore;
#[doc(hidden)]
pub mod families;
#[doc(hidden)]
pub mod museum;
#[doc(hidden)]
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
#[doc(hidden)]
pub use dynamo_engine::clock;
pub use questions::{incident, moment, shrink, theorems, ways};
use shared::placements;
pub use shared::{hashed, numbers, situation};

/// A hash of the source code of the protocol, the search engine and this crate. Checkpoints and
/// cached results are reused only if this hash is unchanged, because different code may give
/// different results.
#[doc(hidden)]
pub const SOURCES: &str = env!("DYNAMO_SOURCES");
