//! Tests scenarios in which the checker could easily report `holds` for a property that is false.

use crate::scenario;
use dynamo_models::check::{Check, Gap, Status};
use dynamo_models::cluster_model::{Action, ClusterModel, Kind};
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::trace::{Event, Trace, TraceFile, replay_on_core};
use dynamo_properties::clients::{Judge, Verdict};
use dynamo_protocol::door::Input;
use dynamo_protocol::message::Answer;
use dynamo_protocol::store::{Durability, RecordKey, Store as _};
use rand::SeedableRng as _;
use rand::seq::IndexedRandom as _;
use std::collections::BTreeMap;

const PAIR: &str = "nodes = 2, n = 2, r = 1, w = 1, anti-entropy = 'off', read-repair = 'off'";
const STAMPS: &str = "versioning = 'last-writer-wins'";

/// Checks `property`, and returns the reason why it is refuted, or `None` if it holds. Also asserts
/// that the counterexample replays from a trace file.
fn refutation(mut scenario: Scenario, property: Property) -> Option<String> {
    scenario.expect = vec![(property, None)];
    let finding = Check::new(&scenario).run().unwrap().finding(property.name()).unwrap();
    assert_ne!(finding.status, Status::Inconclusive);
    Some(replay_on_core(&TraceFile::of(&finding.trace?)).unwrap().why().unwrap())
}

#[test]
fn a_removed_tombstone_excuses_not_found_but_no_older_value() {
    let expires = "faults.drops = 1\nexpiry.tombstones = 'on'";
    let reading = |gets| scenario(PAIR, &format!("put k@0, get k@0, delete k@0, {gets}"), expires);
    for property in [Property::ReadYourWrites, Property::MonotonicReads] {
        assert_eq!(refutation(reading("get k@0, get k@0"), property), None);
        assert!(refutation(reading("get k@0, get k@0 r=all"), property).is_some());
    }
}

/// In random runs whose requests all succeed, the model and the history checker must refute the
/// same properties. There is one exception. The history checker sees no tombstones, so it cannot
/// tell a stale "not found" from a current one, and may miss that violation.
#[test]
fn the_model_and_the_history_checker_agree_on_deletes() {
    let properties = [Property::ReadYourWrites, Property::MonotonicReads, Property::Regular];
    let mut refuted = BTreeMap::<_, u32>::new();
    let removals = [("", ""), ("", "expiry.tombstones = 'on'"), (", reap = 'on'", "")];
    for ((reap, expiry), versioning) in
        removals.iter().flat_map(|it| [(it, "dotted"), (it, "last-writer-wins")])
    {
        let cluster = format!("nodes = 2, n = 2, r = 1, w = 1, versioning = '{versioning}'{reap}");
        let steps = "put k@0, get k@0, delete k@0, get k, get k, get k";
        let scenario = scenario(&cluster, steps, &format!("faults.drops = 2\n{expiry}"));
        let model = ClusterModel::new(&scenario).unwrap();
        for seed in 0..300 {
            let rng = &mut rand_xoshiro::Xoshiro256PlusPlus::seed_from_u64(seed);
            let mut trace = Trace::new(&model, None, &[]);
            let weight = |it: &Action| match Kind::of(it) {
                Kind::Call | Kind::Exchange | Kind::FinalRead => 1,
                _ => 6,
            };
            while trace.steps.len() < 60
                && let Ok(action) = model.actions(trace.last()).choose_weighted(rng, weight)
            {
                trace.push(action.clone());
            }
            let mut judge = Judge::new(trace.store());
            trace.history(false).iter().for_each(|event| judge.take(event).unwrap());
            for finding in judge.findings().iter().filter(|it| properties.contains(&it.property)) {
                let wrong =
                    || trace.steps.iter().filter(|it| it.after.violated.has(finding.property));
                let about = || format!("{} with seed {seed}:\n{trace}", finding.property);
                if finding.verdict == Verdict::Refuted {
                    let first =
                        wrong().next().unwrap_or_else(|| panic!("the model misses {}", about()));
                    *refuted
                        .entry((finding.property, first.after.run.ghost.reaped.is_empty()))
                        .or_default() += 1;
                } else {
                    let has_value = |it: &Event| {
                        matches!(it, Event::Answers { answer: Answer::Found { .. }, .. })
                    };
                    assert!(
                        !wrong().flat_map(|it| &it.events).any(has_value),
                        "the history misses {}",
                        about()
                    );
                }
            }
        }
    }
    assert_eq!(refuted.len(), 2 * properties.len(), "with and without a tombstone: {refuted:?}");
}

#[test]
fn a_skew_can_outlast_the_scenario_in_either_direction() {
    for (first, second) in [(1, 0), (0, 1), (1, 1)] {
        let steps = format!("put k@{first}, put j@0, put j@0, put k@{second}, get k@0 r=all");
        let scenario =
            scenario(&format!("{PAIR}, {STAMPS}"), &steps, "faults.skewed-clocks = 'on'");
        assert_eq!(refutation(scenario, Property::ReadYourWrites).is_some(), first != second);
    }
}

#[test]
fn a_check_with_skewed_clocks_says_that_stamps_are_raised() {
    let scenario = scenario(&format!("{PAIR}, {STAMPS}"), "put k", "faults.skewed-clocks = 'on'");
    assert!(Check::new(&scenario).run().unwrap().header().contains("raises a stamp"));
}

