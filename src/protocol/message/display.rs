//! The text of messages, requests and answers, as traces show it.

use super::{Answer, AnyLayout, Message, Operation, Replicas, Request, SameLayout};
use crate::ids::{Key, NodeId};
use crate::merkle::Hash;
use crate::quorum::level::Quorum;
use core::fmt;

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.operation {
            Operation::Get => write!(f, "get {}", self.key),
            Operation::Put { context, value } => {
                match value {
                    Some(value) => write!(f, "put {}={value}", self.key)?,
                    None => write!(f, "delete {}", self.key)?,
                }
                match context {
                    Some(context) => write!(f, " over {context}"),
                    None => f.write_str(" blind"),
                }
            }
        }?;
        let level = self.quorum.and_then(Quorum::level).unwrap_or_default();
        f.write_str(&level.words(self.operation != Operation::Get))
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Stored { replicas } => write!(f, "stored{replicas}"),
            Answer::Found { siblings, context, replicas } => {
                f.write_str("found ")?;
                for (i, written) in siblings.iter().enumerate() {
                    write!(f, "{}{written}", if i == 0 { "" } else { " | " })?;
                }
                write!(f, " {context}{replicas}")
            }
            Answer::NotFound { deletes, replicas, .. } if deletes.is_empty() => {
                write!(f, "not found{replicas}")
            }
            Answer::NotFound { context, replicas, .. } => {
                write!(f, "not found (deleted) {context}{replicas}")
            }
            Answer::QuorumUnavailable { got, need } => {
                write!(f, "quorum unavailable: {got} of {need}")
            }
            Answer::TimedOut => f.write_str("timed out"),
            Answer::Refused(refusal) => write!(f, "refused: {refusal}"),
            Answer::OtherSession { after } => write!(f, "serves only sessions after {after}"),
        }
    }
}

/// Prints the replicas if at least one of them is a fallback. Otherwise prints nothing.
impl fmt::Display for Replicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.fallbacks.is_empty() {
            return Ok(());
        }
        f.write_str(" (")?;
        for node in &self.primaries {
            write!(f, "{node} ")?;
        }
        f.write_str("and fallback")?;
        self.fallbacks.iter().try_for_each(|node| write!(f, " {node}"))?;
        f.write_str(")")
    }
}

/// Writes " as n1" for a fallback that stands in for n1.
struct As(Option<NodeId>);

impl fmt::Display for As {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.map_or(Ok(()), |home| write!(f, " as {home}"))
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::SameLayout(message) => write!(f, "{message}"),
            Message::AnyLayout(message) => write!(f, "{message}"),
        }
    }
}

impl fmt::Display for SameLayout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SameLayout::Replicate { key, object, home, .. } => {
                write!(f, "replicate {key}={object}{}", As(*home))
            }
            SameLayout::Confirm { key, object, home, .. } => {
                write!(f, "confirm {key}={object}{}", As(*home))
            }
            SameLayout::Read { id, key, home } => write!(f, "read {key} for {id}{}", As(*home)),
            SameLayout::Handoff { key, object } => write!(f, "handoff {key}={object}"),
            SameLayout::Roots { roots, .. } => {
                f.write_str("roots")?;
                roots.iter().try_for_each(|(range, hash)| write!(f, " {}:{hash}", range.0))
            }
            SameLayout::Subtree { range, path, node } => {
                write!(f, "subtree {}/{path}: {}", range.0, node.hash())
            }
            SameLayout::Swap { key, object: Some(object) } => write!(f, "swap {key}={object}"),
            SameLayout::Swap { key, object: None } => write!(f, "swap {key}: nothing"),
            SameLayout::RefillAsk { .. } => f.write_str("pull"),
            SameLayout::RefillPage { objects, lost, .. } => {
                f.write_str(if lost.is_some() { "page of a lost disk" } else { "page" })?;
                objects.iter().try_for_each(|(key, object)| write!(f, " {key}={object}"))
            }
            SameLayout::ReapAsk { round, tombstones } => {
                write!(f, "reap-ask {round:?}{}", Keys(tombstones))
            }
            SameLayout::ReapYes { round, tombstones } => {
                write!(f, "reap-yes {round:?}{}", Keys(tombstones))
            }
            SameLayout::Reap { tombstones } => write!(f, "reap{}", Keys(tombstones)),
            SameLayout::Custom(custom) => write!(f, "{custom}"),
        }
    }
}

impl fmt::Display for AnyLayout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AnyLayout::Forward(request) => write!(f, "forward {request}"),
            AnyLayout::Forwarded { id, answer } => write!(f, "forwarded {id}: {answer}"),
            AnyLayout::Replicated { id } => write!(f, "replicated {id}"),
            AnyLayout::Copy { id, object: Some(object) } => write!(f, "copy for {id}: {object}"),
            AnyLayout::Copy { id, object: None } => write!(f, "copy for {id}: nothing"),
            AnyLayout::Refilling { id } => write!(f, "refilling, {id}"),
            AnyLayout::NotAReplica { id } => write!(f, "not-a-replica, {id}"),
            AnyLayout::Repair { key, object } => write!(f, "repair {key}={object}"),
            AnyLayout::HandedOff { key, .. } => write!(f, "handed-off {key}"),
            AnyLayout::Gossip { digest, done, asks } => {
                let (done, asks) = (if *done { " done" } else { "" }, if *asks { "?" } else { "" });
                write!(f, "gossip {digest}{done}{asks}")
            }
            AnyLayout::News(membership) => write!(f, "news of {membership}"),
            AnyLayout::AskMark { .. } => f.write_str("which mark?"),
            AnyLayout::KnownMark { mark, .. } => write!(f, "knows mark {mark}"),
            AnyLayout::Marked { mark } => write!(f, "mark {mark}"),
            AnyLayout::Custom(custom) => write!(f, "{custom}"),
        }
    }
}

/// Writes the keys, each after a space.
struct Keys<'a>(&'a [(Key, Hash)]);

impl fmt::Display for Keys<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(key, _)| write!(f, " {key}"))
    }
}
