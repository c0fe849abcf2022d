//! A blocking client library: one request at a time. Its errors say whether a put was certainly not applied,
//! or may have been.
//!
//! ```no_run
//! use dynamo_node::client::{Client, Key, Read, Value};
//!
//! let mut client = Client::connect(&["127.0.0.1:7400".parse()?])?;
//! let read = client.get(&Key::from("cart"))?;
//! if let Read::Found { context, .. } | Read::NotFound { context, .. } = read {
//!     client.put(&Key::from("cart"), Value::from("apples"), Some(context))?;
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

// Programs of others are written against this.
#![warn(missing_docs)]

mod bulk;
mod outcome;
mod recorder;
mod routing;
mod session;

pub use crate::wire::scan::{Copies, Span};
pub use crate::wire::seal::Secrets;
pub use bulk::Bulk;
pub use dynamo_protocol::config::Quorum;
pub use dynamo_protocol::ids::{Key, Value};
pub use dynamo_protocol::versions::Context;
pub use outcome::{ClientError, Doubt, PutError, Read};
pub use recorder::{Recorder, context_name, value_name};
pub use routing::POLL_EVERY;

use crate::wire::caller::{Caller, PING_TIMEOUT};
use crate::wire::status::Digests;
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::membership::View;
use dynamo_protocol::message::{Answer, Operation, Refusal, Replicas, Request};
use routing::Routing;
use session::Session;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// The default time to wait for an answer. It is longer than a coordinator takes to ask the owners and then
/// the fallbacks, so the coordinator's own verdict arrives first.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(3);

/// A client of a cluster.
///
/// If a node does not answer a get, the client asks the next node. It never repeats a put that may have been
/// applied, because the repetition would become a sibling of the first. It returns [`PutError::MaybeApplied`]
/// and continues as a new session.
///
/// By default the client sends every request to one of the nodes that it was given, and that node finds the
/// key's owners (server-driven coordination, paper §6.4). A [partition-aware](Client::partition_aware) client
/// finds them itself.
#[derive(Debug)]
pub struct Client {
    caller: Caller,
    nodes: Vec<SocketAddr>,
    /// The node that the next request goes to.
    current: SocketAddr,
    /// Nodes that answered the last request or ping sent to them. Others are pinged before a request.
    proven: BTreeSet<SocketAddr>,
    /// `None` unless the client is partition-aware.
    routing: Option<Routing>,
    session: Session,
    timeout: Duration,
    quorum: Option<Quorum>,
    /// The id of the latest request.
    last: RequestId,
    recorder: Option<Recorder>,
}

impl Client {
    /// A client of the cluster that `nodes` belong to. Sends nothing yet.
    ///
    /// # Errors
    /// `NoNodes` if `nodes` is empty, `Io` if no socket can be opened.
    pub fn connect(nodes: &[SocketAddr]) -> Result<Client, ClientError> {
        let first = nodes.first().ok_or(ClientError::NoNodes)?;
        let session = Session::new();
        Ok(Client {
            caller: Caller::towards(*first).map_err(ClientError::Io)?,
            nodes: distinct(nodes),
            current: *first,
            proven: BTreeSet::new(),
            routing: None,
            session,
            timeout: DEFAULT_TIMEOUT,
            quorum: None,
            last: session.last_id(),
            recorder: None,
        })
    }

