//! The messages between nodes; those between clients and nodes are in `client.rs`.
//!
//! To add a message between nodes, add a variant to [`SameLayout`] or [`AnyLayout`]. The compiler
//! then asks for its `Subject`, its text in `display.rs`, and the mechanism in `node/mod.rs` that
//! handles it.

mod client;
mod display;

pub use client::{Answer, Operation, Refusal, Replicas, Request};

use crate::ids::{Key, NodeId, RequestId};
use crate::membership::{LayoutHash, Membership};
use crate::merkle::{Hash, Path, TreeNode};
use crate::ring::RangeId;
use crate::store::Durability;
use crate::versions::{Incarnation, Object};
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// A message between nodes. The variant says whether the receiver must use the same layouts as the
/// sender.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Handled only if the receiver uses the same layouts as the sender. Nodes with different
    /// layouts disagree on who owns a key, so their answers could form a false quorum (museum bug
    /// E6).
    SameLayout(SameLayout),
    /// Handled even if the two nodes use different layouts.
    AnyLayout(AnyLayout),
}

/// A message that a node handles only if it uses the same layouts as the sender.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum SameLayout {
    /// A put: merge this object into your copy, and answer when it is durable.
    Replicate {
        /// The client's request.
        id: RequestId,
        /// The key.
        key: Key,
        /// The object to merge.
        object: Object,
        /// The owner that the receiver stands in for, if the receiver is a fallback. It keeps the
        /// object as a hint.
        home: Option<NodeId>,
        /// Whether the object must be on disk before the receiver answers.
        durability: Durability,
    },
    /// Blocking read repair: the receiver merges the object into its copy, and returns that copy
    /// once it is durable. The coordinator accepts a returned copy as a confirmation only if it
    /// includes the object. So a late answer to the get's earlier `Read` cannot confirm a repair
    /// that has not happened.
    Confirm {
        /// The client's request.
        id: RequestId,
        /// The key.
        key: Key,
        /// The object to merge.
        object: Object,
        /// The owner that the receiver stands in for, if it is a fallback.
        home: Option<NodeId>,
    },
    /// A get: send me your copy.
    Read {
        /// The client's request.
        id: RequestId,
        /// The key.
        key: Key,
        /// The owner that the receiver stands in for, if it is a fallback.
        home: Option<NodeId>,
    },
    /// Hinted handoff (paper §4.6): merge this hint, which I have kept for you, and answer when it
    /// is durable.
    Handoff {
        /// The key.
        key: Key,
        /// The object to merge.
        object: Object,
    },
    /// Anti-entropy (paper §4.7): the roots of the sender's Merkle trees, for the ranges that both
    /// nodes own. If a range between `from` and `to` is missing from `roots`, the sender has no
    /// keys in it.
    Roots {
        /// The first range that this message covers.
        from: RangeId,
        /// The last range that this message covers.
        to: RangeId,
        /// The ranges that hold keys, ascending, with the roots of their trees.
        roots: Vec<(RangeId, Hash)>,
    },
    /// Anti-entropy: my node of a Merkle tree at a path where our trees differ.
    Subtree {
        /// The range of the tree.
        range: RangeId,
        /// The path of the tree node.
        path: Path,
        /// The sender's tree node.
        node: TreeNode,
    },
    /// Anti-entropy: the receiver merges the sender's object, if there is one. It sends its own
    /// copy back if the sender lacks part of it.
    Swap {
        /// The key.
        key: Key,
        /// The object to merge.
        object: Option<Object>,
    },
    /// A refill: send me the next page of your copies of the keys that both of us own.
    RefillAsk {
        /// Identifies the refill attempt, so that late pages of an earlier attempt can be dropped.
        refill: RefillId,
        /// The last key of the previous page; `None` for the first page.
        after: Option<Key>,
    },
    /// The answer to a `RefillAsk`.
    RefillPage {
        /// Identifies the refill attempt, so that late pages of an earlier attempt can be dropped.
        refill: RefillId,
        /// The `after` field of the `RefillAsk` that this page answers.
        after: Option<Key>,
        /// The objects of the page, by ascending key.
        objects: Vec<(Key, Object)>,
        /// The last key that the sender looked at; `None` on the last page.
        next: Option<Key>,
        /// The sender's incarnation, if the sender has lost its own disk and is refilling too.
        lost: Option<Incarnation>,
    },
    /// Asks the receiver to vote on removing these tombstones. The receiver votes yes for a
    /// tombstone if it holds no other version of that key.
    ReapAsk {
        /// The voting round: first, second or third.
        round: Round,
        /// Keys, and the hashes of their objects.
        tombstones: Vec<(Key, Hash)>,
    },
    /// The yes votes in answer to a `ReapAsk`. The sender holds no other version of these keys, and
    /// has seen none since the first round.
    ReapYes {
        /// The voting round that this message answers.
        round: Round,
        /// The tombstones that the sender votes yes on. A tombstone that is not listed counts as a
        /// no.
        tombstones: Vec<(Key, Hash)>,
    },
    /// Tells the receiver to remove these tombstones, because every node has voted yes three times.
    /// The receiver skips a key if it now holds another version of it.
    Reap {
        /// Keys, and the hashes of their objects.
        tombstones: Vec<(Key, Hash)>,
    },
}

