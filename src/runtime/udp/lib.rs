//! The production node: the protocol core behind a UDP socket, with its records in a log on disk.
//!
//! The node's logic is in [`dynamo_server::Server`]. One thread in this crate receives datagrams,
//! commits all writes of an event-loop iteration together, and then sends the answers. If a commit
//! or a read fails, the process exits and sends nothing.
//!
//! | module | purpose |
//! |---|---|
//! | `event_loop`, `gather`, `stop`, `probe` | the event loop, its group commit, how it ends, and how it is asked for metrics |
//! | `stepped` | a node that takes one step at a time, for replays |
//! | `start`, `founding` | checks that the disk belongs to this node and this cluster |
//! | `first_layout` | computes the cluster's first layout once |
//! | [`disk`], `files`, `format`, `room` | the store: its log on a disk, its format, free space |
//! | `watermark` | notices a store that is older than what the node has acknowledged |
//! | `migrate`, `replace` | replace the store of an earlier version, or a damaged one |
//! | `socket` | the node's socket |
//! | `config_file`, `host_names`, `hosts` | resolve the host names of the configuration file, at the start and again |
//! | [`journal`], `recording` | the journal of the node's inputs, for `dynamo audit`: its format and re-execution; how the node writes it |
//! | [`client`] | the client library (the crate `dynamo-client`) |
//! | [`config`], `local` | the configuration file; a cluster of child processes on one machine |
//! | [`faults`], `carrier` | injected packet loss and latency, for tests |

pub mod carrier;
pub mod config;
mod config_file;
pub mod disk;
mod event_loop;
pub mod faults;
mod files;
mod first_layout;
mod format;
mod founding;
mod gather;
mod host_names;
mod hosts;
pub mod journal;
pub mod local;
mod lock;
mod lost_disk;
mod memory;
mod migrate;
mod probe;
mod recording;
mod replace;
mod room;
mod socket;
pub mod start;
pub mod stepped;
mod stop;
mod watermark;

pub use config_file::ConfigFile;
pub use dynamo_client as client;
pub use event_loop::UdpServer;
pub use probe::Probe;
pub use stop::Stopper;

/// Why a node does not start, or has to stop.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The node cannot bind this address.
    #[error("cannot listen on {0}: {1}; stop what listens there, or choose another address")]
    Listen(std::net::SocketAddr, std::io::Error),
    /// The socket failed while the node was running.
    #[error("the socket failed: {0}")]
    Socket(#[from] std::io::Error),
    /// The data folder cannot be used.
    #[error(transparent)]
    Disk(#[from] disk::DiskError),
    /// The configuration is inconsistent, or does not match the data folder. The message says what
    /// to change.
    #[error(transparent)]
    Refused(#[from] anyhow::Error),
}
