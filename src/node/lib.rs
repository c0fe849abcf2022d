//! The production node: the protocol core behind a UDP socket, with its records in a log on disk.
//!
//! The node itself is [`dynamo_shell::Shell`]. One thread here carries its datagrams, commits all writes of a turn
//! together, and only then sends. If a commit or a read fails, the process ends and sends nothing.
//!
//! | module | purpose |
//! |---|---|
//! | `server`, `gather`, `stop`, `probe` | the event loop, its group commit, how it ends, and how it is asked for metrics |
//! | [`stepped`] | a node that takes one step at a time, for replays |
//! | `start`, `founding` | checks that the disk belongs to this node and this cluster |
//! | [`disk`], `files`, `format`, `room` | the store: its log on a disk, its format, free space |
//! | [`promise`] | notices a store that is older than what the node has answered for |
//! | `migrate`, `replace` | replace the store of an earlier version, or a damaged one |
//! | `socket`, `sources`, [`wire`] | sockets of nodes and clients |
//! | `hosts` | resolves the host names of members again |
//! | `recording` | the journal of the node's inputs, for `dynamo audit` |
//! | [`client`] | the client library |
//! | [`config`], [`local`] | the configuration file; a cluster of child processes on one machine |
//! | [`faults`], [`carrier`] | injected packet loss and latency, for tests |

pub mod carrier;
pub mod config;
pub mod disk;
pub mod faults;
mod files;
mod format;
mod founding;
mod gather;
mod hosts;
pub mod local;
mod lock;
mod migrate;
mod probe;
pub mod promise;
mod recording;
mod replace;
mod room;
mod server;
mod socket;
mod sources;
pub mod start;
pub mod stepped;
mod stop;

pub use dynamo_client as client;
#[doc(hidden)]
pub use dynamo_client::wire;
pub use probe::Probe;
pub use server::Server;
pub use stop::Stopper;

#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    #[error("cannot listen on {0}: {1}; stop what listens there, or choose another address")]
    Listen(std::net::SocketAddr, std::io::Error),
    #[error("the socket failed: {0}")]
    Socket(#[from] std::io::Error),
    #[error(transparent)]
    Disk(#[from] disk::DiskError),
    /// The configuration contradicts itself or the data folder. The text says what to change.
    #[error(transparent)]
    Refused(#[from] anyhow::Error),
}
