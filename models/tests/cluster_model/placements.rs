//! Tests that the checker tries every *placement* (every possible choice of a key's owners) if a
//! scenario has several keys, zones, weights or layout changes.

use crate::analyses::verdicts::scenario;
use dynamo_models::analyses::promises::zones::answers;
use dynamo_models::check::{Check, Encoding, Engine, Outcome, Report, Status};
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::cluster_model::placements::Placements;
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::search::Limits;
use dynamo_models::trace::{Found, Trace, TraceFile, counterexample, replay_on_core};
use rand::{SeedableRng as _, seq::IndexedRandom as _};
use rand_xoshiro::Xoshiro256PlusPlus as Rng;
use std::collections::BTreeMap;

fn checked(scenario: &Scenario) -> Report {
    Check::new(scenario).run().expect("a cluster")
}

/// Builds a scenario with N=4 on five nodes in two zones. Some keys have three copies in zone a.
fn two_zones(zones: &str, expect: &str) -> Scenario {
    let zones = Vec::from_iter(zones.chars().map(|zone| format!("'{zone}'"))).join(",");
    let cluster = format!("nodes=5 n=4 r=2 w=3 read-repair='off' zones=[{zones}]");
    scenario("", &cluster, "put k@0", &format!("[expect] {expect}"))
}

#[test]
fn the_order_of_the_nodes_does_not_hide_a_bad_placement() {
    for zones in ["aaabb", "ababa"] {
        let scenario = two_zones(zones, "durable-f='refuted' available-reads='refuted'");
        let depth_first = Check::new(&scenario).engine(Engine::DynamoDfs).run().unwrap();
        for report in [checked(&scenario), depth_first] {
            assert_eq!(report.outcome(), Outcome::AsExpected, "{zones}");
            for finding in report.properties() {
                let (property, model) =
                    (finding.property().unwrap(), report.model_of(finding.property().unwrap()));
                let placement = model.placement().expect("zones");
                let (owners, _) = placement.split_once(", then").expect("a node that is no owner");
                assert_eq!(owners.matches("(a)").count(), 3, "{placement}");
                let Some(run) = &finding.actions() else { panic!("{property}") };
                let file = TraceFile::of(&Trace::new(&model, Some(property), run));
                replay_on_core(&file).expect("the trace replays");
                let found =
                    counterexample(&scenario, Some(property), Limits::default(), &mut |_| true);
                let Ok(Found::Trace(run)) = found else { panic!("{zones}: no run for {property}") };
                replay_on_core(&TraceFile::of(&run)).expect("the trace replays");
            }
            let layout = report.model.config().founding().expect("a layout").current();
            assert!(answers(&scenario.cluster, layout).iter().all(|it| it.broken_by.is_some()));
        }
    }
}

#[test]
fn a_limit_before_the_last_placement_leaves_the_verdict_open() {
    let scenario = two_zones("ababa", "no-lost-write='holds'");
    let whole = checked(&scenario);
    assert_eq!(whole.outcome(), Outcome::AsExpected);
    let within = |scenario: &Scenario, states| {
        let limits = Limits { states: Some(states), ..Limits::default() };
        Check::new(scenario).limits(limits).run().expect("a cluster").outcome()
    };
    let first = with_key(&scenario, &lists(&scenario)[0]);
    let mut limits = (0..20).map(|power| 1 << power);
    let enough = limits.find(|states| within(&first, *states) == Outcome::AsExpected).unwrap();
    assert_eq!(within(&scenario, enough), Outcome::Inconclusive);
}

fn with_key(scenario: &Scenario, key: &str) -> Scenario {
    let mut scenario = scenario.clone();
    scenario.clients.iter_mut().flatten().for_each(|step| step.key = key.into());
    scenario
}

/// Returns one key for each distinct preference list of the ring. Symmetric lists are not merged.
fn lists(scenario: &Scenario) -> Vec<String> {
    let model = ClusterModel::new(scenario).expect("a cluster");
    let list = |key: &str| Vec::from_iter(model.config().ring().preference_list(&key.into()).all());
    let keys = (1..3_000).map(|number| format!("k~{number}"));
    BTreeMap::from_iter(keys.map(|key| (list(&key), key))).into_values().collect()
}

