//! Warns if a property holds only because the scenario's clients are too simple.
//!
//! A user who gives only settings, as in `dynamo check --n 3`, reads the verdict as a statement
//! about those settings. But the command then chooses two clients, and other clients might break
//! the property. So such a "holds" gets a reservation, unless the theorems or the answers of
//! `dynamo promises` confirm it. `tests/overclaims/drawn.rs` tests that.

use crate::guarantees::Promise;
use crate::guarantees::proved::theorems_for;
use crate::guarantees::settled::settled;
use crate::scenario::internal::{Down, all_nodes, has_chosen_clients, is_calm};
use crate::scenario::{Cluster, FaultCounts, Property, Quorum, Scenario, Versioning};

/// Returns a clause that says why other clients might break `property`, although it holds in
/// `scenario`.
pub(super) fn reservation(scenario: &Scenario, property: Property) -> Option<String> {
    let is_chosen = has_chosen_clients(scenario);
    let has_one_put = scenario.puts().len() < 2;
    let lacks_a_writer = has_one_put && property == Property::NoLostWrite;
    // A file with one put gets this warning too, because `--print` may have made it from the
    // clients that the command chose.
    if (is_chosen || lacks_a_writer)
        && minds_concurrent_writes(scenario.cluster.versioning, property)
    {
        return Some(if has_one_put {
            "no concurrent write was tried, and these settings can lose one".into()
        } else {
            "these settings can lose a concurrent write of other clients".into()
        });
    }
    if !is_chosen {
        return None;
    }
    if lacks_a_writer {
        return Some("no concurrent write was tried".into());
    }
    let promise = Promise::ALL.iter().find(|promise| promise.property() == property)?;
    doubt_of_promises(scenario, *promise)
}

/// Whether two concurrent writes can break `property` under `versioning`. Vector clocks and
/// last-writer-wins may treat one of them as the successor of the other.
fn minds_concurrent_writes(versioning: Versioning, property: Property) -> bool {
    use Property as P;
    match property {
        P::NoLostWrite | P::DurableF | P::ReadYourWrites | P::MonotonicReads | P::Regular => {
            versioning != Versioning::Dotted
        }
        P::NoFalseConcurrency | P::BoundedSiblings | P::Linearizable => {
            matches!(versioning, Versioning::VectorClock { .. })
        }
        _ => false,
    }
}

/// Looks `promise` up in what `dynamo promises` knows about these settings. Returns a clause if
/// other clients do or may break it under the faults of `scenario`, and `None` if they cannot.
fn doubt_of_promises(scenario: &Scenario, promise: Promise) -> Option<String> {
    let faults = &scenario.faults;
    let mut cluster = Cluster { nodes: all_nodes(scenario), ..scenario.cluster };
    if is_calm(faults) {
        // Without a fault, no request turns to a fallback.
        (cluster.quorum, cluster.nodes) = (Quorum::Strict, cluster.n);
    }
    let budgets = faults.left(FaultCounts::default());
    let down = Down::of(faults).nodes().count() as u8;
    let most = budgets.total().min(faults.total.unwrap_or(u8::MAX)) + down;
    let unknown = Some("other clients may break it: ask `dynamo promises`".into());
    let Some(known) = settled(&cluster, promise) else { return unknown };
    if let Some(way) = known.by.iter().find(|way| way.is_within(budgets)) {
        let how = if way.is_none() { "without a fault".into() } else { format!("with {way}") };
        return Some(format!("other clients break it {how}: see `dynamo promises`"));
    }
    let is_complete = most == 0 || (most == 1 && !known.is_example);
    if is_complete || theorems_for(scenario, promise.property()).is_some() { None } else { unknown }
}
