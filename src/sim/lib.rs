//! A seeded simulator: runs the production node ([`dynamo_shell::Shell`]) with simulated time,
//! network, disks, clients and faults. It has one thread and handles one event after the other. The
//! same setup and seed give the same run, bit for bit, on every machine.
//!
//! A run has two phases. While clients send requests, faults happen. Then all faults end, and the
//! cluster must be whole. Every answer and every change of a disk is checked against the true
//! history at once.
//!
//! | module | purpose |
//! |---|---|
//! | `setup`, `simulation`, `check` | the file that describes what to simulate, and its checks |
//! | `world`, `queue` | the state of a run, and its event loop |
//! | `host`, `restarts`, `driver`, `disk`, `log` | machines: the node that ships, with a simulated clock and disk |
//! | `network`, `bandwidth`, `unsteady`, `places` | links, addresses, and the datagrams on their way |
//! | `load`, `clients` | what clients request, and what they remember |
//! | `library`, `sockets`, `attempts` | the shipped client library, and the check that it applies a put once |
//! | `faults`, `mending` | when faults happen, what they do, and how convergence is checked |
//! | `mutation` | a fault for tests: changed datagrams and logs with right checksums |
//! | `operator` | joins, leaves, replacements, and changes of N, R and W |
//! | `procedures` | the manual's procedures: dead nodes, addresses, backups, full disks, reaping |
//! | `steady`, `backlog` | writes that go on after the last fault, and the work that must end meanwhile |
//! | `ending` | what must be true at the end of a run |
//! | `judge` | compares answers and disks with the true history (crate `dynamo-judge`) |
//! | `refinement` | compares the steps of nodes with the proved model (crate `dynamo-proofs`) |
//! | `outcome`, `sum`, `sweep`, `shrink` | results of many runs; smaller setups that still fail |
//! | `scripted` | a run with the requests and faults of a scenario, to compare it with the model |
//! | `live` | a cluster that a page shows and breaks |
//! | [`pbs`] | probabilistically bounded staleness, without the core |

#![warn(missing_docs)]

mod attempts;
mod backlog;
mod bandwidth;
mod check;
mod clients;
#[doc(hidden)]
mod compat;
mod disk;
mod driver;
mod ending;
mod faults;
mod host;
mod judge;
#[cfg(unix)]
mod library;
#[doc(hidden)]
pub mod live;
mod load;
mod log;
mod mending;
mod mutation;
mod network;
mod operator;
mod outcome;
pub mod pbs;
mod places;
mod procedures;
mod queue;
mod reads;
mod refinement;
mod restarts;
#[doc(hidden)]
pub mod scripted;
mod setup;
mod shrink;
mod simulation;
mod sockets;
mod steady;
#[doc(hidden)]
pub mod stepped;
mod sum;
mod sweep;
mod unsteady;
mod world;

pub use judge::{Judgement, judgement};
pub use load::Keys;
pub use outcome::{AGES_MS, FaultKind, Outcome, Probe, Staleness, Tally, Violation};
pub use procedures::Procedure;
pub use refinement::{Deviation, Refine, Refinement};
pub use setup::*;
pub use shrink::shrink;
pub use simulation::{Changes, Library, Simulation};
pub use steady::{Steady, WritePattern};
pub use sum::{FORMAT, Sum};
pub use sweep::{MAX_RUNS, Seeds, Shard, sweep, sweep_refining};

use anyhow::Result;
use dynamo_protocol::policy::Policy;
use world::Prepared;

/// Items for the other crates of this project. They are not an API, and may change in any version.
#[doc(hidden)]
pub mod internal {
    #[cfg(unix)]
    pub use crate::library::cluster::{LibraryCluster, NodeFault};
    pub use crate::mutation::{MutationTarget, run_mutated};
    pub use crate::sockets::SentDatagrams;
    pub use crate::sweep::sweep_until;
}

/// Simulates one run. The same setup and seed give the same outcome.
pub fn run(setup: &Setup, seed: u64) -> Result<Outcome> {
    Simulation::from(setup.clone()).run(seed)
}

/// Simulates one run with a variant of the protocol (`policy`), such as a known bug from the
/// museum. Compares each step of a node with the proved model.
#[doc(hidden)]
pub fn run_with_policy(setup: &Setup, seed: u64, policy: Policy) -> Result<(Outcome, Refinement)> {
    let prepared = Prepared::new(&setup.clone().into())?.with_policy(policy);
    let (outcome, steps) = prepared.run_refining(seed, u64::MAX);
    Ok((outcome, Refinement { checked: Refine::All, steps }))
}
