//! Dynamo's node as a Stateright actor. The same actor is checked (`model.rs`), explored, and
//! spawned over UDP.
//!
//! The actor contains no protocol logic. It passes each event to [`Node::handle`], saves what is
//! durable, and then turns the effects into Stateright's commands.

use crate::message::{Msg, OwnedTimer};
use dynamo_cluster_model::{ClusterModel, Disk, ModelError, Variant, expire, write_node};
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Delay, Effect, Effects, Input, Start, Timer};
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::membership::Command;
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::{Epoch, Incarnation, Stamp};
use dynamo_scenario::Scenario;
use stateright::actor::{Actor, Id, Out};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::net::SocketAddrV4;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

/// One node of a cluster.
#[derive(Clone, Debug)]
pub struct NodeActor {
    config: Arc<Config>,
    variant: Variant,
    id: NodeId,
    /// The address of each node, n0 first.
    nodes: Arc<[Id]>,
    pub(crate) machine: Machine,
}

/// Supplies the inputs that the deterministic protocol code cannot compute: the time, unused epoch
/// numbers for version counters, and whether a start is the first one.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Machine {
    /// A spawned actor reads these values from the wall clock.
    Real,
    /// In a model, the checker sets these values before each step.
    Model(Ambient, Start),
    /// In a plain `ActorModel`: the time is constant, and the next epoch is read from the disk.
    Plain,
}

/// The in-memory state of a [`NodeActor`].
#[derive(Clone)]
pub struct NodeState {
    pub(crate) node: Node<Disk>,
    /// For each pending request, the address of the client that sent it.
    pub(crate) callers: BTreeMap<RequestId, Id>,
    /// The effects of the node's last step. The model reads them, but equality and hashing ignore
    /// them.
    pub(crate) effects: Effects,
    /// The timers that a spawned actor has cancelled, but that have not fired yet. `on_timeout`
    /// ignores them when they fire. This set is always empty in a model.
    cancelled: BTreeSet<Timer>,
}

/// An event on a node's own machine. The model delivers it through Stateright's `on_random`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum LocalEvent {
    /// Buffered writes reach the disk.
    Flush,
    /// The disk becomes full, or has room again.
    Full(bool),
    /// Makes a restarted node check whether its disk is an old backup. See [`Input::Verify`].
    Verify(Incarnation, ClientId),
    /// The node raises its rollback counter, see [`Input::Mark`].
    Mark,
    /// The node records a clean stop, see [`Input::Stop`].
    Stop,
    /// The node suspects this peer. See [`Input::Suspect`].
    Suspect(NodeId),
    /// This peer has missed its heartbeats. See [`Input::Silent`].
    Silent(NodeId),
    /// An operator gives these commands.
    Commands(Vec<Command>),
    /// A copy or a hint expires.
    Expire(RecordKey),
}

impl Actor for NodeActor {
    type Msg = Msg;
    type Timer = OwnedTimer;
    type State = NodeState;
    type Storage = Disk;
    type Random = LocalEvent;

    fn on_start(&self, _: Id, disk: &Option<Disk>, out: &mut Out<Self>) -> NodeState {
        let node = Node::new(self.config.clone(), self.id, disk.clone().unwrap_or_default());
        let mut state = NodeState::of(node);
        self.handle(&mut state, vec![Input::Start(self.machine.start(disk.is_some()))], out);
        state
    }

    fn on_msg(&self, _: Id, state: &mut Cow<NodeState>, src: Id, msg: Msg, out: &mut Out<Self>) {
        let ambient = self.machine.ambient(state.node.store());
        let input = match (msg, self.nodes.iter().position(|node| *node == src)) {
            (Msg::Ask(request), _) => {
                state.to_mut().callers.insert(request.id, src);
                Input::Client { request, ambient }
            }
            (Msg::Peer(view, message), Some(from)) => {
                Input::Peer { from: NodeId(from as u64), view, message, ambient }
            }
            (Msg::Peer(..), None) | (Msg::Answer(..), _) => return,
        };
        self.handle(state.to_mut(), vec![input], out);
    }

