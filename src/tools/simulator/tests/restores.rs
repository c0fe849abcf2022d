//! Tests simulated nodes that start on misleading disks: a snapshot or backup that looks up to
//! date, or an empty folder that looks like a new node's disk.

use crate::{read, safe_runs, sample};
use dynamo_protocol::policy::Policy;
use dynamo_simulator::{Procedure, Property};

#[test]
fn snapshots_restores_and_late_mounts_reuse_no_id_and_lose_no_write() {
    let all = safe_runs(&read("restores.toml"), 0..sample(12, 2_000));
    for name in ["restore-snapshot", "restore-all", "late-mount"] {
        assert!(all.counts[name] > 0, "{name}");
    }
}

#[test]
fn clean_restarts_of_single_nodes_add_no_entry_to_a_context() {
    let mut simulation = read("restores.toml");
    let changes = simulation.changes.as_mut().unwrap();
    (changes.spares, changes.procedures) = (0, vec![Procedure::Restart]);
    simulation.nodes = 3;
    let all = safe_runs(&simulation, 0..4);
    assert!(all.counts["restart"] > 12, "{:?}", all.counts);
    assert_eq!(all.actors.0.len(), 3 + 1, "the longest context has an entry for each node");
}

/// Simulates `seed` twice, with an operator who performs only `procedure`. The run with the correct
/// protocol must be safe. In the second run, the policy switch `decision` is set to `choice`, which
/// turns on a deliberate bug. That run must violate `property`.
#[track_caller]
fn assert_needs(
    procedure: Procedure,
    seed: u64,
    (decision, choice): (&str, &str),
    property: Property,
) {
    let mut simulation = read("restores.toml");
    simulation.changes.as_mut().unwrap().procedures = vec![procedure];
    safe_runs(&simulation, seed..seed + 1);
    let mut policy = Policy::default();
    assert!(policy.choose(decision, choice));
    let violations = simulation.run_with_policy(seed, policy).unwrap().violations;
    assert!(violations.contains_key(&property), "{violations:?}");
}

#[test]
fn a_neighbour_that_vouches_from_its_disk_lets_a_restored_cluster_reuse_ids() {
    assert_needs(Procedure::RestoreAll, 10, ("restored-counters", "kept"), Property::UniqueDots);
}

#[test]
fn a_node_that_trusts_an_unclean_stop_reuses_ids_on_a_snapshot() {
    assert_needs(Procedure::RestoreSnapshot, 0, ("unclean-stop", "trusted"), Property::UniqueDots);
}

#[test]
fn nodes_that_serve_without_their_volumes_lose_writes() {
    assert_needs(Procedure::LateMount, 0, ("unconfirmed-layout", "serves"), Property::NoLostWrite);
}