/// A message that a node serves regardless of the sender's layouts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AnyLayout {
    /// Coordinate this put, because I am not one of its replicas (paper §4.5, §6.4).
    Forward(Request),
    /// The result of a forwarded put.
    Forwarded {
        /// The client's request.
        id: RequestId,
        /// The answer for the client.
        answer: Answer,
    },
    /// Acknowledges a `Replicate`: the sender has merged the object.
    Replicated {
        /// The client's request.
        id: RequestId,
    },
    /// My copy of the key, if I have one.
    Copy {
        /// The client's request.
        id: RequestId,
        /// The sender's copy.
        object: Option<Object>,
    },
    /// Answers a get: the sender is still fetching its data from other owners, so its copy of the
    /// key does not count towards the read quorum.
    Refilling {
        /// The client's request.
        id: RequestId,
    },
    /// I keep no copy of this key.
    NotAReplica {
        /// The client's request.
        id: RequestId,
    },
    /// Read repair (paper §5), and the last step of a `Swap`: merge this object into your copy.
    /// There is no answer.
    Repair {
        /// The key.
        key: Key,
        /// The object to merge.
        object: Object,
    },
    /// Acknowledges a `Handoff`: the sender has merged the hint durably.
    HandedOff {
        /// The key.
        key: Key,
        /// The hash of the object that was merged. The fallback deletes its hint only if the hint
        /// still has this hash. A different hash means that the hint holds a newer write, which the
        /// owner does not have yet (museum bug D2).
        hash: Hash,
    },
    /// Gossip (paper §4.8): a hash of the sender's membership, which holds the cluster's layouts.
    Gossip {
        /// The sender's [`Membership::digest`].
        digest: LayoutHash,
        /// Whether the sender has finished its part of the current stage of a layout change.
        done: bool,
        /// Whether the receiver should answer with its own `Gossip`.
        asks: bool,
    },
    /// The sender's whole membership: its current layout and any change in progress.
    News(Arc<Membership>),
    /// Asks a neighbour for the rollback counter ("mark") that it stores for the sender. After a
    /// start, a node uses the answer to detect that its disk is a restored backup.
    AskMark {
        /// A random incarnation that identifies this check. The answer repeats it.
        life: Incarnation,
    },
    /// The answer to an `AskMark`: the rollback counter that I hold for you; 0 if I hold none.
    KnownMark {
        /// The incarnation from the `AskMark` that this message answers.
        life: Incarnation,
        /// The rollback counter.
        mark: u64,
    },
    /// I have raised my rollback counter to `mark`.
    Marked {
        /// The rollback counter.
        mark: u64,
    },
}

/// Identifies one attempt to refill a node's data. If the node learns that another node has lost
/// its disk too, it starts a new attempt and drops the pages of the earlier attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RefillId {
    /// The incarnation of the refilling node.
    pub life: Incarnation,
    /// How many lost disks of other nodes the refilling node has heard of during this refill.
    pub losses: u32,
}

/// The round of a vote on removing tombstones. Between two rounds, the node that leads the vote
/// waits longer than any message can be delayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Round {
    /// Voters say that they hold no other version, and start to watch for other versions.
    First,
    /// Voters confirm that they have seen no other version since the first round.
    Second,
    /// Voters confirm a second time. This is needed because a duplicate of the first round's
    /// message can make a voter forget the versions that it has seen.
    Third,
}

impl From<SameLayout> for Message {
    fn from(message: SameLayout) -> Message {
        Message::SameLayout(message)
    }
}

impl From<AnyLayout> for Message {
    fn from(message: AnyLayout) -> Message {
        Message::AnyLayout(message)
    }
}

/// The parts of a message that a node checks before dispatching it. The node checks whether a key
/// is too long, whether the message would write to a full disk, and whether it carries a new
/// version of a key whose tombstone is about to be removed.
#[derive(Clone, Copy, Default)]
struct Subject<'a> {
    request: Option<RequestId>,
    /// Whether the message is an answer to an earlier message. An answer has no effect if its
    /// request has already finished.
    is_answer: bool,
    /// The message's own key, followed by the `after` and `next` keys of a refill message.
    keys: [Option<&'a Key>; 3],
    object: Option<&'a Object>,
    objects: &'a [(Key, Object)],
    tombstones: &'a [(Key, Hash)],
}