#[test]
fn placements_that_are_left_out_change_no_verdict() {
    let asked =
        [Property::NoLostWrite, Property::Regular, Property::DurableF, Property::AvailableWrites];
    let mut depend = 0;
    for (cluster, scripts, faults) in crate::thinned([
        ("nodes=4 n=3 r=2 w=2 zones=['a','b','b','a']", "put k@0", ""),
        ("nodes=4 n=2 r=1 w=2 zones=['a','a','b','c'] quorum='sloppy'", "put k@2", "timeouts=1"),
        ("nodes=5 n=4 r=2 w=3 zones=['a','b','a','b','a'] strategy=1", "put k@1", ""),
        ("nodes=3 n=2 r=1 w=1 weights=[1,2,1]", "put k@0,get k@0", ""),
        (
            "nodes=3 n=2 r=2 w=2 weights=[2,1,1] versioning='last-writer-wins'",
            "put k@0,put k@1",
            "timeouts=1",
        ),
    ]) {
        let cluster = format!("{cluster} read-repair='off'");
        let mut scenario = scenario("", &cluster, scripts, &format!("[faults] {faults}"));
        scenario.expect = asked.map(|property| (property, None)).into();
        let each = lists(&scenario).into_iter().map(|key| checked(&with_key(&scenario, &key)));
        let each: Vec<Report> = each.collect();
        for (place, finding) in checked(&scenario).properties().iter().enumerate() {
            let holds = |report: &Report| report.properties()[place].status == Status::Holds;
            let about = format!("{cluster}: {}", finding.property().unwrap());
            assert_eq!(finding.status == Status::Holds, each.iter().all(holds), "{about}");
            depend += usize::from(each.iter().any(holds) && !each.iter().all(holds));
        }
    }
    assert!(depend > crate::enough(3), "{depend} verdicts depend on the placement");
}

/// Builds a scenario in which a second node joins, with bug E1 of the museum enabled: during the
/// change, a put waits only for the old owner.
fn faulty_join(key: &str, search: &str) -> Scenario {
    let rest = format!(
        "[membership] founders=1 operators=[['join_1@0']] [policy] put-quorum='present-layout' \
         [search] {search} [expect] regular='refuted'"
    );
    scenario("", "nodes=2 n=1 r=1 w=1 partitions=64", &format!("put {key}@0,get {key}@1"), &rest)
}

/// The scenario `put-through-two-changes` tries only one placement of its key. This test shows that
/// this placement is enough to expose a bug, so the scenario's `holds` is not vacuous.
#[test]
fn the_pinned_key_of_two_changes_loses_its_put_with_bug_e1() {
    let text = include_str!("../../scenarios/membership/put-through-two-changes.toml");
    let faulty = format!("{text}[policy]\nput-quorum = 'present-layout'");
    let report = checked(&Scenario::parse(&faulty, "faulty.toml").expect("a scenario"));
    let run = report.finding("no-lost-write").and_then(|it| it.trace).expect("a counterexample");
    replay_on_core(&TraceFile::of(&run)).expect("the trace replays");
}

#[test]
fn the_name_of_a_key_decides_no_verdict_of_a_change() {
    let mut staying = 0;
    for key in ["k", "a", "b", "session"] {
        let report = checked(&faulty_join(key, ""));
        assert_eq!(report.outcome(), Outcome::AsExpected, "{key}");
        let run = report.finding("regular").and_then(|it| it.trace).expect("a counterexample");
        assert!(run.model.placement().unwrap().ends_with(" on n0 -> n1"));
        replay_on_core(&TraceFile::of(&run)).expect("the trace replays");
        let pinned = checked(&faulty_join(key, "keys='pinned'"));
        if pinned.properties()[0].status == Status::Holds {
            assert_eq!(pinned.why_empty(Property::Regular).unwrap(), "no key moves in the change");
            staying += 1;
        }
    }
    assert!((1..4).contains(&staying), "{staying} keys stay");
}

#[test]
fn each_pair_of_old_and_new_owners_is_one_placement() {
    for (founders, order, pairs) in [(3, "join_3", 4), (4, "leave_3", 4), (3, "replace_0_3", 1)] {
        let rest = format!("[membership] founders={founders} operators=[['{order}@0']]");
        let count = |steps| {
            Placements::of(&scenario("", "nodes=4 n=3 r=2 w=2", steps, &rest))
                .unwrap()
                .scenarios
                .len()
        };
        assert_eq!(count("get k"), pairs, "{order}");
        assert!(count("put k") >= 3 * pairs, "{order}: each owner can get a forwarded put");
    }
}

