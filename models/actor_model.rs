//! A cluster of [`NodeActor`]s as a Stateright model: Stateright's `ActorModel`, in a thin wrapper.
//!
//! | part | task |
//! |---|---|
//! | `ActorModel` | runs every step of a node: it delivers messages, keeps timers and storage, crashes and restarts |
//! | the wrapper | says which actions are within the scenario's bounds, plays the clients, loses messages and disks |
//!
//! `ActorModel` alone has no fault budgets and no partitions, and its background work never ends.
//! So the wrapper reuses the fault limits, the clients and the property checks of the cluster model
//! (`cluster_model/model.rs`). Both models therefore have the same actions, and a counterexample from one
//! model can be replayed in the other.

use crate::actor::{LocalEvent, Machine, NodeActor, NodeState};
use crate::cluster_model::hashed::Hashed;
use crate::cluster_model::{
    Action, ClusterModel, Envelope, Event, Handled, Host, Hosts, ModelError, Process, State,
    client_of,
};
use crate::properties::Claim;
use crate::scenario::{Property, Scenario};
use crate::search::{self, Duty, Goal, Known, Marks, Space, Spent};
use crate::stateright::history::{History, reaped};
use crate::stateright::{Msg, OwnedTimer};
use ::stateright::actor::{self, ActorModel, ActorModelAction, ActorModelState, Id, Network};
use ::stateright::{Model, Path};
use dynamo_engine as engine;
use dynamo_protocol::door::{Ambient, Effect, Effects, Start};
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::message::Request;
use dynamo_protocol::node::Node;
use std::collections::HashMap;
use std::fmt;
use std::hash::{BuildHasher, Hash, Hasher};
use std::sync::Arc;

type Actors = ActorModel<NodeActor, (), Hashed<History>>;
type ActorsState = ActorModelState<NodeActor, Hashed<History>>;
type ActorsAction = ActorModelAction<Msg, OwnedTimer, LocalEvent>;

/// A scenario, modelled with Stateright actors. This type implements [`stateright::Model`], so you
/// can call `checker()` on it.
///
/// The model has an `always` property for each property of the scenario, and a `sometimes` property
/// for each mechanism in `reaches`. `converges` is checked only in states where nothing is left to
/// do, so a livelock goes unnoticed. `can-converge` and `available-*` are not checked. To check all
/// three fully, use [`Check`](crate::check::Check) with
/// [`Encoding::Actor`](crate::check::Encoding::Actor).
#[derive(Clone)]
pub struct ActorCluster {
    pub(crate) cluster: ClusterModel,
    pub(crate) claims: Vec<Claim>,
    /// The search looks for one run that uses all of these protocol mechanisms, such as read
    /// repair. The set is empty if the search has no such goal.
    pub(crate) goal: Marks,
    actors: Actors,
}

/// A state of an [`ActorCluster`].
#[derive(Clone)]
pub struct ActorState {
    pub(crate) actors: ActorsState,
    /// The same state in the form that the cluster model uses, which includes the clients and the
    /// faults so far. The property checks read this field.
    pub(crate) cluster: State,
    /// The protocol mechanisms (such as read repair) that were used. A mechanism from the
    /// scenario's `reaches` is in the set if the last step used it. A mechanism from
    /// `ActorCluster::goal` is in the set if any step of the run used it.
    pub(crate) reached: Marks,
}

impl ActorCluster {
    /// Builds the actors of a scenario. To check `linearizable`, use
    /// `ActorCluster::new(cluster.with_history())` instead. If nodes have zones or weights, a key's
    /// position on the ring can change a verdict. This model tries only one position for each key,
    /// whereas [`Check`](crate::check::Check) tries all positions.
    pub fn of(scenario: &Scenario) -> Result<ActorCluster, ModelError> {
        Ok(ActorCluster::new(ClusterModel::new(scenario)?))
    }

