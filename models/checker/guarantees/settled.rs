//! Answers a question about a guarantee without a search: by a proof, by the table, or by a rule.

use super::proved::proved;
use super::sizes::{enough_nodes, smallest};
use super::{Promise, rules, table};
use crate::scenario::{Cluster, Durability, FaultCounts, Quorum, Versioning};

/// The largest replication factor N for which the search for an answer takes only seconds.
pub(crate) const LARGEST_SEARCHED: u8 = 3;

/// Looks up the faults that break the guarantee in the precomputed table (`table.rs`). Each
/// returned set has at most one fault. Returns `None` if the table does not apply to this cluster.
/// Also returns `None` if `settled` gives another answer than the table, for example because one
/// put can wrongly overwrite another.
pub fn known(cluster: &Cluster, promise: Promise) -> Option<&'static [FaultCounts]> {
    let in_table = in_table(cluster, promise)?;
    (settled(cluster, promise)?.by == in_table).then_some(in_table)
}

/// Returns the sets of faults that break the guarantee, from the precomputed table. Returns `None`
/// if the table does not cover the case. The lookup assumes that the key is written only once, so
/// the versioning scheme usually does not matter.
fn in_table(cluster: &Cluster, promise: Promise) -> Option<&'static [FaultCounts]> {
    let property = match promise {
        Promise::ConcurrentWrites => return None,
        // The precomputed table assumes that anti-entropy is off. Anti-entropy only adds copies, so
        // `converges` is the only guarantee whose answer it changes.
        Promise::Converges if cluster.anti_entropy => return None,
        // The precomputed table assumes dotted versions. The versioning scheme matters only if a
        // key is written twice. Of the table's scenarios, only those for `linearizable` do that.
        Promise::Linearizable if cluster.versioning != Versioning::Dotted => return None,
        _ => promise.property(),
    };
    let has_hints = cluster.quorum == Quorum::Sloppy;
    if cluster.durability != Durability::Durable || (has_hints && !cluster.handoff) {
        return None;
    }
    // For guarantees about reads, the precomputed table does not apply in two cases. The first is a
    // sloppy cluster that is so small that its read and write quorums always intersect. The second
    // is a strict cluster with more than N nodes.
    let has_bystanders = !has_hints && cluster.nodes > cluster.n;
    if promise.is_about_reads() && (cluster.nodes < enough_nodes(cluster) || has_bystanders) {
        return None;
    }
    table::of(cluster)?.broken_by(property)
}

/// The source of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The table of precomputed search results (`table.rs`).
    Table,
    /// A closed-form rule (`rules.rs`). Tests compare these rules with the results of searches.
    Rule,
    /// A search that was run for this answer.
    Search,
    /// A proof about the abstract model of the protocol. It holds for clusters of any size.
    Proof,
}

/// An answer that needs no search.
#[derive(Clone, Debug)]
pub(crate) struct Settled {
    /// The sets of faults that break the guarantee. Empty if the guarantee holds.
    pub by: Vec<FaultCounts>,
    /// True if `by` lists only examples, so that other faults may also break the guarantee.
    pub is_example: bool,
    pub source: Source,
    /// The number of states that were explored to get the answer.
    pub states: u64,
}

/// Returns the answer for runs with at most one fault, taken from a proof, the precomputed table or
/// a closed-form rule. Returns `None` if none of these applies, so that a search is needed.
pub(crate) fn settled(cluster: &Cluster, promise: Promise) -> Option<Settled> {
    if proved(cluster, promise, 1).is_some() {
        let (by, source) = (Vec::new(), Source::Proof);
        return Some(Settled { by, is_example: false, source, states: 0 });
    }
    let own = settled_for_one_put(cluster, promise)?;
    let ways = |promise| settled_for_one_put(cluster, promise).map(|it| (it.by, it.is_example));
    let (by, is_example) = rules::with_replaced_writes(cluster, promise, &ways)?;
    let is_own = by == own.by && is_example == own.is_example;
    Some(if is_own { own } else { Settled { by, is_example, source: Source::Rule, states: 0 } })
}

/// Like [`settled`], but ignores violations in which one put replaces another.
fn settled_for_one_put(cluster: &Cluster, promise: Promise) -> Option<Settled> {
    // Use the settings of the smallest equivalent cluster, but keep the real number of nodes. The
    // rules need that number to tell whether some node does not own the key.
    let cluster = &Cluster { nodes: cluster.nodes, ..smallest(*cluster) };
    let row = || {
        let (by, row) = (in_table(cluster, promise)?.to_vec(), table::of(cluster)?);
        let is_example = row.is_example(promise.property());
        Some(Settled { by, is_example, source: Source::Table, states: row.states })
    };
    // The precomputed table has no rows for the following cases. Closed-form rules (`rules.rs`)
    // answer them instead.
    let is_ruled = matches!(promise, Promise::ConcurrentWrites | Promise::Converges)
        || (promise == Promise::Linearizable && cluster.versioning == Versioning::LastWriterWins)
        || (cluster.quorum == Quorum::Strict && cluster.nodes > cluster.n)
        || cluster.durability == Durability::Buffered;
    let is_searched = cluster.n <= LARGEST_SEARCHED && !is_ruled;
    let rule = || {
        let (by, is_example) = rules::for_one_put(cluster, promise).filter(|_| !is_searched)?;
        Some(Settled { by, is_example, source: Source::Rule, states: 0 })
    };
    row().or_else(rule)
}

/// Whether the answer for runs with at most `most` faults is known without a search.
pub fn is_settled(cluster: &Cluster, promise: Promise, most: u8) -> bool {
    proved(cluster, promise, most).is_some()
        || settled(cluster, promise).is_some_and(|known| most <= 1 || !known.by.is_empty())
}
