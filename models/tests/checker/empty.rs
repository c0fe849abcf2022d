//! Tests that a report claims no more than its searches have shown. In particular, it must flag an
//! *empty* (vacuous) verdict: a property that holds only because no run exercises it. A run that
//! does exercise the property is called a *witness*.

use dynamo_models::check::{Check, Outcome, Refinement, Report};
use dynamo_models::scenario::Property;
use dynamo_models::search::Limits;

fn report(steps: &[&str], rest: &str, states: Option<u64>) -> Report {
    let cluster = "nodes = 2, n = 2, r = 1, w = 1, quorum = 'strict', anti-entropy = 'off'";
    let scenario = crate::scenario(cluster, &steps.join(", "), rest);
    Check::new(&scenario).limits(Limits { states, ..Limits::default() }).run().unwrap()
}

fn why_empty(steps: &[&str], faults: &str, property: &str) -> Option<String> {
    let report =
        report(steps, &format!("faults = {{ {faults} }}\nexpect.{property} = 'holds'"), None);
    assert_eq!(report.outcome(), Outcome::AsExpected);
    report.why_empty(property.parse().unwrap())
}

#[test]
fn a_holds_without_a_witness_is_empty() {
    for (property, empty, why) in [
        ("read-your-writes", &["put a@0", "get b@0"][..], "no client reads after its own write"),
        (
            "monotonic-reads",
            &["get a@0", "put a@0", "get a@0"],
            "no client reads again after it has read a value",
        ),
        (
            "no-resurrection",
            &["get a@0", "put a@0", "delete-blind a@0"],
            "no acknowledged write deletes or replaces a value",
        ),
        ("no-lost-write", &["get a"], "no write is acknowledged"),
    ] {
        assert_eq!(why_empty(empty, "", property).as_deref(), Some(why));
        assert_eq!(why_empty(&["put a@0", "get a@0", "delete a@0", "get a@0"], "", property), None);
    }
    let why = why_empty(&["get a"], "repeated-puts = 1", "available-reads");
    assert_eq!(why.as_deref(), Some("no run has repeated puts"));
}

#[test]
fn what_a_scenario_asks_for_happens_or_is_named() {
    let membership = |orders| format!("membership = {{ founders = 2, operators = [[{orders}]] }}");
    for (asked, never) in [
        ("faults.restored-disks = 'on'", "no disk is ever restored, because no node crashes"),
        ("faults = { restored-disks = 'on', crashes = 1 }", ""),
        ("faults.disk-check = 'on'", "no node ever checks its disk, because no node crashes"),
        ("faults = { drops = 1, crashes = 1, total = 1 }", ""),
        ("faults = { drops = 1, crashes = 1, total = 1 }\nsetup = ['crash 1']", "no run has "),
        ("faults.skewed-clocks = 'on'", "the skewed clocks never stamp"),
        ("expiry.tombstones = 'on'", "no tombstone ever expires"),
        (&membership("'leave 1@0'"), "`leave 1@0` never happens: it is always refused with \""),
        (&membership("'replication 2 2 1@0', 'leave 1@0'"), "`leave 1@0` never happens"),
        (&membership("'replication 1 1 1@0', 'leave 1@0'"), ""),
    ] {
        let report =
            report(&["put a@0"], &format!("{asked}\nexpect.bounded-siblings = 'holds'"), None);
        let why = report.why_empty(Property::BoundedSiblings).unwrap_or_default();
        assert!(why.starts_with(never) && why.is_empty() == never.is_empty(), "{asked}: {why}");
        assert_eq!(why, report.never_happens().concat());
    }
}

#[test]
fn an_item_cannot_return_unless_it_is_removed() {
    for (last, is_empty) in [("add eggs to a@0", true), ("remove milk from a@0", false)] {
        let steps = ["get a@0", "add milk to a@0", "get a@0", last];
        assert_eq!(why_empty(&steps, "", "no-returned-item").is_some(), is_empty);
    }
}

#[test]
fn refinement_is_complete_only_if_a_search_was() {
    let of =
        |states| report(&["put a", "put a"], "expect.no-lost-write = 'holds'", states).refinement();
    assert_eq!(of(None), Refinement::Holds);
    assert!(matches!(of(Some(1)), Refinement::Partial(..10)));
    assert!(matches!(of(Some(10)), Refinement::Partial(10..)));
}

#[test]
fn the_final_read_is_no_weaker_than_the_weakest_get() {
    for (steps, verdict) in
        [(&["put a", "get a r=all"][..], "holds"), (&["get a", "put a", "get a r=all"], "refuted")]
    {
        let report = report(
            &[steps, &["put a"]].concat(),
            &format!("faults.drops = 1\nexpect.regular = '{verdict}'"),
            None,
        );
        assert_eq!(report.outcome(), Outcome::AsExpected, "{report}");
    }
}

