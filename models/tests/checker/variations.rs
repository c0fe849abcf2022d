//! Tests the *variations* of a scenario that a check also tries: other owners of the key, clocks
//! that disagree, and a late put. A counterexample in a variation must decide the verdict. Also
//! tests that the explanation of a counterexample names only the faults that the violation needs.

use crate::{all_up_to, sampled, scenario};
use dynamo_models::check::{Check, Outcome, Report, Status, Variation};
use dynamo_models::scenario::{Property, Scenario, select_properties};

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