    fn on_timeout(
        &self,
        _: Id,
        state: &mut Cow<NodeState>,
        timer: &OwnedTimer,
        out: &mut Out<Self>,
    ) {
        let state = state.to_mut();
        if !state.cancelled.remove(&timer.1) {
            self.handle(state, vec![Input::Timer(timer.1)], out);
        }
    }

    fn on_random(
        &self,
        _: Id,
        state: &mut Cow<NodeState>,
        event: &LocalEvent,
        out: &mut Out<Self>,
    ) {
        let state = state.to_mut();
        let inputs = match event.clone() {
            LocalEvent::Flush => {
                *state.node.store_mut() = state.node.store().flushed();
                out.save(state.node.store().after_crash());
                Vec::new()
            }
            LocalEvent::Full(is_full) => {
                state.node.store_mut().is_full = is_full;
                Vec::new()
            }
            LocalEvent::Expire(name) => {
                expire(&self.config, &mut state.node, &name);
                out.save(state.node.store().after_crash());
                Vec::new()
            }
            LocalEvent::Verify(incarnation, latest) => {
                vec![Input::Verify { life: incarnation, latest }]
            }
            LocalEvent::Mark => vec![Input::Mark],
            LocalEvent::Stop => vec![Input::Stop],
            LocalEvent::Suspect(peer) => vec![Input::Suspect(peer)],
            LocalEvent::Silent(peer) => vec![Input::Silent(peer)],
            LocalEvent::Commands(commands) => commands.into_iter().map(Input::Operator).collect(),
        };
        self.handle(state, inputs, out);
    }

    fn name(&self) -> String {
        self.id.to_string()
    }
}

impl NodeActor {
    /// Builds the actors of a scenario's nodes for [`stateright::actor::spawn`]. `address` gives
    /// the address of n0, n1, ...
    ///
    /// Each message is one datagram. With [`json`](crate::json), a key and all its
    /// siblings must therefore fit in about 32,000 bytes.
    pub fn at(
        scenario: &Scenario,
        address: impl Fn(u8) -> SocketAddrV4,
    ) -> Result<Vec<(Id, NodeActor)>, ModelError> {
        let nodes: Arc<[Id]> = (0..scenario.cluster.nodes).map(address).map(Id::from).collect();
        let actors = NodeActor::all(&ClusterModel::new(scenario)?, &nodes);
        Ok(nodes.iter().copied().zip(actors).collect())
    }

    /// Builds deterministic actors for your own [`ActorModel`](stateright::actor::ActorModel). Add
    /// them first and in this order, so that node `n` is actor `n`. Their clocks stand still, so
    /// under last-writer-wins all puts have one timestamp.
    pub fn for_model(scenario: &Scenario) -> Result<Vec<NodeActor>, ModelError> {
        Ok(NodeActor::plain(&ClusterModel::new(scenario)?))
    }

    pub(crate) fn plain(model: &ClusterModel) -> Vec<NodeActor> {
        let nodes = (0..usize::from(model.scenario().cluster.nodes)).map(Id::from).collect();
        let actors = NodeActor::all(model, &nodes).into_iter();
        actors.map(|actor| NodeActor { machine: Machine::Plain, ..actor }).collect()
    }

    pub(crate) fn all(model: &ClusterModel, nodes: &Arc<[Id]>) -> Vec<NodeActor> {
        let actor = |id| NodeActor {
            config: model.config().clone(),
            variant: model.variant().clone(),
            id: NodeId(id),
            nodes: nodes.clone(),
            machine: Machine::Real,
        };
        (0..nodes.len() as u64).map(actor).collect()
    }

