//! Computes the guarantees of a cluster configuration, for `dynamo promises`. For each [`Promise`],
//! it finds all minimal sets of faults that break the guarantee.
//!
//! An answer comes from `models/checker/guarantees/` if a proof, the precomputed [`table`] or a closed-form
//! rule covers the cluster. Otherwise [`explored`] searches the standard scenarios
//! ([`Promise::scenarios`]). Counterexamples always come from a search of these scenarios.
//!
//! | file | job |
//! |---|---|
//! | `worlds.rs` | the standard scenarios |
//! | `terms.rs`, `scope.rs`, `bounds.rs` | the conditions of a "Yes"; what it does not cover; the limits of all answers |
//! | `tolerance.rs`, `zones.rs`, `levels.rs`, `deletes.rs` | questions about nodes that are down, zones, levels and deleted values |
//! | `advice.rs` | the settings that give a missing guarantee |
//! | `words.rs`, `basis.rs` | the answers in sentences; their sources |

mod advice;
mod basis;
mod bounds;
mod deletes;
#[doc(hidden)]
pub mod levels;
pub(crate) mod scope;
mod terms;
mod tolerance;
pub mod words;
mod worlds;
pub mod zones;

pub use crate::guarantees::proved::{Proved, proved};
pub use crate::guarantees::rules::broken_by as by_rule;
pub(crate) use crate::guarantees::settled::LARGEST_SEARCHED;
pub use crate::guarantees::settled::{Source, is_settled, known};
pub use crate::guarantees::sizes::{enough_nodes, smallest, without_bystanders};
pub use crate::guarantees::{Promise, table};
pub use advice::{Remedy, changes, remedies};
pub use deletes::{Deletes, Removal, deletes};
pub use terms::{Condition, Terms};

pub(crate) use advice::cost;

use crate::analyses::ways::{Aim, Search, SearchOptions};
use crate::check::{Check, Finder, Status};
use crate::cluster_model::{ClusterModel, ModelError};
use crate::guarantees::rules::{self, minimal, needs_fault};
use crate::scenario::{
    Cluster, Fault, FaultCounts, Faults, MAX_NODES, Property, Quorum, ReadRepair, Scenario,
    Settings, Switch,
};
use crate::search::{Limits, Progress};
use crate::trace::{self, Found, model_for};

impl Promise {
    /// Chooses between searching for all minimal sets of faults that break the guarantee, and
    /// searching for one example. Chooses one example for `linearizable`, and for guarantees about
    /// reads with sloppy quorums. In these cases a full search takes minutes, and almost any fault
    /// breaks the guarantee.
    pub(crate) fn aim(self, cluster: &Cluster) -> Aim {
        let has_fallbacks = self.is_about_reads() && cluster.quorum == Quorum::Sloppy;
        if has_fallbacks || self == Promise::Linearizable { Aim::Example } else { Aim::Every }
    }
}

/// Whether this cluster can be reduced to a size that the model checker supports.
pub fn is_searchable(cluster: &Cluster) -> bool {
    smallest(*cluster).nodes <= MAX_NODES
}

/// The result of searching for the faults that break one guarantee.
#[derive(Clone, Debug)]
pub struct Explored {
    /// The minimal sets of faults that break the guarantee. The list may be incomplete if
    /// [`Self::is_example`] is set. `None` if the search hit a limit before it found a violation.
    pub broken_by: Option<Vec<FaultCounts>>,
    pub is_example: bool,
    pub states: u64,
}

/// Finds the minimal sets of faults that break the guarantee, by a search of the runs with at most
/// `most` faults.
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

/// Finds the faults that break `promise`, by searching only the scenarios of that guarantee. With
/// vector clocks the result may be incomplete, because a put that follows a stale get can overwrite
/// a value that its client has not read. In that case, the caller (`explored`) adds the faults that
/// cause a stale get, which are those that break `regular`.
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
    let sees_acknowledged = matches!(promise, Promise::Regular | Promise::ReadYourWrites);
    if sees_acknowledged && faults[Fault::DiskLoss] > 1 {
        // Several lost disks can destroy all copies of an acknowledged write, and a later get then
        // misses that write. A run that only loses the write is much shorter than one that also has
        // the get. So first search for a violation of `no-lost-write`, and then continue that run
        // until it breaks `promise`.
        let world = Promise::ReadYourWrites.scenarios(cluster, Faults::at_most(faults)).remove(0);
        let world = Scenario { expect: Vec::new(), ..world };
        if let Found::Trace(lost) =
            trace::counterexample(&world, Some(Property::NoLostWrite), limits, report)?
        {
            let mut finder = Finder::new(limits, report);
            let found = finder.continuation((&lost, usize::MAX), Some(promise.property()), None)?;
            if matches!(found, Found::Trace(_)) {
                return Ok(found);
            }
        }
    }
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
            let found = Check::new(&world).limits(limits).progress(&mut *report).run()?;
            let has = |status| found.properties().iter().any(|one| one.status == status);
            if has(Status::Inconclusive) {
                return Ok(None);
            }
            if !has(Status::Holds) {
                return Ok(Some(down - 1));
            }
        }
    }
    Ok(Some(cluster.nodes))
}
