//! Suggests settings that give a cluster a guarantee that it lacks. It tries the cluster's
//! *neighbours*: the same cluster with some settings made stronger.

use super::{Promise, explored, is_searchable, smallest};
use crate::guarantees::settled::settled;
use crate::scenario::{Cluster, Durability, FaultCounts, Quorum, ReadRepair, Settings, Versioning};
use crate::search::{Limits, Progress};
use dynamo_protocol::settings::Given;

/// The state limit for checking whether one suggested change of settings helps.
const MAX_STATES: u64 = 200_000;

/// A suggested change of settings. After the change, a guarantee either holds or needs more faults
/// to break.
#[derive(Clone, Debug)]
pub struct Remedy {
    /// The changed settings: their keys and new values.
    pub changes: Vec<(&'static str, Given)>,
    /// The sets of faults that still break the guarantee after the change. Empty if it then holds.
    pub broken_by: Vec<FaultCounts>,
    /// True if `broken_by` lists only examples, so that other faults may also break the guarantee.
    pub is_example: bool,
}

impl Remedy {
    /// The drawbacks of the changes, in one sentence.
    pub fn costs(&self) -> String {
        let costs = self.changes.iter().filter_map(|(key, value)| cost(key, value));
        let costs: Vec<&str> = costs.collect();
        costs.join("; ")
    }
}

/// The drawback of making one setting stronger.
pub(crate) fn cost(key: &str, value: &Given) -> Option<&'static str> {
    Some(match key {
        "r" => "a read fails if fewer than r nodes answer",
        "w" => "a write fails if fewer than w nodes answer",
        "quorum" => "requests fail while too few owners of a key are up",
        "read-repair" => "a read waits until N-R+1 owners agree, and fails if they are not up",
        "versioning" if *value == Versioning::Dotted.name().into() => {
            "clients get siblings to merge"
        }
        "versioning" => "of two writes at the same time one is lost, and clocks must agree",
        "durability" => "each write waits for disks",
        _ => return None,
    })
}

