//! A blocking client library. Its errors say whether a put was certainly not applied,
//! or may have been.
//!
//! ```no_run
//! use dynamo_client::{Client, Key, Read, Value};
//!
//! let mut client = Client::connect(&["127.0.0.1:7400".parse()?])?;
//! let read = client.get(&Key::from("cart"))?;
//! if let Read::Found { context, .. } | Read::NotFound { context, .. } = read {
//!     client.put(&Key::from("cart"), Value::from("apples"), Some(context))?;
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

// This is the public API for other people's programs.
#![warn(missing_docs)]

#[doc(hidden)]
mod book;
mod bulk;
mod cart;
mod clusters;
mod compat;
mod gets;
#[doc(hidden)]
pub mod internal;
mod levels;
#[doc(hidden)]
mod names;
mod outcome;
mod puts;
mod recorder;
mod routing;
mod session;
mod suspects;
mod system;
mod watch;
#[doc(hidden)]
pub mod wire;

pub use crate::wire::scan::{Copies, Span};
pub use crate::wire::seal::Secrets;
pub use bulk::Bulk;
pub use cart::{Cart, CartError};
pub use dynamo_protocol::cart::Merge;
pub use dynamo_protocol::config::Quorum;
pub use dynamo_protocol::ids::{Key, Value};
pub use dynamo_protocol::level::{Count, Level};
pub use dynamo_protocol::versions::Context;
pub use outcome::{ClientError, Doubt, PutError, Read};
pub use puts::Put;
pub use recorder::{Recorder, context_name, value_name};
pub use routing::POLL_EVERY;

use crate::wire::caller::{Caller, PING_TIMEOUT};
use crate::wire::codec::Frame;
use crate::wire::status::Digests;
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::membership::View;
use routing::Routing;
use session::Session;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use suspects::SharedSuspects;

/// The default time to wait for an answer. It is longer than a coordinator needs to ask the owners
/// and then the fallbacks. So even if the coordinator gets no quorum, its answer arrives before the
/// client times out.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(3);

/// A client of a cluster.
///
/// If a node does not answer a get, the client asks the next node. A put that may have been applied
/// is repeated only to the same node, because another node would make a sibling of it. If that fails,
/// it returns [`PutError::MaybeApplied`] and continues in a new session. To make that rare, it
/// sends a put only to a node that has just answered. All clients in a process share a list of
/// unresponsive nodes, and try those nodes last.
///
/// By default the client sends every request to one of the nodes that it was given, and that node
/// finds the key's owners (server-driven coordination, paper §6.4). A
/// [partition-aware](Client::partition_aware) client finds them itself.
///
/// The client keeps the cluster that it first meets. It follows a new one only if all its nodes
/// belong to the new one, and no known member of the old one answers.
/// [`Client::with_cluster`] names the only one that it accepts.
#[derive(Debug)]
pub struct Client {
    caller: Caller,
    nodes: Vec<SocketAddr>,
    /// `None` if a gateway chooses the cluster.
    members: Option<clusters::Members>,
    /// The name or id that the cluster must have.
    wanted: Option<String>,
    /// The node that was asked last, or that [`Client::next_node`] has chosen.
    current: SocketAddr,
    /// The node that the client tries first, unless the client suspects that node to be down.
    preferred: SocketAddr,
    /// When each node last answered. A node's entry is removed when a request to it times out.
    heard: BTreeMap<SocketAddr, Instant>,
    /// The node that last answered a ping at each address. Behind a load balancer it can change.
    identities: BTreeMap<SocketAddr, NodeId>,
    suspects: SharedSuspects,
    /// How long the latest ping took.
    round_trip: Duration,
    /// A moving average of the latency of requests.
    usual: Duration,
    /// Whether the client has compared its clock with a node's, to correct its session ids.
    knows_clock: bool,
    is_sealed: bool,
    /// The state for routing requests to a key's owners; `None` unless the client is
    /// partition-aware.
    routing: Option<Routing>,
    /// The client's sessions; never empty. Each put in flight needs its own session. All gets use
    /// the first session.
    sessions: Vec<Session>,
    timeout: Duration,
    quorum: Option<Quorum>,
    levels: levels::Levels,
    /// The id of the latest request.
    last: RequestId,
    recorder: Option<Recorder>,
    /// The put that the history file shows as sent, but not yet as answered.
    recorded: Option<recorder::Open>,
}