impl<'a> Subject<'a> {
    fn of_request(id: RequestId) -> Subject<'a> {
        Subject { request: Some(id), ..Subject::default() }
    }

    fn answer(id: RequestId) -> Subject<'a> {
        Subject { is_answer: true, ..Subject::of_request(id) }
    }

    fn key(self, key: &'a Key) -> Subject<'a> {
        Subject { keys: [Some(key), None, None], ..self }
    }

    fn object(self, object: Option<&'a Object>) -> Subject<'a> {
        Subject { object, ..self }
    }
}

impl SameLayout {
    // This function is inlined because most callers need only one field of the result.
    #[inline(always)]
    fn subject(&self) -> Subject<'_> {
        let nothing = Subject::default();
        match self {
            SameLayout::Replicate { id, key, object, .. }
            | SameLayout::Confirm { id, key, object, .. } => {
                Subject::of_request(*id).key(key).object(Some(object))
            }
            SameLayout::Read { id, key, .. } => Subject::of_request(*id).key(key),
            SameLayout::Handoff { key, object } => nothing.key(key).object(Some(object)),
            SameLayout::Swap { key, object } => nothing.key(key).object(object.as_ref()),
            SameLayout::Roots { .. } | SameLayout::Subtree { .. } => nothing,
            SameLayout::RefillAsk { after, .. } => {
                Subject { keys: [None, after.as_ref(), None], ..nothing }
            }
            SameLayout::RefillPage { after, objects, next, .. } => {
                Subject { keys: [None, after.as_ref(), next.as_ref()], objects, ..nothing }
            }
            SameLayout::ReapAsk { tombstones, .. }
            | SameLayout::ReapYes { tombstones, .. }
            | SameLayout::Reap { tombstones } => Subject { tombstones, ..nothing },
        }
    }
}

impl AnyLayout {
    #[inline(always)]
    fn subject(&self) -> Subject<'_> {
        let nothing = Subject::default();
        match self {
            // Leave the key out: `requests/` checks its length itself, so that it can send a
            // refusal.
            AnyLayout::Forward(request) => Subject::of_request(request.id),
            AnyLayout::Forwarded { id, .. }
            | AnyLayout::Replicated { id }
            | AnyLayout::Refilling { id }
            | AnyLayout::NotAReplica { id } => Subject::answer(*id),
            AnyLayout::Copy { id, object } => Subject::answer(*id).object(object.as_ref()),
            AnyLayout::Repair { key, object } => nothing.key(key).object(Some(object)),
            AnyLayout::HandedOff { key, .. } => nothing.key(key),
            AnyLayout::Gossip { .. }
            | AnyLayout::News(_)
            | AnyLayout::AskMark { .. }
            | AnyLayout::KnownMark { .. }
            | AnyLayout::Marked { .. } => nothing,
        }
    }
}

impl Message {
    #[inline(always)]
    fn subject(&self) -> Subject<'_> {
        match self {
            Message::SameLayout(message) => message.subject(),
            Message::AnyLayout(message) => message.subject(),
        }
    }

    /// Whether a node handles this message only if it uses the same layouts as the sender.
    pub fn is_bound(&self) -> bool {
        matches!(self, Message::SameLayout(_))
    }

    /// The client request that the message belongs to, if any.
    #[inline]
    pub fn request(&self) -> Option<RequestId> {
        self.subject().request
    }

    /// The key that the message is about, if it is about a single one.
    pub fn key(&self) -> Option<&Key> {
        self.subject().keys[0]
    }

    /// All keys in the message, except those in a forwarded request or in a tree node.
    pub fn keys(&self) -> impl Iterator<Item = &Key> + '_ {
        let Subject { keys, objects, tombstones, .. } = self.subject();
        let many = objects.iter().map(|(key, _)| key).chain(tombstones.iter().map(|(key, _)| key));
        keys.into_iter().flatten().chain(many)
    }

    /// All objects in the message, with their keys. A `Copy` does not name its key.
    pub fn objects(&self) -> impl Iterator<Item = (Option<&Key>, &Object)> + '_ {
        let Subject { keys, object, objects, .. } = self.subject();
        let one = object.map(|object| (keys[0], object));
        one.into_iter().chain(objects.iter().map(|(key, object)| (Some(key), object)))
    }

    /// Whether the message answers an earlier message of the receiver.
    #[inline]
    pub fn is_answer(&self) -> bool {
        self.subject().is_answer
    }
}
