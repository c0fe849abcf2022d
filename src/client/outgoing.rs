//! Requests that a client has sent. It keeps them so that it can resend them if no answer arrives.

use crate::wire::caller::Caller;
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::message::{Operation, Request};
use dynamo_transport::codec::Frame;
use dynamo_transport::uploads::PutBody;
use std::io::Result;
use std::net::SocketAddr;

pub(super) enum Outgoing {
    Frame(Frame),
    /// A put that needs several datagrams. It is encoded once, and each resend reuses those bytes.
    LargePut(RequestId, PutBody),
}

impl Outgoing {
    pub(super) fn id(&self) -> Option<RequestId> {
        match self {
            Outgoing::Frame(Frame::Request(Request { id, .. })) | Outgoing::LargePut(id, _) => {
                Some(*id)
            }
            Outgoing::Frame(_) => None,
        }
    }

    pub(super) fn is_put(&self) -> bool {
        match self {
            Outgoing::Frame(Frame::Request(request)) => request.operation != Operation::Get,
            Outgoing::Frame(_) => false,
            Outgoing::LargePut(..) => true,
        }
    }

    /// Returns the approximate size of a put's value in bytes, or 0 for other requests.
    pub(super) fn value_bytes(&self) -> usize {
        match self {
            Outgoing::Frame(Frame::Request(Request {
                operation: Operation::Put { value: Some(value), .. },
                ..
            })) => value.0.len(),
            Outgoing::Frame(_) => 0,
            Outgoing::LargePut(_, body) => body.bytes(),
        }
    }

    pub(super) fn queue(&self, caller: &mut Caller, node: SocketAddr) -> Result<()> {
        match self {
            Outgoing::Frame(frame) => caller.queue(node, frame),
            Outgoing::LargePut(id, body) => caller.queue_put(node, *id, body),
        }
    }
}
