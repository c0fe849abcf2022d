//! Tests the schedule of a check: which searches it runs, in which order, and with how many states.
//! Each test has a scenario that a simpler schedule would fail to decide, or would decide slowly.

use crate::named;
use crate::scenario;
use dynamo_models::check::schedule;
use dynamo_models::check::{Check, Engine, Method, Report, Status, refutes};
use dynamo_models::scenario::{Batches, Property, Scenario};
use dynamo_models::search::Limits;
use dynamo_models::trace::{Found, counterexample};

fn asking(scenario: Scenario, property: Property) -> Scenario {
    Scenario { expect: vec![(property, None)], reaches: Vec::new(), ..scenario }
}

fn ordinary(name: &str) -> Scenario {
    Scenario::load(format!("{}/ordinary/{name}.toml", models!())).unwrap()
}

fn up_to(states: u64) -> Limits {
    Limits { states: Some(states), ..Limits::default() }
}

/// Runs a quick check of `property`, and returns the row of the search that found the counterexample.
fn refuter(scenario: Scenario, property: Property) -> &'static str {
    let report = Check::new(&asking(scenario, property)).quick().run().unwrap();
    assert!(report.finding(property.name()).unwrap().trace.unwrap().refutes());
    report.searches().iter().find(|search| search.refuted == [property.name()]).unwrap().row
}

