//! Derives the properties that a generated scenario must satisfy, using only its settings and
//! faults. These rules share no code with the protocol.

use crate::cluster_model::{may_refuse_falsely, uncompared};
use crate::scenario::{
    Durability, Expectation, Fault, Move, Property, Quorum, ReadRepair, Scenario, Versioning,
};
use std::collections::BTreeSet;

/// Makes the scenario expect `holds` for each property that its settings guarantee. Also sets `f`,
/// the number of additional failures that the cluster must tolerate. `f` is the least W of any put, minus
/// one, minus the number of copies that the scenario can destroy.
pub(super) fn expecting(mut scenario: Scenario) -> Scenario {
    let (cluster, faults) = (scenario.cluster, scenario.faults);
    let is_dotted = cluster.versioning == Versioning::Dotted;
    let (losses, least_w) = (lost_disks(&scenario), least_w(&scenario));
    // Count each member that is declared down as one more lost copy, because the new owners fetch
    // nothing from such a member.
    let lost_copies = losses + declared_down(&scenario).len() as u8;
    let has_durable_copy = cluster.durability == Durability::OneDurable
        && cluster.w == cluster.n
        && least_w == cluster.w
        && !scenario.declares_down()
        && !faults.restored_disks
        && faults[Fault::DiskLoss] == 0;
    let keeps_writes = is_dotted && (lost_copies < least_w || has_durable_copy);
    scenario.f = least_w.saturating_sub(lost_copies + 1);
    let (is_fixed, overlaps) = (scenario.membership.is_none(), quorums_overlap(&scenario));
    // With zones, `f` counts failed zones and not nodes, and one zone may contain a whole quorum.
    // So a scenario with zones is not expected to satisfy `durable-f` or `available-*`.
    let has_zones = !scenario.placement.zones.is_empty();
    let holds = |property: &Property| match property {
        Property::OnlyMerges => true,
        // A request with a zone-local consistency level can fail without a fault: a node refuses it
        // if the node's zone has no owner of the key.
        Property::NoFalseFailure => {
            !scenario.levels().any(|level| level.is_local()) && !may_refuse_falsely(&scenario)
        }
        Property::Refines => uncompared(&scenario).is_none(),
        Property::UniqueDots | Property::NoFalseConcurrency | Property::BoundedSiblings => {
            is_dotted
        }
        Property::NoLostWrite => keeps_writes,
        Property::DurableF => is_dotted && scenario.f > 0 && is_fixed && !has_zones,
        // If the only copy of a put is on a member that is declared down, the values that the put
        // has replaced come back.
        Property::NoResurrection => is_dotted && losses == 0 && lost_copies < least_w,
        Property::ReadYourWrites | Property::Regular => is_dotted && overlaps,
        Property::MonotonicReads => {
            is_dotted && overlaps && losses == 0 && cluster.read_repair == ReadRepair::Blocking
        }
        Property::Converges => converges(&scenario),
        Property::AvailableWrites | Property::AvailableReads => {
            !has_zones && is_available(&scenario)
        }
        Property::Linearizable | Property::CanConverge => false,
        Property::NoPanic | Property::NotTheOutcome => false,
        Property::NoSiblings | Property::NoLostItem | Property::NoReturnedItem => false,
    };
    let held = Vec::from_iter(Property::ALL.iter().copied().filter(holds));
    scenario.expect = held.into_iter().map(|it| (it, Some(Expectation::Holds))).collect();
    scenario
}

/// Whether the quorum of each get is sure to include a replica that stored each earlier
/// acknowledged put, and still has it.
fn quorums_overlap(scenario: &Scenario) -> bool {
    let (cluster, losses) = (scenario.cluster, lost_disks(scenario));
    // A node detects a rollback of its disk only if all its neighbours answer. So detection is
    // certain in just one case: there is at most one rollback, and no other fault can stop a
    // neighbour's answer.
    let is_told = losses == 0
        || (losses == 1
            && has_only(scenario, &[Fault::Crash, Fault::Duplicate, Fault::RepeatedPut]));
    // Read and write quorums are sure to share a copy only if a node that loses data fetches it
    // again from its peers. That can fail in three ways. The fetch skips peers that an operator has
    // declared down. A node does not notice the loss of buffered writes, so it fetches nothing. And
    // a node may fail to detect that its disk was rolled back.
    let knows_its_losses = !scenario.declares_down()
        && (cluster.durability == Durability::Durable || losses == 0)
        && (!scenario.faults.disk_check || is_told);
    // Whether some request's own consistency level may wait for fewer than all N replicas. Try
    // every possible N, because a layout change can set any N, R and W.
    let may_be_weak =
        scenario.levels().any(|level| (1..=cluster.nodes).any(|n| level.can_be_below(n, n)));
    // The number of lost disks that the quorums tolerate. It is zero if the layout can change,
    // because one lost disk can then cause a stale get (`docs/membership.md`).
    let tolerated = if scenario.membership.is_some() { 0 } else { cluster.w - 1 };
    cluster.quorum == Quorum::Strict
        && !may_be_weak
        && cluster.r + cluster.w > cluster.n
        && knows_its_losses
        && losses <= tolerated
}

