//! The shipped [`NodeActor`] and the scripted client as one type of Stateright actor.
//!
//! A client takes its requests from the cluster model's plan. Nodes are numbered first: node `n` is
//! actor `n`, and client `c` of a cluster of N nodes is actor N + c.

use crate::message::{Msg, OwnedTimer};
use crate::node::{NodeActor, NodeState};
use dynamo_cluster_model::{ClusterModel, Disk, request_id};
use dynamo_protocol::message::Answer;
use stateright::actor::{Actor, Command, Id, Out};
use std::borrow::Cow;
use std::fmt;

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
    /// A node. Without `has_timers`, its timers never fire.
    Node { actor: NodeActor, has_timers: bool },
    /// A client that makes the requests that the scenario lists for it. Each request must specify
    /// the node that receives it.
    ///
    /// The client has no timeout, so it waits for ever if the node has lost the request. It never
    /// repeats a request, even after its own crash.
    Client { model: ClusterModel, client: usize },
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub enum ParticipantState {
    Node(Box<NodeState>),
    /// The answers to the client's steps so far, in order.
    Client(Vec<Answer>),
}

impl fmt::Debug for ParticipantState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ParticipantState::Node(node) => node.fmt(f),
            ParticipantState::Client(answers) => {
                let answers: Vec<String> = answers.iter().map(Answer::to_string).collect();
                write!(f, "was told: {}", answers.join("; "))
            }
        }
    }
}

impl Participant {
    /// Lets a node take `step`. `state` is borrowed mutably only if the node changes, so that
    /// Stateright can skip steps that do nothing.
    fn run_node(
        &self,
        state: &mut Cow<'_, ParticipantState>,
        out: &mut Out<Self>,
        step: impl FnOnce(&NodeActor, &mut Cow<NodeState>, &mut Out<NodeActor>),
    ) {
        let (Participant::Node { actor, .. }, ParticipantState::Node(before)) = (self, &**state)
        else {
            return;
        };
        let (mut after, mut commands) = (Cow::Borrowed(&**before), Out::new());
        step(actor, &mut after, &mut commands);
        if *after != **before {
            *state = Cow::Owned(ParticipantState::Node(Box::new(after.into_owned())));
        }
        self.pass_on(commands, out);
    }

    fn pass_on(&self, commands: Out<NodeActor>, out: &mut Out<Self>) {
        let has_timers = matches!(self, Participant::Node { has_timers: true, .. });
        for command in commands {
            match command {
                Command::Send(to, msg) => out.send(to, msg),
                Command::Save(disk) => out.save(Saved::Disk(disk)),
                Command::SetTimer(timer, delay) if has_timers => out.set_timer(timer, delay),
                Command::CancelTimer(timer) if has_timers => out.cancel_timer(timer),
                _ => {}
            }
        }
    }
}

/// Sends the client's next request, given the `answers` that it has received so far. Does nothing
/// if the client has no request left.
fn ask(model: &ClusterModel, client: usize, answers: &[Answer], out: &mut Out<Participant>) {
    let step = model.plan().step(client, answers.len());
    let contact = step.and_then(|step| step.contact);
    if let (Some(contact), Some(request)) = (contact, model.next_request(client, answers)) {
        out.send(Id::from(usize::from(contact)), Msg::Ask(request));
    }
}

impl Actor for Participant {
    type Msg = Msg;
    type Timer = OwnedTimer;
    type State = ParticipantState;
    type Storage = Saved;
    type Random = ();

    fn on_start(&self, id: Id, saved: &Option<Saved>, out: &mut Out<Self>) -> ParticipantState {
        match (self, saved) {
            (Participant::Node { actor, .. }, _) => {
                let disk = if let Some(Saved::Disk(disk)) = saved { Some(disk) } else { None };
                let mut commands = Out::new();
                let state = actor.on_start(id, &disk.cloned(), &mut commands);
                self.pass_on(commands, out);
                ParticipantState::Node(Box::new(state))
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
        id: Id,
        state: &mut Cow<'_, ParticipantState>,
        src: Id,
        msg: Msg,
        out: &mut Out<Self>,
    ) {
        match (self, &**state, msg) {
            (Participant::Node { .. }, _, msg) => {
                self.run_node(state, out, |node, state, out| node.on_msg(id, state, src, msg, out));
            }
            (
                Participant::Client { model, client },
                ParticipantState::Client(answers),
                Msg::Answer(request, answer),
            ) => {
                let session = model.plan().session_after(*client, answers);
                if request == request_id(*client, session, answers.len()) {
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
        id: Id,
        state: &mut Cow<'_, ParticipantState>,
        timer: &OwnedTimer,
        out: &mut Out<Self>,
    ) {
        self.run_node(state, out, |node, state, out| node.on_timeout(id, state, timer, out));
    }

    fn name(&self) -> String {
        match self {
            Participant::Node { actor, .. } => actor.name(),
            Participant::Client { client, .. } => format!("c{client}"),
        }
    }
}
