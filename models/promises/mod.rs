//! What one cluster promises its clients: for each [`Promise`] all minimal sets of faults that break it.
//!
//! | source | covers |
//! |---|---|
//! | [`table`] | most settings with N up to 3: the table of theorems, which takes minutes to search |
//! | `rules` | larger N, where a search does not end, and the questions that the table does not ask |
//! | [`explored`] | all other settings: a search in the standard worlds ([`Promise::scenarios`]), now |
//!
//! The standard worlds also give the runs that show how a promise breaks. A "Yes" has [`Terms`], and [`zones`] answers
//! for the loss of a zone.

mod advice;
mod bounds;
mod rules;
pub mod table;
mod terms;
pub mod words;
mod worlds;
pub mod zones;

pub use advice::{Remedy, changes, remedies};
pub use rules::broken_by as by_rule;
pub use terms::{Condition, Terms};
pub use worlds::{enough_nodes, smallest, without_bystanders};

use worlds::ample_nodes;

use crate::check::{Verdict, check};
use crate::explore::{Limits, Progress};
use crate::scenario::{
    Cluster, Durability, FaultCounts, Faults, Property, Quorum, ReadRepair, Settings, Subject,
    Switch, Versioning,
};
use crate::trace::{self, Found, model_for};
use crate::ways::{Aim, How, Search};
use crate::world::{ClusterModel, ModelError};
use dynamo_protocol::named;

named! {
    /// What a client may want to rely on.
    pub enum Promise: "promise" {
        /// An acknowledged write is not lost.
        NoLostWrite = "no-lost-write",
        /// An acknowledged write is not lost, even if one more disk is.
        DurableF = "durable-f",
        /// Of two writes at the same time none is lost.
        ConcurrentWrites = "concurrent-writes",
        /// A client reads its own writes.
        ReadYourWrites = "read-your-writes",
        /// A read returns what was acknowledged before it, whoever wrote it.
        Regular = "regular",
        /// A client does not read a new value and then an old one.
        MonotonicReads = "monotonic-reads",
        /// Clients cannot tell the replicas from a single copy.
        Linearizable = "linearizable",
        /// The replicas can agree again, whatever has happened.
        Converges = "converges",
    }
}

impl Promise {
    /// The property that is judged.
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

    /// Whether it speaks of what a get returns. Such worlds are larger than those of the others.
    pub const fn is_about_reads(self) -> bool {
        matches!(self.property().subject(), Subject::Answer)
    }

    /// The aim of a search for the faults that break it. To try all takes minutes with two writers, and where fallbacks answer
    /// reads: there almost any fault breaks it.
    pub(crate) fn aim(self, cluster: &Cluster) -> Aim {
        let has_fallbacks = self.is_about_reads() && cluster.quorum == Quorum::Sloppy;
        match has_fallbacks || self == Promise::Linearizable {
            true => Aim::Example,
            false => Aim::Every,
        }
    }
}

/// All minimal sets of at most one fault that break the promise, as the table of theorems has them. `None` if
/// the table does not speak of such a cluster.
pub fn known(cluster: &Cluster, promise: Promise) -> Option<&'static [FaultCounts]> {
    let in_table = in_table(cluster, promise)?;
    (settled(cluster, promise)?.by == in_table).then_some(in_table)
}

/// The same for one put, whatever the versions are.
fn in_table(cluster: &Cluster, promise: Promise) -> Option<&'static [FaultCounts]> {
    let property = match promise {
        Promise::ConcurrentWrites => return None,
        // The table is about clusters without anti-entropy, which only adds copies.
        Promise::Converges if cluster.anti_entropy => return None,
        // Its rows have dotted versions. In the other worlds there is one put, which needs no versions.
        Promise::Linearizable if cluster.versioning != Versioning::Dotted => return None,
        _ => promise.property(),
    };
    let has_hints = cluster.quorum == Quorum::Sloppy;
    if cluster.durability != Durability::Durable || (has_hints && !cluster.handoff) {
        return None;
    }
    // With fewer nodes a sloppy read and a write always have a node in common. In the strict rows every node is an owner.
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
    /// A rule, which was compared with searches.
    Rule,
    /// An exploration, now.
    Search,
}

/// An answer that needs no search.
#[derive(Clone, Debug)]
pub(crate) struct Settled {
    /// Sets of faults; none if the promise holds.
    pub by: Vec<FaultCounts>,
    /// Whether other faults may break it, too.
    pub is_example: bool,
    pub source: Source,
    /// The states that were explored.
    pub states: u64,
}

