//! A simulated cluster in which the caller chooses every step. It is used to replay traces. It runs
//! the same node code as other simulations, but without clocks or randomness.

use crate::parts::disk::Disk;
use crate::parts::places::Place;
use crate::world::host::about;
use anyhow::{Context as _, Result, ensure};
use dynamo_protocol::config::Config;
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::membership::View;
use dynamo_protocol::message::{Answer, Message};
use dynamo_protocol::node::Node;
use dynamo_protocol::store;
use dynamo_server::Server;
use dynamo_server::driver::{Commit, Driver as _, InMemory};
use dynamo_server::node::{Boot, FirstStep, Now, Started};
use dynamo_transport::codec::Frame;
use dynamo_transport::endpoint::{Endpoint, QUEUE_BYTES};
use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

pub struct Stepped {
    config: Arc<Config>,
    /// For each node: `Ok` with the running node, or `Err` with its disk while the node is down.
    nodes: Vec<Result<Box<Server<Disk>>, Disk>>,
    /// The protocol endpoints of all peers and clients, by address.
    ends: BTreeMap<SocketAddr, Endpoint>,
    /// The messages that the nodes have sent, oldest first.
    pub messages: VecDeque<Sent>,
    pub answers: VecDeque<(RequestId, Answer)>,
}

/// A message that a node has sent, as (sender, receiver, the sender's view of the membership,
/// message).
pub type Sent = (NodeId, NodeId, View, Message);

/// The address of all clients.
const CLIENTS: Place = Place::Client(0);

impl Stepped {
    /// Creates a cluster of `nodes` nodes that have not been started. If `goes_back` is true, a
    /// crash undoes all of a node's writes since its last flush.
    pub fn new(config: Arc<Config>, nodes: u32, goes_back: bool) -> Result<Stepped> {
        Ok(Stepped {
            config,
            nodes: (0..nodes).map(|_| Disk::new(goes_back)).map(Err).collect(),
            ends: BTreeMap::new(),
            messages: VecDeque::new(),
            answers: VecDeque::new(),
        })
    }

    pub fn handle(&mut self, node: NodeId, input: Input) -> Result<()> {
        let index = node.0 as usize;
        if let (Input::Start(start), Err(disk)) = (&input, &mut self.nodes[index]) {
            let core = Node::new(self.config.clone(), node, std::mem::take(disk));
            let about = about(&self.config, node, self.nodes.len() as u32);
            let boot =
                Boot::bare(about, Started::new(core, *start), Now::default(), FirstStep::Replay);
            let server = Server::start(boot, |_| {});
            self.nodes[index] = Ok(Box::new(server));
            return self.exchange(node);
        }
        let server = self.nodes[index].as_mut().ok().with_context(|| format!("{node} is down"))?;
        let (from, frame) = match input {
            Input::Peer { from, view, message, ambient } => {
                server.replay_with(ambient);
                (Place::Node(from.0 as u32), Frame::Peer { from, view, message })
            }
            Input::Client { request, ambient } => {
                server.replay_with(ambient);
                (CLIENTS, Frame::Request(request))
            }
            input => {
                if let Input::Timer(timer) = input {
                    ensure!(server.stop_timer(timer), "{node} has not set the timer {timer}");
                }
                server.step(input);
                return self.exchange(node);
            }
        };
        let to = Place::Node(node.0 as u32).address();
        self.end(from.address()).queue(to, &frame, Duration::ZERO);
        self.exchange(node)
    }

    /// Crashes a node. The node loses all writes that it has not flushed. If `erases` is true, it
    /// loses its whole disk.
    pub fn crash(&mut self, node: NodeId, erases: bool) {
        let machine = &mut self.nodes[node.0 as usize];
        if let Ok(server) = machine {
            let mut disk = std::mem::take(server.node_mut().store_mut());
            disk.crash();
            *machine = Err(disk);
        }
        if let (Err(disk), true) = (machine, erases) {
            disk.erase();
        }
    }

    pub fn flush(&mut self, node: NodeId) {
        match &mut self.nodes[node.0 as usize] {
            Ok(server) => server.node_mut().store_mut().flush(),
            Err(disk) => disk.flush(),
        }
    }

    /// Marks the disk of a running node as full, or as no longer full.
    pub fn fill(&mut self, node: NodeId, is_full: bool) {
        if let Ok(server) = &mut self.nodes[node.0 as usize] {
            server.node_mut().store_mut().is_full = is_full;
        }
    }

    /// Returns a hash of a node's state, or of its disk while the node is down.
    pub fn digest(&self, node: NodeId) -> [u8; 32] {
        match &self.nodes[node.0 as usize] {
            Ok(server) => server.node().digest(),
            Err(disk) => store::digest(disk),
        }
    }

    fn end(&mut self, address: SocketAddr) -> &mut Endpoint {
        self.ends.entry(address).or_insert_with(|| Endpoint::new(0, QUEUE_BYTES))
    }

    /// Delivers datagrams between `node` and the endpoints of its peers and clients, until none is
    /// left.
    fn exchange(&mut self, node: NodeId) -> Result<()> {
        let me = Place::Node(node.0 as u32).address();
        loop {
            let mut is_quiet = true;
            for (from, end) in &mut self.ends {
                end.release(Duration::ZERO);
                while let Some(datagram) = end.next(Duration::ZERO) {
                    is_quiet = false;
                    if let Ok(server) = &mut self.nodes[node.0 as usize] {
                        server.receive(*from, &datagram.bytes);
                        while server.handle_next() {}
                    }
                }
            }
            let mut sent = Vec::new();
            if let Ok(server) = &mut self.nodes[node.0 as usize] {
                let commit = |disk: &mut Disk| {
                    disk.commit();
                    Ok::<_, Infallible>(Commit::Done)
                };
                let Ok(()) = InMemory { server, now: Now::default(), commit, sent: &mut sent }
                    .commit_and_send();
            }
            is_quiet &= sent.is_empty();
            for datagram in sent {
                let frames = self.end(datagram.to).receive(me, &datagram.bytes, Duration::ZERO);
                frames.into_iter().for_each(|frame| self.take(datagram.to, frame));
            }
            if is_quiet {
                return Ok(());
            }
        }
    }

    fn take(&mut self, to: SocketAddr, frame: Frame) {
        match (frame, Place::of(to)) {
            (Frame::Peer { from, view, message }, Place::Node(to)) => {
                self.messages.push_back((from, NodeId(to.into()), view, message));
            }
            (Frame::Reply { id, answer, .. }, _) => self.answers.push_back((id, answer)),
            _ => {}
        }
    }
}