    fn handle(&self, state: &mut NodeState, inputs: Vec<Input>, out: &mut Out<Self>) {
        let NodeState { node, callers, effects, cancelled } = state;
        let before = node.store().clone();
        effects.0 = inputs.into_iter().flat_map(|input| self.variant.handle(node, input)).collect();
        // Queue the save before any send. Stateright runs commands in order, so no message leaves
        // the node before its writes are saved.
        if *node.store() != before {
            out.save(match self.machine {
                Machine::Model(..) | Machine::Plain => node.store().after_crash(),
                // A spawned actor gets no later flush event, so save its buffered writes now.
                Machine::Real => node.store().flushed(),
            });
        }
        for effect in effects.0.iter().cloned() {
            match effect {
                Effect::Send { to, view, message } => {
                    if let Some(&to) = self.nodes.get(to.0 as usize) {
                        out.send(to, Msg::Peer(view, message));
                    }
                }
                Effect::Reply { id, answer } => {
                    if let Some(&caller) = callers.get(&id) {
                        out.send(caller, Msg::Answer(id, answer));
                    }
                }
                Effect::SetTimer { timer, delay } => {
                    cancelled.remove(&timer);
                    out.set_timer((self.id, timer), duration(delay)..2 * duration(delay));
                }
                // In Stateright 0.31, `spawn` scans all timers in each step, and removes a timer
                // only when it fires. Cancelled timers would thus pile up and slow down the actor.
                // So make the timer fire at once, and let `on_timeout` ignore it.
                Effect::CancelTimer(timer) if matches!(self.machine, Machine::Real) => {
                    cancelled.insert(timer);
                    out.set_timer((self.id, timer), AT_ONCE..AT_ONCE);
                }
                Effect::CancelTimer(timer) => out.cancel_timer((self.id, timer)),
                Effect::Note(_) => {}
            }
        }
        callers.retain(|id, _| node.is_pending(*id));
    }
}

/// The delay for a timer that should fire immediately. It is not zero, because Stateright's `spawn`
/// panics if a timer is due exactly now.
const AT_ONCE: Duration = Duration::from_nanos(1);

/// The minimum duration of a timer in a spawned actor. Model checking ignores durations.
fn duration(delay: Delay) -> Duration {
    Duration::from_millis(match delay {
        Delay::Settle => 10,
        Delay::Ms(length) => length.max(1).into(),
        Delay::Request | Delay::Straggler => 500,
        Delay::Handoff | Delay::Retry | Delay::Exchange | Delay::Gossip => 2_000,
        Delay::Reap => 60_000,
    })
}

impl Machine {
    fn ambient(self, disk: &Disk) -> Ambient {
        match self {
            Machine::Model(ambient, _) => ambient,
            Machine::Real => Ambient { stamp: Stamp(now()), epoch: Epoch(now()) },
            Machine::Plain => Ambient { stamp: Stamp(0), epoch: unused_epoch(disk) },
        }
    }

    fn start(self, has_disk: bool) -> Start {
        match self {
            Machine::Model(_, start) => start,
            Machine::Real if has_disk => Start::Restart { latest: ClientId(now()) },
            Machine::Real => Start::Bootstrap { incarnation: Incarnation(now()) },
            Machine::Plain if has_disk => Start::Restart { latest: ClientId(0) },
            Machine::Plain => Start::Bootstrap { incarnation: Incarnation(0) },
        }
    }
}

/// Returns the epoch after the highest one on the disk. It is unused, because a node saves each
/// epoch as soon as it uses it.
fn unused_epoch(disk: &Disk) -> Epoch {
    let next = disk.records().filter_map(|(_, record)| match record {
        Record::Counter { epoch, .. } => Some(epoch.0 + 1),
        _ => None,
    });
    Epoch(next.max().unwrap_or(0))
}

/// Microseconds since 1970, strictly increasing within a process.
pub(crate) fn now() -> u64 {
    static LAST: AtomicU64 = AtomicU64::new(0);
    let clock = UNIX_EPOCH.elapsed().map_or(0, |time| time.as_micros() as u64);
    LAST.fetch_max(clock, Ordering::Relaxed);
    LAST.fetch_add(1, Ordering::Relaxed)
}

impl NodeState {
    /// The protocol's node, with its disk.
    pub fn node(&self) -> &Node<Disk> {
        &self.node
    }

    pub(crate) fn of(node: Node<Disk>) -> NodeState {
        NodeState {
            node,
            callers: BTreeMap::new(),
            effects: Effects::default(),
            cancelled: BTreeSet::new(),
        }
    }
}

/// Prints the node's copies and open requests, which is what the Explorer shows of an actor.
impl fmt::Debug for NodeState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_node(f, &self.node)
    }
}

impl Eq for NodeState {}

impl PartialEq for NodeState {
    fn eq(&self, other: &NodeState) -> bool {
        (&self.node, &self.callers) == (&other.node, &other.callers)
    }
}

impl Hash for NodeState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.node, &self.callers).hash(hasher);
    }
}
