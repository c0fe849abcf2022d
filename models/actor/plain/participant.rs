//! The protocol's node and the scripted client as Stateright actors.
//!
//! Both are thin wrappers: a node's step is [`Node::handle`], and a client takes its next request
//! from the plan of the cluster model. Nodes come first in the numbering of actors: node `n` is
//! actor `n`, and client `c` of a cluster of N nodes is actor N + c.

use crate::message::{Msg, OwnedTimer};
use dynamo_cluster_model::write_node;
use dynamo_cluster_model::{ClusterModel, Disk, client_of, request_id};
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Effect, Effects, Input, Start};
use dynamo_protocol::ids::{ClientId, NodeId};
use dynamo_protocol::message::Answer;
use dynamo_protocol::node::Node;
use dynamo_protocol::store::Record;
use dynamo_protocol::versions::{Epoch, Incarnation, Stamp};
use stateright::actor::{Actor, Id, Out, model_timeout};
use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

/// The state of an actor that survives a crash.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Saved {
    Disk(Disk),
    Answers(Vec<Answer>),
}

/// An actor of the cluster: a node or a client. One enum covers both, because all actors of a
/// Stateright model must have the same type. Stateright's `Choice` is not used for this: it does
/// not forward `on_random`, and the Explorer displays it badly.
#[derive(Clone, Debug)]
pub enum Participant {
    /// Runs the protocol's own [`Node`] and turns its effects into commands.
    ///
    /// This actor has no clock, so it passes the timestamp 0 in every [`Ambient`]. It therefore
    /// supports only versioning schemes without timestamps. Epochs (a part of each write's id) are
    /// numbered 0, 1, and so on. A node computes its next epoch from its disk.
    Node { config: Arc<Config>, id: NodeId, nodes: usize, has_timers: bool },
    /// A client that makes the requests that the scenario lists for it. Each request must specify
    /// the node that receives it.
    ///
    /// The client has no timeout, so it waits for ever if the node has lost the request. It never
    /// repeats a request, even after its own crash.
    Client { model: ClusterModel, client: usize },
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub enum ParticipantState {
    Node(Box<Node<Disk>>),
    /// The answers to the client's steps so far, in order.
    Client(Vec<Answer>),
}

impl fmt::Debug for ParticipantState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ParticipantState::Node(node) => write_node(f, node),
            ParticipantState::Client(answers) => {
                let answers: Vec<String> = answers.iter().map(Answer::to_string).collect();
                write!(f, "was told: {}", answers.join("; "))
            }
        }
    }
}

impl Participant {
    /// Lets a node handle an input. `state` is borrowed mutably only if the node changes, so that
    /// Stateright can skip steps that do nothing.
    fn handle(&self, state: &mut Cow<'_, ParticipantState>, input: Input, out: &mut Out<Self>) {
        let ParticipantState::Node(before) = &**state else { return };
        let mut node = before.clone();
        let effects = node.handle(input);
        if node != *before {
            if !node.store().untouched_since(before.store()) {
                out.save(Saved::Disk(node.store().clone()));
            }
            *state = Cow::Owned(ParticipantState::Node(node));
        }
        self.perform(effects, out);
    }

    fn perform(&self, effects: Effects, out: &mut Out<Self>) {
        let Participant::Node { id: own, nodes, has_timers, .. } = self else { return };
        for effect in effects {
            match effect {
                Effect::Send { to, view, message } => {
                    out.send(peer(to), Msg::Peer(view, message));
                }
                Effect::Reply { id, answer } => {
                    out.send(Id::from(nodes + client_of(id.client)), Msg::Answer(id, answer));
                }
                Effect::SetTimer { timer, .. } if *has_timers => {
                    out.set_timer((*own, timer), model_timeout());
                }
                Effect::CancelTimer(timer) if *has_timers => out.cancel_timer((*own, timer)),
                Effect::SetTimer { .. } | Effect::CancelTimer(_) | Effect::Note(_) => {}
            }
        }
    }
}