impl Client {
    /// Creates a client for the cluster that `nodes` belong to. Sends nothing yet.
    ///
    /// # Errors
    /// `NoNodes` if `nodes` is empty, `Io` if no socket can be opened.
    pub fn connect(nodes: &[SocketAddr]) -> Result<Client, ClientError> {
        let first = nodes.first().ok_or(ClientError::NoNodes)?;
        let session = Session::new();
        // This machine may support only IPv4 or only IPv6, so try the other addresses if one fails.
        let other = |error| nodes.iter().find_map(|node| Caller::towards(*node).ok()).ok_or(error);
        let mut caller = Caller::towards(*first).or_else(other).map_err(ClientError::Io)?;
        caller.keep_to(None);
        Ok(Client {
            caller,
            members: Some(clusters::Members::default()),
            wanted: None,
            nodes: distinct(nodes),
            current: *first,
            preferred: *first,
            heard: BTreeMap::new(),
            identities: BTreeMap::new(),
            suspects: SharedSuspects::of_process(),
            round_trip: Duration::ZERO,
            usual: Duration::ZERO,
            knows_clock: false,
            is_sealed: false,
            routing: None,
            sessions: vec![session],
            timeout: DEFAULT_TIMEOUT,
            quorum: None,
            levels: levels::Levels::default(),
            last: session.last_id(),
            recorder: None,
            recorded: None,
        })
    }