#[test]
fn one_write_can_be_lost_with_last_writer_wins() {
    let scenario = scenario(&format!("{PAIR}, {STAMPS}"), "put k@0", "faults.disk-losses = 1");
    let finding = Check::new(&scenario).run().unwrap().finding("no-lost-write");
    assert_eq!(finding.unwrap().status, Status::Refuted);
}

#[test]
fn availability_is_probed_with_each_level() {
    let why = |steps, property| refutation(scenario(PAIR, steps, ""), property);
    assert!(why("put k w=one, put k w=all", Property::AvailableWrites).unwrap().contains("w=all"));
    assert!(why("get k r=one, get k pr=2", Property::AvailableReads).unwrap().contains("pr=2"));
    assert_eq!(why("put k w=all, get k r=one, get k", Property::AvailableReads), None);
}

#[test]
fn two_dead_owners_are_noticed_by_heartbeats() {
    let cluster = "nodes = 5, n = 3, r = 2, w = 2, anti-entropy = 'off', read-repair = 'off'";
    let scenario =
        scenario(cluster, "put k@0 pw=all, get k", "faults.crashes = 2\nsearch.delays = 1");
    assert!(refutation(scenario, Property::ReadYourWrites).is_some());
}

#[test]
fn one_dead_owner_and_a_slow_one_make_a_sloppy_get_stale() {
    let cluster = "nodes = 4, n = 3, r = 2, w = 2, anti-entropy = 'off', read-repair = 'off'";
    assert!(
        refutation(
            scenario(cluster, "put k, get k", "faults.crashes = 1"),
            Property::ReadYourWrites
        )
        .is_some()
    );
}

#[test]
fn any_clock_can_be_the_fastest() {
    let cluster = format!(
        "nodes = 3, n = 3, r = 3, w = 1, anti-entropy = 'off', read-repair = 'off', {STAMPS}"
    );
    let rest = "faults.skewed-clocks = 'on'\noutcomes.'c0.4 = v1' = 'possible'";
    let report =
        Check::new(&scenario(&cluster, "put k@1, put k@0, put k@2, get k@0", rest)).run().unwrap();
    replay_on_core(&TraceFile::of(report.outcomes()[0].trace.as_ref().unwrap())).unwrap();
}

#[test]
fn a_bug_in_the_check_of_the_disk_is_found_without_the_switch() {
    let scenario = scenario(PAIR, "put k@0", "faults.crashes = 1\nexpect.no-lost-write = 'holds'");
    let report = Check::new(&scenario).run().unwrap();
    assert!(
        report.property(Property::NoLostWrite).unwrap().delays_in(Gap::DiskCheck) > Some(1),
        "the bound rises while that is cheap"
    );
    let check = Check::new(&scenario).variant(|node, input| {
        if matches!(input, Input::Verify { .. }) {
            node.store_mut().remove(&RecordKey::Object("k".into()), Durability::Durable);
        }
        node.handle(input)
    });
    let trace = check.run().unwrap().finding("no-lost-write").unwrap().trace.unwrap();
    assert!(trace.refutes() && trace.model.scenario().to_toml().contains("disk-check"));
}

#[test]
fn a_premature_timeout_costs_one_delay_in_all() {
    let rest = "faults.timeouts = 1\nsearch.delays = 1";
    let sloppy = scenario("nodes = 5, n = 3, r = 2, w = 2", "put k@0, get k", rest);
    assert!(refutation(sloppy, Property::Regular).is_some());
    let rest = format!("{rest}\noutcomes.'c0.1 = failed' = 'possible'");
    let report =
        Check::new(&scenario("nodes = 4, n = 4, r = 2, w = 2", "put k", &rest)).run().unwrap();
    assert_eq!(report.outcomes()[0].word(), "possible");
}

#[test]
fn a_witness_lies_within_the_bound() {
    // A client repeats its put only while it waits for the answer, and three messages are then in
    // flight. All three must be late, so a repeated put needs three delays.
    let never = |delays| {
        let rest = format!(
            "faults.repeated-puts = 1\nsearch.delays = {delays}\nexpect.unique-dots = 'holds'"
        );
        let cluster = "nodes = 4, n = 4, r = 2, w = 2, anti-entropy = 'off'";
        Check::new(&scenario(cluster, "put k@0", &rest)).run().unwrap().never_happens().concat()
    };
    assert_eq!([1, 3].map(never), ["no run has repeated puts within the bound on delays", ""]);
}

#[test]
fn a_change_that_stays_proposed_gives_an_empty_verdict() {
    let why = |gossips| {
        let join = format!("founders = 2, operators = [['join 2@0']], gossips = {gossips}");
        let rest =
            format!("membership = {{ {join} }}\nsearch.delays = 1\nexpect.no-lost-write = 'holds'");
        let join = scenario("nodes = 3, n = 2, r = 1, w = 2, partitions = 8", "put k@0", &rest);
        Check::new(&join).run().unwrap().why_empty(Property::NoLostWrite)
    };
    assert!(why("['0-1']").unwrap().starts_with("no change reaches the stage \"moving\""));
    assert_eq!(why("['0-1', '0-2']"), None);
}