/// The faults that break the promise, one at most, if the table or a rule speaks of the cluster.
pub(crate) fn settled(cluster: &Cluster, promise: Promise) -> Option<Settled> {
    let own = settled_for_one_put(cluster, promise)?;
    let ways = |promise| settled_for_one_put(cluster, promise).map(|it| (it.by, it.is_example));
    let (by, is_example) = rules::with_replaced_writes(cluster, promise, &ways)?;
    let is_own = by == own.by && is_example == own.is_example;
    Some(if is_own { own } else { Settled { by, is_example, source: Source::Rule, states: 0 } })
}

/// The same without the ways in which one put replaces another.
fn settled_for_one_put(cluster: &Cluster, promise: Promise) -> Option<Settled> {
    // The smallest cluster may lack the room for a node that is no owner, and the rules need to know of one.
    let cluster = &Cluster { nodes: cluster.nodes, ..smallest(*cluster) };
    let row = || {
        let (by, row) = (in_table(cluster, promise)?.to_vec(), table::of(cluster)?);
        let is_example = row.is_example(promise.property());
        Some(Settled { by, is_example, source: Source::Table, states: row.states })
    };
    // The table does not ask these: their rules are compared with searches.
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
    settled(cluster, promise).is_some_and(|known| most <= 1 || !known.by.is_empty())
}

/// The largest N whose standard worlds are explored in seconds.
pub const LARGEST_SEARCHED: u8 = 3;

/// What was found by an exploration of the smallest worlds that can break the promise.
#[derive(Clone, Debug)]
pub struct Explored {
    /// All minimal sets of faults that break the promise; only some of them if a limit came first, or if
    /// [`Self::is_example`]. `None` if none was found by then.
    pub broken_by: Option<Vec<FaultCounts>>,
    pub is_example: bool,
    pub states: u64,
}

/// The same as [`known`] from an exploration now, with `most` faults at most.
///
/// # Errors
/// There is no such cluster.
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

/// The sets of faults that contain no other one, each once.
fn minimal(mut ways: Vec<FaultCounts>) -> Vec<FaultCounts> {
    ways.sort_by_key(|way| way.total());
    ways.into_iter().fold(Vec::new(), |mut minimal, way| {
        if !minimal.iter().any(|less: &FaultCounts| less.is_within(way)) {
            minimal.push(way);
        }
        minimal
    })
}

/// Whether these minimal sets break a promise, but only with a fault.
fn needs_fault(ways: &[FaultCounts]) -> bool {
    ways.first().is_some_and(|way| !way.is_none())
}

/// The exploration of the promise's own worlds.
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
    let how = How { aim: promise.aim(cluster), reductions: Switch::On, limits };
    let search = Search::rising(&worlds, &[property], most, how, report)?;
    let ways: Vec<FaultCounts> =
        search.minimal(property).into_iter().map(|way| way.spent).collect();
    // A run that breaks the promise decides, even if others were not searched for.
    let is_open = search.hit_limit && ways.is_empty();
    let is_example = (how.aim == Aim::Example || search.hit_limit) && needs_fault(&ways);
    Ok(Explored { broken_by: (!is_open).then_some(ways), is_example, states: search.unique })
}

/// Searches a short run in which exactly these faults break the promise.
///
/// # Errors
/// There is no such cluster.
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

/// The number of nodes that a put or a get needs.
fn answers_needed(settings: &Settings, requests: Property) -> u8 {
    let Settings { n, r, w, read_repair, .. } = *settings;
    match requests {
        Property::AvailableWrites => w,
        // The answer waits until N-R+1 owners hold what it returns.
        _ if read_repair == ReadRepair::Blocking => r.max(n - r + 1),
        _ => r,
    }
}

/// The rule for [`may_be_down`].
pub fn may_be_down_by_rule(cluster: &Cluster, requests: Property) -> u8 {
    // With strict quorums only owners answer, and all nodes that are down may own the key.
    let answering = if cluster.quorum == Quorum::Strict { cluster.n } else { cluster.nodes };
    answering - answers_needed(cluster, requests)
}

/// How many nodes may be down, whichever they are, while requests of one kind are still answered: puts for
/// [`Property::AvailableWrites`], gets for [`Property::AvailableReads`]. `None` if a limit came first.
///
/// # Errors
/// There is no such cluster.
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