/// Suggests up to two changes of settings for a guarantee that the cluster lacks. `now` lists the
/// sets of faults that break the guarantee at present.
///
/// The first suggestion makes the guarantee hold, and tolerates as many down nodes as possible. A
/// second suggestion is made only if the guarantee currently fails even in fault-free runs. It
/// keeps R and W, and makes the guarantee hold at least in fault-free runs.
///
/// A change is not suggested if it is known to break another guarantee of the cluster. There is one
/// exception: last-writer-wins may be suggested for `linearizable`, although it breaks
/// `concurrent-writes`. Only clusters for which `is_possible` is true are suggested.
pub fn remedies(
    is_possible: &dyn Fn(&Cluster) -> bool,
    cluster: &Cluster,
    promise: Promise,
    (now, most_faults): (&[FaultCounts], u8),
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Vec<Remedy> {
    let holds = |cluster: &Cluster, promise| Some(settled(cluster, promise)?.by.is_empty());
    // A suggestion must keep the cluster's other guarantees, with one exception: for
    // linearizability we may suggest last-writer-wins, although it loses concurrent writes.
    let is_cost = |other| promise == Promise::Linearizable && other == Promise::ConcurrentWrites;
    let kept = Promise::ALL.iter().copied();
    let kept = kept.filter(|other| !is_cost(*other) && holds(cluster, *other) == Some(true));
    let kept: Vec<Promise> = kept.collect();
    let remedy = |other: Cluster| {
        let changes = changes(cluster, &other);
        if changes.is_empty() || kept.iter().any(|kept| holds(&other, *kept) == Some(false)) {
            return None;
        }
        let (mut broken_by, is_example) = broken_by(&other, promise, limits, report)?;
        broken_by.retain(|way| way.total() <= most_faults);
        let sizes = other.r.abs_diff(cluster.r).saturating_add(other.w.abs_diff(cluster.w));
        // Prefer suggestions in which fewer nodes must answer, so that majority quorums come first.
        // With W = N, for example, a single node that is down would stop all writes.
        let answering = other.r.max(other.w);
        Some(((answering, changes.len(), sizes), Remedy { changes, broken_by, is_example }))
    };
    let mut all: Vec<((u8, usize, u8), Remedy)> =
        neighbours(cluster, promise).into_iter().filter(is_possible).filter_map(remedy).collect();
    all.sort_by_key(|(price, one)| (*price, one.broken_by.len()));
    let needs_fault = |ways: &[FaultCounts]| ways.iter().all(|way| way.total() > 0);
    let whole = all.iter().find(|(_, one)| one.broken_by.is_empty());
    let most = whole.map_or(2, |(_, one)| one.changes.len());
    let partly = all.iter().find(|((_, _, sizes), one)| {
        let is_less = *sizes == 0 && one.changes.len() <= most && !one.broken_by.is_empty();
        is_less && needs_fault(&one.broken_by) && !needs_fault(now)
    });
    whole.into_iter().chain(partly).map(|(_, remedy)| remedy.clone()).collect()
}

/// Returns the clusters that could be suggested: `cluster` with each combination of the settings
/// that can help this guarantee. Settings are only made stronger. A weaker setting could break
/// another guarantee, and the precomputed results (`table.rs`) might not show that.
fn neighbours(cluster: &Cluster, promise: Promise) -> Vec<Cluster> {
    let mut all = vec![*cluster];
    match promise {
        Promise::ConcurrentWrites => vary(&mut all, [Versioning::Dotted], |it| &mut it.versioning),
        Promise::Converges => vary(&mut all, [true], |it| &mut it.anti_entropy),
        Promise::NoLostWrite | Promise::DurableF => {
            vary(&mut all, [Durability::Durable], |it| &mut it.durability);
            vary(&mut all, [Versioning::Dotted], |it| &mut it.versioning);
            vary(&mut all, cluster.w..=cluster.n, |it| &mut it.w);
        }
        Promise::ReadYourWrites
        | Promise::Regular
        | Promise::MonotonicReads
        | Promise::Linearizable => {
            vary(&mut all, [Durability::Durable], |it| &mut it.durability);
            vary(&mut all, [Quorum::Strict], |it| &mut it.quorum);
            vary(&mut all, [ReadRepair::Blocking], |it| &mut it.read_repair);
            let versioning = match promise {
                Promise::Linearizable => Versioning::LastWriterWins,
                _ => Versioning::Dotted,
            };
            vary(&mut all, [versioning], |it| &mut it.versioning);
            vary(&mut all, cluster.r..=cluster.n, |it| &mut it.r);
            vary(&mut all, cluster.w..=cluster.n, |it| &mut it.w);
        }
    }
    all
}

/// For each cluster in `all` and each of `values`, appends a copy in which `setting` has that
/// value. Skips the value that the cluster already has.
fn vary<T: PartialEq + Copy>(
    all: &mut Vec<Cluster>,
    values: impl IntoIterator<Item = T>,
    setting: impl Fn(&mut Cluster) -> &mut T,
) {
    let known = all.clone();
    for value in values {
        for mut cluster in known.iter().copied() {
            if std::mem::replace(setting(&mut cluster), value) != value {
                all.push(cluster);
            }
        }
    }
}

/// The settings in which `to` differs from `from`, with their values in `to`.
pub fn changes(from: &Settings, to: &Settings) -> Vec<(&'static str, Given)> {
    let from: Vec<_> = from.entries().map(|(setting, value)| (setting.key, value)).collect();
    let to = to.entries().map(|(setting, value)| (setting.key, value));
    to.filter(|entry| !from.contains(entry)).collect()
}

/// Returns the sets of faults that break the guarantee in the changed cluster `other`, and whether
/// that list may be incomplete. Returns `None` if the answer is not known and a brief search cannot
/// find it.
fn broken_by(
    other: &Cluster,
    promise: Promise,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Option<(Vec<FaultCounts>, bool)> {
    if let Some(settled) = settled(other, promise) {
        return Some((settled.by, settled.is_example));
    }
    let limits = Limits { states: Some(MAX_STATES), ..limits };
    if promise.is_about_reads() || !is_searchable(other) {
        return None;
    }
    let found = explored(&smallest(*other), promise, 1, limits, report).ok()?;
    Some((found.broken_by?, found.is_example))
}
