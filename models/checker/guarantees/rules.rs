//! Closed-form rules that say which faults break a guarantee. They are used for clusters that are
//! too large to search. They are also used for the cases that the precomputed table lacks:
//! concurrent writes, anti-entropy, buffered writes, strict quorums with more than N nodes, and
//! versioning schemes other than dotted versions.
//!
//! If a proof applies (`proved.rs`), it is used instead of a rule. So a "Yes" comes from a rule
//! only where no proof exists.
//!
//! One test compares the rules with every row of the table of theorems. Other tests compare them
//! with searches of some clusters with N up to 3. `tests/falsifier/` tries to refute each "Yes" in
//! random scenarios.

use super::Promise;
use super::sizes::enough_nodes;
use crate::scenario::{
    Cluster, Durability, Fault, FaultCounts, Quorum, ReadRepair, Settings, Versioning,
};

/// The smallest fault that is enough to break a guarantee, if there is one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Least {
    /// No fault is needed: the guarantee is violated even in a fault-free run.
    Nothing,
    /// This fault breaks the guarantee, and no other single fault does.
    Only(Fault),
    /// This fault breaks the guarantee, and other faults do too.
    Example(Fault),
    /// No single fault breaks the guarantee.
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

/// Applies the closed-form rules. Returns the sets of faults that break the guarantee, and whether
/// that list may be incomplete. Returns `None` if no rule covers the cluster.
pub fn broken_by(cluster: &Cluster, promise: Promise) -> Option<(Vec<FaultCounts>, bool)> {
    with_replaced_writes(cluster, promise, &|promise| for_one_put(cluster, promise))
}

/// Returns the sets of faults that break the guarantee, and whether the list may be incomplete. The
/// closure `for_one_put` gives the answer for a key that is written once. This function adds the
/// faults that let one put wrongly overwrite another.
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

/// Whether the guarantee is violated if a put accidentally overwrites another write.
fn minds_replaced_writes(promise: Promise) -> bool {
    !matches!(promise, Promise::ConcurrentWrites | Promise::Linearizable | Promise::Converges)
}

/// Whether a stale get can also break this guarantee. That is possible with vector clocks, because
/// a put replaces all earlier puts of the same coordinator. If the client's get missed one of those
/// puts, its value is lost without being read.
pub(crate) fn needs_fresh_gets(cluster: &Cluster, promise: Promise) -> bool {
    matches!(cluster.versioning, Versioning::VectorClock { .. })
        && minds_replaced_writes(promise)
        && promise != Promise::Regular
}

/// Whether a delayed put can break the guarantee by overwriting a newer one. A forwarded put gets
/// its timestamp or counter only when it reaches an owner. By then its client may have given up and
/// written a newer value. Only dotted versions keep both values.
pub(crate) fn has_late_puts(cluster: &Cluster, promise: Promise) -> bool {
    cluster.versioning != Versioning::Dotted
        && cluster.nodes > cluster.n
        && minds_replaced_writes(promise)
}

fn least(cluster: &Cluster, promise: Promise) -> Least {
    let Settings { n, r, w, quorum, read_repair, versioning, anti_entropy, .. } = cluster.settings;
    let has_fallbacks = quorum == Quorum::Sloppy;
    let waits = read_repair == ReadRepair::Blocking;
    // With buffered durability, a crash loses the writes that are not yet on disk. The node does
    // not fetch them again from other nodes, so it answers reads without them.
    let forgets = cluster.durability == Durability::Buffered;
    let lost_disk =
        if forgets { Least::Example(Fault::Crash) } else { Least::Only(Fault::DiskLoss) };
    match promise {
        // An acknowledged write is on W disks, so a single fault can lose it only if W is 1.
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
            // If R = 1 and the cluster has exactly N nodes, the coordinator of a read is an owner,
            // and stores the value that it returns. One fault then cannot make the value disappear,
            // unless durability is buffered (`forgets`). In all other cases one fault is enough: a
            // read may depend on a single owner's copy. That owner can lose its disk and restore
            // its data from owners that lack the write. With buffered durability, a crash is
            // enough.
            true if waits && r == 1 && cluster.nodes == n && !forgets => Least::More,
            true => lost_disk,
        },
        // Without last-writer-wins, two writes can become siblings. A read can then return the
        // later write without the earlier one, which is not linearizable.
        Promise::Linearizable if versioning != Versioning::LastWriterWins => Least::Nothing,
        Promise::Linearizable => {
            least(cluster, Promise::Regular).min(least(cluster, Promise::MonotonicReads))
        }
        Promise::Converges if anti_entropy => Least::More,
        Promise::Converges => Least::Example(Fault::Crash),
    }
}

/// Removes duplicates from `ways`, and every set of faults that contains another set in the list.
pub(crate) fn minimal(mut ways: Vec<FaultCounts>) -> Vec<FaultCounts> {
    ways.sort_by_key(|way| way.total());
    ways.into_iter().fold(Vec::new(), |mut minimal, way| {
        if !minimal.iter().any(|less: &FaultCounts| less.is_within(way)) {
            minimal.push(way);
        }
        minimal
    })
}

/// Whether the guarantee holds in fault-free runs, but can be broken by faults. `ways` lists the
/// minimal sets of faults that break the guarantee.
pub(crate) fn needs_fault(ways: &[FaultCounts]) -> bool {
    ways.first().is_some_and(|way| !way.is_none())
}
