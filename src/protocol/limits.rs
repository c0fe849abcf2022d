//! Limits on all data whose size a peer or a client can increase. When a limit is reached, the node
//! refuses new work. But it never refuses a merge, so that replicas can always converge.

/// Longest key in bytes.
pub const MAX_KEY_BYTES: usize = 1024;

/// Longest value in bytes. The paper (§2.1) speaks of objects that are usually smaller than 1 MB.
pub const MAX_VALUE_BYTES: usize = 1024 * 1024;

/// Most siblings of a key. A put that would add one more is refused. Merges are never refused and
/// never drop siblings: otherwise replicas could not agree.
pub const MAX_SIBLINGS: usize = 64;

/// The maximum total size of a key's values, in bytes. A put that would exceed it is refused.
pub const MAX_OBJECT_BYTES: usize = 4 * 1024 * 1024;

/// The maximum number of actors in a key's version vector. At this limit, a put's context may not
/// add new actors. A key usually has one actor for each node that has coordinated a put to the key,
/// and one more each time such a node has lost its disk.
pub const MAX_CONTEXT_ACTORS: usize = 256;

/// The maximum number of requests that a node coordinates or forwards at the same time. Further
/// requests are refused as busy.
pub const MAX_IN_FLIGHT: usize = 16 * 1024;

/// Most bytes of values that a node's open requests may hold, including the copies that gets have
/// received. Above the limit, new requests are refused as busy.
pub const MAX_IN_FLIGHT_BYTES: usize = 64 * 1024 * 1024;

/// Most client sessions that a node tracks to detect duplicate puts. Above the limit, the node
/// forgets the oldest session. It no longer applies that session's puts, because it cannot tell a
/// new put from a duplicate.
pub const MAX_SESSIONS: u64 = 64 * 1024;

/// Most hints that a fallback sends to their owner in one batch.
pub const HANDOFF_BATCH: usize = 64;

/// The maximum number of objects in one page of a refill (a node fetching data from other owners).
pub const MAX_PAGE_OBJECTS: usize = 64;

/// The maximum number of records that a node reads to fill one page of a refill.
pub const MAX_PAGE_RECORDS: usize = 1024;

/// A refill page is full once its values have this many bytes. A single object may be larger.
pub const MAX_PAGE_BYTES: usize = 16 * 1024;

/// A batch of hints, or the answer to one anti-entropy message, is full once its values have this
/// many bytes. A single object may be larger.
pub const MAX_BATCH_BYTES: usize = 128 * 1024;

/// The maximum number of Merkle root hashes in one anti-entropy message.
pub const MAX_ROOTS: usize = 48;

/// Most ranges whose Merkle trees a node compares after one `Roots` message. Other differing ranges
/// wait for the next exchange.
pub const MAX_COMPARED_RANGES: usize = 8;

/// The maximum number of tombstones in one vote on removing tombstones.
pub const REAP_BATCH: usize = 64;

/// The maximum number of objects and hints that one step of the cleanup after a layout change
/// checks.
pub const SETTLE_BATCH: usize = 64;

/// The maximum number of records that a node reads in one step while it rebuilds its indexes.
pub const SWEEP_BATCH: usize = 64;

/// After a crash, a node removes its old per-key write counters in the background. Meanwhile it
/// remembers up to this many keys that already have a new counter. For any further key, each put
/// starts a new epoch.
pub const MAX_RENEWED: usize = 64 * 1024;

/// The maximum number of steps in an operator's plan to change the layout.
pub const MAX_STAGED: usize = 256;

/// A node ignores a peer's layout that is more than this many versions ahead of its own. Without
/// the limit, one forged datagram could use up all version numbers, and the layout could never
/// change again (museum bug F5).
pub const MAX_LAYOUT_LEAD: u64 = 1 << 20;

/// Most tombstones that a node watches while the cluster votes on their removal. The same limit
/// applies to the removed tombstones that a node remembers.
pub const MAX_WATCHED: usize = 4096;

/// The maximum number of times that a member may be declared down or up during one layout change.
/// Without the limit, a forged message could exhaust the counter.
pub const MAX_DECLARATIONS: u32 = 1 << 20;
