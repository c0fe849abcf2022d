//! The model of a cluster and the searches over it: everything whose speed counts, so this crate is optimised. Users take it
//! from `dynamo-models`, which adds what asks many questions or none.
//!
//! | module | what it is for |
//! |---|---|
//! | [`scenario`] | the question, read from a TOML file: cluster, clients, faults, properties |
//! | [`world`] | the cluster model: the protocol's own nodes, network, clients, faults, judged properties |
//! | [`explore`] | the searches of `dynamo-engine`, with Dynamo's properties and faults |
//! | [`check`] | decides each property of a scenario by the cheapest search that can |
//! | `families` | generated scenarios, tried by seeded runs |
//! | [`seal`] | values that cache their hash |
//! | [`trace`] | one run as text, JSON, Mermaid, SVG or ShiViz, and its replay |
//! | [`situation`] | what a node was given and did, to compare real runs with a state space |
//! | [`numbers`] | numbers as texts show them |
//! | `stateright` | the same cluster as a Stateright model and as Stateright actors |

pub mod check;
pub mod explore;
#[doc(hidden)]
pub mod families;
pub mod numbers;
mod placements;
pub mod scenario;
pub mod seal;
pub mod situation;
#[cfg(feature = "stateright")]
pub mod stateright;
pub mod trace;
pub mod world;

pub use dynamo_engine::clock;

/// A hash of the sources of the core, of the engine and of this crate. A search goes on only from a checkpoint with the same hash.
const SOURCES: &str = env!("DYNAMO_SOURCES");
