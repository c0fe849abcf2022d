//! Rules for the faults that break a promise. They cover clusters that are too large to search, and for all N what the
//! table does not ask: concurrent writes, anti-entropy, buffered writes, strict quorums with more than N nodes, and versions
//! other than dotted ones.
//!
//! A test compares the rules with every row of the table, and others with searches of some clusters with N up to 3.
//! `tests/falsifier/` tries to refute each "Yes" in random scenarios.

use super::{Promise, enough_nodes, minimal, needs_fault};
use crate::scenario::{
    Cluster, Durability, Fault, FaultCounts, Quorum, ReadRepair, Settings, Versioning,
};

/// The least that breaks a promise.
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

/// Sets of faults that break a promise, and whether others do so, too.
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

/// Sets of faults that break the promise, and whether others do so, too. `None` if no rule speaks of the cluster.
pub fn broken_by(cluster: &Cluster, promise: Promise) -> Option<(Vec<FaultCounts>, bool)> {
    with_replaced_writes(cluster, promise, &|promise| for_one_put(cluster, promise))
}

/// Adds the ways in which one put replaces another to the answers of `for_one_put`.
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

/// The rules without the ways in which one put replaces another.
pub(super) fn for_one_put(cluster: &Cluster, promise: Promise) -> Option<Ways> {
    let has_fallbacks = cluster.quorum == Quorum::Sloppy;
    let is_beyond = cluster.n < 2
        || cluster.durability == Durability::OneDurable
        || (has_fallbacks && !cluster.handoff)
        || (promise.is_about_reads() && cluster.nodes < enough_nodes(cluster));
    (!is_beyond).then(|| least(cluster, promise).ways())
}

/// Whether the promise breaks when a put replaces a write that its client did not mean to replace.
fn minds_replaced_writes(promise: Promise) -> bool {
    !matches!(promise, Promise::ConcurrentWrites | Promise::Linearizable | Promise::Converges)
}

/// Whether the faults that break `regular` break this promise, too. With vector clocks a put replaces all earlier puts of
/// its coordinator, also one that the client's get has missed.
pub(super) fn needs_fresh_gets(cluster: &Cluster, promise: Promise) -> bool {
    matches!(cluster.versioning, Versioning::VectorClock { .. })
        && minds_replaced_writes(promise)
        && promise != Promise::Regular
}

/// Whether a late put can break the promise. A forwarded put gets its stamp or counter when it reaches an owner. By then its
/// client may have given up, and written a newer value. Only dotted versions keep both.
pub(super) fn has_late_puts(cluster: &Cluster, promise: Promise) -> bool {
    cluster.versioning != Versioning::Dotted
        && cluster.nodes > cluster.n
        && minds_replaced_writes(promise)
}

fn least(cluster: &Cluster, promise: Promise) -> Least {
    let Settings { n, r, w, quorum, read_repair, versioning, anti_entropy, .. } = cluster.settings;
    let has_fallbacks = quorum == Quorum::Sloppy;
    let waits = read_repair == ReadRepair::Blocking;
    // A crash loses buffered writes, and the node does not refill: it answers reads with what it has left.
    let forgets = cluster.durability == Durability::Buffered;
    let lost_disk =
        if forgets { Least::Example(Fault::Crash) } else { Least::Only(Fault::DiskLoss) };
    match promise {
        // W disks have the write.
        Promise::NoLostWrite if w == 1 => lost_disk,
        Promise::NoLostWrite => Least::More,
        Promise::DurableF => match w {
            1 => Least::Nothing,
            2 => lost_disk,
            _ => Least::More,
        },
        Promise::ConcurrentWrites if versioning == Versioning::Dotted => Least::More,
        Promise::ConcurrentWrites => Least::Nothing,
        // The nodes that answer a read and those that stored a write have one in common, unless fallbacks answer.
        Promise::ReadYourWrites | Promise::Regular => {
            match u16::from(r) + u16::from(w) > u16::from(n) {
                false => Least::Nothing,
                true if has_fallbacks => Least::Example(Fault::Timeout),
                true if w == 1 || (forgets && r - 1 == n - w) => lost_disk,
                true => Least::More,
            }
        }
        // A write that is under way is seen on one node, and then not on others. To prevent this a read asks all
        // owners, or waits until N-R+1 owners have what it returns.
        Promise::MonotonicReads => match waits || r == n {
            false => Least::Nothing,
            true if has_fallbacks => Least::Example(Fault::Timeout),
            // The coordinator keeps the copy that it returns, if it is an owner. Any other coordinator counts an owner that
            // loses its disk afterwards, and refills before the others have the write.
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
