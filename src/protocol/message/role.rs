//! Says what each message is for.
//!
//! The core, the server, the transport and the checker all classify messages by their [`Role`], and
//! no match in this file has a wildcard. So a new message does not compile until it states its
//! request, whether it is an answer, and whether it concerns stored data.

use super::{AnyLayout, Message, SameLayout};
use crate::ids::RequestId;

/// What a message is for. A message that names a client's request and is not an answer is repeated
/// by the server until its answer arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Asks a replica to store the object of a put.
    Write(RequestId),
    /// Asks a replica for its copy, for a get.
    Read(RequestId),
    /// Asks a replica to store an object and to return its copy, for blocking read repair.
    Confirm(RequestId),
    /// Asks another node to coordinate a put.
    Forward(RequestId),
    /// Answers a request with what the sender has stored.
    ReadAnswer(RequestId),
    /// Answers a request without a copy: an acknowledgement, a result or a refusal.
    Acknowledgement(RequestId),
    /// Brings a replica up to date on one key, for read repair or anti-entropy.
    Repair,
    /// Moves objects to their owner: a hint, or a page of the copies that a node fetches after a
    /// lost disk or a layout change (a refill).
    Transfer,
    /// Other background work on stored data, which carries keys or hashes but no objects.
    Bookkeeping,
    /// Spreads the cluster's layouts.
    Gossip,
    /// Exchanges facts that do not depend on the stored objects, such as the rollback counters that
    /// reveal a disk restored from a backup.
    Notice,
}

impl Role {
    /// The client's request that the message belongs to, if any.
    #[inline]
    pub fn request(self) -> Option<RequestId> {
        match self {
            Role::Write(id)
            | Role::Read(id)
            | Role::Confirm(id)
            | Role::Forward(id)
            | Role::ReadAnswer(id)
            | Role::Acknowledgement(id) => Some(id),
            Role::Repair | Role::Transfer | Role::Bookkeeping | Role::Gossip | Role::Notice => None,
        }
    }

    /// Whether the message answers another node's message that was sent on behalf of a client's
    /// request. An answer has no effect if that request has already finished.
    #[inline]
    pub fn is_answer(self) -> bool {
        match self {
            Role::ReadAnswer(_) | Role::Acknowledgement(_) => true,
            Role::Write(_) | Role::Read(_) | Role::Confirm(_) | Role::Forward(_) => false,
            Role::Repair | Role::Transfer | Role::Bookkeeping | Role::Gossip | Role::Notice => {
                false
            }
        }
    }

    /// Whether the message reveals or changes stored objects, or makes its receiver do so. A node
    /// whose disk may be an old backup drops such messages.
    #[inline]
    pub fn concerns_data(self) -> bool {
        match self {
            Role::Write(_) | Role::Read(_) | Role::Confirm(_) | Role::Forward(_) => true,
            Role::ReadAnswer(_) | Role::Acknowledgement(_) => true,
            Role::Repair | Role::Transfer | Role::Bookkeeping => true,
            Role::Gossip | Role::Notice => false,
        }
    }
}

impl SameLayout {
    #[inline]
    fn role(&self) -> Role {
        match self {
            SameLayout::Replicate { id, .. } => Role::Write(*id),
            SameLayout::Confirm { id, .. } => Role::Confirm(*id),
            SameLayout::Read { id, .. } => Role::Read(*id),
            SameLayout::Swap { .. } => Role::Repair,
            SameLayout::Handoff { .. } | SameLayout::RefillPage { .. } => Role::Transfer,
            SameLayout::Reap { tombstones } if tombstones.is_empty() => Role::Notice,
            SameLayout::Roots { .. }
            | SameLayout::Subtree { .. }
            | SameLayout::RefillAsk { .. }
            | SameLayout::ReapAsk { .. }
            | SameLayout::ReapYes { .. }
            | SameLayout::Reap { .. } => Role::Bookkeeping,
            SameLayout::Custom(custom) => custom.role(),
        }
    }
}

impl AnyLayout {
    #[inline]
    fn role(&self) -> Role {
        match self {
            AnyLayout::Forward(request) => Role::Forward(request.id),
            AnyLayout::Copy { id, .. } => Role::ReadAnswer(*id),
            AnyLayout::Forwarded { id, .. }
            | AnyLayout::Replicated { id }
            | AnyLayout::Refilling { id }
            | AnyLayout::NotAReplica { id } => Role::Acknowledgement(*id),
            AnyLayout::Repair { .. } => Role::Repair,
            AnyLayout::HandedOff { .. } => Role::Bookkeeping,
            AnyLayout::Gossip { .. } | AnyLayout::News(_) => Role::Gossip,
            AnyLayout::AskMark { .. } | AnyLayout::KnownMark { .. } | AnyLayout::Marked { .. } => {
                Role::Notice
            }
            AnyLayout::Custom(custom) => custom.role(),
        }
    }
}

impl Message {
    /// What this message is for.
    #[inline]
    pub fn role(&self) -> Role {
        match self {
            Message::SameLayout(message) => message.role(),
            Message::AnyLayout(message) => message.role(),
        }
    }

    /// The client request that the message belongs to, if any.
    #[inline]
    pub fn request(&self) -> Option<RequestId> {
        self.role().request()
    }

    /// Whether the message answers an earlier message of the receiver.
    #[inline]
    pub fn is_answer(&self) -> bool {
        self.role().is_answer()
    }

    /// Whether the message spreads the cluster's layouts.
    #[inline]
    pub fn is_gossip(&self) -> bool {
        self.role() == Role::Gossip
    }
}
