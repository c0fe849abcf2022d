//! Describes the drawbacks of a *remedy*: a change to a scenario that prevents a run that the check
//! has found. Also warns if a remedy guarantees less than it seems to.

use crate::analyses::promises::{Promise, cost as of_stronger, enough_nodes, may_be_down_by_rule};
use crate::check::Conclusion;
use crate::check::searching::shorten::states_of;
use crate::cluster_model::ClusterModel;
use crate::cluster_model::numbers::counted;
use crate::guarantees::settled::settled;
use crate::scenario::{Choice, Cluster, Property, Quorum, Scenario, Step};
use crate::trace::Trace;

/// Describes the drawback of `choice`, which turns the scenario `before` into `after`. Returns
/// `None` if there is no drawback, as when the choice fixes an injected bug.
pub(super) fn cost(choice: &Choice, before: &Scenario, after: &Scenario) -> Option<String> {
    let (key, value) = (choice.key.as_str(), choice.value.as_str());
    let (old, new) = sizes(before, after);
    let text = match (key, value) {
        (_, "local-quorum") => "the other zones do not count",
        (_, "each-quorum") => "the request fails without a majority in each zone",
        ("n", _) => return Some(format!("each key takes room on {} nodes", new.n)),
        ("expiry", _) => "data that would expire stays on disk",
        _ if new.r > old.r && new.w > old.w => {
            return Some(format!("reads and writes wait for {} replicas", new.r));
        }
        _ if new.r < old.r => "a read misses a write more easily",
        _ if new.w < old.w => "an acknowledged write is on fewer disks",
        _ if new.r > old.r => return Some(format!("a read waits for {} replicas", new.r)),
        _ if new.w > old.w => return Some(format!("a write waits for {} replicas", new.w)),
        (_, "quorum") => "the request waits for a majority of all replicas, in any zones",
        (_, "sloppy") => "a read at a fallback can miss an acknowledged write",
        (_, "strict") => of_stronger("quorum", &value.into())?,
        ("read-repair", "off") => "reads leave stale replicas as they are",
        ("read-repair", "async") => "a read sends repairs, and answers before they arrive",
        ("versioning", "vector-clock") => "of two writes at one coordinator, one can be lost",
        ("clock-limit", _) => "clocks forget which writes they have seen",
        ("durability", "buffered" | "one-durable") => "a crash can lose a replica's newest writes",
        ("anti-entropy", "on") => "replicas keep Merkle trees, and compare them in the background",
        ("anti-entropy", _) => "replicas can stay different",
        ("handoff", "on") => "fallbacks send their hints in the background",
        ("handoff", _) => "hints stay on their fallbacks",
        ("reap", "on") => "all nodes are asked about each tombstone",
        ("reap", _) => "tombstones stay on disk",
        _ => of_stronger(key, &value.into())?,
    };
    Some(text.into())
}

/// Returns the clusters of `before` and `after`, so that their R and W can be compared. If the
/// scenarios differ in a request's own consistency level, that level replaces R (for a get) or W
/// (for a put) in each cluster.
fn sizes(before: &Scenario, after: &Scenario) -> (Cluster, Cluster) {
    let steps = before.clients.iter().flatten().zip(after.clients.iter().flatten());
    let mut clusters = (before.cluster, after.cluster);
    for (old, new) in steps.filter(|(old, new)| old.quorum != new.quorum) {
        clusters = (as_asked_by(old, clusters.0), as_asked_by(new, clusters.1));
    }
    clusters
}

fn as_asked_by(step: &Step, mut cluster: Cluster) -> Cluster {
    cluster.quorum = step.quorum.and_then(Quorum::kind).unwrap_or(cluster.quorum);
    match step.quorum.and_then(Quorum::level).and_then(|it| it.replicas) {
        Some(count) if step.is_put() => cluster.w = count.of(cluster.n).min(cluster.n),
        Some(count) => cluster.r = count.of(cluster.n).min(cluster.n),
        None => {}
    }
    cluster
}

/// Returns a warning if R + W > N is true for some get and some put in `before`, but not in
/// `after`.
pub(super) fn lost_overlap(before: &Scenario, after: &Scenario) -> Option<String> {
    let overlaps = |get: &Cluster, put: &Cluster| get.r + put.w > get.n;
    for (old_get, new_get) in &quorums(before, after, false) {
        for (old_put, new_put) in &quorums(before, after, true) {
            if overlaps(old_get, old_put) && !overlaps(new_get, new_put) {
                return Some("It ends R + W > N, so a get can miss an acknowledged write.".into());
            }
        }
    }
    None
}