#[test]
fn the_nodes_are_numbered_along_the_first_key() {
    let keys = (0..40).map(|number| format!("key{number}")).chain(["session".into()]);
    for (key, nodes) in keys.flat_map(|key| (3..=5).map(move |nodes| (key.clone(), nodes))) {
        let scenario =
            scenario("", &format!("nodes={nodes} n=3 r=2 w=2"), &format!("put {key}"), "");
        let model = ClusterModel::new(&scenario).unwrap();
        let list = model.config().ring().preference_list(&key.as_str().into());
        assert!(list.all().is_sorted(), "{key}: {list:?}");
    }
}

#[test]
fn each_coordinator_of_a_forwarded_put_is_tried() {
    let rest = "[membership] founders=3 operators=[['join_3@2']] gossips=['2-3'] \
                [past] writes=['v1_on_0_1'] [expect] read-your-writes='refuted'";
    let cluster = "nodes=4 n=2 r=1 w=1 read-repair='off' partitions=64";
    let scenario = scenario("", cluster, "put session@0,put session@2,get session@0", rest);
    assert_eq!(checked(&scenario).outcome(), Outcome::AsExpected);
}

#[test]
fn a_bound_on_delays_adds_no_placement() {
    let rest = "[search] delays=1 [expect] regular='holds'";
    let scenario = scenario("", "nodes=4 n=3 r=2 w=2 weights=[1,1,1,2]", "put k", rest);
    assert_eq!(Placements::of(&scenario).unwrap().scenarios.len(), 1);
}

#[test]
fn any_two_keys_can_share_an_owner_or_move_together() {
    for (a, b) in [("a", "b"), ("a", "l"), ("k", "x"), ("session", "cart")] {
        let lost = "[faults] disk-losses=1 [outcomes] 'c0.1=stored,c0.2=stored,c0.3=none,c0.4=none'='possible'";
        let moved = "[membership] founders=1 operators=[['join_1@0']] [faults] drops=2 \
                     [outcomes] 'c0.1=failed,c0.2=failed'='possible'";
        for (nodes, steps, rest) in [
            (3, format!("put {a},put {b},get {b},get {a}"), lost),
            (2, format!("put {a}@0,put {b}@0"), moved),
        ] {
            let scenario = scenario("", &format!("nodes={nodes} n=1 r=1 w=1"), &steps, rest);
            let run = checked(&scenario).outcomes()[0].trace.clone().expect(&steps);
            replay_on_core(&TraceFile::of(&run)).expect("the trace replays");
        }
    }
}

#[test]
fn with_too_many_placements_no_list_is_complete() {
    for (steps, is_complete, bounds) in [
        ("get a@0,get b@1,get c@2", true, ", 64 placements of the keys"),
        ("get a@0,get b@1,get c@2,get d@3", false, ", only 64 of 256 or more placements"),
    ] {
        let scenario = scenario("", "nodes=4 n=1 r=1 w=1 partitions=8", steps, "");
        let list = Check::new(&scenario).outcomes().unwrap();
        assert_eq!(list.is_complete, is_complete);
        assert!(list.report.bounds().contains(bounds), "{}", list.report.bounds());
    }
}

