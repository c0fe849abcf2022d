//! Limits on all data that a peer or a client can make grow. At a limit, the node refuses new work.
//! Merges are the exception: the node always accepts them, so that replicas can converge.

/// Longest key in bytes.
pub const MAX_KEY_BYTES: usize = 1024;

/// Longest value in bytes. The paper (§2.1) speaks of objects that are usually smaller than 1 MB.
pub const MAX_VALUE_BYTES: usize = 1024 * 1024;

/// The maximum number of siblings of a key. A put that would exceed it is refused. Merges are never
/// refused and never drop siblings, because replicas could otherwise not converge.
pub const MAX_SIBLINGS: usize = 64;

/// The maximum total size of a key's values, in bytes. A put that would exceed it is refused.
pub const MAX_OBJECT_BYTES: usize = 4 * 1024 * 1024;

/// The maximum number of actors (writer identities) in a key's version vector. Above this limit, a
/// put's context may name only writes that the coordinator's copy has seen.
///
/// The limit guards against forged contexts, so normal use must stay far below it. Each node adds
/// one actor to a key that it writes. It adds another after each lost disk, each crash, and each
/// restart at which a neighbour cannot confirm that the node's disk is not an old backup
/// (`node/rollback.rs`). The limit cannot be raised freely, because the largest object must still
/// fit into one frame.
pub const MAX_CONTEXT_ACTORS: usize = 4096;

/// The maximum number of requests that a node coordinates or forwards at the same time. Further
/// requests are refused as busy.
pub const MAX_IN_FLIGHT: usize = 16 * 1024;

/// The maximum total size of the values in a node's unfinished requests, in bytes. This includes
/// the copies that gets have received. Above the limit, new requests are refused as busy.
pub const MAX_IN_FLIGHT_BYTES: usize = 64 * 1024 * 1024;

/// The maximum number of client sessions that a node tracks to detect duplicate puts. Above the
/// limit, the node forgets the oldest session. It then refuses that session's puts, because it
/// cannot tell a new put from a duplicate.
pub const MAX_SESSIONS: u64 = 64 * 1024;

/// The maximum number of hints that a fallback sends to an owner in one batch.
pub const HANDOFF_BATCH: usize = 64;

/// The maximum number of objects in one page of a refill (a node fetching data from other owners).
pub const MAX_PAGE_OBJECTS: usize = 512;

/// The maximum number of records that a node scans to build one page for a peer that is fetching
/// its data (a refill).
pub const MAX_PAGE_RECORDS: usize = 1024;

/// The size limit for one page of a refill (a node fetching data from other owners). The sender
/// stops before the encoded keys and objects would exceed it. A single object may be larger. A page
/// fits into the largest congestion window, so it takes one round trip.
pub const MAX_PAGE_BYTES: usize = 256 * 1024;

/// The size limit for a batch of hints, and for the answer to one anti-entropy message. The node
/// stops adding objects when their values reach this many bytes. A single object may be larger.
pub const MAX_BATCH_BYTES: usize = 128 * 1024;

/// The maximum number of Merkle root hashes in one anti-entropy message.
pub const MAX_ROOTS: usize = 48;

/// The maximum number of Merkle trees that a node starts to compare after one `Roots` message. If
/// more trees differ, the next round of anti-entropy compares them.
pub(crate) const MAX_COMPARED_RANGES: usize = 8;

/// The number of tombstones in a small vote. (Nodes vote to agree that tombstones can be removed.)
/// A node falls back to this size after a larger vote has failed, because a link may be too slow
/// for a larger one.
pub const REAP_BATCH: usize = 64;

/// The maximum number of tombstones in one vote on their removal. It bounds the work of one step,
/// because a node reads all tombstones of a vote at once.
pub const MAX_VOTE: usize = 16 * 1024;

/// The maximum total size of the keys in one vote on removing tombstones, in bytes.
pub(crate) const MAX_VOTE_BYTES: usize = 1024 * 1024;

/// The maximum total size of the keys of the removed tombstones that an owner remembers, in bytes.
/// Without this limit, reaping long keys would free only a part of their memory.
pub(crate) const MAX_REMOVED_BYTES: usize = 4 * MAX_VOTE_BYTES;

/// After a layout change, a node cleans up in steps. Each step checks at most this many objects and
/// hints.
pub const SETTLE_BATCH: usize = 64;

/// The maximum number of records that a node reads in one step while it rebuilds its indexes.
pub const SWEEP_BATCH: usize = 64;

/// After a crash, a background scan deletes the node's old per-key write counters. The scan must
/// spare the counters written since the crash, so the node remembers up to this many of their keys.
/// During the scan, any further key may lose its counter at each put. That is safe, but adds an
/// entry to the key's version vector.
pub(crate) const MAX_RENEWED: usize = 64 * 1024;

/// The maximum number of steps in an operator's plan to change the layout.
pub const MAX_STAGED: usize = 256;

/// A node ignores a peer's layout that is more than this many versions ahead of its own. Without
/// the limit, one forged datagram could use up all version numbers, and the layout could never
/// change again (museum bug F5).
pub const MAX_LAYOUT_LEAD: u64 = 1 << 20;

/// The maximum number of tombstones that a node tracks during votes on their removal. A node also
/// remembers at most this many tombstones that it has already removed.
pub const MAX_WATCHED: usize = 128 * 1024;

/// The maximum number of times that a member may be declared down or up during one layout change.
/// Without the limit, a forged message could exhaust the counter.
pub(crate) const MAX_DECLARATIONS: u32 = 1 << 20;

/// The limit on the bytes of values that a node reads in one step of a background scan: the cleanup
/// after a layout change, or the rebuild of its indexes. The step ends once the limit is reached.
pub const BATCH_BYTES: usize = 1024 * 1024;