    /// Builds the actors for a cluster model. The actors get the same fault limits and state-space
    /// reductions as that model.
    pub fn new(cluster: ClusterModel) -> ActorCluster {
        let nodes = (0..cluster.scenario().cluster.nodes).map(|node| address(NodeId(node.into())));
        let actors = ActorModel::new((), Hashed::new(History::of(&cluster)))
            .actors(NodeActor::all(&cluster, &nodes.collect()))
            .init_network(Network::new_unordered_nonduplicating([]));
        ActorCluster { claims: Claim::all_of(&cluster), goal: Marks::default(), cluster, actors }
    }

    /// Makes each state record the answers that clients have received. This increases the number of
    /// states.
    pub(crate) fn keep_answers(&mut self) {
        self.actors.init_history.answers.get_or_insert_default();
    }

    /// Returns the actors' state before the scenario's setup runs. The disks hold the writes that
    /// the scenario lists in `[past]`.
    fn founded(&self) -> ActorState {
        let cluster = self.cluster.founded();
        let (nodes, config) = (cluster.nodes.len(), self.cluster.config());
        let node = |(id, host): (u64, &Hashed<Host>)| {
            let empty = || Node::new(config.clone(), NodeId(id), host.disk().clone());
            Arc::new(NodeState::of(host.up().cloned().unwrap_or_else(empty)))
        };
        let mut actors = ActorsState {
            actor_states: (0..).zip(&cluster.nodes).map(node).collect(),
            actor_storages: cluster.nodes.iter().map(|it| Some(it.disk().after_crash())).collect(),
            network: self.actors.init_network.clone(),
            timers_set: vec![Default::default(); nodes],
            random_choices: vec![Default::default(); nodes],
            crashed: vec![false; nodes],
            history: self.actors.init_history.clone(),
        };
        for ((id, host), timers) in (0..).zip(&cluster.nodes).zip(&mut actors.timers_set) {
            host.timers.iter().for_each(|timer| _ = timers.set((NodeId(id), *timer)));
        }
        ActorState { actors, cluster, reached: Marks::default() }
    }

    fn after(&self, before: &ActorState, action: &Action, marks: &mut Marks) -> ActorState {
        let mut step = Step { model: self, actors: before.actors.clone(), asked: None };
        if let Action::Duplicate(envelope) = action {
            step.post(addressed(envelope));
        }
        let (mut reached, mut answers) = (Marks::default(), Vec::new());
        let mut watch = |effect: &Effect| {
            if let Effect::Reply { id, answer } = effect {
                answers.push((*id, answer.clone()));
            }
        };
        let mut cluster =
            self.cluster.step_on(&mut step, &before.cluster, action, &mut reached, &mut watch);
        let Step { mut actors, asked, .. } = step;
        // Make Stateright's network match the cluster model's: remove delivered answers, and lost
        // or pruned messages.
        in_flight(&mut actors).retain(|message, count| {
            *count = cluster.network.iter().filter(|it| is_same(it, message)).count();
            *count > 0
        });
        if actors.history.is_kept() {
            let asked = asked.filter(|_| !matches!(action, Action::Repeat { .. }));
            answers.retain(|(id, _)| is_received(*id, &before.cluster, action, &cluster));
            answers.dedup_by_key(|(id, _)| *id);
            if asked.is_some() || !answers.is_empty() {
                actors.history.record(asked, answers, &reaped(&self.cluster, &cluster));
            }
            cluster.violated.judge(Property::Linearizable, actors.history.is_linearizable);
        }
        *marks = marks.with(reached);
        let of_goal = before.reached.with(reached).0 & self.goal.0;
        ActorState {
            actors,
            cluster,
            reached: Marks(reached.0 & self.cluster.wanted().0 | of_goal),
        }
    }
}

/// One step of the actors.
struct Step<'a> {
    model: &'a ActorCluster,
    actors: ActorsState,
    /// The request that a client has sent in this step.
    asked: Option<Request>,
}

