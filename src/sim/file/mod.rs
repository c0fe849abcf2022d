//! The file that describes what to simulate. `faults.toml` is the default one.
//!
//! | file | purpose |
//! |---|---|
//! | `setup.rs` | the cluster, the network, the machines, the load and the faults |
//! | `check.rs` | validates a setup, and converts it to the core's configuration |
//! | `simulation.rs` | a whole file: the setup, `[changes]`, `[steady]` and `[library]` |
//! | `procedure.rs` | the names of the manual's procedures |
//! | `steady.rs` | the table `[steady]` |
//! | `unsteady.rs` | the table `[steady.links]` |
//! | `judgement.rs` | the properties that a simulation demands, counts or ignores |

pub(crate) mod check;
pub(crate) mod judgement;
pub(crate) mod procedure;
pub(crate) mod setup;
pub(crate) mod simulation;
pub(crate) mod steady;
pub(crate) mod unsteady;
