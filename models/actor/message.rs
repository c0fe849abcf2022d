//! The message and timer types that the Stateright actors use.

use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::membership::View;
use dynamo_protocol::message::{Answer, Message, Request};
use std::fmt;

/// A message between actors.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Msg {
    /// A client's request to a node.
    Ask(Request),
    /// A node's answer to a client.
    Answer(RequestId, Answer),
    /// A message between nodes. The `View` identifies the ring layout that the sender was using.
    Peer(View, Message),
}

impl fmt::Debug for Msg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Msg::Ask(request) => write!(f, "ask {}: {request}", request.id),
            Msg::Answer(id, answer) => write!(f, "answer {id}: {answer}"),
            Msg::Peer(_, message) => write!(f, "{message}"),
        }
    }
}

/// A timer together with the node that set it. Stateright 0.31 hashes the timers of all actors
/// together. Without the node's id, two states that differ only in which node set a timer would
/// count as one state.
pub type OwnedTimer = (NodeId, Timer);
