//! Tests that verdicts are true of the shipped client and nodes. Each test asks about something that
//! a real cluster does, next to a similar question whose answer is the opposite.

use crate::scenario;
use dynamo_models::check::{Check, Report, Status, remarks};
use dynamo_models::search::Limits;
use dynamo_models::trace::{TraceFile, replay_on_core};

const STRICT: &str = "nodes = 3, n = 3, r = 2, w = 2, quorum = 'strict', anti-entropy = 'off'";
const PAIR: &str =
    "nodes = 2, n = 2, r = 1, w = 2, quorum = 'strict', anti-entropy = 'off', read-repair = 'off'";

/// Checks a scenario with one question. A run that answers it must replay from its file.
fn checked(cluster: &str, clients: &str, rest: &str) -> Report {
    let report = Check::new(&scenario(cluster, clients, rest)).run().unwrap();
    if let Some(run) = &report.conclusions()[0].run {
        let replayed = replay_on_core(&TraceFile::of(run)).unwrap();
        assert_eq!(replayed.steps.len(), run.steps.len());
    }
    report
}

/// Whether the answers `line` can happen. `rest` has the faults.
fn is_possible(cluster: &str, clients: &str, rest: &str, line: &str) -> bool {
    let report = checked(cluster, clients, &format!("{rest}\noutcomes.'{line}' = '?'"));
    let status = report.outcomes()[0].status;
    assert_ne!(status, Status::Inconclusive);
    status == Status::Reached
}

#[test]
fn a_delete_reads_first_and_a_blind_delete_does_not() {
    for (delete, removes) in [("delete", true), ("delete-blind", false)] {
        let clients = format!("put k@0, {delete} k@0, get k@0");
        assert_eq!(is_possible(STRICT, &clients, "", "c0.3 = none"), removes, "{delete}");
        assert_eq!(is_possible(STRICT, &clients, "", "c0.3 has v1"), !removes, "{delete}");
    }
}

#[test]
fn a_delete_that_finds_nothing_succeeds_and_leaves_no_tombstone() {
    let clients = "delete k@0, put-blind k@0, get k@0";
    assert!(is_possible(STRICT, clients, "", "c0.1 = stored, c0.3 = v2"));
    assert!(!is_possible(STRICT, clients, "", "c0.3 = v2|deleted"));
    let after_a_get = "get k@0, delete k@0, put-blind k@0, get k@0";
    assert!(is_possible(STRICT, after_a_get, "", "c0.4 = v2|deleted"));
    let no_write_quorum = "nodes = 2, n = 2, r = 1, w = 2, quorum = 'strict'";
    assert!(is_possible(no_write_quorum, "delete k", "faults.down = 1", "c0.1 = stored"));
}

#[test]
fn a_client_sends_no_write_after_a_failed_get_and_the_verdict_says_so() {
    let (clients, line) = ("get k@0, put k@1", "c0.1 = failed, c0.2 = stored");
    assert!(!is_possible(STRICT, clients, "faults.crashes = 1", line));
    assert!(is_possible(
        STRICT,
        clients,
        "write-after-failed-get = 'on'\nfaults.crashes = 1",
        line
    ));
    for (faults, omits) in [("crashes = 1", true), ("duplicates = 1", false)] {
        let rest = format!("faults.{faults}\nexpect.no-lost-write = 'holds'");
        let words = checked(STRICT, clients, &rest).to_string();
        assert_eq!(words.contains("write-after-failed-get"), omits, "{words}");
    }
}

#[test]
fn a_request_to_a_dead_node_fails_although_others_run() {
    assert!(is_possible(STRICT, "get k@0", "faults.crashes = 1", "c0.1 = unanswered"));
    assert!(!is_possible(STRICT, "get k", "faults.down = 1", "c0.1 = unanswered"));
}

#[test]
fn a_restarted_node_can_time_out_the_put_that_its_crash_has_interrupted() {
    let (cluster, line) = ("nodes = 2, n = 2, r = 1, w = 1", "c0.1 = timed-out, c0.2 = v1");
    assert!(is_possible(cluster, "put k@0, get k@0", "faults.crashes = 1", line));
    let for_ever = "faults = { crashes = 1, lasting = 'on' }\nsearch.keys = 'pinned'";
    assert!(!is_possible(cluster, "put k@0, get k@0", for_ever, line));
}

