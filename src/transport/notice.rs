//! A *notice* warns a client of a node's state, before the client sends that node a put.
//!
//! A node sends a notice just before a pong or a reply, in the same datagram. The notice is encoded
//! as a reply to a request id that no real request has.

use super::codec::Frame;
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::membership::View;
use dynamo_protocol::message::{Answer, Refusal, Replicas};

const NO_REQUEST: RequestId = RequestId { client: ClientId(u64::MAX), sequence: 0 };

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notice {
    /// The node no longer knows which puts it has applied for the client sessions up to this id.
    /// Further puts of these sessions would end as "maybe applied".
    Forgotten(ClientId),
    /// The node has stalled recently, or reaches fewer than half of the members. A put to this node
    /// might be slow, so the client should prefer another node.
    Stalls,
    /// The node has just started, and puts must now be addressed to this alias (`alias.rs`).
    Alias(NodeId),
}

impl Notice {
    pub fn of(frame: &Frame) -> Option<Notice> {
        let Frame::Reply { id: NO_REQUEST, answer, .. } = frame else { return None };
        match answer {
            Answer::OtherSession { after } => Some(Notice::Forgotten(*after)),
            Answer::Refused(Refusal::Busy) => Some(Notice::Stalls),
            Answer::Stored { replicas } => replicas.primaries.first().copied().map(Notice::Alias),
            _ => None,
        }
    }

    pub fn into_frame(self, view: View) -> Frame {
        let answer = match self {
            Notice::Forgotten(after) => Answer::OtherSession { after },
            Notice::Stalls => Answer::Refused(Refusal::Busy),
            Notice::Alias(alias) => Answer::Stored {
                replicas: Replicas { primaries: vec![alias], fallbacks: Vec::new() },
            },
        };
        Frame::Reply { id: NO_REQUEST, view, answer }
    }
}