fn states_of(report: &Report, kinds: &[&str]) -> u64 {
    report.searches().iter().filter(|it| kinds.contains(&it.kind)).map(|it| it.states).sum()
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_proof_gets_more_states_than_the_other_searches() {
    // Use small batches, because otherwise the abstraction's coarse form decides the property at
    // once.
    let large = Scenario { batches: Batches::Small, ..ordinary("replaced-disk") };
    let report = Check::new(&asking(large, Property::NoLostWrite)).run().unwrap();
    assert_eq!(report.method(Property::NoLostWrite), Some(Method::Abstraction));
    // Ignore the searches that run after the abstraction has decided the property. They only widen
    // what the verdict covers, and take no states away from the abstraction.
    let mut rivals = report.searches().to_vec();
    rivals.truncate(rivals.iter().rposition(|it| it.kind == "abstraction").unwrap());
    rivals.retain(|it| it.kind != "abstraction");
    let others: u64 = rivals.iter().map(|it| it.states).sum();
    assert!(others < states_of(&report, &["abstraction"]), "{:#?}", report.searches());
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_hopeless_full_model_gets_only_the_first_tries() {
    let join = "membership = { founders = 3, operators = [['join 3@0']] }";
    let join = scenario("nodes = 4, n = 3, r = 2, w = 2, partitions = 16", "put k, get k", join);
    // Small batches keep the coarse form away from this change.
    let join = Scenario { batches: Batches::Small, ..join };
    let report = Check::new(&asking(join, Property::Regular)).limits(up_to(60_000)).run().unwrap();
    assert!(report.searches().iter().any(|it| it.delays == Some(1) && it.budget > Some(10_000)));
    assert!(report.searches().iter().all(|search| search.kind != "full" || search.row == "first"));
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_candidate_gets_a_second_attempt() {
    assert_eq!(refuter(ordinary("five-copies"), Property::Linearizable), "walks");
}

#[test]
fn a_livelock_is_found_if_the_full_model_is_too_large() {
    let mut livelock = named("reap-livelock");
    (livelock.cluster.nodes, livelock.cluster.n) = (3, 3);
    assert_eq!(refuter(livelock, Property::Converges), "slow-bounds");
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn rival_layouts_race() {
    let rest = "setup = ['call 0']
        faults.disk-losses = 1
        policy.rival-layouts = 'both-stay'
        [membership]
        founders = 3
        operators = [['leave 2@0', 'down 2@0'], ['leave 1@2', 'abort@2']]
        gossips = ['1-0', '1-2', '2-0']";
    let cluster = "nodes = 3, n = 2, r = 1, w = 2, read-repair = 'off', partitions = 4";
    assert_eq!(refuter(scenario(cluster, "get a@0", rest), Property::Converges), "slow-bounds");
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn probes_spend_the_budget_and_starve_no_other_property() {
    // A probe is an extra request with which the checker tests availability. `[membership]` makes
    // probes expensive, because each one then explores all retries of its request.
    let rest = "setup = ['call 0']\nfaults.crashes = 2\n[membership]";
    let mut pinned = scenario("nodes = 5, n = 3, r = 2, w = 2", "put k@0 pw=all, get k@3", rest);
    pinned.expect = vec![(Property::NoLostWrite, None), (Property::AvailableWrites, None)];
    let report = crate::verdicts_only(&pinned).limits(up_to(50_000)).run().unwrap();
    let first = &report.searches()[0];
    assert_eq!((first.end, first.states, Some(first.probes)), ("budget", 1, first.budget));
    assert_eq!(
        Vec::from_iter(report.findings().map(|it| it.status)),
        [Status::Holds, Status::Inconclusive]
    );
}

#[test]
fn many_short_probes_spend_the_budget_too() {
    let report =
        Check::new(&asking(ordinary("slow-node"), Property::AvailableReads)).run().unwrap();
    let first = &report.searches()[0];
    assert!(
        (first.states + 1..=first.states + first.probes).contains(&first.budget.unwrap()),
        "{first:?}"
    );
}

#[test]
fn a_trace_has_the_run_of_the_check() {
    let cluster = "nodes = 4, n = 3, r = 2, w = 2, reap = 'on'";
    let reaping = scenario(cluster, "put k@0, get k", "faults.crashes = 1");
    let reaping = asking(reaping, Property::Regular);
    let found = counterexample(&reaping, Some(Property::Regular), up_to(300_000), &mut |_| true);
    let Found::Trace(trace) = found.unwrap() else { panic!("no run") };
    let report = Check::new(&reaping).run().unwrap();
    assert_eq!(trace.to_string(), report.finding("regular").unwrap().trace.unwrap().to_string());
}

#[test]
fn a_hard_line_starves_no_other() {
    let rest = "setup = ['call 0', 'partition 2']
        faults.partitions = 1
        outcomes = { 'c1.2 = failed' = 'never', 'c2.2 = stored' = 'possible' }";
    let clients = "put A w=all; get A@0, put A@0; get A@2, put A@2";
    // Set `reap = 'on'`, which the abstraction does not support. The first outcome is then too hard
    // to decide, and must not use up the states that the second outcome needs.
    let split =
        scenario("nodes = 3, n = 3, r = 2, w = 2, quorum = 'strict', reap = 'on'", clients, rest);
    let mut told = Vec::new();
    let check = Check::new(&split).progress(|it| it.unique < 100_000).with_status(|known| {
        told =
            known().iter().filter(|it| it.words == "possible").map(|it| it.name.clone()).collect();
    });
    let report = check.run().unwrap();
    assert_eq!(
        Vec::from_iter(report.outcomes().iter().map(|it| it.word())),
        ["inconclusive", "possible"]
    );
    assert_eq!(told, ["c2.2 = stored"]);
    assert!(report.searches().iter().all(|it| it.asked != ["linearizable"]));

    let both = asking(split, Property::DurableF);
    let both = Scenario { f: 2, ..both };
    let check = Check::new(&both).engine(Engine::StaterightBfs).progress(|it| it.unique < 100_000);
    let report = check.run().unwrap();
    let asked = Vec::from_iter(
        report.searches().iter().filter_map(|it| it.asked.first().map(String::as_str)),
    );
    assert!(asked.contains(&"durable-f") && asked.last() == Some(&"c1.2 = failed"), "{asked:?}");
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_quick_check_ends_by_itself() {
    let faults = "faults = { drops = 3, duplicates = 3, suspicions = 3 }";
    let large = scenario("nodes = 3, n = 3, r = 2, w = 2, reap = 'on'", "put k@0", faults);
    let report = Check::new(&asking(large, Property::NoLostWrite)).quick().run().unwrap();
    assert_eq!(report.limited_by(), Some("the effort of a quick check"));
}

fn cart(rest: &str) -> Scenario {
    scenario("nodes = 3, n = 3, r = 2, w = 2", "get k, put k; get k, put k", rest)
}

#[test]
fn an_expected_verdict_changes_no_search() {
    let budgets = |scenario: &Scenario| {
        let report = Check::new(scenario).run().unwrap();
        Vec::from_iter(report.searches().iter().map(|it| (it.kind, it.budget)))
    };
    let expecting = cart("expect.no-lost-write = 'holds'");
    assert_eq!(budgets(&expecting), budgets(&asking(cart(""), Property::NoLostWrite)));
}

#[test]
fn a_higher_limit_never_gives_a_lower_bound() {
    let cluster = "nodes = 3, n = 2, r = 1, w = 2, partitions = 16, versioning = 'vector-clock'";
    let change = "membership = { founders = 2, operators = [['join 2@0']] }";
    let join = asking(scenario(cluster, "put k@0, get k@1", change), Property::Regular);
    let bounds = [3_000, 6_000, 10_000, 12_000, 20_000].map(|limit| {
        let report = Check::new(&join).limits(up_to(limit)).run().unwrap();
        let placements = report.property(Property::Regular).unwrap().cleared().to_vec();
        placements.iter().filter(|placement| placement.runs.delays() >= Some(1)).count()
    });
    assert!(bounds.is_sorted() && bounds[2] > 0, "{bounds:?}");
}

#[test]
fn the_first_search_does_not_use_up_the_limit() {
    let cart = asking(cart(""), Property::NoLostWrite);
    for limit in [1_000, 2_000, 3_000, 5_000, 20_000] {
        let report = Check::new(&cart).limits(up_to(limit)).run().unwrap();
        assert_eq!(report.method(Property::NoLostWrite), Some(Method::Abstraction), "{limit}");
    }
}

#[test]
fn the_guide_has_the_table() {
    let letters = |text: &str| text.to_lowercase().replace(|it: char| !it.is_alphabetic(), "");
    let manual = include_str!("../../README.md");
    let lines = manual.lines().skip_while(|line| !line.starts_with("| row |")).skip(2);
    let rows = lines.take_while(|line| !line.is_empty()).map(|line| {
        let line =
            line.replace("| all |", "| usual, suite, saved, bounded, unreduced, other engine |");
        letters(&String::from_iter(line.split('|').take(5)))
    });
    assert_eq!(Vec::from_iter(rows), Vec::from_iter(schedule().iter().map(|row| letters(row))));
}

#[test]
fn walks_keep_a_fault_for_the_last_put() {
    let lost =
        scenario("nodes = 6, n = 3, r = 2, w = 2", "get k; get k, put k", "faults.disk-losses = 1");
    let report = Check::new(&asking(lost, Property::Regular)).limits(up_to(100_000)).run().unwrap();
    let search = report.searches().iter().find(|search| search.refuted == ["regular"]).unwrap();
    assert_eq!(search.row, "walks");
    let Some(run) = &report.properties()[0].actions() else { panic!("{report}") };
    assert!(refutes(&report.model, Property::Regular, run));
}

#[test]
fn a_limit_that_stops_the_search_with_variations_leaves_the_verdict_open() {
    let cluster = "nodes = 4, n = 3, r = 2, w = 2, quorum = 'strict', anti-entropy = 'off'";
    let named = asking(scenario(cluster, "put k@0, get k@1, put k@2", ""), Property::Regular);
    for (limit, status) in [(600, Status::Inconclusive), (100_000, Status::Holds)] {
        let report = Check::new(&named).limits(up_to(limit)).run().unwrap();
        let states = states_of(&report, &["variations"]);
        assert!((1..2 * limit).contains(&states), "{:?}", report.searches());
        let conclusion = report.conclusions().remove(0);
        assert_eq!(conclusion.status, status);
        let names_the_setting = conclusion.caveats().concat().contains("keys = \"pinned\"");
        assert_eq!(names_the_setting, status == Status::Inconclusive, "{report}");
    }
}

#[test]
fn a_run_of_another_search_is_a_witness() {
    let cluster = "nodes = 3, n = 3, r = 1, w = 2, quorum = 'strict', read-repair = 'blocking', anti-entropy = 'off'";
    let why_empty = |other_line: &str| {
        let never = "'c0.1 = timed-out, c0.2 = v1, c0.3 = none' = 'never'";
        let rest = format!("faults.one-way-partitions = 2\n[outcomes]\n{never}\n{other_line}");
        let report = Check::new(&scenario(cluster, "put k, get k, get k", &rest)).run().unwrap();
        report.conclusions().into_iter().find_map(|verdict| verdict.empty)
    };
    assert_eq!(why_empty("'c0.1 = timed-out, c0.2 = v1, c0.3 = v1' = 'possible'"), None);
    assert!(why_empty("").unwrap().starts_with("an incomplete search has found no run"));
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_higher_bound_takes_the_place_of_a_distant_full_model() {
    let change = "membership = { founders = 2, operators = [['replace 1 2@0']] }";
    let change =
        scenario("nodes = 3, n = 2, r = 2, w = 1, quorum = 'strict'", "put k@0, get k@0", change);
    // Small batches keep the coarse form from deciding it without a bound.
    let change = Scenario { batches: Batches::Small, ..change };
    let report =
        Check::new(&asking(change, Property::Regular)).limits(up_to(300_000)).run().unwrap();
    assert_eq!(report.property(Property::Regular).unwrap().delays(), Some(3));
    assert!(report.searches().iter().all(|search| search.kind != "full" || search.row == "first"));
}

#[test]
fn a_bound_without_heartbeats_says_what_it_leaves_out() {
    let reaping = scenario(
        "nodes = 3, n = 3, r = 2, w = 2, reap = 'on'",
        "put k@0, get k@1",
        "faults.crashes = 1",
    );
    let reaping = asking(reaping, Property::NoLostWrite);
    let longer = Check::new(&reaping).limits(up_to(80_000)).run().unwrap();
    // Count the states that the check visits before its search with heartbeats, so that the second
    // check below can be stopped there. Skip the first search, a short try: the progress reports do
    // not count it, because a longer try repeats it.
    let before = longer
        .searches()
        .iter()
        .skip(1)
        .take_while(|search| !search.heartbeats || search.kind == "walks");
    let states: u64 = before.filter(|it| it.kind != "walks").map(|it| it.states).sum();
    let report = Check::new(&reaping).limits(up_to(80_000));
    let report = report.progress(|it| it.unique <= states).run().unwrap();
    let cleared = &report.property(Property::NoLostWrite).unwrap().cleared()[0];
    assert_eq!(report.property(Property::NoLostWrite).unwrap().delays(), None);
    assert!(cleared.delays_without_heartbeats >= Some(1), "{:#?}", report.searches());
    assert!(cleared.to_string().ends_with("no node misses a heartbeat or checks its disk"));
}

#[test]
fn a_long_coarse_search_starves_no_refutation() {
    let rest = "faults = { crashes = 1, partitions = 1 }";
    let mut large = scenario("nodes = 6, n = 3, r = 2, w = 2", "put k, get k; get k, put k", rest);
    large.expect = [Property::NoLostWrite, Property::Regular, Property::Linearizable]
        .map(|it| (it, None))
        .into();
    let report = Check::new(&large).progress(|it| it.unique < 70_000).run().unwrap();
    assert_eq!(
        Vec::from_iter(report.findings().map(|it| it.status)),
        [Status::Inconclusive, Status::Refuted, Status::Refuted]
    );
}

#[test]
fn the_coarse_form_closes_the_gap_of_heartbeats_but_tests_do_not_use_it() {
    let split = scenario("nodes = 3, n = 3, r = 2, w = 2", "put k; get k", "faults.partitions = 1");
    let split = asking(split, Property::NoLostWrite);
    for (check, is_coarse) in
        [(Check::new(&split), true), (Check::new(&split).testing_the_protocol(), false)]
    {
        let report = check.limits(up_to(40_000)).run().unwrap();
        assert_eq!(report.finding("no-lost-write").unwrap().status, Status::Holds);
        assert_eq!(states_of(&report, &["coarse"]) > 0, is_coarse);
        assert_eq!(report.gaps().iter().any(|it| it.contains("heartbeats")), !is_coarse);
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_quick_check_of_a_leave_ends_after_one_placement_of_each_kind() {
    let rest = "membership.operators = [['leave 4@0']]
        search.delays = 1
        outcomes = { 'c0.1 = failed' = 'never', 'c0.2 = failed' = 'never' }";
    let leave =
        scenario("nodes = 5, n = 3, r = 2, w = 2, quorum = 'strict'", "put k@0, get k@0", rest);
    let report = Check::new(&leave).quick().run().unwrap();
    let opening = report.searches().iter().filter(|search| search.row == "no-delay");
    let bounded = Vec::from_iter(report.searches().iter().filter(|it| it.delays == Some(1)));
    assert!(opening.clone().count() > 20 && bounded.len() < 100);
    for first in opening {
        assert!(
            bounded.iter().any(|it| it.placement == first.placement && it.cleared == first.asked)
        );
    }
}

/// If the search tried each order of the refill's empty pages, it would have over 200,000 states.
#[test]
fn the_pages_of_a_refill_do_not_wait_for_a_timeout() {
    let faults = "faults = { disk-losses = 1, timeouts = 1 }";
    let refill = scenario("nodes = 5, n = 2, r = 2, w = 2", "put k", faults);
    let refill = asking(refill, Property::NoLostWrite);
    let report = Check::new(&refill).limits(up_to(100_000)).run().unwrap();
    assert_eq!(report.method(Property::NoLostWrite), Some(Method::Abstraction));
    assert!(states_of(&report, &["coarse"]) < 20_000);
}

#[test]
fn a_bound_on_delays_does_not_turn_the_coarse_form_off() {
    let rest = "membership = { founders = 2, operators = [['join 2@0']] }\nsearch.delays = 3";
    let cluster = "nodes = 3, n = 2, r = 1, w = 2, quorum = 'strict'";
    let join = asking(scenario(cluster, "put k@0, get k@1", rest), Property::Regular);
    let report = Check::new(&join).limits(up_to(150_000)).run().unwrap();
    assert_eq!(report.method(Property::Regular), Some(Method::Abstraction));
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_check_ends_by_itself_if_no_search_can_prove_what_is_open() {
    let join = "membership = { founders = 2, operators = [['join 2@0']] }";
    let join = scenario("nodes = 3, n = 2, r = 1, w = 2", "put k@0, put k@1", join);
    let report = Check::new(&asking(join, Property::Converges)).run().unwrap();
    assert!(report.is_beyond_proof(), "{report}");
    let searched = report.conclusions()[0].searched.clone().unwrap();
    assert!(searched.starts_with("no violation with up to"), "{searched}");
}

#[test]
fn a_livelock_is_sought_without_faults_first() {
    let rest = "faults.crashes = 1\npolicy.reaped-tombstone = 'taken-again'";
    let reaping =
        scenario("nodes = 3, n = 3, r = 2, w = 2, reap = 'on'", "put k, get k, delete k", rest);
    let report = Check::new(&asking(reaping, Property::Converges)).run().unwrap();
    assert_eq!(report.properties()[0].status, Status::Refuted);
    assert!(states_of(&report, &["bounded"]) < 250_000);
}
