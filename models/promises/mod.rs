//! What a cluster configuration guarantees (`dynamo promises`): for each [`Promise`], all minimal
//! sets of faults that break it. An answer has one of four sources:
//!
//! | source | covers |
//! |---|---|
//! | `proved` | what the theorems of `dynamo prove` guarantee, for any size; it comes first |
//! | [`table`] | most settings with N up to 3, precomputed by searches that take minutes |
//! | `rules` | larger N, where a search does not finish, and the cases that the table lacks |
//! | [`explored`] | all other settings: a search of the standard scenarios ([`Promise::scenarios`]) |
//!
//! The standard scenarios also provide the counterexamples. A "Yes" comes with [`Terms`], and
//! [`zones`] covers the loss of a zone.

mod advice;
mod basis;
mod bounds;
mod deletes;
#[doc(hidden)]
pub mod levels;
mod proved;
mod rules;
pub mod table;
mod terms;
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

use worlds::ample_nodes;

use crate::check::{Verdict, check};
use crate::explore::{Limits, Progress};
use crate::scenario::{
    Cluster, Durability, FaultCounts, Faults, MAX_NODES, Property, Quorum, ReadRepair, Settings,
    Subject, Switch, Versioning,
};
use crate::trace::{self, Found, model_for};
use crate::ways::{Aim, Search, SearchOptions};
use crate::world::{ClusterModel, ModelError};
use dynamo_protocol::named;

named! {
    /// A guarantee that clients may want to rely on.
    pub enum Promise: "promise" {
        /// An acknowledged write is not lost.
        NoLostWrite = "no-lost-write",
        /// An acknowledged write is not lost, even if one more disk is.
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

    /// Whether the guarantee constrains what a get returns. Its scenarios then have many more
    /// states.
    pub const fn is_about_reads(self) -> bool {
        matches!(self.property().subject(), Subject::Answer)
    }

    /// Chooses whether to search for all minimal sets of faults that break the guarantee, or for
    /// one example. One example is enough for `linearizable` (two writers) and for reads with
    /// sloppy quorums. In those cases a full search takes minutes, and almost any fault breaks the
    /// guarantee.
    pub(crate) fn aim(self, cluster: &Cluster) -> Aim {
        let has_fallbacks = self.is_about_reads() && cluster.quorum == Quorum::Sloppy;
        match has_fallbacks || self == Promise::Linearizable {
            true => Aim::Example,
            false => Aim::Every,
        }
    }
}

/// All minimal sets of at most one fault that break the guarantee, from the table of theorems.
/// `None` if the table does not cover this cluster.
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
        // The table was computed without anti-entropy. Anti-entropy only adds copies, so it changes
        // the answer only for `converges`.
        Promise::Converges if cluster.anti_entropy => return None,
        // The table was computed with dotted versions. Only its scenarios for `linearizable` have
        // two puts, so only there can another versioning scheme change the answer.
        Promise::Linearizable if cluster.versioning != Versioning::Dotted => return None,
        _ => promise.property(),
    };
    let has_hints = cluster.quorum == Quorum::Sloppy;
    if cluster.durability != Durability::Durable || (has_hints && !cluster.handoff) {
        return None;
    }
    // For guarantees about reads, two cluster sizes are outside the table. A sloppy cluster may be
    // so small that its read and write quorums always intersect. A strict cluster may have more
    // than N nodes, but the table's strict clusters have exactly N.
    let has_bystanders = !has_hints && cluster.nodes > cluster.n;
    if promise.is_about_reads() && (cluster.nodes < enough_nodes(cluster) || has_bystanders) {
        return None;
    }
    table::of(cluster)?.broken_by(property)
}

/// The source of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The table of theorems.
    Table,
    /// A rule, which tests compare with searches.
    Rule,
    /// A search that was run for this answer.
    Search,
    /// Theorems about the abstract model, which hold for any size.
    Proof,
}

/// An answer that needs no search.
#[derive(Clone, Debug)]
pub(crate) struct Settled {
    /// The sets of faults that break the guarantee. Empty if the guarantee holds.
    pub by: Vec<FaultCounts>,
    /// Whether faults that `by` does not list may also break the guarantee.
    pub is_example: bool,
    pub source: Source,
    /// The number of states that were explored to get the answer.
    pub states: u64,
}

/// Returns the answer for runs with at most one fault, without a search. Returns `None` if no
/// theorem, table row or rule covers the cluster.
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
    // Use the settings of the smallest cluster that has the same violations, but keep the actual
    // number of nodes. The rules need that number to know whether the key has a non-owner.
    let cluster = &Cluster { nodes: cluster.nodes, ..smallest(*cluster) };
    let row = || {
        let (by, row) = (in_table(cluster, promise)?.to_vec(), table::of(cluster)?);
        let is_example = row.is_example(promise.property());
        Some(Settled { by, is_example, source: Source::Table, states: row.states })
    };
    // The table of theorems has no rows for the following cases. Closed-form rules (`rules.rs`)
    // answer them, and tests compare those rules with searches.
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

/// Whether the checker can model the standard scenarios of this cluster.
#[doc(hidden)]
pub fn is_searchable(cluster: &Cluster) -> bool {
    smallest(*cluster).nodes <= MAX_NODES
}

/// The largest N whose standard scenarios can be searched in seconds.
pub const LARGEST_SEARCHED: u8 = 3;

/// The result of searching the standard scenarios of a guarantee.
#[derive(Clone, Debug)]
pub struct Explored {
    /// The minimal sets of faults that break the guarantee. Incomplete if [`Self::is_example`] is
    /// set. `None` if the search hit a limit before it found any.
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

/// Whether the guarantee can be broken, but only with at least one fault. `ways` lists the minimal
/// sets of faults that break it.
fn needs_fault(ways: &[FaultCounts]) -> bool {
    ways.first().is_some_and(|way| !way.is_none())
}

/// Searches only this guarantee's own scenarios. In contrast, `explored` sometimes also adds the
/// faults that break `regular`.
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
