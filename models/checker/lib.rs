//! The model checker for Dynamo: it explores every state of a small cluster, and checks the
//! properties of a scenario.
//!
//! To use the crate, load a [`scenario::Scenario`] and run a [`check::Check`].
//!
//! | module | what it is for |
//! |---|---|
//! | [`scenario`] | the input, read from a TOML file: cluster, clients, faults, properties |
//! | [`check`] | decides each property of a scenario with the cheapest sufficient search |
//! | [`application`] | checks your own code, which then runs unchanged on real nodes |
//! | [`why`] | finds the settings and protections on which a verdict depends |
//! | [`trace`] | one run as text, JSON, Mermaid, SVG or ShiViz, and its replay |
//! | `stateright` | the cluster as a Stateright model and as Stateright actors |
//! | [`cluster_model`] | real protocol nodes, a network, clients and faults |
//! | [`search`] | the limits, progress and results of a search |
//!
//! `models/README.md` is a guide to the source.

// The modules form layers. A module may use only those that are above it in this table.
//
// | layer | job |
// |---|---|
// | `guarantees/` | what the theorems, the table and the rules say without a search |
// | `ideal_store/` | searches the runs of some clients on a store without nodes |
// | `check/` | chooses the searches for one scenario, and derives its verdicts |
// | `application/` | turns a user's clients into scenarios, and sums up their checks |
// | `analyses/` | runs many checks: `--why`, `promises`, `theorems`, `museum`, generated scenarios |
// | `explorer/` | opens Stateright's Explorer with the verdicts of a check |
// | `stateright.rs` | the public names of the Explorer and of `dynamo-actor` |

#![warn(missing_docs)]

#[doc(hidden)]
pub mod analyses;
pub mod application;
pub mod check;
#[cfg(feature = "stateright")]
mod explorer;
#[doc(hidden)]
mod guarantees;
mod ideal_store;
#[cfg(feature = "stateright")]
pub mod stateright;

#[doc(inline)]
pub use analyses::why;
pub use dynamo_cluster_model::{self as cluster_model, search};
pub use dynamo_engine::clock;
pub use dynamo_scenario as scenario;

/// One run of the model, its formats, and the searches that find one.
pub mod trace {
    pub use crate::check::find::{self, Found, counterexample, example};
    pub use dynamo_cluster_model::trace::*;
}

/// A hash of the source code of the protocol, the search engine and this crate. Checkpoints and
/// cached results are reused only if this hash is unchanged, because different code may give
/// different results.
pub const SOURCES: &str = env!("DYNAMO_SOURCES");