fn converges(scenario: &Scenario) -> bool {
    let (cluster, faults) = (scenario.cluster, scenario.faults);
    let is_fixed = scenario.membership.is_none();
    // A lost disk can erase the operator's command, and the joining node then waits for ever.
    let may_forget_command = !is_fixed && (faults[Fault::DiskLoss] > 0 || faults.restored_disks);
    // Whether the replicas converge even without anti-entropy, because no replica misses an update.
    // Reaping prevents that: an owner with an open get keeps a tombstone that the other owners
    // remove, and only anti-entropy repairs this difference.
    let misses_nothing = is_fixed
        && !cluster.reap
        && has_only(
            scenario,
            &[Fault::Duplicate, Fault::Timeout, Fault::LostAnswer, Fault::RepeatedPut],
        );
    cluster.handoff && !may_forget_command && (cluster.anti_entropy || misses_nothing)
}

/// Whether each request gets an answer while any `f` nodes are down.
fn is_available(scenario: &Scenario) -> bool {
    let cluster = scenario.cluster;
    let reachable = if cluster.quorum == Quorum::Strict { cluster.n } else { cluster.nodes };
    scenario.membership.is_none()
        && scenario.faults.down.is_none()
        && scenario.clients.iter().flatten().all(|step| step.quorum.is_none())
        && lost_disks(scenario) == 0
        && scenario.faults[Fault::FullDisk] == 0
        && scenario.f <= reachable - cluster.r.max(cluster.w)
}

/// Whether all faults are of these `kinds`, and no node is down from the start.
fn has_only(scenario: &Scenario, kinds: &[Fault]) -> bool {
    let faults = &scenario.faults;
    faults.down.is_none() && faults.budgets.iter().all(|(fault, _)| kinds.contains(&fault))
}

/// The number of faults that can remove an acknowledged copy from a disk.
fn lost_disks(scenario: &Scenario) -> u8 {
    let faults = &scenario.faults;
    let is_durable = scenario.cluster.durability == Durability::Durable && !faults.restored_disks;
    faults[Fault::DiskLoss] + if is_durable { 0 } else { faults[Fault::Crash] }
}

fn commands(scenario: &Scenario) -> impl Iterator<Item = &Move> {
    let operators = scenario.membership.iter().flat_map(|membership| &membership.operators);
    operators.flatten().flat_map(|order| &order.what)
}

fn declared_down(scenario: &Scenario) -> BTreeSet<u8> {
    let mut members = BTreeSet::new();
    for command in commands(scenario) {
        if let Move::Down(member) = command {
            members.insert(*member);
        }
    }
    members
}

/// Returns the smallest number of copies with which a put can be acknowledged. It considers the W
/// of every layout, and every consistency level that the clients use.
fn least_w(scenario: &Scenario) -> u8 {
    let mut layouts = vec![(scenario.cluster.n, scenario.cluster.w)];
    for command in commands(scenario) {
        if let Move::Replication(new) = command {
            layouts.push((new.n, new.w));
        }
    }
    let mut least = u8::MAX;
    for (n, w) in layouts {
        least = least.min(w);
        for level in scenario.levels() {
            while level.can_be_below(least, n) && least > 1 {
                least -= 1;
            }
        }
    }
    least
}

/// Whether a request may fail although no fault has happened (`docs/membership.md`). There are two
/// cases. First, a layout change may remove a member that is declared down but still runs. Second,
/// an open put starts again when a layout change enters its next stage. Without dotted versions,
/// the repeated put fails if another put has replaced its value in the meantime.
pub(super) fn may_fail_without_fault(scenario: &Scenario) -> bool {
    let has_dots = scenario.cluster.versioning == Versioning::Dotted;
    scenario.declares_down() || (scenario.membership.is_some() && !has_dots)
}

/// Returns a member that an operator declares down, if the layout changes must finish even though
/// that member never restarts. `stalls.rs` tests that they do.
pub(super) fn dispensable_member(scenario: &Scenario) -> Option<u8> {
    // After two lost disks, a change may be stuck for a valid reason. A node with a new disk waits
    // until other members confirm its layout, and too few of them may be left. With reaping, a
    // leaving member cannot confirm in the last stage. One lost disk is then enough, if only the
    // node itself and the dead member remain. Joins are not counted, because a join may come after
    // the leaves, or be refused.
    let leaves = commands(scenario).filter(|command| matches!(command, Move::Leave(_))).count();
    let may_shrink_to_two = leaves > 0 && usize::from(scenario.founders()) <= leaves + 2;
    let tolerated_losses = if scenario.cluster.reap && may_shrink_to_two { 0 } else { 1 };
    let may_lack_confirmation = lost_disks(scenario) > tolerated_losses;
    // A change may also be stuck if handoff is off, because a leaving node waits until it has
    // handed off its hints.
    declared_down(scenario)
        .pop_last()
        .filter(|_| !may_lack_confirmation && scenario.cluster.handoff)
}
