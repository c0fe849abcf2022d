//! A seeded simulator: runs the production node ([`dynamo_server::Server`]) with simulated time,
//! network, disks, clients and faults. It has one thread and handles one event after the other. The
//! same setup and seed give the same run, bit for bit, on every machine.
//!
//! A run has two phases. While clients send requests, faults happen. Then all faults end, and the
//! cluster must become healthy and fully replicated again. Every answer and every change of a disk
//! is checked against the true history at once.

// The modules of this crate are layers. A layer uses only the layers above it in this table.
//
// | layer | job |
// |---|---|
// | `base/` | simulated time, random numbers and threads |
// | `pbs/` | estimates probabilistically bounded staleness, without running the protocol core |
// | `file/` | the setup file, which describes what to simulate |
// | `results/` | the results of one run, and of many runs |
// | `parts/` | independent components: disks, links, loads and the history checker |
// | `world/` | the *world*, which is the whole state of a run, and its event loop |
// | `runs/` | the ways to run a world: one seed, many seeds, the client library, scripts |

mod base;
mod file;
mod parts;
pub mod pbs;
mod results;
mod runs;
mod world;

pub use file::changes::Changes;
pub use file::demands::{Demand, demand_on};
pub use file::procedure::Procedure;
pub use file::setup::Target;
pub use file::setup::*;
pub use file::steady::{Steady, WritePattern};
pub use parts::load::Keys;
pub use parts::sockets::SentDatagrams;
pub use results::outcome::{AGES_MS, FaultKind, Outcome, Probe, Staleness, Tally, Violation};
pub use results::refinement::{Deviation, Refine, Refinement};
pub use results::seeds::{Seeds, Shard};
pub use results::service::{Durations, Phase, SLICES, Seen, Served, Service};
pub use results::sum::{FORMAT, Sum};
#[cfg(unix)]
pub use runs::library::cluster::{LibraryCluster, NodeFault};
pub use runs::mutation::{MutationTarget, run_mutated};
pub use runs::sweep::sweep_until;
pub use runs::{live, scripted, stepped};
