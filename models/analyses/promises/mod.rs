//! Computes the guarantees of a cluster configuration, for `dynamo promises`. For each [`Promise`],
//! it finds all minimal sets of faults that break the guarantee. An answer has one of four sources:
//!
//! | source | covers |
//! |---|---|
//! | `proved` | what the theorems of `dynamo prove` guarantee, for any size; it comes first |
//! | [`table`] | most settings with N up to 3, precomputed by searches that take minutes |
//! | `rules` | larger N, where a search does not finish, and the cases that the table lacks |
//! | [`explored`] | all other settings: a search of the standard scenarios ([`Promise::scenarios`]) |
//!
//! Counterexamples always come from the standard scenarios. [`Terms`] lists the conditions of each
//! "Yes" answer. [`zones`] answers questions about the loss of a zone.

mod advice;
mod basis;
mod bounds;
mod deletes;
#[doc(hidden)]
pub mod levels;
mod proved;
mod rules;
pub(crate) mod scope;
pub mod table;
mod terms;
mod tolerance;
pub mod words;
mod worlds;
pub mod zones;

pub use advice::{Remedy, changes, remedies};
#[doc(hidden)]
pub use deletes::{Deletes, Removal, deletes};
pub use proved::{Proved, proved};
pub use rules::broken_by as by_rule;
pub use terms::{Condition, Terms};
pub use worlds::{enough_nodes, smallest, without_bystanders};

pub(crate) use advice::cost;
use worlds::ample_nodes;

use crate::analyses::ways::{Aim, Search, SearchOptions};
use crate::check::{Verdict, check};
use crate::cluster_model::{ClusterModel, ModelError};
use crate::scenario::{
    Cluster, Durability, FaultCounts, Faults, MAX_NODES, Property, Quorum, ReadRepair, Settings,
    Subject, Switch, Versioning,
};
use crate::search::{Limits, Progress};
use crate::trace::{self, Found, model_for};
use dynamo_protocol::named;

named! {
    /// A guarantee that clients may want to rely on.
    pub enum Promise: "promise" {
        /// An acknowledged write is not lost.
        NoLostWrite = "no-lost-write",
        /// An acknowledged write survives even the loss of one more disk, on top of other faults.
        DurableF = "durable-f",
        /// If two clients write a key at the same time, neither write is lost.
        ConcurrentWrites = "concurrent-writes",
        /// A client reads its own writes.
        ReadYourWrites = "read-your-writes",
        /// A read sees every write that was acknowledged before the read began, by any client.
        Regular = "regular",
        /// A client does not read a new value and then an old one.
        MonotonicReads = "monotonic-reads",
        /// Clients cannot tell the replicas from a single copy.
        Linearizable = "linearizable",
        /// The replicas eventually agree again after faults.
        Converges = "converges",
    }
}

impl Promise {
    /// The property that the checker evaluates for this guarantee.
    pub const fn property(self) -> Property {
        match self {
            Promise::NoLostWrite | Promise::ConcurrentWrites => Property::NoLostWrite,
            Promise::DurableF => Property::DurableF,
            Promise::ReadYourWrites => Property::ReadYourWrites,
            Promise::Regular => Property::Regular,
            Promise::MonotonicReads => Property::MonotonicReads,
            Promise::Linearizable => Property::Linearizable,
            Promise::Converges => Property::Converges,
        }
    }

    /// Whether the guarantee is about the results of gets. The scenarios for such a guarantee have
    /// many more states.
    pub const fn is_about_reads(self) -> bool {
        matches!(self.property().subject(), Subject::Answer)
    }

    /// Chooses between searching for all minimal sets of faults that break the guarantee, and
    /// searching for one example. Chooses one example for `linearizable`, and for guarantees about
    /// reads with sloppy quorums. In these cases a full search takes minutes, and almost any fault
    /// breaks the guarantee.
    pub(crate) fn aim(self, cluster: &Cluster) -> Aim {
        let has_fallbacks = self.is_about_reads() && cluster.quorum == Quorum::Sloppy;
        match has_fallbacks || self == Promise::Linearizable {
            true => Aim::Example,
            false => Aim::Every,
        }
    }
}

/// Looks up the faults that break the guarantee in the precomputed table (`table.rs`). Each
/// returned set has at most one fault. Returns `None` if the table does not apply to this cluster.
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

/// Whether the answer is known without a search, if `most` faults may happen.
pub fn is_settled(cluster: &Cluster, promise: Promise, most: u8) -> bool {
    proved(cluster, promise, most).is_some()
        || settled(cluster, promise).is_some_and(|known| most <= 1 || !known.by.is_empty())
}

/// Whether this cluster can be reduced to a size that the model checker supports.
#[doc(hidden)]
pub fn is_searchable(cluster: &Cluster) -> bool {
    smallest(*cluster).nodes <= MAX_NODES
}

/// The largest replication factor N for which the search for an answer takes only seconds.
pub const LARGEST_SEARCHED: u8 = 3;

