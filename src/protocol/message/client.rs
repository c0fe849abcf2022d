//! The requests of clients, and the answers to them.

use crate::config::Quorum;
use crate::ids::{ClientId, Key, NodeId, RequestId, Value};
use crate::limits::{MAX_KEY_BYTES, MAX_OBJECT_BYTES, MAX_VALUE_BYTES};
use crate::versions::{Context, Written};
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// A client's request (paper §4.1).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Request {
    /// The request's id. It is never reused.
    pub id: RequestId,
    /// The key to read or write.
    pub key: Key,
    /// The get or put.
    pub operation: Operation,
    /// The kind of quorum, or a consistency level. `None` uses the cluster's configured quorum.
    pub quorum: Option<Quorum>,
}

/// A get or a put.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Operation {
    /// Read all siblings of the key.
    Get,
    /// Writes a new version, which replaces the versions that the client has read (its `context`).
    /// A delete is a put of `None`.
    Put {
        /// The context that a get returned; `None` for a blind put, which replaces nothing.
        context: Option<Context>,
        /// The value; `None` to delete.
        value: Option<Value>,
    },
}

/// The answer to a client. A put with any answer other than `Stored` or `Refused` has an unknown
/// outcome. It may have taken effect, or may take effect at any later time (see museum bug C2).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Answer {
    /// At least W replicas hold the put.
    Stored {
        /// The replicas that have answered.
        replicas: Replicas,
    },
    /// The result of a get that found at least one value.
    Found {
        /// The versions. At least one has a value; a tombstone among them is a concurrent delete.
        siblings: Vec<Written>,
        /// The context to pass to the put that replaces these versions.
        context: Context,
        /// The replicas that have answered.
        replicas: Replicas,
    },
    /// R replicas have answered, and the key has no value.
    NotFound {
        /// The requests that wrote the tombstones; empty if the key was never written.
        deletes: Vec<RequestId>,
        /// The context to pass to a put that replaces the deletes.
        context: Context,
        /// The replicas that have answered.
        replicas: Replicas,
    },
    /// Too few replicas have answered the coordinator. A put may still have been applied.
    QuorumUnavailable {
        /// The number of replicas that have answered.
        got: u8,
        /// The size of the quorum.
        need: u8,
    },
    /// No answer came in time, so the result is unknown. The client must continue in a new session.
    TimedOut,
    /// The request was *not* applied and never will be. The client may repeat it under a new
    /// sequence number.
    Refused(Refusal),
    /// The node does not serve this client session, for one of two reasons. It has forgotten the
    /// session, and cannot tell whether the put was already applied. Or the session's id, which is
    /// based on time, is ahead of the node's clock.
    ///
    /// The client must start a new session with an id just above `after`, even if its own clock
    /// suggests a different id. An id far above `after` can be ahead of the node's clock again.
    OtherSession {
        /// The client's next session must have an id just above this one. This is the highest
        /// session id that the node has forgotten, or the highest that the node's clock allows.
        after: ClientId,
    },
}

impl Answer {
    /// Whether a get found nothing, but only fallbacks answered. The owners may have a value.
    pub fn is_in_doubt(&self) -> bool {
        matches!(self, Answer::NotFound { deletes, replicas, .. }
            if deletes.is_empty() && replicas.are_fallbacks())
    }

    /// Whether a delete can skip its write after this get: an owner answered, and the get found
    /// nothing. With dotted versions, a tombstone would then remove nothing. If the get found a
    /// tombstone, the delete does write, because fewer than W replicas may have that tombstone.
    pub fn leaves_nothing_to_delete(&self) -> bool {
        matches!(self, Answer::NotFound { deletes, context: Context::Dotted(_), replicas }
            if deletes.is_empty() && !replicas.are_fallbacks())
    }
}

/// The outcome of a put, as derived from its `Answer`. The client library, the simulator and the
/// model checker all use this type, so that they interpret answers in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PutResult<'a> {
    /// A quorum of replicas holds the put.
    Stored(&'a Replicas),
    /// The put was not applied, and never will be.
    Refused(Refusal),
    /// The put may have taken effect, or may take effect later.
    MaybeApplied,
}

impl PutResult<'_> {
    /// Classifies the answer to a put.
    pub fn of(answer: &Answer) -> PutResult<'_> {
        match answer {
            Answer::Stored { replicas } => PutResult::Stored(replicas),
            Answer::Refused(refusal) => PutResult::Refused(*refusal),
            Answer::QuorumUnavailable { .. }
            | Answer::TimedOut
            | Answer::OtherSession { .. }
            | Answer::Found { .. }
            | Answer::NotFound { .. } => PutResult::MaybeApplied,
        }
    }
}

/// The replicas whose responses were counted for an answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Replicas {
    /// Owners of the key.
    pub primaries: Vec<NodeId>,
    /// Fallback nodes, each of which answered in place of an owner.
    pub fallbacks: Vec<NodeId>,
}

impl Replicas {
    /// Whether only fallbacks have answered, and no owner of the key.
    pub fn are_fallbacks(&self) -> bool {
        self.primaries.is_empty() && !self.fallbacks.is_empty()
    }
}

/// Why a node has refused a request.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, Error,
)]
pub enum Refusal {
    /// The node is overloaded.
    #[error("the node is busy; try again later or at another node")]
    Busy,
    /// The put's context uses a different versioning scheme, or contains too many actors (writers).
    #[error("the context does not belong to this cluster; read again")]
    ForeignContext,
    /// The key is longer than [`MAX_KEY_BYTES`].
    #[error("the key is longer than {MAX_KEY_BYTES} bytes; use a shorter one")]
    KeyTooLong,
    /// The node is not a member of the cluster, or not yet. Another node can serve the request.
    #[error("not a member of the cluster")]
    NotAMember,
    /// The put was forwarded to a node that cannot coordinate it.
    #[error("the node does not own the key")]
    NotAnOwner,
    /// The key's values would exceed [`MAX_OBJECT_BYTES`] together.
    #[error(
        "the key's siblings would be longer than {MAX_OBJECT_BYTES} bytes together; read and resolve them first"
    )]
    ObjectTooLarge,
    /// The key would have more than [`crate::limits::MAX_SIBLINGS`] siblings.
    #[error("the key has too many siblings; read and resolve them first")]
    TooManySiblings,
    /// The value is longer than [`MAX_VALUE_BYTES`].
    #[error("the value is longer than {MAX_VALUE_BYTES} bytes; split it over several keys")]
    ValueTooLong,
    /// The coordinator's disk is full.
    #[error("the node's disk or memory is full; its log says which")]
    DiskFull,
    /// The request's consistency level needs more owners than the key has, or more than are up. For
    /// `LocalQuorum`, only the owners in this node's zone count.
    #[error(
        "the key has too few replicas for this level, or too few owners that are up; ask for fewer"
    )]
    LevelTooHigh,
}

impl Refusal {
    /// The refusal of a node that has started with an empty or old disk, and waits for a member to
    /// confirm its layout. It is the same value as `Busy`, so a client handles both in the same
    /// way. Only the node's status distinguishes the two cases.
    pub const UNCONFIRMED: Refusal = Refusal::Busy;
}
