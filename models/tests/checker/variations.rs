//! Tests the *variations* of a scenario that a check also tries: other owners of the key, clocks
//! that disagree, and a late put. A counterexample in a variation must decide the verdict. Also
//! tests that the explanation of a counterexample names only the faults that the violation needs.

use crate::{all_up_to, sampled, scenario};
use dynamo_models::check::{Check, Outcome, Report, Status, Variation};
use dynamo_models::scenario::{MAX_BUDGET, Property, Scenario, select_properties};

fn checked(scenario: &Scenario) -> Report {
    Check::new(scenario).run().unwrap()
}

/// Checks `scenario`, which must ask for one property or outcome. Returns the status, the variation
/// that decided it (if any), and the text of the verdict and its cause.
fn concluded(scenario: &Scenario) -> (Status, Option<Variation>, String) {
    let conclusion = checked(scenario).conclusions().remove(0);
    let words = format!("{} {}", conclusion.verdict(), conclusion.cause().unwrap_or_default());
    (conclusion.status, conclusion.variation, words)
}

#[test]
fn a_run_with_clocks_that_disagree_is_the_verdict_unless_the_file_excludes_it() {
    let cluster =
        "nodes = 2, n = 2, r = 2, w = 1, versioning = 'last-writer-wins', anti-entropy = 'off'";
    let asking = |faults: &str| {
        let rest = format!("faults = {{ {faults} }}\nexpect = {{ regular = '?' }}");
        concluded(&scenario(cluster, "put k@0, put k@1, get k@0", &rest))
    };
    let (status, variation, words) = asking("");
    assert_eq!((status, variation), (Status::Refuted, Some(Variation::SkewedClocks)));
    assert!(words.contains("skewed-clocks = \"off\""), "{words}");
    let (status, _, words) = asking("skewed-clocks = 'off'");
    assert_eq!(status, Status::Holds);
    assert!(words.contains("with equal clocks"), "{words}");
}

#[test]
fn a_put_is_late_only_if_the_faults_of_the_file_can_leave_it_in_doubt() {
    let cluster = "nodes = 2, n = 2, r = 2, w = 2, quorum = 'strict', anti-entropy = 'off'";
    let asking = |faults: &str| {
        let line = "'c0.2 = none, c0.3 = v1' = '?'";
        let rest = format!("faults = {{ {faults} }}\n[outcomes]\n{line}");
        concluded(&scenario(cluster, "put k@0, get k@0, get k@0", &rest))
    };
    assert_eq!(asking("").0, Status::Unreachable);
    assert_eq!(asking("duplicates = 1").0, Status::Unreachable);
    assert_eq!(asking("lost-answers = 1").0, Status::Reached);
}

#[test]
fn a_named_property_is_expected_to_hold_and_without_names_no_write_may_be_lost() {
    let cluster = "nodes = 2, n = 2, r = 1, w = 1, anti-entropy = 'off'";
    let mut stale = scenario(cluster, "put k@0, get k@1", "");
    assert_eq!(checked(&stale).outcome(), Outcome::AsExpected);
    select_properties(&mut stale, &[Property::Regular]);
    assert_eq!(checked(&stale).outcome(), Outcome::Different);
    let lossy = scenario(cluster, "put k@0", "faults = { disk-losses = 1 }");
    assert_eq!(checked(&lossy).outcome(), Outcome::Different);
}

#[test]
fn a_cause_names_no_fault_that_the_violation_can_do_without() {
    let cluster = "nodes = 4, n = 3, r = 2, w = 2, quorum = 'strict'";
    let rest = "faults = { lost-answers = 1 }\nexpect = { monotonic-reads = 'refuted' }";
    let (_, _, words) = concluded(&scenario(cluster, "put a, put b; get b, get a, get a", rest));
    assert!(words.contains("No fault is needed"), "{words}");
}

/// A check normally also tries *variations* of a scenario, such as skewed clocks or a late put.
/// `dynamo check` skips them for its built-in scenarios. This test shows that they would change no
/// verdict there.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn each_built_in_scenario_excludes_the_variations_that_would_change_a_verdict() {
    let mut changed = Vec::new();
    for (name, scenario) in sampled(all_up_to(5_000), 4) {
        for conclusion in checked(&scenario).conclusions() {
            changed.extend(conclusion.variation.map(|variation| format!("{name}: {variation:?}")));
        }
    }
    assert!(changed.is_empty(), "{changed:#?}");
}

#[test]
fn a_lasting_fault_does_not_end_with_the_put_that_it_leaves_in_doubt() {
    let cluster = "nodes = 2, n = 2, r = 2, w = 2, quorum = 'strict', anti-entropy = 'off'";
    let rest = "faults = { crashes = 1, lasting = 'on' }
                outcomes = { 'c0.1 = failed, c0.2 = stored' = '?' }";
    assert_eq!(concluded(&scenario(cluster, "put k@0, put k@0", rest)).0, Status::Unreachable);
}

