//! The versions of a key, and how two copies of a key merge.
//!
//! There are three schemes. *Dotted* version vectors, the default, lose nothing. The paper's plain
//! *vector clock* (§4.4) loses an acknowledged write when two clients write with the same context
//! through the same coordinator. *Last-writer-wins* keeps only one of several concurrent writes. In
//! all three, a merge is commutative, associative and idempotent, so replicas agree whatever the
//! order of messages.

mod dotted;
mod last_writer_wins;
mod vector_clock;
mod version_vector;

pub use dotted::Dotted;
pub use last_writer_wins::{Register, WriteStamp};
pub use vector_clock::{Clocked, VectorClock};
pub use version_vector::{Actor, Dot, Epoch, Incarnation, VersionVector};

use crate::ids::{NodeId, RequestId, Value};
use crate::policy::Policy;
use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::fmt;
use serde::{Deserialize, Serialize};

/// A timestamp from the server's clock. The core never reads a clock. It only compares stamps, and
/// creates stamps that are higher than those it has seen.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Stamp(pub u64);

/// The scheme that orders the versions of a key. It must be the same on every node of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Versioning {
    /// Dotted version vectors, the default. They lose no concurrent write.
    Dotted,
    /// The paper's vector clocks (§4.4): one counter for each node.
    VectorClock {
        /// The maximum number of entries in a clock. The oldest entry is dropped first. `None`
        /// means no limit.
        limit: Option<u8>,
    },
    /// Only the version with the latest stamp is kept.
    LastWriterWins,
}

/// One version of a key, written by a put or a delete.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Written {
    /// The request that wrote it. It distinguishes two puts of the same value.
    pub by: RequestId,
    /// The value; `None` is a tombstone.
    pub value: Option<Value>,
}

/// The copy of one key: all siblings with their version stamps. Replication, repair and handoff
/// always send the whole object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Object {
    /// An object with dotted version vectors ([`Versioning::Dotted`]).
    Dotted(Dotted),
    /// An object with vector clocks ([`Versioning::VectorClock`]).
    Clocked(Clocked),
    /// An object with a single timestamped version ([`Versioning::LastWriterWins`]).
    Register(Register),
}

/// The context that a get returns, opaque to clients. A put with it replaces the versions that the
/// client has read, and nothing else (paper §4.1, §4.4).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Context {
    /// The ids (dots) of all writes that the read has seen, including replaced ones.
    Dotted(VersionVector),
    /// The smallest clock that descends from the clocks of all versions read.
    Clock(VectorClock),
    /// The stamp of the version read, if any.
    Stamp(Option<WriteStamp>),
}

/// The write id (dot) and the timestamp that a coordinator gives to a new version. The versioning
/// scheme decides which of the two is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewVersion {
    /// The dot of the version, under [`Versioning::Dotted`].
    pub dot: Dot,
    /// The coordinator's time, for last-writer-wins and for truncating vector clocks.
    pub stamp: Stamp,
    /// The known bugs to re-create deliberately; none in production.
    pub policy: Policy,
}

impl NewVersion {
    /// Combines the write id and the timestamp of a new version. No deliberate bug is enabled.
    pub fn new(dot: Dot, stamp: Stamp) -> NewVersion {
        NewVersion { dot, stamp, policy: Policy::default() }
    }
}

impl Versioning {
    /// The object of a key that was never written.
    pub fn empty_object(self) -> Object {
        match self {
            Versioning::Dotted => Object::Dotted(Dotted::default()),
            Versioning::VectorClock { .. } => Object::Clocked(Clocked::default()),
            Versioning::LastWriterWins => Object::Register(Register::default()),
        }
    }

    /// The context of a client that has read nothing.
    pub fn empty_context(self) -> Context {
        self.empty_object().context()
    }

    /// Whether `object` is well-formed and uses this versioning scheme. If not, the peer that sent
    /// it is broken or belongs to another cluster.
    pub fn admits(self, object: &Object) -> bool {
        match (self, object) {
            (Versioning::Dotted, Object::Dotted(object)) => object.is_sound(),
            (Versioning::VectorClock { .. }, Object::Clocked(object)) => object.is_sound(),
            (Versioning::LastWriterWins, Object::Register(_)) => true,
            _ => false,
        }
    }

