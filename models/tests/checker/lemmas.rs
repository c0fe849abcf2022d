//! Tests the verdict `never` for an outcome when the checker derives it from a property, without a
//! search for that outcome. For example, if `regular` holds, no outcome that needs a stale read is
//! possible.

use dynamo_models::check::{Check, Status};
use dynamo_models::check::{method_line, needs_stale_read, ruling_out};
use dynamo_models::scenario::{ClientOutcome, Property, Scenario};

fn scenario(cluster: &str, scripts: &[&str], rest: &str) -> Scenario {
    crate::scenario(cluster, &scripts.join("; "), rest)
}

#[test]
fn the_ideal_store_has_exactly_the_regular_runs() {
    let read_back = ["put k, get k", "put k, get k"];
    let stored = "c0.1 = stored, c1.1 = stored";
    let cases: [(&[&str], &str, bool); 14] = [
        (&["put k, get k"], "c0.1 = stored, c0.2 = none", true),
        (&["put k, get k"], "c0.2 = none", false),
        (&["put k, get k"], "c0.1 != failed, c0.2 != v1, c0.2 != failed", true),
        (&["put k, get k"], "c0.1 = timed-out, c0.2 = v1", false),
        (&["put k", "get k"], "c0.1 = stored, c1.1 = none", false),
        (&["put k", "get k after c0.1"], "c0.1 = stored, c1.1 = none", true),
        (&["put k", "get k, get k"], "c1.1 = v1, c1.2 = none", false),
        (&["put j, get k"], "c0.1 = stored, c0.2 = none", false),
        (&read_back, &format!("{stored}, c0.2 = v1, c1.2 = v2"), true),
        (&read_back, &format!("{stored}, c0.2 = v1, c1.2 has v2"), false),
        (&["put k, get k, put k, get k"], "c0.2 = v1, c0.3 = stored, c0.4 has v1", true),
        (&["put k, get k, put-blind k, get k"], "c0.2 = v1, c0.3 = stored, c0.4 has v1", false),
        (&["put k, get k, delete k, get k"], "c0.1 = stored, c0.3 = failed, c0.4 = none", false),
        (&["put k, delete k, get k"], "c0.1 = stored, c0.2 = stored, c0.3 = v1", true),
    ];
    for (scripts, line, wanted) in cases {
        let scenario = scenario("n = 3, r = 2, w = 2", scripts, "");
        let outcome = ClientOutcome::parse(line, &scenario).unwrap();
        assert_eq!(needs_stale_read(&scenario, &outcome), wanted, "{scripts:?}: {line}");
    }
}

const READ_BACK: &str = "[outcomes]\n'c0.1 = stored, c0.2 = v1, c1.1 = stored, c1.2 = v2' = '?'";

#[test]
fn a_never_follows_from_regular_only_if_that_holds() {
    let check = |cluster: &str| {
        let cluster = format!("nodes = 3, n = 3, quorum = 'strict', {cluster}");
        let faults = format!("faults = {{ crashes = 1 }}\n{READ_BACK}");
        Check::new(&scenario(&cluster, &["put k, get k", "put k, get k"], &faults)).run().unwrap()
    };
    let report = check("r = 2, w = 2");
    let line = &report.outcomes()[0];
    assert_eq!((line.status, line.lemma()), (Status::Unreachable, Some(Property::Regular)));
    assert!(method_line(&report).ends_with("A \"never\" follows from regular, which holds."));
    assert!(report.findings().count() == 1 && report.limited_by().is_none());
    assert!(!report.not_covered().is_empty());
    for canary in ["r = 1, w = 1", "r = 2, w = 2, versioning = 'last-writer-wins'"] {
        assert_eq!(check(canary).outcomes()[0].status, Status::Reached, "{canary}");
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_lemma_within_a_bound_gives_a_bounded_never() {
    let rest = format!("faults = {{ crashes = 1 }}\nsearch = {{ delays = 2 }}\n{READ_BACK}");
    let cluster = "nodes = 3, n = 3, r = 2, w = 2, quorum = 'strict'";
    let report =
        Check::new(&scenario(cluster, &["put k, get k", "put k, get k"], &rest)).run().unwrap();
    assert!(report.to_string().contains("Never with up to 2 delays"), "{report}");
}

#[test]
fn a_write_of_the_past_fails_without_a_fault() {
    let rest = "past = { writes = ['v1 unanswered on 0'] }";
    let scenario = scenario("n = 3, r = 2, w = 2", &["put j, get k"], rest);
    let line = ClientOutcome::parse("c0.1 = failed", &scenario).unwrap();
    assert_eq!(ruling_out(&scenario, &line), None);
    let without_past = Scenario { past: Vec::new(), ..scenario };
    assert_eq!(ruling_out(&without_past, &line), Some(Property::NoFalseFailure));
}

#[test]
fn with_several_placements_a_proved_lemma_comes_before_the_rounds_of_its_line() {
    let rest = "faults.crashes = 1\noutcomes.'c0.1 = stored, c0.2 = none' = '?'";
    let asked = scenario(
        "nodes = 2, n = 1, r = 1, w = 1, quorum = 'strict'",
        &["put a, get a, get b"],
        rest,
    );
    let mut last = (0, 0);
    let check = Check::new(&asked).with_status(|known| {
        last = (known()[0].finished, known()[0].placements);
    });
    assert_eq!(check.run().unwrap().outcomes()[0].lemma(), Some(Property::Regular));
    assert_eq!(last, (2, 2));
}
