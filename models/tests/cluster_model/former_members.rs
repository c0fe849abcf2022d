//! Tests that a node which has left the cluster cannot violate a property by its own state alone.
//! Its leftover data or work counts only if it reaches a client or a current member.

use crate::analyses::verdicts::scenario;
use dynamo_models::check::Outcome;

fn expect(cluster: &str, script: &str, rest: &str) {
    let rest = format!("[search] delays=2 [membership] {rest}");
    let report = crate::verdicts_only(&scenario("", cluster, script, &rest)).run().unwrap();
    assert_eq!(report.outcome(), Outcome::AsExpected, "{report}");
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn its_refill_and_its_ignored_gossip_do_not_prevent_convergence() {
    let wiped = "operators=[['leave_1@0']] [faults] disk-losses=1 [expect] converges='holds'";
    expect("nodes=2 n=1 r=1 w=1 partitions=8", "put k@0", wiped);
    let absent = "operators=[['leave_0@0','down_2@0']] [expect] converges='holds'";
    expect("nodes=3 n=2 r=1 w=2 partitions=8 anti-entropy='on'", "put k~1@0", absent);
}

#[test]
fn its_old_copy_is_no_resurrection() {
    let rest = "founders=2 operators=[['replace_0_2@1']]";
    let cluster = "nodes=3 n=2 r=1 w=2 partitions=8 reap='on'";
    let script = "put k~1@0,get k~1@1,delete k~1@1";
    expect(cluster, script, &format!("{rest} [expect] no-resurrection='holds'"));
    let canary = "[policy] deletion='removal' [expect] no-resurrection='refuted'";
    expect(cluster, script, &format!("{rest} {canary}"));
}

#[test]
fn the_old_copy_of_a_member_counts_and_the_reason_names_its_node() {
    let rest = "[search] delays=2 [membership] founders=1 operators=[['join_1@0']] [expiry] tombstones='on' \
                [expect] no-resurrection='refuted'";
    let cluster = "nodes=2 n=1 r=1 w=1 partitions=8 versioning='last-writer-wins'";
    let report =
        crate::verdicts_only(&scenario("", cluster, "put k@0,delete k", rest)).run().unwrap();
    let why = report.finding("no-resurrection").and_then(|it| it.trace?.why()).unwrap();
    assert!(why.starts_with("nothing hides the old v1 on n0 "), "{why}");
}
