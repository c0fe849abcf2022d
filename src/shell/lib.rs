//! A whole node without I/O, and what else the real and the simulated cluster share. The driver of a [`Shell`] carries
//! its datagrams, shows it the time, and commits its store.
//!
//! | module | purpose |
//! |---|---|
//! | [`node`] | the node: one turn after the other |
//! | `driver` | the order of an iteration: inputs, timers, commit, send |
//! | [`wire`] | frames, datagrams, and what waits to be sent |
//! | `addresses`, `names` | which address belongs to which member; names for ids |
//! | [`delays`], [`timers`] | how long the core's delays are, and which timers run |
//! | [`gossip`] | when to gossip, and with which peer |
//! | [`admission`] | which requests are refused under load, and how long bulk work waits |
//! | [`counters`], [`metrics`] | counts of what the core notes; all figures for Prometheus |
//! | [`log`] | the store: an append-only log |
//! | [`trees`] | a store whose Merkle trees are in memory |
//! | [`latency`], [`leg`] | distributions of network latency, for each leg of a request |
//! | [`cluster`], [`mod@file`] | the table `[cluster]`, and files that contain it |
//! | [`text`] | text files as people save them |
//! | [`moment`] | points in time |

pub mod addresses;
pub mod admission;
pub mod cluster;
pub mod counters;
pub mod delays;
#[doc(hidden)]
pub mod driver;
pub mod file;
pub mod gossip;
pub mod latency;
pub mod leg;
pub mod log;
pub mod metrics;
pub mod moment;
mod names;
pub mod node;
mod recent;
pub mod text;
pub mod timers;
pub mod trees;
pub mod wire;

pub use node::Shell;