/// Checks an outcome in which the first get misses the value that the second get finds, which needs
/// a late put. `last` is the ending of the third get, which goes through `contact`.
fn with_a_late_put(nodes: u8, faults: &str, (contact, last): (u8, &str)) -> Status {
    let cluster = format!(
        "nodes = {nodes}, n = {nodes}, r = 2, w = {nodes}, quorum = 'strict', anti-entropy = 'off'"
    );
    let clients = format!("put k@0, get k@0, get k@0, get k@{contact}");
    let line = format!("c0.2 = none, c0.3 = v1, c0.4 = {last}");
    let rest = format!("faults = {{ {faults} }}\noutcomes.'{line}' = '?'");
    let (status, variation, _) = concluded(&scenario(&cluster, &clients, &rest));
    assert_eq!(variation, (status == Status::Reached).then_some(Variation::LatePut));
    status
}

#[test]
fn a_lasting_fault_hides_no_put_that_is_late_through_another_fault() {
    let faults = "timeouts = 1, crashes = 1, lasting = 'on'";
    assert_eq!(with_a_late_put(2, faults, (0, "v1")), Status::Reached);
}

/// A timeout, a crash and a full disk can each leave the put in doubt, but a full disk cannot make
/// the last get fail. So the check must make the put late through the full disk.
#[test]
fn a_put_is_late_through_the_fault_that_the_rest_of_the_run_does_not_need() {
    for needed in ["timeouts", "crashes"] {
        let faults = format!("{needed} = 1, full-disks = 1");
        assert_eq!(with_a_late_put(2, &faults, (0, "failed")), Status::Reached, "{needed}");
    }
    // One fault cannot make the put late and the get fail too.
    for faults in ["timeouts = 1", "timeouts = 1, full-disks = 1, total = 1"] {
        assert_eq!(with_a_late_put(2, faults, (0, "failed")), Status::Unreachable, "{faults}");
    }
}

/// With a node down, a put that needs all replicas is refused, so it cannot take effect later.
#[test]
fn a_put_is_not_late_through_a_node_that_all_know_to_be_down() {
    for contact in [1, 2] {
        assert_eq!(with_a_late_put(3, "down = 1", (contact, "v1")), Status::Unreachable);
    }
}

/// The setup's partition can make the put late by itself, so the late put costs no further fault.
#[test]
fn a_late_put_frees_no_fault_of_the_total_for_other_uses() {
    let cluster = "nodes = 3, n = 3, r = 2, w = 3, quorum = 'strict', anti-entropy = 'off'";
    let asking = |total: u8, line: &str| {
        let faults =
            format!("partitions = 1, lasting = 'on', timeouts = 1, drops = 1, total = {total}");
        let rest =
            format!("setup = ['partition 2']\nfaults = {{ {faults} }}\noutcomes.'{line}' = '?'");
        let rest = rest + "\nsearch.keys = 'pinned'";
        concluded(&scenario(cluster, "put k@0, get k@0, get k@0, get k@0", &rest)).0
    };
    assert_eq!(asking(2, "c0.2 = failed, c0.3 = failed"), Status::Unreachable);
    assert_eq!(asking(3, "c0.2 = failed, c0.3 = failed"), Status::Reached);
    assert_eq!(asking(2, "c0.2 = failed, c0.3 = none, c0.4 = v1"), Status::Reached);
}

/// The verdict on an outcome that cannot happen unless a put is late.
#[derive(Debug, PartialEq)]
enum Late {
    Possible,
    Never,
}

/// Checks `line` on two nodes that must both store each put. `rest` has the faults.
fn late(clients: &str, rest: &str, line: &str) -> Late {
    let cluster = "nodes = 2, n = 2, r = 1, w = 2, quorum = 'strict', anti-entropy = 'off'";
    let rest = format!("{rest}\nsearch.keys = 'pinned'\noutcomes.'{line}' = '?'");
    let report = checked(&scenario(cluster, clients, &rest));
    let finding = &report.outcomes()[0];
    if let Some(run) = &finding.trace {
        assert_eq!(report.conclusions()[0].variation, Some(Variation::LatePut), "{rest}");
        // A saved run includes its scenario, so the faults must be within the limits of a file.
        assert!(run.model.scenario().faults.total.is_none_or(|total| total <= MAX_BUDGET));
        return Late::Possible;
    }
    assert_eq!(finding.status, Status::Unreachable, "{rest}");
    assert_eq!(finding.assumptions(), [], "{rest}");
    Late::Never
}

