//! Answers whether a deleted value can come back in a database that garbage-collects tombstones by
//! a simpler rule than ours.

use super::{is_searchable, smallest};
use crate::cluster_model::ModelError;
use crate::scenario::{Cluster, Fault, FaultCounts, Faults, Op, PastWrite, Property};
use crate::scenario::{Quorum, Scenario, Step, Versioning};
use crate::search::{Limits, Progress};
use crate::trace::{Found, counterexample};

/// The rule by which another database decides to remove a tombstone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// The tombstone is removed after a grace period, even if some replica has not received it.
    GracePeriod,
    /// The tombstone is removed once all owners have it, even if a hint on a fallback node still
    /// contains the deleted value.
    OwnersAgree,
}

/// The answer to "does a deleted value stay deleted?"
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deletes {
    /// Yes, a deleted value stays deleted. This was checked only for runs without faults.
    StayWithoutFaults,
    /// No, a deleted value can come back. These faults are one way to cause that.
    ComeBack(FaultCounts),
    /// No, a deleted value can come back, from a hint that was stored during an earlier outage.
    ComeBackFromHint,
    /// The search found no run in which the value comes back. But it tried too few cases to show
    /// that such a run is impossible.
    Unknown,
}

/// Searches for a run with at most `most` faults in which a deleted value comes back.
///
/// # Errors
/// The cluster's settings are invalid.
pub fn deletes(
    cluster: &Cluster,
    removal: Removal,
    most: u8,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Deletes, ModelError> {
    let world = is_searchable(cluster).then(|| world(smallest(*cluster), removal, most));
    let Some(world) = world.flatten() else { return Ok(Deletes::Unknown) };
    Ok(match (counterexample(&world, Some(Property::NoResurrection), limits, report)?, removal) {
        (Found::Trace(run), Removal::GracePeriod) => Deletes::ComeBack(run.last().spent),
        (Found::Trace(_), Removal::OwnersAgree) => Deletes::ComeBackFromHint,
        (Found::Holds, Removal::GracePeriod) if most == 0 => Deletes::StayWithoutFaults,
        _ => Deletes::Unknown,
    })
}

/// Builds a scenario in which one client deletes a value that all owners hold. Returns `None` if
/// the model cannot apply the rule `removal` to this cluster.
fn world(cluster: Cluster, removal: Removal, most: u8) -> Option<Scenario> {
    let script = [Op::Put, Op::Get, Op::Delete].map(|op| Step::at(op, Some(0))).into();
    let mut world = Scenario::of("A delete".into(), cluster, vec![script], Faults::default());
    let mut setup = vec!["call 0", "call 0"];
    let has_fallback = cluster.quorum == Quorum::Sloppy && cluster.nodes > cluster.n;
    match removal {
        Removal::GracePeriod if !cluster.reap => {
            world.expiry.tombstones = true;
            world.faults = Faults { total: Some(most), ..Faults::of([(Fault::Drop, most)]) };
        }
        Removal::OwnersAgree
            if has_fallback && most > 0 && cluster.versioning == Versioning::Dotted =>
        {
            world.cluster.reap = true;
            world.cluster.policy.choose("reap-rule", "primaries").then_some(())?;
            // Start with the value in a hint on a fallback node. The hint represents an earlier
            // outage, which is the one fault that is allowed. The setup steps then delete the value
            // and garbage-collect its tombstone.
            let (on, hints) = ((0..cluster.n).collect(), vec![(cluster.n, cluster.n - 1)]);
            world.past = vec![PastWrite { value: 1, on, hints, ..PastWrite::default() }];
            setup.extend(["reap 0"; 4]);
        }
        _ => return None,
    }
    // If faults are allowed, turn anti-entropy off. A counterexample found this way is also valid
    // with anti-entropy on, because anti-entropy may start too late to prevent it.
    world.cluster.anti_entropy &= most == 0;
    world.setup = setup.into_iter().map(str::parse).collect::<Result<_, _>>().ok()?;
    Some(world)
}