fn with_two_keys(rng: &mut Rng) -> Scenario {
    let mut one_of = |choices: &[&'static str]| *choices.choose(rng).unwrap();
    let cluster = format!(
        "nodes=3 partitions=64 {} quorum='{}' read-repair='off' {}",
        one_of(&["n=1 r=1 w=1", "n=2 r=1 w=1", "n=2 r=1 w=1", "n=2 r=1 w=2", "n=2 r=2 w=1"]),
        one_of(&["strict", "strict", "sloppy"]),
        one_of(&["", "", "weights=[1,2,1]", "versioning='last-writer-wins'"]),
    );
    let scripts = one_of(&["put a?,get a?|get b?", "put a?|put b?,get a?", "get a?|put b?,get b?"]);
    let scripts = String::from_iter(
        scripts.split_terminator('?').flat_map(|it| [it, one_of(&["@0", "@0", "@0", "@1", "@2"])]),
    );
    let faults = one_of(&["", "", "", "drops=1"]);
    let mut scenario = scenario("", &cluster, &scripts, &format!("[faults] {faults}"));
    let asked =
        [Property::NoLostWrite, Property::ReadYourWrites, Property::Regular, Property::Converges];
    scenario.expect = asked.map(|it| (it, None)).into();
    scenario
}

#[test]
fn no_verdict_depends_on_names_on_the_order_of_clients_or_on_other_properties() {
    let verdicts =
        |it: &Scenario| Vec::from_iter(checked(it).properties().iter().map(|it| it.word()));
    let mut depend = 0;
    for seed in crate::thinned(0..24) {
        let rng = &mut Rng::seed_from_u64(seed);
        let scenario = with_two_keys(rng);
        let (expected, about) = (verdicts(&scenario), scenario.to_toml());
        assert!(!expected.contains(&"inconclusive"), "{about}");
        let renamed = |suffix: &str| {
            let mut renamed = scenario.clone();
            renamed.clients.iter_mut().flatten().for_each(|step| step.key += suffix);
            renamed
        };
        assert_eq!(verdicts(&renamed(&seed.to_string())), expected, "renamed: {about}");
        let clients = scenario.clients.iter().rev().cloned().collect();
        assert_eq!(
            verdicts(&Scenario { clients, ..scenario.clone() }),
            expected,
            "reordered: {about}"
        );
        for (asked, verdict) in scenario.expect.iter().zip(&expected) {
            assert_eq!(
                verdicts(&Scenario { expect: vec![*asked], ..scenario.clone() }),
                [*verdict],
                "alone: {about}"
            );
        }
        // Check that this test can fail. A suffix such as `~1` pins a key to one placement, so some
        // verdicts must change with it.
        depend +=
            ["~1", "~2", "~3"].into_iter().filter(|it| verdicts(&renamed(it)) != expected).count();
    }
    assert!(depend > 0, "no verdict depends on the placement");
}

#[test]
fn no_list_is_complete_if_the_ring_lacks_some_owners() {
    for (partitions, is_complete) in [(8, false), (1024, true)] {
        let cluster = format!("nodes=4 n=2 r=1 w=1 read-repair='off' partitions={partitions}");
        let list = Check::new(&scenario("", &cluster, "get a@0,get b@2", "")).outcomes().unwrap();
        assert_eq!(list.is_complete, is_complete);
    }
}

/// Generates a random scenario in which one client sends five requests for one key. It may have a
/// setup, and requests that can go to any node. The check tries every placement of the key.
fn long_story(rng: &mut Rng) -> Scenario {
    let mut one_of = |choices: &[&'static str]| *choices.choose(rng).unwrap();
    let cluster = one_of(&[
        "nodes=1 n=1 r=1 w=1",
        "nodes=2 n=1 r=1 w=1",
        "nodes=2 n=2 r=2 w=2",
        "nodes=3 n=1 r=1 w=1",
    ]);
    let mut script = vec!["put k@0".to_string()];
    for _ in 0..4 {
        script
            .push([one_of(&["get k", "get k", "put k", "delete k"]), one_of(&["", "@0"])].concat());
    }
    let setup = one_of(&["", "'call_0'", "'crash_0'", "'call_0','crash_0'"]);
    let faults =
        if setup.contains("crash") { "crashes=1" } else { one_of(&["lost-answers=1", "drops=1"]) };
    let rest = format!(
        "[faults] {faults} [search] keys='anywhere' [outcomes] 'c0.5=timed-out'='possible'"
    );
    let mut scenario = scenario(&format!("setup=[{setup}]"), cluster, &script.join(","), &rest);
    scenario.expect = [Property::Regular, Property::Linearizable].map(|it| (it, None)).into();
    scenario
}

#[test]
fn no_verdict_of_a_long_story_depends_on_its_key_or_on_the_encoding() {
    let mut seen = Vec::new();
    for seed in crate::thinned(0..if crate::is_thorough() { 48 } else { 24 }) {
        let scenario = long_story(&mut Rng::seed_from_u64(seed));
        let verdicts =
            |check: Check<'_>| Vec::from_iter(check.run().unwrap().findings().map(|it| it.status));
        let (expected, about) = (verdicts(crate::verdicts_only(&scenario)), scenario.to_toml());
        assert_eq!(
            verdicts(crate::verdicts_only(&with_key(&scenario, &format!("key{seed}")))),
            expected,
            "renamed: {about}"
        );
        assert_eq!(
            verdicts(crate::verdicts_only(&scenario).encoding(Encoding::Actor)),
            expected,
            "actors: {about}"
        );
        seen.extend(expected);
    }
    assert!(
        [Status::Holds, Status::Reached, Status::Unreachable].iter().all(|it| seen.contains(it)),
        "{seen:?}"
    );
}