fn peer(node: NodeId) -> Id {
    Id::from(node.0 as usize)
}

/// Returns the timestamp (always 0) and an unused epoch number, with which a node can start a new
/// version counter. The number is one above the highest epoch on the disk. It is certainly unused,
/// because a node saves each epoch as soon as it uses it.
fn ambient(disk: &Disk) -> Ambient {
    let epochs = disk.records().filter_map(|(_, record)| match record {
        Record::Counter { epoch, .. } => Some(epoch.0 + 1),
        _ => None,
    });
    Ambient { stamp: Stamp(0), epoch: Epoch(epochs.max().unwrap_or(0)) }
}

/// Sends the client's next request, given the `answers` that it has received so far. Does nothing
/// if the client has no request left.
fn ask(model: &ClusterModel, client: usize, answers: &[Answer], out: &mut Out<Participant>) {
    let step = model.plan().step(client, answers.len());
    let contact = step.and_then(|step| step.contact);
    if let (Some(contact), Some(request)) = (contact, model.next_request(client, answers)) {
        out.send(peer(NodeId(contact.into())), Msg::Ask(request));
    }
}

impl Actor for Participant {
    type Msg = Msg;
    type Timer = OwnedTimer;
    type State = ParticipantState;
    type Storage = Saved;
    type Random = ();

    fn on_start(&self, _: Id, saved: &Option<Saved>, out: &mut Out<Self>) -> ParticipantState {
        match (self, saved) {
            (Participant::Node { config, id, .. }, _) => {
                let (disk, start) = match saved {
                    Some(Saved::Disk(disk)) => {
                        (disk.clone(), Start::Restart { latest: ClientId(0) })
                    }
                    _ => (Disk::default(), Start::Bootstrap { incarnation: Incarnation(0) }),
                };
                let node = Box::new(Node::new(config.clone(), *id, disk));
                let mut state = Cow::Owned(ParticipantState::Node(node));
                self.handle(&mut state, Input::Start(start), out);
                state.into_owned()
            }
            (_, Some(Saved::Answers(answers))) => ParticipantState::Client(answers.clone()),
            (Participant::Client { model, client }, _) => {
                out.save(Saved::Answers(Vec::new()));
                ask(model, *client, &[], out);
                ParticipantState::Client(Vec::new())
            }
        }
    }

    fn on_msg(
        &self,
        _: Id,
        state: &mut Cow<'_, ParticipantState>,
        src: Id,
        msg: Msg,
        out: &mut Out<Self>,
    ) {
        match (self, &**state, msg) {
            (_, ParticipantState::Node(node), Msg::Ask(request)) => {
                let ambient = ambient(node.store());
                self.handle(state, Input::Client { request, ambient }, out);
            }
            (_, ParticipantState::Node(node), Msg::Peer(view, message)) => {
                let (from, ambient) = (NodeId(usize::from(src) as u64), ambient(node.store()));
                self.handle(state, Input::Peer { from, view, message, ambient }, out);
            }
            (
                Participant::Client { model, client },
                ParticipantState::Client(answers),
                Msg::Answer(id, answer),
            ) => {
                let session = model.plan().session_after(*client, answers);
                if id == request_id(*client, session, answers.len()) {
                    let answers = [&answers[..], &[answer]].concat();
                    out.save(Saved::Answers(answers.clone()));
                    ask(model, *client, &answers, out);
                    *state = Cow::Owned(ParticipantState::Client(answers));
                }
            }
            _ => {}
        }
    }

    fn on_timeout(
        &self,
        _: Id,
        state: &mut Cow<'_, ParticipantState>,
        timer: &OwnedTimer,
        out: &mut Out<Self>,
    ) {
        self.handle(state, Input::Timer(timer.1), out);
    }

    fn name(&self) -> String {
        match self {
            Participant::Node { id, .. } => id.to_string(),
            Participant::Client { client, .. } => format!("c{client}"),
        }
    }
}