/// Returns a pair of clusters for each put (if `of_puts`) or each get: the settings that apply to
/// this request in `before`, and in `after`. The request's own consistency level replaces R or W.
/// Requests whose level depends on zones are omitted.
fn quorums(before: &Scenario, after: &Scenario, of_puts: bool) -> Vec<(Cluster, Cluster)> {
    let has_zones =
        |step: &Step| step.quorum.and_then(Quorum::level).is_some_and(|level| level.has_zones());
    let steps = before.clients.iter().flatten().zip(after.clients.iter().flatten());
    let steps = Vec::from_iter(steps.filter(|(old, _)| old.is_put() == of_puts));
    if steps.is_empty() {
        return vec![(before.cluster, after.cluster)];
    }
    let mut pairs = Vec::new();
    for (old, new) in steps {
        if !has_zones(old) && !has_zones(new) {
            pairs.push((as_asked_by(old, before.cluster), as_asked_by(new, after.cluster)));
        }
    }
    pairs
}

/// Returns a warning if `after` tolerates fewer owners that are down than `before` does. There is
/// no warning if fallbacks can stand in for those owners.
pub(super) fn failing_requests(before: &Scenario, after: &Scenario) -> Option<String> {
    let (before, after) = &sizes(before, after);
    if after.quorum == Quorum::Sloppy && after.nodes > after.n {
        return None;
    }
    let mut parts = Vec::new();
    for (name, kind) in [("puts", Property::AvailableWrites), ("gets", Property::AvailableReads)] {
        let spare = may_be_down_by_rule(after, kind);
        if spare < may_be_down_by_rule(before, kind) {
            parts.push(format!("{name} with {} down", counted(usize::from(spare) + 1, "owner")));
        }
    }
    (!parts.is_empty()).then(|| format!("It makes requests fail: {}.", parts.join(", and ")))
}

/// Returns a warning if a remedy helps only in this scenario. That is so if the run of `verdict`
/// breaks a guarantee, and `dynamo promises` says that the changed cluster (that of `after`) still
/// does not give this guarantee in general.
pub(super) fn denial(verdict: &Conclusion, after: &Scenario) -> Option<String> {
    let mut cluster = after.cluster;
    if after.clients.iter().flatten().any(|it| it.quorum.is_some()) {
        cluster = with_common_levels(after)?;
    }
    let broken = match verdict.property() {
        Some(property) => vec![property],
        None => broken_by(verdict.run.as_ref()?)?,
    };
    Promise::ALL.iter().filter(|it| broken.contains(&it.property())).find_map(|&promise| {
        // `settled` gives an answer without a search. For a guarantee about gets, it may have none
        // if the cluster has too few fallbacks. If it has no answer, ask again with at least the
        // default number of nodes of `dynamo promises`.
        let usual = Cluster { nodes: enough_nodes(&cluster).max(cluster.nodes), ..cluster };
        let (known, nodes) = match settled(&cluster, promise) {
            Some(known) => (known, String::new()),
            None => (settled(&usual, promise)?, format!(" on {} nodes", usual.nodes)),
        };
        let faults = *known.by.first()?;
        let how =
            if faults.is_none() { "without a fault".into() } else { format!("with {faults}") };
        Some(format!("In general, `dynamo promises` says No: {promise} breaks {how}{nodes}."))
    })
}

/// Returns the scenario's cluster, with R set to the consistency level of its gets, and W to that
/// of its puts. Returns `None` if the gets or the puts differ in their levels, or if a level is
/// more than a plain number of replicas.
fn with_common_levels(scenario: &Scenario) -> Option<Cluster> {
    let usual = &scenario.cluster;
    let size = |is_put, default| {
        let [quorum] = scenario.probing_quorums(is_put)[..] else { return None };
        let Some(quorum) = quorum else { return Some(default) };
        let level = quorum.level().filter(|it| it.owners.is_none() && !it.has_zones())?;
        level.replicas.filter(|_| quorum.kind().is_none()).map(|it| it.of(usual.n))
    };
    let mut cluster = *usual;
    (cluster.r, cluster.w) = (size(false, usual.r)?, size(true, usual.w)?);
    Some(cluster)
}

/// Replays `run`, which was found for a line of `[outcomes]`. Returns those of `no-lost-write`,
/// `monotonic-reads` and `regular` that it violates, or `None` if the replay fails.
fn broken_by(run: &Trace) -> Option<Vec<Property>> {
    let mut all = vec![Property::NoLostWrite, Property::MonotonicReads, Property::Regular];
    let mut scenario = run.model.scenario().clone();
    scenario.set_outcomes([]);
    scenario.expect = all.iter().map(|it| (*it, None)).collect();
    let actions = run.actions_after_setup();
    let states = states_of(&ClusterModel::new(&scenario).ok()?, &actions)?;
    all.retain(|property| states.iter().any(|it| it.violated.has(*property)));
    Some(all)
}