    /// Whether `context` is well-formed and uses this versioning scheme.
    pub fn admits_context(self, context: &Context) -> bool {
        match (self, context) {
            (Versioning::Dotted, Context::Dotted(read)) => read.is_canonical(),
            (Versioning::VectorClock { .. }, Context::Clock(_))
            | (Versioning::LastWriterWins, Context::Stamp(_)) => true,
            _ => false,
        }
    }

    /// Applies a put to `copy`, and returns the new copy. The put replaces the versions that its
    /// client has read, which `context` identifies. `copy` and `context` must use this versioning
    /// scheme.
    pub fn put(
        self,
        copy: &Object,
        context: &Context,
        coordinator: NodeId,
        new: NewVersion,
        written: Written,
    ) -> Object {
        match (self, copy, context) {
            (Versioning::Dotted, Object::Dotted(copy), Context::Dotted(seen)) => {
                Object::Dotted(copy.put(seen, new.dot, new.policy, written))
            }
            (Versioning::VectorClock { limit }, Object::Clocked(copy), Context::Clock(read)) => {
                Object::Clocked(copy.put(read, coordinator, new, limit, written))
            }
            (Versioning::LastWriterWins, Object::Register(copy), Context::Stamp(read)) => {
                Object::Register(copy.put(*read, coordinator, new.stamp, written))
            }
            _ => unreachable!("copies and contexts are checked where they come in"),
        }
    }
}

impl Object {
    /// The merge of two copies. If they are of different schemes, the result is this copy
    /// unchanged.
    #[must_use]
    pub fn merge(&self, other: &Object) -> Object {
        match (self, other) {
            (Object::Dotted(a), Object::Dotted(b)) => Object::Dotted(a.merge(b)),
            (Object::Clocked(a), Object::Clocked(b)) => Object::Clocked(a.merge(b)),
            (Object::Register(a), Object::Register(b)) => Object::Register(a.merge(b)),
            _ => self.clone(),
        }
    }

    /// Whether a merge with `other` would change nothing.
    pub fn includes(&self, other: &Object) -> bool {
        self == other || self.merge(other) == *self
    }

    /// The siblings in a fixed order, each with its version stamp as text.
    pub fn versions(&self) -> Vec<(String, &Written)> {
        match self {
            Object::Dotted(Dotted { siblings, .. }) => {
                siblings.iter().map(|(dot, written)| (format!("{{{dot}}}"), written)).collect()
            }
            Object::Clocked(Clocked(siblings)) => {
                siblings.iter().map(|(clock, written)| (clock.to_string(), written)).collect()
            }
            Object::Register(Register(latest)) => {
                latest.iter().map(|(stamp, written)| (stamp.to_string(), written)).collect()
            }
        }
    }

    /// Whether this copy contains the version with the id `dot`, or a version that has replaced it.
    ///
    /// Versioning schemes without dots look for a sibling written by the request `by` instead. They
    /// return false if that version was replaced.
    pub fn holds(&self, dot: Dot, by: RequestId) -> bool {
        match self {
            Object::Dotted(object) => object.seen.contains(dot),
            _ => self.siblings().any(|written| written.by == by),
        }
    }

