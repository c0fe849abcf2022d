//! [`ActorEncoding`], an oracle for tests. Programs should use `ActorCluster`.
//!
//! It is a plain `ActorModel` in which clients are actors too, and supports only strict quorums
//! without background work. It does not take its possible actions from the cluster model. So
//! `models/tests/actor/encodings.rs` can use it as an independent check of the reachable states.
//!
//! `participant.rs` has its actors.

mod participant;

pub use participant::{Participant, ParticipantState, Saved};

use crate::message::{Msg, OwnedTimer};
use crate::node::NodeActor;
use dynamo_cluster_model::hashed::Hashed;
use dynamo_cluster_model::observe::Seen;
use dynamo_cluster_model::stateright::{JudgedActor, properties, with_dummy};
use dynamo_cluster_model::{
    ClusterModel, Envelope, Host, ModelError, Process, State, Violated, client_of,
};
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::message::Answer;
use dynamo_protocol::node::Node;
use dynamo_scenario::{Batches, Durability, Fault, Property, Scenario, Schedule};
use stateright::actor::{ActorModel, ActorModelAction, ActorModelState, LossyNetwork, Network};

/// A scenario as a plain `ActorModel`. The first actors are the nodes, and the others are the
/// clients. The cluster model serves as the configuration: it supplies the settings, the clients'
/// requests and the property checks.
pub type Encoded = ActorModel<Participant, ClusterModel>;

pub type EncodedState = ActorModelState<Participant>;

pub type EncodedAction = ActorModelAction<Msg, OwnedTimer, ()>;

/// Builds the actors of a scenario.
///
/// Stateright's `ActorModel` differs from the cluster model, so the state space does too:
///
/// - Timers may fire at any time, whatever the budget.
/// - The budget of crashes limits how many actors (clients too) are down at the same time.
/// - If any message may be lost, any number may be lost.
/// - A message to a crashed actor waits until the actor is back.
#[derive(Clone, Debug)]
pub struct ActorEncoding {
    model: ClusterModel,
    has_timers: bool,
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum EncodingError {
    #[error(transparent)]
    Model(#[from] ModelError),
    /// A client step does not say which node receives the request.
    #[error(
        "client {client}'s step `{step}` may ask any node, but an actor cannot choose: pin it, as in \
         `{step}@0`"
    )]
    Unpinned { client: usize, step: String },
    /// The scenario needs something that Stateright's actors do not support.
    #[error("the actor encoding has no {what}: {instead}")]
    Unsupported { what: String, instead: &'static str },
}

impl ActorEncoding {
    pub fn new(scenario: &Scenario) -> Result<ActorEncoding, EncodingError> {
        for (client, script) in scenario.clients.iter().enumerate() {
            if let Some(step) = script.iter().find(|step| step.contact.is_none()) {
                return Err(EncodingError::Unpinned { client, step: step.to_string() });
            }
        }
        let refuse = |refused: bool, what: &str, instead| {
            if refused {
                Err(EncodingError::Unsupported { what: what.into(), instead })
            } else {
                Ok(())
            }
        };
        let needs_clock = scenario.cluster.versioning.has_stamps();
        let cluster = "use the cluster encoding";
        refuse(scenario.schedule == Schedule::Sequential, "turns between clients", cluster)?;
        if let Some(what) = scenario.obstacles().to_plain_actors {
            refuse(true, what, cluster)?;
        }
        refuse(needs_clock, "clock, which this versioning needs", cluster)?;
        for (fault, _) in scenario.faults.budgets.iter() {
            let can_happen = match fault {
                Fault::Crash | Fault::Drop | Fault::Timeout => true,
                Fault::Duplicate
                | Fault::DiskLoss
                | Fault::Partition
                | Fault::FullDisk
                | Fault::RepeatedPut
                | Fault::OneWayPartition
                | Fault::Suspicion
                | Fault::LostAnswer => false,
            };
            refuse(!can_happen, &format!("budget of {}", fault.words().many), cluster)?;
        }
        refuse(scenario.batches == Batches::Small, "small batches", cluster)?;
        refuse(scenario.faults.restored_disks, "disk that goes back in time", cluster)?;
        let is_durable = scenario.cluster.durability == Durability::Durable;
        refuse(!is_durable, "buffer that a crash loses", cluster)?;
        refuse(scenario.membership.is_some(), "change of the layout", cluster)?;
        refuse(scenario.expiry.is_on(), "expiry", cluster)?;
        refuse(scenario.cluster.reap, "wait that messages do not outlive", cluster)?;
        // Refuse anti-entropy and handoff, because the search would never end: their timers fire
        // for ever, and the network keeps every message that they send.
        let exchanges = scenario.cluster.anti_entropy;
        let hands_off = scenario.asks_sloppily() && scenario.cluster.handoff;
        refuse(exchanges || hands_off, "end of work that is done in the background", cluster)?;
        Ok(ActorEncoding { model: ClusterModel::new(scenario)?, has_timers: true })
    }