    /// Sets how long to wait for an answer.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Client {
        self.timeout = timeout;
        self
    }

    /// Seals all datagrams. A cluster with secrets answers no other client, and one without does not answer this one.
    #[must_use]
    pub fn with_secrets(mut self, secrets: &Secrets) -> Client {
        self.caller = self.caller.sealed(Some(secrets));
        self
    }

    /// Asks for a strict or sloppy quorum, whatever the cluster's default is.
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

    /// Makes the client find a key's owners itself (paper §6.4): each request goes to the first node of the
    /// key's preference list that has not failed to answer lately. The client fetches the layout before its
    /// first request, every [`POLL_EVERY`], and as soon as an answer shows that the layout changed. Until it
    /// has one, it asks the nodes that it was given.
    #[must_use]
    pub fn partition_aware(mut self) -> Client {
        self.routing = Some(Routing::new(Instant::now()));
        self
    }

    /// How often a partition-aware client has fetched the layout; 0 for other clients.
    pub fn refreshes(&self) -> u64 {
        self.routing.as_ref().map_or(0, Routing::refreshes)
    }

    /// The view that a partition-aware client routes by; `None` until it has one, and for other clients.
    pub fn view(&self) -> Option<View> {
        self.routing.as_ref().and_then(Routing::view)
    }

    /// Switches to the next of the nodes that the client was given. A partition-aware client ignores this: it
    /// picks a node for each key.
    pub fn next_node(&mut self) {
        let place = self.nodes.iter().position(|node| *node == self.current);
        self.current = self.nodes[place.map_or(0, |place| (place + 1) % self.nodes.len())];
        self.proven.remove(&self.current);
    }

    /// Switches to the next node, unless the client is partition-aware and picks a node for each request
    /// anyway.
    fn turn_away(&mut self) {
        if self.routing.is_none() {
            self.next_node();
        }
    }

    /// The node that serves this client, or the one that a partition-aware client asked last.
    pub fn node(&self) -> SocketAddr {
        self.current
    }

    /// The nodes to ask for `key`, in this order. Fetches the layout first if it is due.
    fn candidates(&mut self, key: &Key, is_put: bool) -> Result<Vec<SocketAddr>, ClientError> {
        let Some(routing) = &mut self.routing else {
            let mut nodes = self.nodes.clone();
            let place = nodes.iter().position(|node| *node == self.current);
            nodes.rotate_left(place.unwrap_or(0));
            return Ok(nodes);
        };
        let draw = |count| rand::random_range(0..count);
        if let Some(node) = routing.next_poll(&self.nodes, Instant::now(), draw) {
            let status = self.caller.examine(node, Digests::Layout, PING_TIMEOUT);
            let members = status.map_err(ClientError::Io)?.and_then(|status| status.members);
            routing.polled(members.map(|members| members.membership), Instant::now());
        }
        Ok(routing.order(key, is_put, &self.nodes, Instant::now()))
    }

    /// Records whether the current node has answered.
    fn prove(&mut self, has_answered: bool) {
        let node = self.current;
        if has_answered {
            self.proven.insert(node);
        } else {
            self.proven.remove(&node);
        }
        match &mut self.routing {
            Some(routing) if has_answered => routing.heard(node),
            Some(routing) => routing.silent(node, Instant::now()),
            None => {}
        }
    }

    /// Pings the current node. Returns its id, or `None` if it does not answer.
    ///
    /// # Errors
    /// `Io` if the socket fails.
    pub fn ping(&mut self) -> Result<Option<dynamo_protocol::ids::NodeId>, ClientError> {
        let node = self.node();
        let pong = self.caller.ping(node, PING_TIMEOUT).map_err(ClientError::Io)?;
        self.prove(pong.is_some());
        Ok(pong.map(|(node, clock_ms)| {
            self.session.compare_clocks(clock_ms);
            node
        }))
    }

    /// Whether the current node answered the last time, or answers a ping now. Only such a node is sent a
    /// request, so that fewer puts end as "maybe applied".
    fn is_there(&mut self) -> Result<bool, ClientError> {
        Ok(self.proven.contains(&self.current) || self.ping()?.is_some())
    }

    /// Reads a key (paper §4.1). Asks one node after the other until one returns a result.
    ///
    /// # Errors
    /// `Refused` if no node serves the request; `Io` if the socket fails.
    pub fn get(&mut self, key: &Key) -> Result<Read, ClientError> {
        let mut last = Ok(Read::TimedOut);
        for node in self.candidates(key, false)? {
            self.current = node;
            if !self.is_there()? {
                self.turn_away();
                continue;
            }
            let request = self.request(key, Operation::Get);
            let id = request.id;
            let answer = self.ask(request).map_err(ClientError::Io)?;
            last = match answer {
                Some(answer) => outcome::read(answer),
                None => {
                    self.session.renew();
                    tracing::debug!("{} does not answer {id}", self.node());
                    Ok(Read::TimedOut)
                }
            };
            if let Ok(Read::Found { .. } | Read::NotFound { .. }) = last {
                return last;
            }
            self.turn_away();
        }
        last
    }

    /// Writes a key (paper §4.1), and returns the replicas that hold it. With a context the put replaces the
    /// versions that the context's get returned. Without one it replaces nothing, and becomes a sibling of
    /// what is there.
    ///
    /// # Errors
    /// [`PutError`] says whether the put was certainly not applied.
    pub fn put(
        &mut self,
        key: &Key,
        value: Value,
        context: Option<Context>,
    ) -> Result<Replicas, PutError> {
        self.write(key, context, Some(value))
    }

    /// Deletes a key: a put of a tombstone.
    ///
    /// # Errors
    /// As [`Client::put`].
    pub fn delete(&mut self, key: &Key, context: Option<Context>) -> Result<Replicas, PutError> {
        self.write(key, context, None)
    }

    fn write(
        &mut self,
        key: &Key,
        context: Option<Context>,
        value: Option<Value>,
    ) -> Result<Replicas, PutError> {
        let mut last = PutError::NobodyThere;
        for node in self.candidates(key, true).map_err(PutError::not_sent)? {
            self.current = node;
            if !self.is_there().map_err(PutError::not_sent)? {
                self.turn_away();
                continue;
            }
            let (context, value) = (context.clone(), value.clone());
            self.session.refresh();
            let request = self.request(key, Operation::Put { context, value });
            let doubt = match self.ask(request) {
                Ok(Some(Answer::Stored { replicas })) => return Ok(replicas),
                // These refusals mean "not applied", and another node may accept the put.
                Ok(Some(Answer::Refused(
                    refusal @ (Refusal::Busy | Refusal::DiskFull | Refusal::NotAMember),
                ))) => {
                    self.turn_away();
                    last = PutError::Refused(refusal);
                    continue;
                }
                Ok(Some(Answer::Refused(refusal))) => return Err(PutError::Refused(refusal)),
                Ok(Some(Answer::QuorumUnavailable { got, need })) => {
                    Doubt::QuorumUnavailable { got, need }
                }
                Ok(Some(Answer::OtherSession { after })) => {
                    self.session.renew_after(after);
                    Doubt::OtherSession
                }
                Ok(Some(_)) => Doubt::TimedOut,
                Ok(None) => Doubt::NoAnswer,
                Err(error) => Doubt::Io(error),
            };
            // The next put uses a new session and another node.
            self.session.renew();
            match &mut self.routing {
                Some(routing) => routing.silent(self.current, Instant::now()),
                None => self.next_node(),
            }
            return Err(PutError::MaybeApplied(doubt));
        }
        Err(last)
    }

    fn request(&mut self, key: &Key, operation: Operation) -> Request {
        self.last = self.session.next_id();
        Request { id: self.last, key: key.clone(), operation, quorum: self.quorum }
    }

    /// The current node's answer; `None` if there is none in time.
    fn ask(&mut self, request: Request) -> std::io::Result<Option<Answer>> {
        let node = self.node();
        let open = self.recorder.as_ref().map(|recorder| recorder.call(&request)).transpose()?;
        let answered = self.caller.ask(node, request, self.timeout)?;
        if let (Some(recorder), Some(open)) = (&self.recorder, &open) {
            recorder.end(open, answered.as_ref().map(|(answer, _)| answer))?;
        }
        self.prove(answered.is_some());
        let Some((answer, view)) = answered else { return Ok(None) };
        if let Some(routing) = &mut self.routing {
            routing.compare(node, view, Instant::now());
        }
        Ok(Some(answer))
    }

    /// Makes the ids of further requests higher than `id`, so that readers can tell which of two siblings came later. Does
    /// nothing if `id` lies further in the future than nodes allow.
    pub fn continue_after(&mut self, id: RequestId) {
        self.session.pass(id.client);
    }

    /// The id of the latest request. Reads name a version by the id of its put.
    pub fn last_request(&self) -> RequestId {
        self.last
    }
}

/// `nodes` without repetitions, in the same order.
fn distinct(nodes: &[SocketAddr]) -> Vec<SocketAddr> {
    let mut seen = BTreeSet::new();
    nodes.iter().filter(|node| seen.insert(**node)).copied().collect()
}
