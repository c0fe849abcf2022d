//! Closed-form rules for the faults that break a guarantee. They cover clusters that are too large
//! to search. For every N they also cover what the table lacks: concurrent writes, anti-entropy,
//! buffered writes, strict quorums with more than N nodes, and versions other than dotted ones.
//!
//! No answer comes from a rule where a theorem applies (`proved.rs`). A rule says "Yes" only for
//! the settings and guarantees that the proved model leaves out.
//!
//! A test compares the rules with every row of the table, and others with searches of some clusters
//! with N up to 3. `tests/falsifier/` tries to refute each "Yes" in random scenarios.

use super::{Promise, enough_nodes, minimal, needs_fault};
use crate::scenario::{
    Cluster, Durability, Fault, FaultCounts, Quorum, ReadRepair, Settings, Versioning,
};

/// The smallest fault that breaks a guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Least {
    /// It breaks although nothing fails.
    Nothing,
    /// This fault is enough, and no other.
    Only(Fault),
    /// This fault is enough, and others are, too.
    Example(Fault),
    /// No single fault breaks it.
    More,
}

/// The sets of faults that break a guarantee, and whether the list may be incomplete.
type Ways = (Vec<FaultCounts>, bool);

impl Least {
    fn ways(self) -> Ways {
        let one = |fault| vec![FaultCounts::from_iter([(fault, 1)])];
        match self {
            Least::Nothing => (vec![FaultCounts::default()], false),
            Least::Only(fault) => (one(fault), false),
            Least::Example(fault) => (one(fault), true),
            Least::More => (Vec::new(), false),
        }
    }
}

/// The sets of faults that break the guarantee by rule, and whether the list may be incomplete.
/// `None` if no rule covers the cluster.
pub fn broken_by(cluster: &Cluster, promise: Promise) -> Option<(Vec<FaultCounts>, bool)> {
    with_replaced_writes(cluster, promise, &|promise| for_one_put(cluster, promise))
}

/// Extends the result of `for_one_put` with the violations in which one put replaces another.
pub(super) fn with_replaced_writes(
    cluster: &Cluster,
    promise: Promise,
    for_one_put: &dyn Fn(Promise) -> Option<Ways>,
) -> Option<Ways> {
    let mut all = vec![for_one_put(promise)?];
    if needs_fresh_gets(cluster, promise) {
        all.push(for_one_put(Promise::Regular)?);
    }
    if has_late_puts(cluster, promise) {
        all.push(Least::Example(Fault::Timeout).ways());
    }
    let ways = minimal(all.iter().flat_map(|(ways, _)| ways).copied().collect());
    let is_example = all.iter().any(|(_, is_example)| *is_example) && needs_fault(&ways);
    Some((ways, is_example))
}

/// Applies the rules, ignoring violations in which one put replaces another.
pub(super) fn for_one_put(cluster: &Cluster, promise: Promise) -> Option<Ways> {
    let has_fallbacks = cluster.quorum == Quorum::Sloppy;
    let is_beyond = cluster.n < 2
        || cluster.durability == Durability::OneDurable
        || (has_fallbacks && !cluster.handoff)
        || (promise.is_about_reads() && cluster.nodes < enough_nodes(cluster));
    (!is_beyond).then(|| least(cluster, promise).ways())
}

/// Whether the guarantee breaks when a put replaces a write that its client did not mean to
/// replace.
fn minds_replaced_writes(promise: Promise) -> bool {
    !matches!(promise, Promise::ConcurrentWrites | Promise::Linearizable | Promise::Converges)
}

/// Whether the faults that break `regular` also break this guarantee. With vector clocks a put
/// replaces all earlier puts of its coordinator, even one that the client's get missed.
pub(super) fn needs_fresh_gets(cluster: &Cluster, promise: Promise) -> bool {
    matches!(cluster.versioning, Versioning::VectorClock { .. })
        && minds_replaced_writes(promise)
        && promise != Promise::Regular
}

/// Whether a late put can break the guarantee. A forwarded put gets its timestamp or counter when
/// it reaches an owner. By then its client may have given up and written a newer value. Only dotted
/// versions keep both.
pub(super) fn has_late_puts(cluster: &Cluster, promise: Promise) -> bool {
    cluster.versioning != Versioning::Dotted
        && cluster.nodes > cluster.n
        && minds_replaced_writes(promise)
}

fn least(cluster: &Cluster, promise: Promise) -> Least {
    let Settings { n, r, w, quorum, read_repair, versioning, anti_entropy, .. } = cluster.settings;
    let has_fallbacks = quorum == Quorum::Sloppy;
    let waits = read_repair == ReadRepair::Blocking;
    // A crash loses buffered writes, and the node does not refill: it answers reads with what it
    // has left.
    let forgets = cluster.durability == Durability::Buffered;
    let lost_disk =
        if forgets { Least::Example(Fault::Crash) } else { Least::Only(Fault::DiskLoss) };
    match promise {
        // An acknowledged write is on W disks.
        Promise::NoLostWrite if w == 1 => lost_disk,
        Promise::NoLostWrite => Least::More,
        Promise::DurableF => match w {
            1 => Least::Nothing,
            2 => lost_disk,
            _ => Least::More,
        },
        Promise::ConcurrentWrites if versioning == Versioning::Dotted => Least::More,
        Promise::ConcurrentWrites => Least::Nothing,
        // With R + W > N, read and write quorums intersect, unless fallbacks take part.
        Promise::ReadYourWrites | Promise::Regular => {
            match u16::from(r) + u16::from(w) > u16::from(n) {
                false => Least::Nothing,
                true if has_fallbacks => Least::Example(Fault::Timeout),
                true if w == 1 || (forgets && r - 1 == n - w) => lost_disk,
                true => Least::More,
            }
        }
        // One read can see an unfinished write that the next read misses. To prevent this, a read
        // must ask all owners, or wait until N-R+1 owners have what it returns.
        Promise::MonotonicReads => match waits || r == n {
            false => Least::Nothing,
            true if has_fallbacks => Least::Example(Fault::Timeout),
            // An owner that coordinates the read keeps the copy that it returns. A non-owner may
            // rely on an owner that then loses its disk, and refills before the others have the
            // write.
            true if waits && r == 1 && cluster.nodes == n && !forgets => Least::More,
            true => lost_disk,
        },
        // Two writes become siblings, and a read can return the later one alone.
        Promise::Linearizable if versioning != Versioning::LastWriterWins => Least::Nothing,
        Promise::Linearizable => {
            least(cluster, Promise::Regular).min(least(cluster, Promise::MonotonicReads))
        }
        Promise::Converges if anti_entropy => Least::More,
        Promise::Converges => Least::Example(Fault::Crash),
    }
}
