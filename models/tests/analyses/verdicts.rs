//! Regression tests: scenarios on which `dynamo promises` or `dynamo check` once gave a wrong
//! answer. Each lists its true verdicts, and `promises` must agree.

use dynamo_models::analyses::promises::words::{Answer, down};
use dynamo_models::analyses::promises::{Condition, Promise};
use dynamo_models::check::{Check, Outcome};
use dynamo_models::scenario::{Expectation, Property, Scenario};
use dynamo_models::search::Limits;

/// Builds a scenario from a short notation. Spaces separate the lines of the file. `scripts` lists
/// each client's requests, as in `put k,get k|get k`. Quorums are strict and anti-entropy is off,
/// unless `cluster` says otherwise. `_` stands for a space within a line.
pub(crate) fn scenario(top: &str, cluster: &str, scripts: &str, rest: &str) -> Scenario {
    let lines = |words: &str| words.replace(' ', "\n").replace('_', " ");
    let mut text = format!("format=1\ntitle='t'\n{}\n[cluster]\n{}\n", lines(top), lines(cluster));
    for (key, value) in [("quorum", "strict"), ("anti-entropy", "off")] {
        text.extend((!cluster.contains(key)).then(|| format!("{key}='{value}'\n")));
    }
    for script in scripts.split('|') {
        text += &format!("[[client]]\nsteps={:?}\n", Vec::from_iter(script.split(',')));
    }
    Scenario::parse(&(text + &lines(rest)), "test.toml").unwrap_or_else(|error| panic!("{error}"))
}

/// Checks the scenario. Returns the answer of `dynamo promises` and the expected verdict for each
/// property of the scenario that this command can answer.
fn answers(scenario: &Scenario) -> Vec<(Answer, Expectation)> {
    let report = Check::new(scenario).run().expect("a cluster");
    assert_eq!(report.outcome(), Outcome::AsExpected, "{}", scenario.to_toml());
    let most = scenario.faults.budgets.total();
    let answer = |&(property, expected): &(Property, Option<Expectation>)| {
        let promise = *Promise::ALL.iter().find(|promise| promise.property() == property)?;
        let answer =
            Answer::find(&scenario.cluster, promise, most, Limits::default(), &mut |_| true);
        Some((answer.expect("a cluster"), expected?))
    };
    scenario.expect.iter().filter_map(answer).collect()
}

/// Scenarios with known violations. Each entry has cluster settings, the clients' requests, the
/// allowed faults, and the properties that are refuted.
const REFUTED: [(&str, &str, &str, &str); 11] = [
    (
        "nodes=2 n=2 r=1 w=2 read-repair='off'",
        "put k@0|get k@0,get k@1",
        "",
        "monotonic-reads linearizable",
    ),
    ("nodes=3 n=3 r=3 w=3", "put k@0|put k@1|get k@0|get k@1", "", "linearizable"),
    (
        "nodes=3 n=3 r=3 w=3 read-repair='blocking'",
        "put k@0|get k@0,get k@1",
        "disk-losses=1",
        "monotonic-reads linearizable",
    ),
    (
        "nodes=4 n=3 r=3 w=3 quorum='sloppy' read-repair='blocking'",
        "put k@0|get k@0,get k@1",
        "timeouts=1",
        "monotonic-reads linearizable",
    ),
    (
        "nodes=6 n=3 r=3 w=3 quorum='sloppy'",
        "put k@0,get k@3",
        "timeouts=1",
        "read-your-writes regular",
    ),
    ("nodes=3 n=3 r=2 w=2 read-repair='blocking'", "put k@0,put k@1|get k@0", "", "linearizable"),
    // A node that is not an owner coordinates the first get.
    (
        "nodes=3 n=2 r=1 w=2 read-repair='blocking'",
        "put k@0|get k@2,get k@0",
        "disk-losses=1",
        "monotonic-reads",
    ),
    // A forwarded put arrives late, and overwrites a newer put under last-writer-wins.
    (
        "nodes=4 n=3 r=2 w=2 read-repair='blocking' versioning='last-writer-wins'",
        "put k@3,put k@0,get k@0",
        "timeouts=1",
        "no-lost-write read-your-writes regular",
    ),
    (
        "nodes=3 n=2 r=1 w=2 read-repair='off' versioning='vector-clock'",
        "put k@2,get k@0,put k@0",
        "timeouts=1",
        "no-lost-write",
    ),
    // Handoff is off, so the fallback never delivers its hint to the only owner.
    (
        "nodes=2 n=1 r=1 w=1 quorum='sloppy' handoff='off'",
        "get k@1,put k@1",
        "crashes=1",
        "converges",
    ),
    // The get before the second put returns a stale value, and a write is lost as a result.
    (
        "nodes=3 n=3 r=1 w=2 read-repair='off' versioning='vector-clock'",
        "get k@0,put k@0,get k,put k@0",
        "",
        "no-lost-write",
    ),
];