impl Hosts for Step<'_> {
    fn handle(&mut self, node: NodeId, event: &Event) -> Option<Handled> {
        let (id, place) = (address(node), node.0 as usize);
        let local = |random| ActorsAction::SelectRandom { actor: id, key: String::new(), random };
        let deliver = |actor::Envelope { src, dst, msg }| ActorsAction::Deliver { src, dst, msg };
        let (mut ambient, mut start) = (Ambient::default(), Start::Restart { latest: ClientId(0) });
        let action = match event {
            Event::Request(request, given) => {
                let (src, msg) = (self.client(request.id), Msg::Ask(request.clone()));
                (ambient, self.asked) = (*given, Some(request.clone()));
                self.post(actor::Envelope { src, dst: id, msg: msg.clone() });
                ActorsAction::Deliver { src, dst: id, msg }
            }
            Event::Message(envelope, given) => {
                ambient = *given;
                deliver(addressed(envelope))
            }
            Event::Timer(timer) => ActorsAction::Timeout(id, (node, *timer)),
            Event::Start(_, given) => {
                start = *given;
                ActorsAction::Recover(id)
            }
            Event::Crash => ActorsAction::Crash(id),
            Event::LoseDisk => {
                let disk = &mut self.actors.actor_storages[place];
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
        let mut actors = self.model.actors.clone();
        actors.actors[place].machine = Machine::Model(ambient, start);
        self.actors = actors.next_state(&self.actors, action)?;
        Some(self.result(node))
    }
}

impl Step<'_> {
    /// Returns the state and the effects of a node after Stateright has run its step. The effects
    /// omit any message or answer that did not enter Stateright's network.
    fn result(&mut self, node: NodeId) -> Handled {
        let place = node.0 as usize;
        let timers = self.actors.timers_set[place].iter().map(|(_, timer)| *timer).collect();
        if self.actors.crashed[place] {
            let disk = self.actors.actor_storages[place].clone().unwrap_or_default();
            let host = Host { process: Process::Down(disk), timers };
            return Handled::new(node, host, Effects::default());
        }
        let state = self.actors.actor_states[place].clone();
        let mut effects = state.effects.clone();
        effects.0.retain(|effect| {
            let (dst, msg) = match effect.clone() {
                Effect::Send { to, view, message } => (address(to), Msg::Peer(view, message)),
                Effect::Reply { id, answer } => (self.client(id), Msg::Answer(id, answer)),
                _ => return true,
            };
            in_flight(&mut self.actors).contains_key(&actor::Envelope {
                src: address(node),
                dst,
                msg,
            })
        });
        Handled::new(node, Host { process: Process::Up(state.node.clone()), timers }, effects)
    }

    fn post(&mut self, message: actor::Envelope<Msg>) {
        *in_flight(&mut self.actors).entry(message).or_default() += 1;
    }

    /// Returns the actor id of the client that sent `request`. Client ids follow the ids of the
    /// nodes.
    fn client(&self, request: RequestId) -> Id {
        Id::from(self.actors.crashed.len() + client_of(request.client))
    }
}

fn address(node: NodeId) -> Id {
    Id::from(node.0 as usize)
}

fn addressed(Envelope { from, to, view, message, .. }: &Envelope) -> actor::Envelope<Msg> {
    actor::Envelope {
        src: address(*from),
        dst: address(*to),
        msg: Msg::Peer(*view, message.clone()),
    }
}

fn is_same(ours: &Envelope, theirs: &actor::Envelope<Msg>) -> bool {
    (address(ours.from), address(ours.to)) == (theirs.src, theirs.dst)
        && matches!(&theirs.msg, Msg::Peer(view, message) if (view, message) == (&ours.view, &ours.message))
}

/// Stateright's network: each message, and the number of its copies.
fn in_flight(
    actors: &mut ActorsState,
) -> &mut HashMap<actor::Envelope<Msg>, usize, impl BuildHasher + use<>> {
    match &mut actors.network {
        Network::UnorderedNonDuplicating(messages) => &mut **messages,
        _ => unreachable!("`ActorCluster::new` has chosen the network"),
    }
}

/// Whether the client received the answer to request `id` in this step.
fn is_received(id: RequestId, before: &State, action: &Action, after: &State) -> bool {
    let done = |state: &State| u64::from(state.run.clients[client_of(id.client)].done);
    (done(before) + 1, done(after)) == (id.sequence, id.sequence)
        && !matches!(action, Action::LoseAnswer { client, .. } if *client == client_of(id.client))
}