    /// Sets how long to wait for an answer.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Client {
        self.timeout = timeout;
        self
    }

    /// Encrypts and authenticates all datagrams with `secrets`. Use this if and only if the cluster
    /// uses secrets. Otherwise the nodes do not answer.
    #[must_use]
    pub fn with_secrets(mut self, secrets: &Secrets) -> Client {
        self.caller = self.caller.sealed(Some(secrets));
        self.is_sealed = true;
        self
    }

    /// Makes all requests use `quorum` (strict or sloppy) instead of the cluster's default.
    #[must_use]
    pub fn with_quorum(mut self, quorum: Quorum) -> Client {
        self.quorum = Some(quorum);
        self
    }

    /// Records every request and its answer. If the record cannot be written, the request fails.
    #[must_use]
    pub fn with_recorder(mut self, recorder: Recorder) -> Client {
        self.recorder = Some(recorder);
        self
    }

    /// Makes the client find a key's owners itself (paper §6.4). Each request then goes to the
    /// first node in the key's preference list that has not timed out recently.
    ///
    /// The client fetches the layout before its first request, every [`POLL_EVERY`], and as soon as
    /// an answer shows that the layout has changed. Until it has a layout, it asks the nodes that
    /// it was given.
    #[must_use]
    pub fn partition_aware(mut self) -> Client {
        self.routing = Some(Routing::new(system::now()));
        self
    }

    /// Returns how many times a partition-aware client has fetched the layout; 0 for other clients.
    pub fn refreshes(&self) -> u64 {
        self.routing.as_ref().map_or(0, Routing::refreshes)
    }

    /// The version of the layout that a partition-aware client routes by. `None` before the client
    /// has fetched a layout, and for clients that are not partition-aware.
    pub fn view(&self) -> Option<View> {
        self.routing.as_ref().and_then(Routing::view)
    }

    /// Switches to the next of the nodes that the client was given. A partition-aware client
    /// ignores this: it picks a node for each key.
    pub fn next_node(&mut self) {
        self.turn_away();
        self.current = self.preferred;
    }

    /// Sets the preferred node to the one after the current node in the client's list. Later
    /// requests try the preferred node first.
    fn turn_away(&mut self) {
        let place = self.nodes.iter().position(|node| *node == self.current);
        self.preferred = self.nodes[place.map_or(0, |place| (place + 1) % self.nodes.len())];
    }

    /// The node that this client asked last, or that [`Client::next_node`] has switched to.
    pub fn node(&self) -> SocketAddr {
        self.current
    }

    /// Returns the nodes to ask for `key`, in the order in which to try them. First fetches the
    /// layout if it is time to refresh it.
    fn candidates(&mut self, key: &Key, is_put: bool) -> std::io::Result<Vec<SocketAddr>> {
        if !self.finds_cluster() {
            return Ok(Vec::new());
        }
        self.poll_layout()?;
        let is_local = self.level(is_put).is_some_and(Level::is_local);
        let nodes = match self.routing.as_ref().filter(|_| !is_local) {
            Some(routing) => routing.order(key, is_put, &self.nodes, system::now()),
            None => self.given_nodes(),
        };
        self.suspects_last(nodes)
    }

    /// Returns the nodes that the client was given, rotated so that the preferred node is first.
    fn given_nodes(&self) -> Vec<SocketAddr> {
        let mut nodes = self.nodes.clone();
        nodes.rotate_left(self.nodes.iter().position(|it| *it == self.preferred).unwrap_or(0));
        nodes
    }

    /// Moves suspected nodes to the end of `nodes`, and pings them periodically. Does not wait for
    /// their answers, which are read during later requests.
    fn suspects_last(&mut self, mut nodes: Vec<SocketAddr>) -> std::io::Result<Vec<SocketAddr>> {
        let due = self.suspects.lock().demote(&mut nodes, system::now());
        for node in due {
            self.caller.queue(node, &Frame::Ping { nonce: system::random() })?;
        }
        Ok(nodes)
    }

    /// Fetches the layout from a live node, if it is time to refresh the layout.
    fn poll_layout(&mut self) -> std::io::Result<()> {
        let draw = |count| system::random() as usize % usize::max(count, 1);
        let due =
            self.routing.as_mut().and_then(|it| it.next_poll(&self.nodes, system::now(), draw));
        let Some(drawn) = due else { return Ok(()) };
        let others = self.heard.keys().chain(&self.nodes).copied();
        let nodes = distinct(&Vec::from_iter([drawn].into_iter().chain(others)));
        let mut nodes = self.suspects_last(nodes)?;
        let asked = self.choose(&mut nodes)?;
        let status = match asked {
            Some(node) => self
                .caller
                .examine(node, Digests::Layout, PING_TIMEOUT)?
                .filter(|it| self.learn_members(node, it)),
            None => None,
        };
        if let Some(routing) = &mut self.routing {
            routing.polled(asked.zip(status.as_ref()), system::now());
        }
        Ok(())
    }

    /// Pings the current node. Returns its id, or `None` if it does not answer.
    ///
    /// # Errors
    /// `Io` if the socket fails.
    pub fn ping(&mut self) -> Result<Option<NodeId>, ClientError> {
        if !self.finds_cluster() {
            return Ok(None);
        }
        let node = self.node();
        let pong = self.caller.ping(node, PING_TIMEOUT).map_err(ClientError::Io)?;
        let Some((id, clock_ms)) = pong else {
            self.lost(node);
            return if self.follows_new_cluster() { self.ping() } else { Ok(None) };
        };
        self.suspects.lock().remove(node);
        self.heard(node, system::now());
        self.identities.insert(node, id);
        self.compare_clocks(clock_ms);
        Ok(Some(id))
    }

    /// Adjusts the client's time to a node's clock, `clock_ms`. Session ids contain their start
    /// time, and nodes refuse ids that are too far from their own time. A put in flight keeps its
    /// id.
    fn compare_clocks(&mut self, clock_ms: u64) {
        self.knows_clock = true;
        self.sessions.iter_mut().for_each(|session| session.compare_clocks(clock_ms));
    }

    /// Makes this client's later requests get higher ids than `id`. A reader can then tell from the
    /// ids which of two siblings was written later. Does nothing if the timestamp within `id` is
    /// too far in the future, because nodes would refuse the new ids.
    pub fn continue_after(&mut self, id: RequestId) {
        self.sessions[0].pass(id.client);
    }

    /// The id of the latest request. After a put, this id identifies the put's version in the
    /// results of later gets.
    pub fn last_request(&self) -> RequestId {
        self.last
    }
}

/// Returns `nodes` without duplicates, in the same order.
fn distinct(nodes: &[SocketAddr]) -> Vec<SocketAddr> {
    let mut seen = BTreeSet::new();
    nodes.iter().filter(|node| seen.insert(**node)).copied().collect()
}