#[test]
fn a_holds_names_what_real_nodes_do_beyond_it() {
    let gaps = |faults| {
        report(&["put a@0"], &format!("{faults}\nexpect.no-lost-write = 'holds'"), None)
            .not_covered()
            .join("\n")
    };
    assert_eq!(gaps(""), "");
    assert!(gaps("faults.drops = 1").contains("duplicates = 1"));
    assert!(
        ["timeouts = 1", " delays): add disk-check"]
            .iter()
            .all(|it| gaps("faults.crashes = 1").contains(it))
    );
    // Without `disk-check`, the coarse abstraction (`docs/search.md`) covers missed heartbeats, so
    // the report need not suggest `suspicions`. With `disk-check` it does not cover them.
    assert!(!gaps("faults.crashes = 1").contains("suspicions"));
    let checking = gaps("faults = { crashes = 1, disk-check = 'on' }");
    assert!(checking.contains("suspicions = 1") && !checking.contains("disk"));
}

#[test]
fn the_final_read_is_no_witness() {
    for property in ["regular", "linearizable"] {
        let why = why_empty(&["put a"], "", property).unwrap_or_default();
        assert!(why.ends_with("(the final read waits until no message is in flight)"), "{why}");
        assert_eq!(why_empty(&["put a@0", "get a@0 r=all"], "", property), None);
    }
    let report = report(&["put a"], "expect.regular = 'holds'", None);
    assert!(report.bounds().contains("then a get once nothing is in flight"));
}

#[test]
fn a_never_needs_the_answers_that_it_builds_on() {
    let (stale, down) = ("c0.1 = stored, c0.2 = none", "faults.down = 1");
    for (steps, faults, line, lacks) in [
        (["put a", "get a"], down, stale, ""),
        (["put a w=all", "get a"], down, stale, "the put c0.1 succeeds"),
        (["put a", "get a r=all"], down, stale, "the get c0.2 succeeds"),
        (["put a", "get a r=all"], down, "c0.2 = none", "the get c0.2 succeeds"),
        (["put a w=all", "get a"], down, "c0.1 = stored, c0.2 != v1", "the put c0.1 succeeds"),
        (["put a", "put a w=all"], down, "c0.1 = stored, c0.2 = stored", "the put c0.2 succeeds"),
        (["put a", "get a"], "", "c0.1 = failed, c0.2 = v1", "the put c0.1 fails"),
        (["put a@0", "get a"], "faults.down = [0]", "c0.2 = v1", "the put c0.1 succeeds"),
        (
            ["put a w=all", "get a"],
            down,
            "c0.1 != refused, c0.2 = failed",
            "the put c0.1 is not refused",
        ),
        // These two lines ask directly whether a request can succeed or fail. So `never` is a real
        // answer, and is not vacuous.
        (["put a w=all", "get a"], down, "c0.1 = stored", ""),
        (["put a", "get a"], "", "c0.1 = stored, c0.2 = failed", ""),
    ] {
        let report =
            report(&steps, &format!("{faults}\noutcomes = {{ '{line}' = 'never' }}"), None);
        assert_eq!(report.outcome(), Outcome::AsExpected, "{report}");
        let why = report.outcomes()[0].why_empty();
        let expected = (!lacks.is_empty()).then(|| format!("there is no run in which {lacks}"));
        assert_eq!(why, expected, "{steps:?}: {line}");
    }
}

#[test]
fn each_choice_of_the_nodes_that_are_down_needs_a_witness() {
    let why = |step, down| why_empty(&[step], down, "no-lost-write");
    assert_eq!(why("put a", "down = 1"), None);
    assert_eq!(why("put a@1", "down = [0]"), None);
    assert_eq!(why("put a@1", "down = 1").unwrap(), "with n1 down, no write is acknowledged");
    assert_eq!(why("put a w=all", "down = 1").unwrap(), "no write is acknowledged");
}

#[test]
fn a_never_with_two_gets_needs_the_value_of_the_first() {
    for (first, is_empty) in [("get a@0", false), ("get a@1", true)] {
        let rest = "faults = { partitions = 1, lasting = 'on' }\nsetup = ['partition 1']\n\
                    outcomes = { 'c0.2 = v1, c0.3 = none' = 'never' }";
        let report = report(&["put a@0", first, "get a@0"], rest, None);
        assert_eq!(report.outcome(), Outcome::AsExpected, "{report}");
        let why = report.outcomes()[0].why_empty();
        assert_eq!(why.is_some_and(|it| it.contains("the get c0.2 returns v1")), is_empty);
    }
}