impl Model for ActorCluster {
    type State = ActorState;
    type Action = Action;

    fn init_states(&self) -> Vec<ActorState> {
        vec![self.initial()]
    }

    fn actions(&self, state: &ActorState, actions: &mut Vec<Action>) {
        actions.extend(self.cluster.actions(&state.cluster));
    }

    fn next_state(&self, state: &ActorState, action: Action) -> Option<ActorState> {
        Some(self.after(state, &action, &mut Marks::default()))
    }

    fn properties(&self) -> Vec<::stateright::Property<Self>> {
        self.stateright_properties()
    }

    fn format_action(&self, action: &Action) -> String {
        self.cluster.format_action(action)
    }

    fn format_step(&self, state: &ActorState, action: Action) -> Option<String> {
        Some(self.cluster.describe(&self.next_state(state, action)?.cluster))
    }

    fn as_svg(&self, path: Path<ActorState, Action>) -> Option<String> {
        Some(crate::cluster_model::stateright::diagram(&self.cluster, &path.into_actions()))
    }
}

/// Lets our own engine search the actors, to decide properties that Stateright's checker cannot.
impl Space for ActorCluster {
    type State = ActorState;
    type Action = Action;

    fn initial(&self) -> ActorState {
        let step = |state, action| self.after(&state, action, &mut Marks::default());
        let mut state = self.cluster.setup().iter().fold(self.founded(), step);
        // If the scenario's setup already violated a property, record that in the initial state.
        state.cluster.violated = self.cluster.initial().violated;
        state.cluster.violated.judge(Property::Linearizable, state.actors.history.is_linearizable);
        ActorState { reached: Marks::default(), ..state }
    }

    fn actions(&self, state: &ActorState) -> Vec<Action> {
        self.cluster.actions(&state.cluster)
    }

    fn step(&self, state: &ActorState, action: &Action, marks: &mut Marks) -> ActorState {
        self.after(state, action, marks)
    }

    fn violated(&self, state: &ActorState) -> engine::Violated {
        state.cluster.violated.into()
    }

    fn violated_ahead(
        &self,
        state: &ActorState,
        open: &[engine::Property],
        known: &mut Known,
    ) -> engine::Violated {
        self.cluster.violated_ahead(&state.cluster, open, known)
    }

    fn wanted(&self) -> Marks {
        self.cluster.wanted()
    }

    fn is_broken(&self, marks: Marks) -> bool {
        self.cluster.is_broken(marks)
    }

    fn is_fault(&self, action: &Action) -> bool {
        action.is_fault()
    }

    fn duty(&self, state: &ActorState, action: &Action) -> Option<Duty> {
        self.cluster.duty(&state.cluster, action)
    }

    fn held_back(&self, state: &ActorState) -> Vec<Duty> {
        self.cluster.held_back(&state.cluster)
    }

    fn kind(&self, action: &Action) -> u8 {
        self.cluster.kind(action)
    }

    fn spent(&self, state: &ActorState) -> Spent {
        search::spent(state.cluster.spent)
    }

    fn goal(&self, state: &ActorState) -> Goal {
        self.cluster.goal(&state.cluster)
    }
}

impl ActorState {
    /// Returns this state in the cluster model's representation.
    pub fn cluster(&self) -> &State {
        &self.cluster
    }

    /// Returns the fields that equality and hashing use. Stateright's own hash is not used, because
    /// it includes the stale memory of crashed actors.
    fn identity(&self) -> impl Hash + PartialEq + '_ {
        let actors = self.actors.actor_states.iter().zip(&self.actors.crashed);
        let running = actors.filter(|(_, crashed)| !**crashed);
        let callers: Vec<_> = running.map(|(state, _)| &state.callers).collect();
        (&self.cluster, callers, &self.actors.history, self.reached)
    }
}

impl Hash for ActorState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.identity().hash(hasher);
    }
}

impl PartialEq for ActorState {
    fn eq(&self, other: &ActorState) -> bool {
        self.identity() == other.identity()
    }
}

impl fmt::Debug for ActorState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.cluster.fmt(f)
    }
}
