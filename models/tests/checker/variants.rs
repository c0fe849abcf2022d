//! Tests checks of a user's variant of the protocol. `examples/digest_reads.rs` has more.

use crate::{sampled, scenario, suite_up_to, verdicts_only};
use dynamo_fixtures::variants::{RECEIPT, Unchanged, Witnessed};
use dynamo_models::check::{Check, Encoding, Status};
use dynamo_models::search::Limits;
use dynamo_models::stateright::Snapshot;
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::message::Answer;

#[test]
fn a_variant_that_changes_nothing_gets_the_shipped_verdicts() {
    let (limits, mut compared) = (Limits { states: Some(5_000), ..Limits::default() }, 0);
    for (name, scenario) in sampled(suite_up_to(300), 3) {
        let shipped = verdicts_only(&scenario).run().unwrap();
        let varied = verdicts_only(&scenario).protocol(Unchanged).limits(limits).run().unwrap();
        for (shipped, varied) in shipped.findings().zip(varied.findings()) {
            if varied.status != Status::Inconclusive {
                assert_eq!(varied.status, shipped.status, "{name}: {}", shipped.name);
                compared += 1;
            }
        }
    }
    assert!(compared > 50, "only {compared}");
}

#[test]
fn a_durable_record_survives_a_crash_and_a_missing_one_is_found() {
    let has_receipt = |state: &Snapshot| {
        let is_stored = state.answers().any(|(_, answer)| matches!(answer, Answer::Stored { .. }));
        let mut receipts = state.nodes().map(|node| node.record_of_variant::<RequestId>(RECEIPT));
        !is_stored || state.nodes().count() < 2 || receipts.any(|receipt| receipt.is_some())
    };
    let cluster = "nodes = 2, n = 2, r = 1, w = 1, anti-entropy = 'off'";
    let crash = scenario(cluster, "put k@0", "faults = { crashes = 1 }");
    for encoding in [Encoding::Actor, Encoding::Cluster] {
        for (forgets, status) in [(false, Status::Holds), (true, Status::Refuted)] {
            let check = Check::new(&crash).protocol(Witnessed { forgets }).encoding(encoding);
            let report = check.always("receipt", has_receipt).run().unwrap();
            assert_eq!(report.finding("receipt").unwrap().status, status, "{report}");
        }
    }
}

#[test]
fn without_a_limit_the_check_of_a_variant_ends_by_itself() {
    let rest = "faults = { crashes = 2, partitions = 1 }\nexpect = { no-lost-write = '?' }";
    let large = scenario("nodes = 5, n = 3, r = 2, w = 2", "put k, get k; put k", rest);
    let report = Check::new(&large).protocol(Unchanged).run().unwrap();
    assert_eq!(report.finding("no-lost-write").unwrap().status, Status::Inconclusive);
}

#[test]
fn a_few_nodes_do_not_stand_for_a_large_cluster_of_a_variant() {
    let large = scenario("nodes = 30, n = 3, r = 2, w = 2", "put k", "");
    let error = Check::new(&large).protocol(Unchanged).run().err().unwrap();
    assert!(error.to_string().contains("use at most 7 nodes"), "{error}");
}
