//! Limits on everything that a peer or a client can make grow. At a limit the node refuses new
//! work. It never refuses a merge, so that replicas can always converge.

/// Longest key in bytes.
pub const MAX_KEY_BYTES: usize = 1024;

/// Longest value in bytes. The paper (§2.1) speaks of objects that are usually smaller than 1 MB.
pub const MAX_VALUE_BYTES: usize = 1024 * 1024;

/// Most siblings of a key. A put that would add one more is refused. Merges are never refused and
/// never drop siblings: otherwise replicas could not agree.
pub const MAX_SIBLINGS: usize = 64;

/// Total bytes of a key's values. A put that would exceed them is refused.
pub const MAX_OBJECT_BYTES: usize = 4 * 1024 * 1024;

/// Most actors in a key's version vector. At this limit, a put's context may not add new actors. A
/// key usually has one actor for each node that has coordinated a put of it, and one more for each
/// lost disk.
pub const MAX_CONTEXT_ACTORS: usize = 256;

/// Requests that a node coordinates or forwards at the same time. Further requests are refused as
/// busy.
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

/// Objects in one page of a refill.
pub const MAX_PAGE_OBJECTS: usize = 64;

/// Records that a node reads to fill one page.
pub const MAX_PAGE_RECORDS: usize = 1024;

/// A refill page is full once its values have this many bytes. A single object may be larger.
pub const MAX_PAGE_BYTES: usize = 16 * 1024;

/// A batch of hints, or the answer to one anti-entropy message, is full once its values have this
/// many bytes. A single object may be larger.
pub const MAX_BATCH_BYTES: usize = 128 * 1024;

/// Roots of Merkle trees in one message.
pub const MAX_ROOTS: usize = 48;

/// Most ranges whose Merkle trees a node compares after one `Roots` message. Other differing ranges
/// wait for the next exchange.
pub const MAX_COMPARED_RANGES: usize = 8;

/// Tombstones that a reaper asks about in one batch.
pub const REAP_BATCH: usize = 64;

/// Objects and hints that a node checks in one step after a change of the layout.
pub const SETTLE_BATCH: usize = 64;

/// Records that a node reads in one step while it rebuilds its indexes.
pub const SWEEP_BATCH: usize = 64;

/// Most keys whose new write counters a node tracks while it removes its old counters after a
/// crash. Each put of a key beyond this limit starts a new epoch.
pub const MAX_RENEWED: usize = 64 * 1024;

/// Steps of an operator's plan.
pub const MAX_STAGED: usize = 256;

/// The most layout versions that a peer may be ahead of this node. Without the limit, one forged
/// datagram could use up all version numbers, and the layout could never change again (museum bug
/// F5).
pub const MAX_LAYOUT_LEAD: u64 = 1 << 20;

/// Most tombstones that a node watches while the cluster votes on their removal. The same limit
/// applies to the removed tombstones that a node remembers.
pub const MAX_WATCHED: usize = 4096;

/// How often a member may be declared down, and up again, during one change. A forged message could
/// otherwise exhaust the counter.
pub const MAX_DECLARATIONS: u32 = 1 << 20;
