//! The rules that say which theorems of `models/proofs/` imply a property. `dynamo promises`
//! applies them to a cluster. A check that its searches leave undecided applies them to its
//! scenario. `docs/proofs.md` lists the rules in a table.
//!
//! Each theorem assumes certain settings, and a maximum number of lost disks. All other faults may
//! happen any number of times. `tests/falsifier/` and `models/tests/checker/proved.rs` try to refute the rules.

use super::Promise;
use crate::scenario::{Cluster, Fault, Property, Quorum, Scenario, Settings};
use dynamo_proofs::refinement::Outside;

/// The theorems from which a guarantee follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Proved {
    /// The names of the theorems, as `dynamo prove` prints them.
    pub theorems: &'static [&'static str],
    /// The maximum number of disks that may be lost at the same time, if the theorems are to apply.
    /// `None` means that there is no limit.
    pub lost_disks: Option<u8>,
}

/// The names of the theorems that prove eventual consistency. Their abstract model has safety
/// rules, and also assumes that the nodes make progress. A check compares the code only with the
/// safety rules, so a report claims less for these theorems than for the others.
pub(crate) const CONVERGENCE: &[&str] = &["less_work", "idle_means_equal", "converged"];

/// Returns the theorems that imply `property` in a cluster whose layout never changes, if a run
/// loses at most `lost` disks. `further` is used only for `durable-f`: it is the number of
/// additional disk losses that a write must survive.
fn in_cluster(cluster: &Cluster, property: Property, lost: u8, further: u8) -> Option<Proved> {
    let Settings { n, r, w, quorum, anti_entropy, handoff, .. } = cluster.settings;
    if Outside::of(cluster).is_some() || cluster.policy.unsafe_choices().next().is_some() {
        return None;
    }
    let overlaps = quorum == Quorum::Strict && u16::from(r) + u16::from(w) > u16::from(n);
    let spare = w.checked_sub(1)?;
    let (theorems, lost_disks): (&[&str], _) = match property {
        Property::NoLostWrite => (&["no_lost_write"], Some(spare)),
        Property::DurableF => (&["no_lost_write"], Some(spare.checked_sub(further)?)),
        Property::UniqueDots => (&["unique_dots"], None),
        Property::Converges | Property::CanConverge if anti_entropy && handoff => {
            (CONVERGENCE, None)
        }
        _ if needs_strict_requests(property) && overlaps => (&["regular"], Some(spare)),
        // No theorem implies the remaining cases. In particular, the theorem `exact_siblings` does
        // not imply `no-false-concurrency` or `bounded-siblings`, because the proofs' model allows
        // two coordinators to each create a version for the same put.
        _ => return None,
    };
    lost_disks.is_none_or(|allowed| lost <= allowed).then_some(Proved { theorems, lost_disks })
}

/// Returns the theorems that prove a guarantee for runs with at most `most` faults, or `None` if no
/// theorem applies.
pub fn proved(cluster: &Cluster, promise: Promise, most: u8) -> Option<Proved> {
    // The last argument is 1, because the guarantee `durable-f` says that a write survives the loss
    // of one more disk.
    let with_lost = |disks| in_cluster(cluster, promise.property(), disks, 1);
    if promise != Promise::ConcurrentWrites {
        return with_lost(most);
    }
    // The guarantee `concurrent-writes` is always evaluated without faults.
    Some(Proved { theorems: &["no_lost_write", "exact_siblings", "unique_dots"], ..with_lost(0)? })
}

/// Whether the theorem that proves `property` applies only if no request uses a sloppy quorum.
pub(crate) fn needs_strict_requests(property: Property) -> bool {
    matches!(property, Property::ReadYourWrites | Property::Regular)
}

/// Returns the names of the theorems that imply `property` in all runs of `scenario`, or `None` if
/// none apply. The theorems are about an abstract model, so they assume that the code follows it.
pub fn theorems_for(scenario: &Scenario, property: Property) -> Option<&'static [&'static str]> {
    let mut features = Outside::ALL.iter().filter(|it| **it != Outside::LayoutChange);
    // No theorem applies if the scenario uses a feature that the proofs leave out. The same goes
    // for a `[past]`, because it can put an acknowledged write on fewer than W nodes.
    if features.any(|it| scenario.has(*it)) || !scenario.past.is_empty() {
        return None;
    }
    if needs_strict_requests(property) && scenario.asks_sloppily() {
        return None;
    }
    // With zones, `durable-f` is about losing `f` whole zones, which the theorem does not cover: in
    // a large enough cluster, one zone can hold all W copies.
    if property == Property::DurableF && !scenario.placement.zones.is_empty() {
        return None;
    }
    let fixed = in_cluster(&scenario.cluster, property, lost_disks(scenario), scenario.f)?;
    let has_orders = scenario.membership.iter().any(|it| !it.operators.is_empty());
    // If the layout can change, only `unique-dots` counts as proved, because dots do not depend on
    // who owns a key. The theorems about layout changes make assumptions that no search checks.
    (!has_orders || property == Property::UniqueDots).then_some(fixed.theorems)
}

/// Returns the maximum number of disks that one run can lose. The proofs' model counts a restored
/// backup as a lost disk, so with `restored-disks` every crash counts too.
fn lost_disks(scenario: &Scenario) -> u8 {
    let faults = &scenario.faults;
    let within_total = |count: u8| count.min(faults.total.unwrap_or(u8::MAX));
    if !faults.restored_disks {
        return within_total(faults[Fault::DiskLoss]);
    }
    // The nodes that are `down` from the start can also restart from a backup. They use no crash
    // budget, so count them in addition.
    let down = faults.down.nodes().count() as u8;
    within_total(faults[Fault::DiskLoss].saturating_add(faults[Fault::Crash])).saturating_add(down)
}
