//! A whole node without I/O (sans-I/O), shared by real and simulated clusters. A driver sends and
//! receives the datagrams of a `Server`, gives it the time, and commits its store.
//!
//! The modules serve the project's own drivers, and are not a library API.
//!
//! | module | purpose |
//! |---|---|
//! | `node` | the node, and one iteration of its event loop |
//! | `driver` | the order of an iteration: inputs, timers, commit, send |
//! | `addresses`, `names` | which address belongs to which member; names for ids |
//! | `sources` | which of a machine's addresses a datagram is sent from |
//! | `delays`, `timers` | how long the core's delays are, and which timers run |
//! | `gossip` | when to gossip, and with which peer |
//! | `admission` | which requests are refused under load, and how long bulk work waits |
//! | `metrics` | all metrics for Prometheus |
//! | `admin` | what an operator concludes from the status of all nodes |
//! | `storage` | the storage engine: a write-ahead log |
//! | `trees` | a store whose Merkle trees are in memory |
//! | `cluster`, `file` | the table `[cluster]`, and files that contain it |
#![warn(missing_docs)]

#[doc(hidden)]
pub mod addresses;
#[doc(hidden)]
pub mod admin;
#[doc(hidden)]
pub mod admission;
#[doc(hidden)]
pub mod cluster;
#[doc(hidden)]
pub mod delays;
#[doc(hidden)]
pub mod driver;
#[doc(hidden)]
pub mod file;
#[doc(hidden)]
pub mod gossip;
#[doc(hidden)]
pub mod internal;
#[doc(hidden)]
pub mod metrics;
mod names;
#[doc(hidden)]
pub mod node;
mod sources;
#[doc(hidden)]
pub mod storage;
#[doc(hidden)]
pub mod timers;
#[doc(hidden)]
pub mod trees;

#[doc(hidden)]
pub use node::Server;
