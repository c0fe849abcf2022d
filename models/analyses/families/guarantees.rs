//! Derives the properties that a generated scenario must satisfy, using only its settings and
//! faults. These rules share no code with the protocol.

use crate::cluster_model::internal::{may_refuse_falsely, uncompared};
use crate::scenario::{
    Durability, Expectation, Fault, FaultMode, Property, Quorum, ReadRepair, Scenario, Versioning,
};

/// Makes the scenario expect `holds` for each property that its settings guarantee. Also sets `f`,
/// the number of additional failures that the cluster must tolerate. `f` is W - 1, minus the number
/// of copies that the scenario's faults can destroy.
pub(super) fn expecting(mut scenario: Scenario) -> Scenario {
    let (cluster, faults) = (scenario.cluster, scenario.faults);
    let is_dotted = cluster.versioning == Versioning::Dotted;
    let is_durable = cluster.durability == Durability::Durable && !faults.restored_disks;
    // The number of faults that can remove an acknowledged copy from a disk.
    let losses = faults[Fault::DiskLoss] + if is_durable { 0 } else { faults[Fault::Crash] };
    let has_durable_copy = cluster.durability == Durability::OneDurable
        && cluster.w == cluster.n
        && !faults.restored_disks
        && faults[Fault::DiskLoss] == 0;
    let keeps_writes = is_dotted && (losses < cluster.w || has_durable_copy);
    let has_only = |kinds: &[Fault]| faults.budgets.iter().all(|(fault, _)| kinds.contains(&fault));
    // A node detects a rollback of its disk only if all its neighbours answer. So detection is
    // certain in just one case: there is at most one rollback, and no other fault can stop a
    // neighbour's answer.
    let is_told = losses == 0
        || (losses == 1 && has_only(&[Fault::Crash, Fault::Duplicate, Fault::RepeatedPut]));
    // Read and write quorums are sure to share a copy only if a node that loses data fetches it
    // again from its peers. That can fail in three ways. The fetch skips peers that an operator has
    // declared down. A node does not notice the loss of buffered writes, so it fetches nothing. And
    // a node may fail to detect that its disk was rolled back.
    let knows_its_losses = !scenario.declares_down()
        && (cluster.durability == Durability::Durable || losses == 0)
        && (!faults.has(FaultMode::DiskCheck) || is_told);
    let is_strict = cluster.quorum == Quorum::Strict;
    let levels = || scenario.clients.iter().flatten().filter_map(|it| it.quorum?.level());
    // A later layout can have any N, R and W.
    let may_be_weak = levels().any(|it| (1..=cluster.nodes).any(|n| it.can_be_below(n, n)));
    let overlaps = is_strict
        && !may_be_weak
        && cluster.r + cluster.w > cluster.n
        && knows_its_losses
        && losses < cluster.w;
    let misses_nothing =
        has_only(&[Fault::Duplicate, Fault::Timeout, Fault::LostAnswer, Fault::RepeatedPut]);
    let is_fixed = scenario.membership.is_none();
    let reachable = if is_strict { cluster.n } else { cluster.nodes };
    let spare_nodes = reachable - cluster.r.max(cluster.w);
    scenario.f = cluster.w.saturating_sub(losses + 1);
    let is_available =
        is_fixed && losses == 0 && faults[Fault::FullDisk] == 0 && scenario.f <= spare_nodes;
    let holds = |property: &Property| match property {
        Property::OnlyMerges => true,
        // A node refuses a local level if its zone has no owner.
        Property::NoFalseFailure => {
            !levels().any(|it| it.is_local()) && !may_refuse_falsely(&scenario)
        }
        Property::Refines => uncompared(&scenario).is_none(),
        Property::UniqueDots | Property::NoFalseConcurrency | Property::BoundedSiblings => {
            is_dotted
        }
        Property::NoLostWrite => keeps_writes,
        Property::DurableF => is_dotted && scenario.f > 0 && is_fixed,
        Property::NoResurrection => is_dotted && losses == 0,
        Property::ReadYourWrites | Property::Regular => is_dotted && overlaps,
        Property::MonotonicReads => {
            is_dotted && overlaps && losses == 0 && cluster.read_repair == ReadRepair::Blocking
        }
        // Do not expect convergence if members change and a disk can be lost. The lost disk can
        // erase the operator's command, and the joining node then waits for ever.
        Property::Converges
            if !is_fixed && (faults[Fault::DiskLoss] > 0 || faults.restored_disks) =>
        {
            false
        }
        Property::Converges => cluster.anti_entropy || (misses_nothing && is_fixed),
        Property::AvailableWrites | Property::AvailableReads => is_available,
        Property::Linearizable | Property::CanConverge => false,
        Property::NoSiblings | Property::NoLostItem | Property::NoReturnedItem => false,
    };
    let held = Vec::from_iter(Property::ALL.iter().copied().filter(holds));
    scenario.expect = held.into_iter().map(|it| (it, Some(Expectation::Holds))).collect();
    scenario
}
