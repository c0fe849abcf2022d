//! Tests settings that seem to give a guarantee, but do not. Each counterexample needs a particular
//! choice of clients and nodes, so a check that leaves out that choice would report a false `holds`.

use crate::scenario;
use dynamo_models::check::{Check, Status};
use dynamo_models::scenario::Property::{
    self, Linearizable, MonotonicReads, NoLostWrite, ReadYourWrites, Regular,
};

/// Asserts that the checker refutes each of `properties`. Anti-entropy is off, to keep the search
/// small. [`scenario`] explains the other arguments.
#[track_caller]
fn assert_refuted(cluster: &str, clients: &str, rest: &str, properties: &[Property]) {
    let mut scenario = scenario(&format!("{cluster}, anti-entropy = 'off'"), clients, rest);
    scenario.expect = Vec::from_iter(properties.iter().map(|&property| (property, None)));
    let report = Check::new(&scenario).run().unwrap();
    for property in properties {
        assert_eq!(report.finding(property.name()).unwrap().status, Status::Refuted, "{property}");
    }
}

#[test]
fn with_w_equal_to_n_a_reader_sees_an_unfinished_put_and_then_misses_it() {
    let cluster = "nodes = 2, n = 2, r = 1, w = 2, quorum = 'strict', read-repair = 'off'";
    assert_refuted(cluster, "put k@0; get k@0, get k@1", "", &[MonotonicReads, Linearizable]);
}

#[test]
fn with_full_quorums_two_readers_can_disagree_on_the_order_of_two_puts() {
    let cluster = "nodes = 3, n = 3, r = 3, w = 3, quorum = 'strict'";
    assert_refuted(cluster, "put k@0; put k@1; get k@0; get k@1", "", &[Linearizable]);
}

#[test]
fn with_blocking_repair_a_get_can_return_the_second_of_two_puts_alone() {
    let cluster = "nodes = 3, n = 3, r = 2, w = 2, quorum = 'strict', read-repair = 'blocking'";
    assert_refuted(cluster, "put k@0, put k@1; get k@0", "", &[Linearizable]);
}

#[test]
fn with_blocking_repair_one_lost_disk_makes_reads_go_back() {
    let (strict, fault) = ("quorum = 'strict', read-repair = 'blocking'", "faults.disk-losses = 1");
    let full = format!("nodes = 3, n = 3, r = 3, w = 3, {strict}");
    assert_refuted(&full, "put k@0; get k@0, get k@1", fault, &[MonotonicReads, Linearizable]);
    // Node 2 is not an owner of the key.
    let two_owners = format!("nodes = 3, n = 2, r = 1, w = 2, {strict}");
    assert_refuted(&two_owners, "put k@0; get k@2, get k@0", fault, &[MonotonicReads]);
}

#[test]
fn with_full_sloppy_quorums_one_early_timeout_gives_a_stale_get() {
    let (full, fault) = ("n = 3, r = 3, w = 3, quorum = 'sloppy'", "faults.timeouts = 1");
    let four = format!("nodes = 4, {full}, read-repair = 'blocking'");
    assert_refuted(&four, "put k@0; get k@0, get k@1", fault, &[MonotonicReads, Linearizable]);
    // With six nodes, three fallbacks can answer in place of all three owners.
    let six = format!("nodes = 6, {full}");
    assert_refuted(&six, "put k@0, get k@3", fault, &[ReadYourWrites, Regular]);
}

#[test]
fn with_last_writer_wins_a_late_forwarded_put_replaces_a_newer_one() {
    let cluster = "nodes = 4, n = 3, r = 2, w = 2, quorum = 'strict', read-repair = 'blocking', \
                   versioning = 'last-writer-wins'";
    let broken = [NoLostWrite, ReadYourWrites, Regular];
    assert_refuted(cluster, "put k@3, put k@0, get k@0", "faults.timeouts = 1", &broken);
}

#[test]
fn vector_clocks_lose_a_write_without_concurrent_writers() {
    let strict = "quorum = 'strict', versioning = 'vector-clock'";
    // The second client writes without reading.
    let full = format!("nodes = 2, n = 2, r = 2, w = 2, {strict}");
    assert_refuted(&full, "put k@0; put k@0", "schedule = 'sequential'", &[NoLostWrite]);
    // The only client reads before each put, but its second get is stale.
    let weak = format!("nodes = 3, n = 3, r = 1, w = 2, read-repair = 'off', {strict}");
    assert_refuted(&weak, "get k@0, put k@0, get k, put k@0", "", &[NoLostWrite]);
}
