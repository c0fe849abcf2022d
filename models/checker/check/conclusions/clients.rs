//! Warns if a property holds only because the scenario's clients are too simple.
//!
//! A user who gives only settings, as in `dynamo check --n 3`, reads the verdict as a statement
//! about those settings. But the command then chooses two clients, and other clients might break
//! the property. So such a "holds" gets a warning, unless a theorem or the known answers of
//! `dynamo promises` confirm it for other clients too. `tests/checker/overclaims/drawn.rs` tests this rule.

use crate::guarantees::Promise;
use crate::guarantees::proved::theorems_for;
use crate::guarantees::settled::settled;
use crate::scenario::{Cluster, FaultCounts, Property, Quorum, Scenario, Versioning};
use crate::scenario::{all_nodes, has_chosen_clients, is_calm};

/// The warning for a property of which it is not known whether other clients can break it.
const MAY_BREAK: &str = "other clients may break it: ask `dynamo promises`";

/// Returns a clause that says why other clients might break `property`, although it holds in
/// `scenario`. Returns `None` if the verdict needs no such warning.
pub(super) fn reservation(scenario: &Scenario, property: Property) -> Option<String> {
    let command_chose_clients = has_chosen_clients(scenario);
    let has_at_most_one_put = scenario.puts().len() < 2;
    // `no-lost-write` is mainly about concurrent writes, and those need two puts.
    let lacks_second_put = has_at_most_one_put && property == Property::NoLostWrite;
    // A scenario file that lacks a second put gets this warning too, because `--print` may have
    // made that file from the clients that the command chose.
    if (command_chose_clients || lacks_second_put)
        && concurrent_writes_can_break(scenario.cluster.versioning, property)
    {
        return Some(if has_at_most_one_put {
            "no concurrent write was tried, and these settings can lose one".into()
        } else {
            "these settings can lose a concurrent write of other clients".into()
        });
    }
    // A user who has written the clients knows that the verdict is about these clients only.
    if !command_chose_clients {
        return None;
    }
    if lacks_second_put {
        return Some("no concurrent write was tried".into());
    }
    // `dynamo promises` has answers for only some properties. The others get no warning.
    let promise = Promise::ALL.iter().find(|promise| promise.property() == property)?;
    warning_from_known_answers(scenario, *promise)
}

/// Whether two concurrent writes can break `property` under `versioning`. Vector clocks and
/// last-writer-wins may treat one of the two writes as the successor of the other.
fn concurrent_writes_can_break(versioning: Versioning, property: Property) -> bool {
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

/// Looks up the guarantee `promise` in the answers that `dynamo promises` knows without a search.
/// Returns a warning if other clients do or may break the guarantee under the settings and faults
/// of `scenario`. Returns `None` if they cannot.
fn warning_from_known_answers(scenario: &Scenario, promise: Promise) -> Option<String> {
    let faults = &scenario.faults;
    // Ask about the whole cluster, even if the scenario models only some of its nodes.
    let mut cluster = Cluster { nodes: all_nodes(scenario), ..scenario.cluster };
    if is_calm(faults) {
        // Without a fault, no request goes to a fallback node. So the cluster behaves like a strict
        // quorum of only the N owners of the key.
        cluster.quorum = Quorum::Strict;
        cluster.nodes = cluster.n;
    }
    // Count the faults that can happen together. Each node that is down from the start is one more.
    let none_spent = FaultCounts::default();
    let allowed_faults = faults.left(none_spent);
    let down_nodes = faults.down.nodes().count() as u8;
    let total_limit = faults.total.unwrap_or(u8::MAX);
    let max_faults = allowed_faults.total().min(total_limit) + down_nodes;

    let Some(answer) = settled(&cluster, promise) else { return Some(MAY_BREAK.into()) };
    // `answer.by` lists sets of faults that are known to break the guarantee.
    if let Some(breaking) = answer.by.iter().find(|needed| needed.is_within(allowed_faults)) {
        let how =
            if breaking.is_none() { "without a fault".into() } else { format!("with {breaking}") };
        return Some(format!("other clients break it {how}: see `dynamo promises`"));
    }
    // `answer` comes from the table and the rules of `dynamo promises`, which consider at most one
    // fault. If `is_example` is set, its list of breaking faults is incomplete, so another single
    // fault may break the guarantee too. In that case, or if the scenario allows several faults,
    // the warning is omitted only if a proved theorem covers the scenario.
    let answer_covers_scenario = max_faults == 0 || (max_faults == 1 && !answer.is_example);
    if answer_covers_scenario || theorems_for(scenario, promise.property()).is_some() {
        None
    } else {
        Some(MAY_BREAK.into())
    }
}