#[test]
fn two_puts_are_late_if_each_has_a_fault_that_leaves_it_in_doubt() {
    let clients = "put a@0, put b@0, get a@0, get b@0, get a@0, get b@0";
    let line = "c0.3 = none, c0.4 = none, c0.5 = v1, c0.6 = v2";
    for (faults, verdict) in [
        ("timeouts = 2", Late::Possible),
        ("timeouts = 2, total = 8", Late::Possible),
        ("timeouts = 1, lost-answers = 1", Late::Possible),
        ("timeouts = 1, partitions = 1", Late::Possible),
        ("down = [1], total = 7", Late::Never),
        ("timeouts = 1", Late::Never),
        ("lost-answers = 1", Late::Never),
        ("timeouts = 2, lost-answers = 1, total = 1", Late::Never),
        ("partitions = 1", Late::Possible),
    ] {
        assert_eq!(late(clients, &format!("faults = {{ {faults} }}"), line), verdict, "{faults}");
    }
}

/// One partition can leave the first and the last put in doubt, but then the second fails too.
#[test]
fn one_fault_does_not_make_two_puts_late_around_a_stored_one() {
    let line = "c0.1 = failed, c0.2 = stored, c0.3 = failed";
    for kind in ["partitions", "crashes", "full-disks", "timeouts"] {
        let verdict = late("put k@0, put k@0, put k@0", &format!("faults.{kind} = 1"), line);
        assert_ne!(verdict, Late::Possible, "{kind}");
    }
}

#[test]
fn one_fault_makes_a_put_late_and_fails_another_request_too() {
    let clients = "put k@0, get k@0 r=all, get k@0, get k@0";
    for faults in ["partitions = 1", "crashes = 1", "crashes = 1, lasting = 'on'"] {
        let rest = format!("faults = {{ {faults} }}");
        let needs_both = "c0.2 = failed, c0.3 = none, c0.4 = v1";
        assert_eq!(late(clients, &rest, needs_both), Late::Possible, "{faults}");
    }
    let loses_a_value = "c0.3 = v1, c0.4 = none";
    assert_eq!(late(clients, "faults.full-disks = 1", loses_a_value), Late::Never);
}

#[test]
fn a_put_is_late_beside_the_lost_answer_of_a_get() {
    let clients = "put k@0, get k@0, get k@0, get k@0, get k@0";
    let one = "c0.2 = none, c0.3 = v1, c0.4 = unanswered";
    let faults = "faults.timeouts = 1\nfaults.lost-answers = 1";
    assert_eq!(late(clients, faults, one), Late::Possible);
    assert_eq!(late(clients, &format!("{faults}\nfaults.total = 1"), one), Late::Never);
    assert_eq!(late(clients, faults, &format!("{one}, c0.5 = unanswered")), Late::Never);
}

#[test]
fn a_put_is_late_after_a_setup_that_loses_an_answer() {
    let rest = "setup = ['lose-answer 0']\nfaults = { lost-answers = 1, timeouts = 1 }";
    let verdict = late("get k@0, put-blind k@0, get k@0, get k@0", rest, "c0.3 = none, c0.4 = v1");
    assert_eq!(verdict, Late::Possible);
}

#[test]
fn a_put_is_late_after_past_writes_and_a_setup_that_loses_an_answer() {
    let rest = "setup = ['lose-answer 0']\npast.writes = ['v1 on 0 1']
                faults = { lost-answers = 1, timeouts = 1 }";
    let clients = "put k@0, get k@0, put-blind k@0, get k@0, get k@0";
    assert_eq!(late(clients, rest, "c0.4 = v1, c0.5 has v2"), Late::Possible);
}

#[test]
fn a_fault_of_the_setup_makes_a_put_late_only_until_it_ends() {
    for (step, kind) in [("partition", "partitions"), ("crash", "crashes"), ("fill", "full-disks")]
    {
        let rest = format!("setup = ['{step} 1']\nfaults.{kind} = 1");
        let after_it = late("put k@0, put k@0", &rest, "c0.1 = stored, c0.2 = failed");
        assert_ne!(after_it, Late::Possible, "{step}");
        let during_it = late("put k@0, get k@0, get k@0", &rest, "c0.2 = none, c0.3 = v1");
        assert_eq!(during_it, Late::Possible, "{step}");
    }
}

#[test]
fn a_part_of_an_outcome_with_a_late_put_is_possible_too() {
    for line in ["c0.1 = unanswered, c0.2 = none, c0.3 = v1", "c0.1 = unanswered"] {
        let verdict = late("put k@0, get k@0, get k@0", "faults.timeouts = 1", line);
        assert_eq!(verdict, Late::Possible, "{line}");
    }
}