    /// The siblings, in a fixed order.
    pub fn siblings(&self) -> impl Iterator<Item = &Written> + '_ {
        let (dotted, clocked, register) = match self {
            Object::Dotted(object) => (&object.siblings[..], &[][..], None),
            Object::Clocked(Clocked(siblings)) => (&[][..], &siblings[..], None),
            Object::Register(Register(latest)) => (&[][..], &[][..], latest.as_ref()),
        };
        let stamped = clocked.iter().map(|(_, written)| written);
        dotted
            .iter()
            .map(|(_, written)| written)
            .chain(stamped)
            .chain(register.map(|(_, written)| written))
    }

    /// The dot of each sibling, and the request that wrote it; empty under schemes without dots.
    pub fn dots(&self) -> impl Iterator<Item = (Dot, RequestId)> + '_ {
        let dots = match self {
            Object::Dotted(object) => Some(&object.siblings),
            _ => None,
        };
        dots.into_iter().flatten().map(|(dot, written)| (*dot, written.by))
    }

    /// Whether the copy has siblings and all of them are tombstones.
    pub fn is_deleted(&self) -> bool {
        let mut siblings = self.siblings().peekable();
        siblings.peek().is_some() && siblings.all(|written| written.value.is_none())
    }

    /// The context of a client that has read this copy.
    pub fn context(&self) -> Context {
        match self {
            Object::Dotted(object) => Context::Dotted(object.seen.clone()),
            Object::Clocked(object) => Context::Clock(object.clock()),
            Object::Register(object) => Context::Stamp(object.stamp()),
        }
    }

    /// Replaces the siblings' values with `values`, in order, and returns the old values.
    /// Tombstones are skipped. If `values` is too short, the remaining siblings get empty values.
    pub fn replace_values(&mut self, values: Vec<Value>) -> Vec<Value> {
        let siblings: Vec<&mut Written> = match self {
            Object::Dotted(object) => {
                object.siblings.iter_mut().map(|(_, written)| written).collect()
            }
            Object::Clocked(Clocked(siblings)) => {
                siblings.iter_mut().map(|(_, written)| written).collect()
            }
            Object::Register(Register(latest)) => {
                latest.iter_mut().map(|(_, written)| written).collect()
            }
        };
        let mut values = values.into_iter();
        let swap = |old| core::mem::replace(old, values.next().unwrap_or(Value(Vec::new())));
        siblings.into_iter().filter_map(|written| written.value.as_mut()).map(swap).collect()
    }

    /// The total bytes of the siblings' values.
    pub fn value_bytes(&self) -> usize {
        self.siblings().filter_map(|written| written.value.as_ref()).map(|v| v.0.len()).sum()
    }
}

impl Context {
    /// Returns the number of entries in the context. Each writer (actor) has one entry, plus one
    /// for each gap in its sequence of counters.
    pub fn actors(&self) -> usize {
        match self {
            Context::Dotted(read) => read.len(),
            Context::Clock(read) => read.len(),
            Context::Stamp(_) => 1,
        }
    }

    /// Whether a timestamp or a vector clock's counter in this context exceeds half of `u64::MAX`.
    /// This is always false for dotted version vectors: a writer whose counter runs out starts a
    /// new epoch.
    pub(crate) fn is_near_overflow(&self) -> bool {
        let highest = match self {
            Context::Dotted(_) | Context::Stamp(None) => 0,
            Context::Clock(clock) => clock.highest(),
            Context::Stamp(Some(read)) => read.stamp.0,
        };
        highest > u64::MAX / 2
    }

    /// Counts the entries of this context that contain writes which `copy` has not seen.
    pub(crate) fn unknown_to(&self, copy: &Object) -> usize {
        match (self, copy) {
            (Context::Dotted(read), Object::Dotted(copy)) => read.lacking(&copy.seen),
            (Context::Clock(read), Object::Clocked(copy)) => read.lacking(&copy.clock()),
            _ => 0,
        }
    }
}

impl Context {
    /// Whether this context includes all writes that `other` includes.
    pub fn descends(&self, other: &Context) -> bool {
        match (self, other) {
            (Context::Dotted(seen), Context::Dotted(other)) => seen.descends(other),
            (Context::Clock(clock), Context::Clock(other)) => clock.descends(other),
            (Context::Stamp(stamp), Context::Stamp(other)) => stamp >= other,
            _ => false,
        }
    }
}

/// Writes `{a:1 b:2}`.
fn braced(f: &mut fmt::Formatter<'_>, items: impl Iterator<Item = String>) -> fmt::Result {
    write!(f, "{{{}}}", items.collect::<Vec<_>>().join(" "))
}

impl fmt::Display for Written {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.value {
            Some(value) => write!(f, "{value}"),
            None => write!(f, "deleted-by-{}", self.by),
        }
    }
}

impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let versions = self.versions();
        for (i, (stamp, written)) in versions.iter().enumerate() {
            write!(f, "{}{written} {stamp}", if i == 0 { "" } else { ", " })?;
        }
        match self {
            Object::Dotted(object) if versions.is_empty() => write!(f, "nothing {}", object.seen),
            _ if versions.is_empty() => f.write_str("nothing"),
            _ => Ok(()),
        }
    }
}

impl fmt::Display for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Context::Dotted(seen) => write!(f, "{seen}"),
            Context::Clock(clock) => write!(f, "{clock}"),
            Context::Stamp(Some(stamp)) => write!(f, "{stamp}"),
            Context::Stamp(None) => f.write_str("{}"),
        }
    }
}
