//! The format of the setup file, which describes what to simulate. `faults.toml` is the default
//! setup.
//!
//! | file | purpose |
//! |---|---|
//! | `setup.rs` | the cluster, the network, the machines, the load and the faults |
//! | `check.rs` | reads and validates a setup, and converts it to the core's configuration |
//! | `changes.rs` | the table `[changes]`: how an operator changes members and quorums |
//! | `procedure.rs` | the names of the operator's procedures that can be simulated |
//! | `steady.rs` | the table `[steady]`: writes that continue after the last fault |
//! | `targets.rs` | finds the nodes and zones that faults and links name |
//! | `unsteady.rs` | the table `[steady.links]`: network conditions that change over time |
//! | `demands.rs` | which properties must hold, are only counted, or are not checked |

pub(crate) mod changes;
pub(crate) mod check;
pub(crate) mod demands;
pub(crate) mod procedure;
pub(crate) mod setup;
pub(crate) mod steady;
mod targets;
pub(crate) mod unsteady;