/// The result of searching for the faults that break one guarantee.
#[derive(Clone, Debug)]
pub struct Explored {
    /// The minimal sets of faults that break the guarantee. The list may be incomplete if
    /// [`Self::is_example`] is set. `None` if the search hit a limit before it found a violation.
    pub broken_by: Option<Vec<FaultCounts>>,
    pub is_example: bool,
    pub states: u64,
}

/// Computes the answer by a search, with at most `most` faults in a run.
///
/// # Errors
/// The cluster's settings are invalid.
pub fn explored(
    cluster: &Cluster,
    promise: Promise,
    most: u8,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Explored, ModelError> {
    let own = explored_alone(cluster, promise, most, limits, report)?;
    if !rules::needs_fresh_gets(cluster, promise) {
        return Ok(own);
    }
    let gets = explored_alone(cluster, Promise::Regular, most, limits, report)?;
    let is_open = own.broken_by.is_none() || gets.broken_by.is_none();
    let ways = minimal(own.broken_by.into_iter().chain(gets.broken_by).flatten().collect());
    let is_example = (is_open || own.is_example || gets.is_example) && needs_fault(&ways);
    let broken_by = (!is_open || !ways.is_empty()).then_some(ways);
    Ok(Explored { broken_by, is_example, states: own.states + gets.states })
}

/// Removes duplicates from `ways`, and every set of faults that contains another set in the list.
fn minimal(mut ways: Vec<FaultCounts>) -> Vec<FaultCounts> {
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
fn needs_fault(ways: &[FaultCounts]) -> bool {
    ways.first().is_some_and(|way| !way.is_none())
}

/// Searches only the scenarios of `promise` itself. With vector clocks, a stale read can also
/// break some other guarantees. For those, the caller (`explored`) adds the faults that break
/// `regular`.
fn explored_alone(
    cluster: &Cluster,
    promise: Promise,
    most: u8,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Explored, ModelError> {
    let property = promise.property();
    let worlds = |total| -> Result<Vec<ClusterModel>, ModelError> {
        let worlds = promise.searched_worlds(cluster, promise.faults(cluster, total));
        worlds.iter().map(|world| model_for(world, Some(property))).collect()
    };
    let options = SearchOptions { aim: promise.aim(cluster), reductions: Switch::On, limits };
    let search = Search::rising(&worlds, &[property], most, options, report)?;
    let ways: Vec<FaultCounts> =
        search.minimal(property).into_iter().map(|way| way.spent).collect();
    // One counterexample decides the answer, even if the search then hit a limit.
    let is_open = search.hit_limit && ways.is_empty();
    let is_example = (options.aim == Aim::Example || search.hit_limit) && needs_fault(&ways);
    Ok(Explored { broken_by: (!is_open).then_some(ways), is_example, states: search.unique })
}

/// Searches for a short run in which these faults break the guarantee.
///
/// # Errors
/// The cluster's settings are invalid.
pub fn counterexample(
    cluster: &Cluster,
    promise: Promise,
    faults: FaultCounts,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    let mut without = Found::Holds;
    for world in promise.scenarios(cluster, Faults::at_most(faults)) {
        match trace::counterexample(&world, Some(promise.property()), limits, report)? {
            Found::Holds => {}
            Found::Inconclusive => without = Found::Inconclusive,
            found => return Ok(found),
        }
    }
    Ok(without)
}

/// The number of nodes that must answer for a put or a get to succeed.
fn answers_needed(settings: &Settings, requests: Property) -> u8 {
    let Settings { n, r, w, read_repair, .. } = *settings;
    match requests {
        Property::AvailableWrites => w,
        // With blocking read repair, a get also waits until N-R+1 owners have stored its result.
        _ if read_repair == ReadRepair::Blocking => r.max(n - r + 1),
        _ => r,
    }
}

/// Computes [`may_be_down`] by a formula instead of a search.
pub fn may_be_down_by_rule(cluster: &Cluster, requests: Property) -> u8 {
    // With strict quorums only the N owners can answer. In the worst case, every node that is down
    // is an owner.
    let answering = if cluster.quorum == Quorum::Strict { cluster.n } else { cluster.nodes };
    answering - answers_needed(cluster, requests)
}

/// Returns how many nodes may be down, in the worst case, while requests still succeed. `requests`
/// is [`Property::AvailableWrites`] for puts, or [`Property::AvailableReads`] for gets. Returns
/// `None` if the search hit a limit.
///
/// # Errors
/// The cluster's settings are invalid.
pub fn may_be_down(
    cluster: &Cluster,
    requests: Property,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Option<u8>, crate::check::CheckError> {
    for down in 1..=cluster.nodes {
        let worlds = Promise::NoLostWrite.scenarios(cluster, Faults::default());
        for mut world in worlds {
            (world.f, world.expect) = (down, vec![(requests, None)]);
            world.cluster =
                Cluster { settings: Settings { anti_entropy: false, ..**cluster }, ..*cluster };
            let found = check(&world, &limits.into(), report)?;
            let has = |verdict| found.judgements.iter().any(|one| one.verdict == verdict);
            if has(Verdict::Inconclusive) {
                return Ok(None);
            }
            if !has(Verdict::Holds) {
                return Ok(Some(down - 1));
            }
        }
    }
    Ok(Some(cluster.nodes))
}
