//! Results of requests, as the client library returns them.

use dynamo_protocol::ids::{RequestId, Value};
use dynamo_protocol::message::{Answer, Refusal, Replicas};
use dynamo_protocol::versions::{Context, Written};
use std::collections::BTreeSet;

/// The result of a get.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Read {
    /// The key has at least one value.
    Found {
        /// The current versions. More than one means that writes were concurrent: the reader must
        /// merge them.
        siblings: Vec<Written>,
        /// The context to pass to the put that replaces these versions.
        context: Context,
        /// The replicas whose copies were read.
        replicas: Replicas,
    },
    /// A quorum answered, and has no value for the key. Check [`Read::is_in_doubt`] before you treat
    /// the key as missing.
    NotFound {
        /// The ids of the deletes that removed the key's values; empty if the key was never
        /// written.
        deletes: Vec<RequestId>,
        /// The context to pass to the next put, so that the put replaces these deletes.
        context: Context,
        /// The replicas whose copies were read.
        replicas: Replicas,
    },
    /// Too few replicas answered.
    QuorumUnavailable {
        /// The number of replicas that answered.
        got: u8,
        /// The number of replicas that had to answer (R).
        need: u8,
    },
    /// No node answered in time.
    TimedOut,
}

impl Read {
    /// Returns whether the get found nothing, but only fallbacks answered and no owner of the key.
    /// The owners may then still have a value. A put with this read's context is safe: it does not
    /// overwrite that value, but becomes its sibling.
    pub fn is_in_doubt(&self) -> bool {
        matches!(self, Read::NotFound { deletes, replicas, .. }
            if deletes.is_empty() && replicas.are_fallbacks())
    }

    /// Returns whether only fallback nodes answered this read, whether or not they found a value.
    /// The key's owners may then have further values, which a write with this read's context does
    /// not replace.
    pub fn misses_owners(&self) -> bool {
        matches!(self, Read::Found { replicas, .. } | Read::NotFound { replicas, .. } if replicas.are_fallbacks())
    }

    /// Returns the values that the key holds; see [`values_among`].
    pub fn values(&self) -> Vec<&Value> {
        match self {
            Read::Found { siblings, .. } => values_among(siblings),
            _ => Vec::new(),
        }
    }

    /// Whether a delete can skip its write after this read. That is so if the key has dotted
    /// versions, an owner has answered, and the read found neither a value nor a tombstone.
    pub fn leaves_nothing_to_delete(&self) -> bool {
        let Read::NotFound { deletes, context, replicas } = self.clone() else { return false };
        Answer::NotFound { deletes, context, replicas }.leaves_nothing_to_delete()
    }
}

/// Returns the values among `siblings`, in the order of their request ids. More than one value is a
/// conflict. Tombstones are skipped, and do not hide concurrent values. A put that was applied
/// twice counts once.
pub fn values_among<'a>(siblings: impl IntoIterator<Item = &'a Written>) -> Vec<&'a Value> {
    let distinct = BTreeSet::from_iter(siblings);
    distinct.into_iter().filter_map(|written| written.value.as_ref()).collect()
}

/// The error of any request except a put. Puts have their own error type.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The client was created without any node.
    #[error("no node to ask; name at least one address")]
    NoNodes,
    /// The nodes refused the request.
    #[error("refused: {0}")]
    Refused(Refusal),
    /// A node answered a get with the kind of answer that belongs to a put.
    #[error("a node answered a get with {0:?}; do client and node have the same version?")]
    Nonsense(Box<Answer>),
    /// The socket failed.
    #[error("the socket failed: {0}")]
    Io(std::io::Error),
}

/// Why a put failed, and whether it may have been applied despite the failure.
#[derive(Debug, thiserror::Error)]
pub enum PutError {
    /// The put was not applied, and never will be.
    #[error("not applied: {0}")]
    Refused(Refusal),
    /// No node answered a ping, so the put was not sent.
    #[error(
        "not applied: none of the nodes answers; is the cluster running, and with the same secrets?"
    )]
    NobodyThere,
    /// The put was not sent, because the socket or the get before a delete failed.
    #[error("not applied: {0}")]
    NotSent(std::io::Error),
    /// Some replicas may have stored the put. A get may find it now, later or never, so a get
    /// cannot prove that the put failed. To recover, get the key, and put again with that context.
    #[error(
        "maybe applied: {0}; a get may find it now, later or never: get the key, then put what it shall hold"
    )]
    MaybeApplied(Doubt),
}

/// Why the client does not know whether a put was applied.
#[derive(Debug, thiserror::Error)]
pub enum Doubt {
    /// Fewer than W replicas confirmed the put.
    #[error("only {got} of {need} replicas answered")]
    QuorumUnavailable {
        /// The number of replicas that confirmed the put.
        got: u8,
        /// The number of replicas that had to confirm the put (W).
        need: u8,
    },
    /// The node forwarded the put to an owner, which did not answer in time. Or the node has
    /// restarted without its record of puts. Or a load balancer led the put to another node.
    #[error("its coordinator did not answer in time")]
    TimedOut,
    /// The node does not serve this client's session: it has forgotten the session, or the
    /// session's start time is ahead of the node's clock. The client switches to a new session.
    #[error(
        "the node has forgotten this client's session: it lost data or served many other clients, or one of \
         the two clocks is wrong"
    )]
    OtherSession,
    /// The node did not answer in time.
    #[error("the node did not answer")]
    NoAnswer,
    /// The socket failed while the put was being sent.
    #[error("the socket failed: {0}")]
    Io(std::io::Error),
}

/// Turns the answer to a get into its result.
pub(super) fn read(answer: Answer) -> Result<Read, ClientError> {
    Ok(match answer {
        Answer::Found { siblings, context, replicas } => {
            Read::Found { siblings, context, replicas }
        }
        Answer::NotFound { deletes, context, replicas } => {
            Read::NotFound { deletes, context, replicas }
        }
        Answer::QuorumUnavailable { got, need } => Read::QuorumUnavailable { got, need },
        Answer::TimedOut => Read::TimedOut,
        Answer::Refused(refusal) => return Err(ClientError::Refused(refusal)),
        Answer::Stored { .. } | Answer::OtherSession { .. } => {
            return Err(ClientError::Nonsense(Box::new(answer)));
        }
    })
}