#[test]
fn what_a_scenario_refutes_is_not_promised() {
    for (cluster, scripts, fault, refuted) in crate::thinned(REFUTED) {
        let expect: String = refuted.split(' ').map(|name| format!(" {name}='refuted'")).collect();
        let scenario =
            scenario("", cluster, scripts, &format!("[faults] {fault} [expect]{expect}"));
        let answers = answers(&scenario);
        assert_eq!(answers.len(), scenario.expect.len());
        for (answer, _) in answers {
            let mut ways = answer.broken_by.iter().flatten();
            let is_named = ways.any(|way| way.is_within(scenario.faults.budgets));
            assert!(is_named, "{cluster}: {}", answer.sentence());
        }
    }
}

#[test]
fn the_plainest_scenario_has_the_verdicts_that_are_promised() {
    let expect = "[expect] no-lost-write='holds' read-your-writes='holds' regular='holds' \
                  monotonic-reads='refuted' linearizable='refuted'";
    let cluster = "nodes=3 n=3 r=2 w=2 anti-entropy='on'";
    for (answer, expected) in answers(&scenario("", cluster, "put k,get k|get k,get k", expect)) {
        assert_eq!(answer.holds(), Some(expected == Expectation::Holds), "{}", answer.promise);
    }
}

#[test]
fn vector_clocks_are_promised_only_to_writers_that_get_first() {
    let (cluster, expect) =
        ("nodes=2 n=2 r=2 w=2 versioning='vector-clock'", "[expect] no-lost-write='refuted'");
    let blind = scenario("schedule='sequential'", cluster, "put k@0|put k@0", expect);
    let [(answer, _)] = &answers(&blind)[..] else { panic!("one answer") };
    assert!(answer.terms.has(Condition::GetsFirst));
    assert!(answer.sentence().contains("each put follows a get"), "{}", answer.sentence());
}

#[test]
fn truncated_clocks_are_promised_only_to_few_coordinators() {
    let cluster = "nodes=2 n=2 r=1 w=2 versioning='vector-clock' clock-limit=1";
    let two = scenario("", cluster, "put k@0,get k@1,put k@1", "[expect] regular='refuted'");
    let [(answer, _)] = &answers(&two)[..] else { panic!("one answer") };
    assert!(answer.sentence().contains("at most 1 coordinator"), "{}", answer.sentence());
}

#[test]
fn three_of_five_nodes_may_be_down() {
    let down_to = |f: &str, verdict: &str| {
        let expect = format!("[expect] available-writes='{verdict}' available-reads='{verdict}'");
        let scenario = scenario(f, "nodes=5 n=3 r=2 w=2 quorum='sloppy'", "put k@0", &expect);
        answers(&scenario);
        scenario.cluster
    };
    down_to("f=4", "refuted");
    let said = down(&down_to("f=3", "holds"), Limits::default(), &mut |_| true).expect("a cluster");
    assert!(said.contains("writes and reads are answered while any 3 nodes are down"), "{said}");
}