#[test]
fn the_first_put_after_a_restart_can_have_the_old_alias() {
    let cluster = "nodes = 1, n = 1, r = 1, w = 1";
    let clients = "put k@0, get k@0, get k@0, put k@0, put k@0";
    let may_end = |rest| {
        let line = format!("c0.1 = stored, c0.2 = failed, c0.3 = v1, {rest}");
        is_possible(cluster, clients, "faults.crashes = 1", &line)
    };
    assert!(may_end("c0.4 = timed-out"));
    assert!(!may_end("c0.4 = unanswered") && !may_end("c0.5 = failed"));
}

#[test]
fn a_refusal_and_a_stale_read_can_come_in_one_run() {
    let cluster = "nodes = 4, n = 3, r = 3, w = 1, quorum = 'strict', anti-entropy = 'off'";
    let (clients, line) =
        ("get k@1, put-blind k@1, get k@1 r=quorum", "c0.1 = refused, c0.2 = stored, c0.3 = none");
    assert!(is_possible(cluster, clients, "faults.disk-losses = 1", line));
}

/// After the partition, n0 gets a request from n2. But only an answer ends n0's suspicion of n2.
#[test]
fn a_node_refuses_a_put_although_the_silent_peer_has_sent_a_request() {
    let cluster = "nodes = 3, n = 3, r = 2, w = 3, quorum = 'strict', anti-entropy = 'off', read-repair = 'off'";
    let line = "c0.1 = timed-out, c0.2 = v1, c0.3 = refused, c0.4 = none";
    let clients = "put k@2, get k@2, put k@0, get k@1";
    assert!(is_possible(cluster, clients, "faults.partitions = 1\nfaults.late-puts = 'off'", line));
}

/// The node loses its disk between the two puts, and forgets the session of the first.
#[test]
fn the_order_of_the_clients_in_the_file_changes_no_verdict() {
    let (cluster, faults) = ("nodes = 1, n = 1, r = 1, w = 1", "faults.disk-losses = 1");
    for (clients, first, second) in [
        ("put a@0; put b@0 after c0.1, get a@0", 0, 1),
        ("put b@0 after c1.1, get a@0; put a@0", 1, 0),
        ("put a@0; put b@0, get a@0", 0, 1),
    ] {
        let line = format!("c{first}.1 = stored, c{second}.1 = stored, c{second}.2 = none");
        assert!(is_possible(cluster, clients, faults, &line), "{clients}");
    }
    let line = "c0.1 = stored, c0.2 = none, c0.3 = stored";
    assert!(is_possible(cluster, "put a@0, get a@0, put b@0", faults, line));
}

#[test]
fn only_missed_heartbeats_make_a_node_refuse_a_put() {
    for faults in ["partitions = 1", "crashes = 1", "one-way-partitions = 1"] {
        assert!(is_possible(PAIR, "put k@0", &format!("faults.{faults}"), "c0.1 = refused"));
    }
    assert!(!is_possible(PAIR, "put k@0, put k@0", "faults.timeouts = 2", "c0.2 = refused"));
    assert!(!is_possible(PAIR, "put k@0", "faults.down = [1]", "c0.1 = timed-out"));
}

#[test]
fn a_node_with_a_new_disk_refuses_until_its_layout_is_confirmed() {
    let alone = "nodes = 1, n = 1, r = 1, w = 1";
    assert!(is_possible(alone, "get k", "faults.disk-losses = 1", "c0.1 = refused"));
    let line = "c0.1 = stored, c0.2 = refused, c0.3 = v1";
    assert!(is_possible(STRICT, "put k@2, put k@2, get k@2", "faults.disk-losses = 1", line));
    let rest = "f = 0\nexpect.available-writes = '?'\nfaults.disk-losses";
    let one = checked(PAIR, "put k@0", &format!("{rest} = 1")).conclusions().remove(0);
    assert_eq!(one.status, Status::Holds);
    let both = checked(PAIR, "put k@0", &format!("{rest} = 2")).conclusions().remove(0);
    assert_eq!(both.status, Status::Refuted);
    assert!(both.cause().unwrap().contains("confirm the layout"), "{:?}", both.cause());
}

