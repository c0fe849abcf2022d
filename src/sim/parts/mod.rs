//! The parts of a simulated world. Each has its own state, and none knows the world.
//!
//! | file | purpose |
//! |---|---|
//! | `places.rs` | the addresses of nodes and clients |
//! | `secrets.rs` | the secrets of sealed runs |
//! | `network.rs` | latency, loss, duplicates, partitions and clogs |
//! | `bandwidth.rs` | links with a limited rate |
//! | `sockets.rs` | the sockets of the client library |
//! | `files.rs` | the configuration files of the nodes |
//! | `layouts.rs` | the latest layout that any node has committed |
//! | `timings.rs` | the time for processing and for commits |
//! | `disk.rs` | a node's disk, and what a crash takes back |
//! | `log.rs` | the real write-ahead log on simulated files |
//! | `reads.rs` | counts the records that one step reads |
//! | `load.rs` | draws operations, keys and pauses |
//! | `writers.rs` | chooses the requests of a steady load |
//! | `workload.rs` | the work of the clients, and how much of it has begun |
//! | `clients.rs` | the sessions and the open requests of clients |
//! | `faults.rs` | draws the faults of a run |
//! | `versions.rs` | keys and versions for the history checker |
//! | `ledger.rs` | notes hints, acknowledgements and changes of disks |
//! | `judge.rs` | the history checker, which compares answers and disks with the true history |
//! | `attempts.rs` | checks that a put of the library is applied at most once |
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
