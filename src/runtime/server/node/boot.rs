//! Everything that a driver supplies to start a server. No field has a default, so a driver cannot
//! forget one.

use super::Now;
use crate::delays::Lengths;
use crate::gossip::Pace;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Effects, Input, Start};
use dynamo_protocol::ids::{ClientId, NodeId};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::Member;
use dynamo_protocol::store::Store;
use dynamo_protocol::versions::Incarnation;
use dynamo_transport::encryption::Secrets;
use rand_xoshiro::Xoshiro256PlusPlus;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

pub use crate::addresses::Socket;

/// The settings of a server.
#[derive(Clone, Debug)]
pub struct About {
    /// This node's entry in its configuration. The node may not have joined the cluster yet.
    pub me: Member,
    pub config: Arc<Config>,
    pub founders: BTreeMap<NodeId, SocketAddr>,
    pub lengths: Lengths,
    pub pace: Pace,
    /// The limit on bytes queued for sending: `QUEUE_BYTES`, or less on a small machine. The byte
    /// limits on requests in flight are derived from this value.
    pub queue_bytes: usize,
}

/// A protocol core that has handled `Input::Start`.
pub struct Started<S> {
    pub node: Node<S>,
    pub(super) kind: Start,
    /// The effects of the start, which the server performs.
    pub effects: Effects,
}

impl<S: Store> Started<S> {
    /// Starts `node`.
    pub fn new(mut node: Node<S>, kind: Start) -> Started<S> {
        let effects = node.handle(Input::Start(kind));
        Started { node, kind, effects }
    }

    /// Whether the node's disk was lost, or is an old backup.
    pub fn has_lost_disk(&self) -> bool {
        matches!(self.kind, Start::Amnesia { .. } | Start::Restored { .. })
    }
}

/// What a server does first.
#[derive(Clone, Copy, Debug)]
pub enum FirstStep {
    /// The node asks its neighbours whether its disk is an old backup, as every real node does. The
    /// fields: the new incarnation for that case, and the highest session id that may be in use.
    CheckDisk(Incarnation, ClientId),
    /// The node serves at once. Tests use this to show what the check prevents.
    Serve,
    /// The node waits for the steps of a trace. Replayed messages carry no cluster id (*stamp*), so
    /// the node accepts messages without one.
    Replay,
}

/// The argument of [`Server::start`](super::Server::start).
pub struct Boot<S> {
    pub about: About,
    pub started: Started<S>,
    /// Seed it differently in each process, or two processes would pick the same epochs and nonces.
    pub random: Xoshiro256PlusPlus,
    pub now: Now,
    /// The secrets that encrypt and authenticate datagrams, and a secure seed that is never reused.
    pub secrets: Option<(Secrets, [u8; 32])>,
    /// The node's real socket. Without one, the node is at the address in `about`.
    pub socket: Option<Socket>,
    /// The name that status answers report. The core knows only a hash of it.
    pub cluster_name: Option<String>,
    /// The random id of the node's store, which status answers report.
    pub store_id: Option<u64>,
    /// The last value of [`Server::has_lost_disk`](super::Server::has_lost_disk) in the node's
    /// previous process.
    pub has_lost_disk: bool,
    pub first_step: FirstStep,
}

impl<S> Boot<S> {
    /// Returns a minimal `Boot` for replays and tests: no secrets, no real socket, and no state
    /// from a previous process.
    pub fn bare(about: About, started: Started<S>, now: Now, first_step: FirstStep) -> Boot<S> {
        use rand_xoshiro::rand_core::SeedableRng as _;
        Boot {
            random: Xoshiro256PlusPlus::seed_from_u64(about.me.id.0),
            about,
            started,
            now,
            secrets: None,
            socket: None,
            cluster_name: None,
            store_id: None,
            has_lost_disk: false,
            first_step,
        }
    }
}