#[test]
fn a_copy_can_arrive_after_the_partition_that_has_timed_out_its_put() {
    let (clients, line) = ("put k@0, get k@1, get k@1", "c0.1 = timed-out, c0.2 = none, c0.3 = v1");
    assert!(is_possible(PAIR, clients, "faults.partitions = 1", line));
    assert!(!is_possible(PAIR, clients, "faults.drops = 1", line));
}

#[test]
fn two_puts_with_w_1_overlap_unless_one_waits_for_the_other() {
    let cluster = "nodes = 1, n = 1, r = 1, w = 1, versioning = 'last-writer-wins'";
    for (second, status) in [("put k@0", Status::Refuted), ("put k@0 after c0.1", Status::Holds)] {
        let clients = format!("put k@0, get k@0; {second}");
        let report = checked(cluster, &clients, "expect.read-your-writes = '?'");
        assert_eq!(report.conclusions()[0].status, status, "{second}");
        assert_eq!(
            remarks(&report.conclusions()).concat().contains("overlap"),
            status == Status::Refuted
        );
    }
}

const LATEST_WINS: &str = "nodes = 5, n = 3, r = 2, w = 2, versioning = 'last-writer-wins'";

#[test]
fn other_owners_and_skewed_clocks_combine() {
    let asking = |rest: &str| {
        let rest = format!("expect.read-your-writes = '?'\n{rest}");
        checked(LATEST_WINS, "put k@3, put k@4, get k@3", &rest).conclusions().remove(0)
    };
    let cause = asking("").cause().expect("it is refuted");
    assert!(cause.contains("keys = \"pinned\"") && cause.contains("skewed-clocks"), "{cause}");
    assert_eq!(asking("search.keys = 'pinned'").status, Status::Holds);
    assert_eq!(asking("faults.skewed-clocks = 'off'").status, Status::Holds);
}

#[test]
fn clocks_disagree_in_a_large_cluster_too() {
    let cluster = LATEST_WINS.replace("nodes = 5", "nodes = 9");
    let report = checked(&cluster, "put k, put k, get k", "expect.read-your-writes = '?'");
    assert_eq!(report.conclusions()[0].status, Status::Refuted);
}

#[test]
fn a_run_has_no_skew_if_a_late_put_suffices() {
    let cluster = "nodes = 2, n = 2, r = 2, w = 2, versioning = 'last-writer-wins'";
    let rest = "faults.timeouts = 1\nexpect.no-lost-write = '?'";
    let cause = checked(cluster, "put k@0, put k@0", rest).conclusions()[0].cause().unwrap();
    assert!(cause.contains("late-puts") && !cause.contains("clock"), "{cause}");
}

#[test]
fn other_owners_and_a_late_put_combine() {
    let cluster = "nodes = 2, n = 1, r = 1, w = 1, quorum = 'strict', anti-entropy = 'off'";
    let (clients, line) = ("put k@0, get k@0, get k@0", "c0.2 = none, c0.3 = v1");
    assert!(is_possible(cluster, clients, "faults.drops = 1", line));
    assert!(!is_possible(cluster, clients, "faults.drops = 1\nsearch.keys = 'pinned'", line));
    assert!(!is_possible(cluster, clients, "faults = { drops = 1, late-puts = 'off' }", line));
}

#[test]
fn no_limit_lets_a_property_hold_that_a_variation_refutes() {
    let asked = scenario(LATEST_WINS, "put k@3, put k@4, get k@3", "expect.read-your-writes = '?'");
    for states in (3..12).map(|power| Some(1 << power)) {
        let report = Check::new(&asked).limits(Limits { states, ..Limits::default() }).run();
        assert_ne!(report.unwrap().conclusions()[0].status, Status::Holds, "{states:?}");
    }
}
