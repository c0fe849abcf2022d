//! Last-writer-wins: a key has one version, the one with the highest stamp (paper §6, "timestamp
//! based reconciliation"). If writes are concurrent, all but one of them are lost.

use super::{Stamp, Written};
use crate::ids::NodeId;
use core::fmt;
use serde::{Deserialize, Serialize};

/// The timestamp of a write. If two writes have equal times, the write whose coordinator has the
/// higher node id wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct WriteStamp {
    /// The time on the coordinator's clock. If the coordinator or the client has already seen an
    /// equal or later timestamp, the write gets that timestamp plus one instead.
    pub stamp: Stamp,
    /// The coordinator of the write.
    pub node: NodeId,
}

/// The latest version of a key, if any.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Register(pub(crate) Option<(WriteStamp, Written)>);

impl Register {
    pub(super) fn stamp(&self) -> Option<WriteStamp> {
        self.0.as_ref().map(|&(stamp, _)| stamp)
    }

    /// Writes a new version. Its stamp is higher than the stored stamp, and higher than `read`, the
    /// stamp that the client has seen. Otherwise the put could lose to the version that it should
    /// replace (museum bug H4).
    pub(super) fn put(
        &self,
        read: Option<WriteStamp>,
        node: NodeId,
        clock: Stamp,
        written: Written,
    ) -> Register {
        let seen = self.stamp().max(read).map_or(0, |seen| seen.stamp.0.saturating_add(1));
        let stamp = Stamp(clock.0.max(seen));
        self.merge(&Register(Some((WriteStamp { stamp, node }, written))))
    }

    pub(super) fn merge(&self, other: &Register) -> Register {
        self.max(other).clone()
    }
}

impl fmt::Display for WriteStamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{t{} {}}}", self.stamp.0, self.node)
    }
}
