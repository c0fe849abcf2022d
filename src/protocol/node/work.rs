//! The kinds of unfinished work in a node. Each mechanism of the node reports its own work.

use crate::ids::NodeId;
use crate::ids::RequestId;
use crate::store::RecordKey;

/// A piece of unfinished work that a node records in its memory or in a flag. Hints, tombstones and
/// refills are not listed here, because the caller can find them as records in the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unfinished {
    /// A put or a get waits for answers.
    Request(RequestId),
    /// The node suspects that this peer is down.
    Suspicion(NodeId),
    /// The node is rebuilding its indexes.
    Sweep,
    /// The node waits for its neighbours to say whether its disk is an old backup.
    DiskCheck,
    /// A scan is in progress, and continues at this record. It is either the cleanup after a layout
    /// change, or the search for hints that a change must wait for.
    Scan(RecordKey),
    /// The node leads a vote on the removal of tombstones.
    Vote,
    /// No member has confirmed the node's layout since it lost its disk.
    Confirmation,
    /// The node may hold copies of keys that it no longer owns, and that the new owners have not
    /// fetched.
    UnfetchedCopies,
}
