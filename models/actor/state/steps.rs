//! Runs one step of one actor in Stateright's `ActorModel`. The cluster model caches the result, so
//! each distinct step runs only once.
//!
//! A state of the search holds only the actor's node and timers. The actor's storage and its map of
//! callers are rebuilt from the node before each step. After the step, two assertions check that
//! both equal what would be rebuilt from the new node, so that no information is lost.

use crate::message::{Msg, OwnedTimer};
use crate::node::{LocalEvent, Machine, NodeActor, NodeState};
use dynamo_cluster_model::{ClusterModel, Disk, Event, Host, NodeRunner, Process, client_of};
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Effect, Effects, Start};
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::node::Node;
use stateright::Model as _;
use stateright::actor::{
    ActorModel, ActorModelAction, ActorModelState, Envelope, Id, Network, Timers,
};
use std::collections::BTreeMap;
use std::sync::Arc;

type ActorsAction = ActorModelAction<Msg, OwnedTimer, LocalEvent>;

#[derive(Debug)]
pub(crate) struct Steps {
    config: Arc<Config>,
    actors: Vec<NodeActor>,
}

impl NodeRunner for Steps {
    fn after(&self, host: &Host, event: &Event) -> Option<(Host, Effects)> {
        let node = match (host.up(), event) {
            (Some(node), _) => node.id(),
            (None, Event::Start(node, _)) => *node,
            // The node is stopped, so `host` does not give its id. A crash or a disk loss has the
            // same result for every id, so use 0.
            (None, Event::Crash | Event::LoseDisk) => NodeId(0),
            (None, Event::Flush) => return Some((host.clone(), Effects::default())),
            (None, _) => return None,
        };
        let mut state = self.state_with(node, host);
        let (action, machine) = self.action_for(node, event, &mut state);
        let mut actors = self.actors.clone();
        actors[node.0 as usize].machine = machine;
        let model = ActorModel::new((), ()).actors(actors).init_network(no_messages());
        let after = model.next_state(&state, action)?;
        if !after.crashed[node.0 as usize] {
            self.assert_rebuildable(host, event, &after, node.0 as usize);
        }
        Some(self.result(node, &after))
    }
}

impl Steps {
    pub(crate) fn new(cluster: &ClusterModel) -> Steps {
        let nodes = (0..cluster.scenario().cluster.nodes).map(|node| address(NodeId(node.into())));
        Steps {
            config: cluster.config().clone(),
            actors: NodeActor::all(cluster, &nodes.collect()),
        }
    }

    /// Translates `event` into Stateright's action, and into a `Machine`: the inputs that the actor
    /// cannot compute itself, such as the time and whether a start is the node's first. Also
    /// prepares `state` for the action, for example by putting the message into its network.
    fn action_for(
        &self,
        node: NodeId,
        event: &Event,
        state: &mut ActorModelState<NodeActor>,
    ) -> (ActorsAction, Machine) {
        let id = address(node);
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
                let disk = &mut state.actor_storages[node.0 as usize];
                *disk = disk.as_ref().map(|disk| disk.replaced());
                ActorsAction::Crash(id)
            }
            Event::Flush => local(LocalEvent::Flush),
            Event::Full(is_full) => local(LocalEvent::Full(*is_full)),
            Event::Verify(incarnation, latest) => local(LocalEvent::Verify(*incarnation, *latest)),
            Event::Suspect(peer) => local(LocalEvent::Suspect(*peer)),
            Event::Silent(peer) => local(LocalEvent::Silent(*peer)),
            Event::Expire(name) => local(LocalEvent::Expire(name.clone())),
            Event::Mark => local(LocalEvent::Mark),
            Event::Stop => local(LocalEvent::Stop),
            Event::Commands(commands) => local(LocalEvent::Commands(commands.clone())),
            Event::Import(..) => unreachable!("only the abstraction imports"),
        };
        (action, Machine::Model(ambient, start))
    }

    /// Builds a Stateright state in which the actor `node` has the state `host`. Stateright needs
    /// an entry for every actor. The step reads only that of `node`, so the others are copies of
    /// it.
    fn state_with(&self, node: NodeId, host: &Host) -> ActorModelState<NodeActor> {
        let (nodes, mut timers) = (self.actors.len(), Timers::new());
        host.timers.iter().for_each(|timer| _ = timers.set((node, *timer)));
        let blank = || Node::new(self.config.clone(), node, Disk::default());
        let mut memory = NodeState::of(host.up().cloned().unwrap_or_else(blank));
        memory.callers = memory.node.pending().map(|id| (id, self.client(id))).collect();
        let memory = Arc::new(memory);
        ActorModelState {
            actor_states: vec![memory; nodes],
            actor_storages: vec![Some(host.disk().after_crash()); nodes],
            network: no_messages(),
            timers_set: vec![timers; nodes],
            random_choices: vec![Default::default(); nodes],
            crashed: vec![host.up().is_none(); nodes],
            history: (),
        }
    }

    /// Asserts that the storage and the callers of actor `index` can be rebuilt from its node, as
    /// [`Steps::state_with`] assumes. `after` is the state after `host` has handled `event`.
    fn assert_rebuildable(
        &self,
        host: &Host,
        event: &Event,
        after: &ActorModelState<NodeActor>,
        index: usize,
    ) {
        let NodeState { node, callers, .. } = &*after.actor_states[index];
        let is_saved = after.actor_storages[index] == Some(node.store().after_crash());
        assert!(is_saved, "the actor has not saved its durable writes");
        let had_caller = |id: &RequestId| {
            host.up().is_some_and(|before| before.is_pending(*id))
                || matches!(event, Event::Request(request, _) if request.id == *id)
        };
        let expected = node.pending().filter(had_caller).map(|id| (id, self.client(id)));
        assert_eq!(*callers, BTreeMap::from_iter(expected), "the actor has the wrong callers");
    }

    /// Reads the result of a step off Stateright's state. The effects omit any message or answer that
    /// did not enter Stateright's network.
    fn result(&self, node: NodeId, state: &ActorModelState<NodeActor>) -> (Host, Effects) {
        let index = node.0 as usize;
        let timers = state.timers_set[index].iter().map(|(_, timer)| *timer).collect();
        if state.crashed[index] {
            let saved = state.actor_storages[index].clone().unwrap_or_default();
            return (Host { process: Process::Down(saved), timers }, Effects::default());
        }
        let NodeState { node, mut effects, .. } = NodeState::clone(&state.actor_states[index]);
        effects.0.retain(|effect| {
            let (dst, msg) = match effect.clone() {
                Effect::Send { to, view, message } => (address(to), Msg::Peer(view, message)),
                Effect::Reply { id, answer } => (self.client(id), Msg::Answer(id, answer)),
                _ => return true,
            };
            state
                .network
                .iter_deliverable()
                .any(|envelope| (envelope.dst, envelope.msg) == (dst, &msg))
        });
        (Host { process: Process::Up(node), timers }, effects)
    }

    /// The actor id of the client that sent `request`. Client ids follow the ids of the nodes.
    fn client(&self, request: RequestId) -> Id {
        Id::from(self.actors.len() + client_of(request.client))
    }
}

fn no_messages() -> Network<Msg> {
    Network::new_unordered_nonduplicating([])
}

fn address(node: NodeId) -> Id {
    Id::from(node.0 as usize)
}
