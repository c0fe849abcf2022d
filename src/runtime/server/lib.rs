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
//! | `memory` | how a node divides its memory, and which writes it refuses when memory runs low |
//! | `metrics` | all metrics for Prometheus |
//! | `admin` | what an operator concludes from the status of all nodes |
//! | `storage` | the storage engine: a write-ahead log |
//! | `trees` | a store whose Merkle trees are in memory |
//! | `cluster`, `file` | the table `[cluster]`, and files that contain it |
pub mod addresses;
pub mod admin;
pub mod admission;
pub mod cluster;
pub mod delays;
pub mod driver;
pub mod file;
pub mod gossip;
pub mod memory;
pub mod metrics;
mod names;
pub mod node;
mod sources;
pub mod storage;
pub mod timers;
pub mod trees;

pub use admin::catch_up::AskPages;
pub use node::Server;
pub use node::resolve_host;
pub use sources::Sources;