    #[must_use]
    pub fn without_timers(self) -> ActorEncoding {
        ActorEncoding { has_timers: false, ..self }
    }

    pub fn asked(&self) -> Vec<Property> {
        self.model.asked().filter(|property| ClusterModel::is_observable(*property)).collect()
    }

    pub fn model(&self) -> Encoded {
        let faults = self.model.scenario().faults;
        let node = |actor| Participant::Node { actor, has_timers: self.has_timers };
        let client = |client| Participant::Client { model: self.model.clone(), client };
        let lossy = if faults[Fault::Drop] > 0 { LossyNetwork::Yes } else { LossyNetwork::No };
        let mut model = Encoded::new(self.model.clone(), ())
            .actors(NodeActor::plain(&self.model).into_iter().map(node))
            .actors((0..self.model.plan().clients()).map(client))
            .init_network(Network::new_unordered_nonduplicating([]))
            .lossy_network(lossy)
            .max_crashes(faults[Fault::Crash].into());
        model.properties = with_dummy(properties(self.asked().into_iter()));
        model
    }
}

/// Returns each client's answers, and whether the client has a pending request. The result follows
/// the cluster model, in which messages between clients and nodes arrive instantly. So an answer in
/// flight counts as received, and a request in flight counts as not yet sent.
pub fn seen(state: &EncodedState) -> Vec<Seen> {
    let clients = state.actor_states.iter().filter_map(|actor| match &**actor {
        ParticipantState::Client(answers) => Some(answers),
        ParticipantState::Node(_) => None,
    });
    let seen = |(client, received): (usize, &Vec<Answer>)| {
        let open = |id: RequestId| {
            client_of(id.client) == client && id.sequence == received.len() as u64 + 1
        };
        let mut answers = received.clone();
        match answer_in_flight(state, &open) {
            // The answer is still in flight, so the client has not sent its next request yet.
            Some(answer) => {
                answers.push(answer);
                Seen { answers, has_called: false }
            }
            None => Seen { answers, has_called: !is_request_in_flight(state, &open) },
        }
    };
    clients.enumerate().map(seen).collect()
}

fn is_request_in_flight(state: &EncodedState, is_open: &dyn Fn(RequestId) -> bool) -> bool {
    let mut messages = state.network.iter_deliverable();
    messages.any(|message| matches!(message.msg, Msg::Ask(asked) if is_open(asked.id)))
}

fn answer_in_flight(state: &EncodedState, is_open: &dyn Fn(RequestId) -> bool) -> Option<Answer> {
    let answers = state.network.iter_deliverable().filter_map(|message| match message.msg {
        Msg::Answer(of, answer) if is_open(*of) => Some(answer),
        _ => None,
    });
    answers.min().cloned()
}

/// Converts a state of the actors into a state of the cluster model, and evaluates its properties.
pub fn observed(model: &ClusterModel, state: &EncodedState) -> State {
    let nodes = state.actor_states.iter().enumerate().filter_map(|(index, actor)| match &**actor {
        ParticipantState::Node(actor) => {
            let node = actor.node();
            let timers = state.timers_set[index].iter().map(|&(_, timer)| timer).collect();
            let process = if state.crashed[index] {
                Process::Down(node.store().clone())
            } else {
                Process::Up(Node::clone(node))
            };
            Some(Hashed::new(Host { process, timers }))
        }
        ParticipantState::Client(_) => None,
    });
    let message = |message: stateright::actor::Envelope<&Msg>| match message.msg {
        Msg::Peer(view, content) => {
            let [from, to] = [message.src, message.dst].map(|id| NodeId(usize::from(id) as u64));
            Some(Hashed::new(Envelope::new(from, to, *view, content.clone())))
        }
        Msg::Ask(_) | Msg::Answer(..) => None,
    };
    let network = state.network.iter_deliverable().filter_map(message).collect();
    model.observed(nodes.collect(), network, &seen(state))
}

impl JudgedActor for Participant {
    fn false_at(model: &ClusterModel, state: &EncodedState) -> Violated {
        observed(model, state).violated
    }
}
