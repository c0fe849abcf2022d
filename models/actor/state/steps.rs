//! Runs one step of one actor in Stateright's `ActorModel`, and caches the result.
//!
//! A step depends only on the event and on the actor's own part of the state, and a search meets
//! the same few steps in many states. With the cache, each distinct step runs only once, and is
//! compared only once with the abstract model of the proofs.

use crate::message::{Msg, OwnedTimer};
use crate::node::{LocalEvent, Machine, NodeActor, NodeState};
use dynamo_cluster_model::hashed::{Hashed, fingerprint};
use dynamo_cluster_model::search::Space as _;
use dynamo_cluster_model::{
    ClusterModel, Disk, Event, Handled, Host, Packed, Process, Table, client_of,
};
use dynamo_protocol::door::{Ambient, Effect, Effects, Start, Timer};
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::node::Node;
use stateright::Model as _;
use stateright::actor::{
    ActorModel, ActorModelAction, ActorModelState, Envelope, Id, Network, Timers,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

type ActorsAction = ActorModelAction<Msg, OwnedTimer, LocalEvent>;
type Stepped = Option<(Hashed<Slot>, Arc<Handled>)>;

/// One actor's part of Stateright's `ActorModelState`.
#[derive(PartialEq, Hash)]
pub(crate) struct Slot {
    /// The actor's in-memory state. `None` while the actor is down after a crash.
    memory: Option<Arc<NodeState>>,
    storage: Option<Disk>,
    timers: BTreeSet<Timer>,
}

impl Slot {
    pub(crate) fn of(host: &Host) -> Hashed<Slot> {
        let memory = host.up().map(|node| Arc::new(NodeState::of(node.clone())));
        Hashed::new(Slot {
            memory,
            storage: Some(host.disk().after_crash()),
            timers: host.timers.clone(),
        })
    }

    pub(crate) fn callers(&self) -> Option<&BTreeMap<RequestId, Id>> {
        self.memory.as_ref().map(|memory| &memory.callers)
    }
}

pub(crate) struct Steps {
    cluster: ClusterModel,
    /// The packed model to which each new step is reported. After the search, a check tests on
    /// these steps that the messages which the model prunes really have no effect. `None` if the
    /// actors do not belong to a check.
    met: Option<Arc<Packed>>,
    actors: ActorModel<NodeActor>,
    cache: Table<(NodeId, Hashed<Slot>, Event), Stepped>,
    slots: Table<Hashed<Slot>, Hashed<Slot>>,
}

impl Steps {
    pub(crate) fn new(cluster: ClusterModel, met: Option<Arc<Packed>>) -> Steps {
        let nodes = (0..cluster.scenario().cluster.nodes).map(|node| address(NodeId(node.into())));
        let actors = ActorModel::new((), ())
            .actors(NodeActor::all(&cluster, &nodes.collect()))
            .init_network(Network::new_unordered_nonduplicating([]));
        Steps { cluster, met, actors, cache: Table::default(), slots: Table::default() }
    }

    /// Estimates the memory that the caches use, in bytes. It is twice that of the packed model,
    /// because each node state is stored twice: as an actor's `Slot`, and as a `Host`.
    pub(crate) fn bytes(&self) -> u64 {
        self.met.as_ref().map_or(0, |met| 2 * met.bytes())
    }

    /// Applies `event` to the actor `node`, whose state is `slot`, or takes the result from the
    /// cache. Returns the actor's next state and its effects, or `None` if the event is impossible.
    pub(crate) fn take(&self, node: NodeId, slot: &Hashed<Slot>, event: &Event) -> Stepped {
        let key = (node, slot, event);
        self.cache.answer(
            fingerprint(&key),
            |it| (it.0, &it.1, &it.2) == key,
            || ((node, slot.clone(), event.clone()), self.run(node, slot, event)),
        )
    }

    fn run(&self, node: NodeId, slot: &Slot, event: &Event) -> Stepped {
        let (id, index, mut state) = (address(node), node.0 as usize, self.state_with(node, slot));
        let local = |random| ActorsAction::SelectRandom { actor: id, key: String::new(), random };
        let mut deliver = |src, msg: Msg| {
            let envelope = Envelope { src, dst: id, msg: msg.clone() };
            state.network = Network::new_unordered_nonduplicating([envelope]);
            ActorsAction::Deliver { src, dst: id, msg }
        };
        let (mut ambient, mut start) = (Ambient::default(), Start::Restart { latest: ClientId(0) });
        let action = match event {
            Event::Request(request, given) => {
                ambient = *given;
                deliver(self.client(request.id), Msg::Ask(request.clone()))
            }
            Event::Message(envelope, given) => {
                ambient = *given;
                deliver(address(envelope.from), Msg::Peer(envelope.view, envelope.message.clone()))
            }
            Event::Timer(timer) => ActorsAction::Timeout(id, (node, *timer)),
            Event::Start(_, given) => {
                start = *given;
                ActorsAction::Recover(id)
            }
            Event::Crash => ActorsAction::Crash(id),
            Event::LoseDisk => {
                let disk = &mut state.actor_storages[index];
                *disk = disk.as_ref().map(|disk| disk.replaced());
                ActorsAction::Crash(id)
            }
            Event::Flush => local(LocalEvent::Flush),
            Event::Full(is_full) => local(LocalEvent::Full(*is_full)),
            Event::Verify(incarnation, latest) => local(LocalEvent::Verify(*incarnation, *latest)),
            Event::Suspect(peer) => local(LocalEvent::Suspect(*peer)),
            Event::Expire(name) => local(LocalEvent::Expire(name.clone())),
            Event::Mark => local(LocalEvent::Mark),
            Event::Commands(commands) => local(LocalEvent::Commands(commands.clone())),
            Event::Import(..) => unreachable!("only the abstraction imports"),
        };
        let mut actors = self.actors.clone();
        actors.actors[index].machine = Machine::Model(ambient, start);
        Some(self.result(node, &actors.next_state(&state, action)?))
    }

    /// Builds a Stateright state in which the actor `node` has the state `slot`. Stateright needs
    /// an entry for every actor. The step reads only that of `node`, so the others are copies of
    /// it.
    fn state_with(&self, node: NodeId, slot: &Slot) -> ActorModelState<NodeActor> {
        let (nodes, mut timers) = (self.actors.actors.len(), Timers::new());
        slot.timers.iter().for_each(|timer| _ = timers.set((node, *timer)));
        let blank = || Node::new(self.cluster.config().clone(), node, Disk::default());
        let memory = slot.memory.clone().unwrap_or_else(|| Arc::new(NodeState::of(blank())));
        ActorModelState {
            actor_states: vec![memory; nodes],
            actor_storages: vec![slot.storage.clone(); nodes],
            network: self.actors.init_network.clone(),
            timers_set: vec![timers; nodes],
            random_choices: vec![Default::default(); nodes],
            crashed: vec![slot.memory.is_none(); nodes],
            history: (),
        }
    }

    /// Reads the result of a step off Stateright's state. The effects omit any message or answer that
    /// did not enter Stateright's network.
    fn result(
        &self,
        node: NodeId,
        state: &ActorModelState<NodeActor>,
    ) -> (Hashed<Slot>, Arc<Handled>) {
        let index = node.0 as usize;
        let slot = Slot {
            memory: (!state.crashed[index]).then(|| state.actor_states[index].clone()),
            storage: state.actor_storages[index].clone(),
            timers: state.timers_set[index].iter().map(|(_, timer)| *timer).collect(),
        };
        let (process, mut effects) = match &slot.memory {
            Some(memory) => (Process::Up(memory.node.clone()), memory.effects.clone()),
            None => (Process::Down(slot.storage.clone().unwrap_or_default()), Effects::default()),
        };
        effects.0.retain(|effect| {
            let (dst, msg) = match effect.clone() {
                Effect::Send { to, view, message } => (address(to), Msg::Peer(view, message)),
                Effect::Reply { id, answer } => (self.client(id), Msg::Answer(id, answer)),
                _ => return true,
            };
            state.network.iter_deliverable().any(|it| (it.dst, it.msg) == (dst, &msg))
        });
        let handled = self.cluster.interned(Host { process, timers: slot.timers.clone() }, effects);
        self.met.iter().for_each(|met| met.note_step(index, &handled));
        (self.slots.intern(Hashed::new(slot)), Arc::new(handled))
    }

    /// The actor id of the client that sent `request`. Client ids follow the ids of the nodes.
    fn client(&self, request: RequestId) -> Id {
        Id::from(self.actors.actors.len() + client_of(request.client))
    }
}

fn address(node: NodeId) -> Id {
    Id::from(node.0 as usize)
}
