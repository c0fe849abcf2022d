//! The components of a simulation. Each has its own state, and none depends on `World`, which
//! combines them.
//!
//! | file | purpose |
//! |---|---|
//! | `places.rs` | the addresses of nodes and clients |
//! | `secrets.rs` | the secrets of runs with encryption |
//! | `network.rs` | latency, loss, duplicates, partitions and temporarily blocked links |
//! | `bandwidth.rs` | links with limited bandwidth |
//! | `sockets.rs` | the sockets of the client library |
//! | `files.rs` | the configuration files of the nodes |
//! | `layouts.rs` | the latest layout that any node has committed |
//! | `timings.rs` | the time for processing and for commits |
//! | `disk.rs` | a node's disk, and the writes that a crash loses |
//! | `log.rs` | the real write-ahead log on simulated files |
//! | `memory.rs` | a node's memory, and the writes that it refuses when that is full |
//! | `reads.rs` | counts the records that one step of a node reads |
//! | `load.rs` | draws operations, keys and pauses |
//! | `writers.rs` | chooses the requests of a load that continues after the faults |
//! | `workload.rs` | gives the clients their tasks, and counts these tasks |
//! | `clients.rs` | the sessions and the pending requests of clients |
//! | `faults.rs` | draws the faults of a run |
//! | `versions.rs` | keys and versions for the history checker |
//! | `ledger.rs` | records hints, acknowledgements and changes of disks |
//! | `judge.rs` | the history checker, which compares answers and disks with the true history |
//! | `attempts.rs` | checks that a put of the client library is applied at most once |
//! | `refiner.rs` | compares the steps of nodes with the proved model |

pub(crate) mod attempts;
pub(crate) mod bandwidth;
pub(crate) mod clients;
pub(crate) mod disk;
pub(crate) mod faults;
pub(crate) mod files;
pub(crate) mod judge;
pub(crate) mod layouts;
pub(crate) mod ledger;
pub(crate) mod load;
pub(crate) mod log;
pub(crate) mod memory;
pub(crate) mod network;
pub(crate) mod places;
pub(crate) mod reads;
pub(crate) mod refiner;
pub(crate) mod secrets;
pub(crate) mod sockets;
pub(crate) mod timings;
pub(crate) mod versions;
pub(crate) mod workload;
pub(crate) mod writers;
