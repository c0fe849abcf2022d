//! Tests the generated scenarios. `dynamo check` runs many more of them, and `mistakes/` measures
//! which planted mistakes they detect.

use dynamo_models::analyses::generator::draws::{Draw, draws, pairs};
use dynamo_models::analyses::generator::{SCENARIOS, sample};
use dynamo_models::check::Status;
use dynamo_models::scenario::SCHEMA;
use dynamo_models::scenario::{Fault, Move, Property, Scenario};
use dynamo_models::trace::{Trace, TraceFile, replay_on_core};
use std::collections::{BTreeMap, BTreeSet};

#[test]
fn they_are_scenario_files_with_every_fault_and_every_guarantee() {
    let (mut faults, mut properties) = (BTreeSet::new(), BTreeSet::new());
    for seed in 0..720 {
        let scenario = Draw::of_generator(seed).scenario();
        assert_eq!(Scenario::parse(&scenario.to_toml(), "it").as_ref().ok(), Some(&scenario));
        faults.extend(scenario.faults.budgets.iter().map(|(fault, _)| fault));
        properties.extend(scenario.expect.iter().map(|(property, _)| *property));
    }
    properties.extend([Property::Linearizable, Property::CanConverge]);
    properties.extend(Property::ALL.iter().filter(|property| property.is_of_application()));
    assert_eq!((faults.len(), properties.len()), (Fault::ALL.len(), Property::ALL.len()));
}

/// The keys of a scenario file that the random generator never varies, each with the reason.
const NEVER_DRAWN: &[(&[&str], &str)] = &[
    (&["note", "tier", "name"], "it changes no run"),
    (&["schedule", "total", "lasting", "zone-loss", "gossips"], "it only removes runs"),
    (&["search", "delays", "keys", "clocks", "numbering"], "it selects among the searches"),
    (&["skewed-clocks"], "only a search tries the skews, and the stamps promise no safety"),
    (
        &["late-puts"],
        "its steps are not cached, so it is slow; a node cannot tell such a put from another",
    ),
    (&["setup", "past", "writes"], "random runs reach these states, and `changes.rs` has setups"),
    (&["reaches", "outcomes"], "only an author knows what to expect"),
    (&["policy"], "its other choices are bugs"),
    (&["expiry", "tombstones", "hints"], "real nodes have no expiry"),
    (&["ring", "names", "ids", "lists", "omitted"], "it only selects among the placements"),
    (&["cart"], "a cart is a value, which nodes do not read"),
];

#[test]
fn the_generator_varies_each_key_of_the_language_or_gives_a_reason() {
    let mut values = BTreeMap::<String, BTreeSet<(u64, String)>>::new();
    for seed in 0..600 {
        let file: toml::Table = Draw::of_generator(seed).scenario().to_toml().parse().unwrap();
        let clients = file["client"].as_array().unwrap();
        let tables = file.values().chain(&clients[..1]).filter_map(toml::Value::as_table);
        for (key, value) in tables.flatten().chain(&file) {
            values.entry(key.clone()).or_default().insert((seed, value.to_string()));
        }
    }
    let varies = |key: &str| {
        let Some(all) = values.get(key) else { return false };
        let is_sometimes_absent =
            all.iter().map(|(seed, _)| seed).collect::<BTreeSet<_>>().len() < 600;
        is_sometimes_absent || all.iter().any(|(_, value)| *value != all.first().unwrap().1)
    };
    let of_scenarios =
        SCHEMA.iter().filter(|(table, _)| !table.contains("exhibit") && !table.contains("museum"));
    for key in of_scenarios.flat_map(|(_, keys)| *keys).filter(|key| **key != "format") {
        let has_reason = NEVER_DRAWN.iter().any(|(keys, _)| keys.contains(key));
        assert_ne!(varies(key), has_reason, "{key}");
    }
}

#[test]
fn the_generator_draws_each_command_and_a_second_operator() {
    let plans = (0..300).filter_map(|seed| Draw::of_generator(seed).scenario().membership);
    let (mut verbs, mut most_operators, mut most_changes) = (BTreeSet::new(), 0, 0);
    for plan in plans {
        let commands = Vec::from_iter(plan.operators[0].iter().flat_map(|order| &order.what));
        verbs.extend(
            commands.iter().map(|what| what.to_string().split(' ').next().map(String::from)),
        );
        let changes = plan.operators[0].iter().filter(|order| order.what[0].is_planned());
        most_changes = most_changes.max(changes.count());
        most_operators = most_operators.max(plan.operators.len());
    }
    assert_eq!((verbs.len(), most_operators, most_changes), (7, 2, 3), "{verbs:?}");
}

#[test]
fn the_same_seed_gives_the_same_runs_and_they_refute_nothing() {
    for seed in 0..18 {
        let [one, other] = [seed, seed].map(|seed| Draw::of_generator(seed).test().sample);
        assert!(one.refuted.is_none() && one.steps > 0, "{seed}");
        assert_eq!(one.steps, other.steps);
    }
}

/// In the runs of these seeds, a node finishes the cleanup of one layout change, and in the same
/// step learns that the next change proceeds without it. The refinement check must accept that
/// step.
#[test]
fn a_cleanup_may_end_just_before_a_doubt() {
    for seed in [21_921, 24_245] {
        let tested = Draw::of_generator(seed).test();
        assert!(tested.sample.refuted.is_none() && tested.sample.runs == 4, "{seed}");
    }
}

/// In a run of this seed, a put at `local-quorum` replaces older values on its only copy. That
/// member is then declared down and removed, so the older values return.
#[test]
fn old_values_may_return_if_the_only_copy_of_a_put_is_declared_down() {
    let draw = Draw::of_generator(2_015_038_877_561);
    let scenario = draw.scenario();
    let has_local_level = scenario.levels().any(|level| level.is_local());
    assert!(has_local_level && scenario.declares_down(), "the seed gives another scenario");
    let tested = draw.test();
    assert!(tested.sample.refuted.is_none() && tested.sample.runs == 4);
}

/// In a run of this seed, a cluster with reaping shrinks to two members. One of them is dead, and
/// the other loses its disk, so nobody can confirm its layout (`docs/disks.md`).
#[test]
fn a_change_may_wait_for_an_operator_if_no_member_can_confirm_a_layout() {
    let draw = Draw::of_generator(2_015_038_882_424);
    let scenario = draw.scenario();
    let may_lose_layout = scenario.cluster.reap && scenario.faults[Fault::DiskLoss] == 1;
    assert!(may_lose_layout && scenario.declares_down(), "the seed gives another scenario");
    let orders = scenario.membership.as_ref().unwrap().operators.iter().flatten();
    let commands = orders.flat_map(|order| &order.what);
    let leaves = commands.filter(|command| matches!(command, Move::Leave(_))).count();
    assert!(leaves > 0 && usize::from(scenario.founders()) <= leaves + 2, "it does not shrink");
    let tested = draw.test();
    assert!(tested.stall.is_none() && tested.sample.runs == 4);
}

/// Shows that generated scenarios can fail: they find known bugs that they were not written for.
#[test]
fn their_runs_find_bugs_of_the_museum() {
    for (decision, choice, property) in [
        ("store", "overwrite", Property::OnlyMerges),
        ("hint-index", "in-memory", Property::Converges),
        ("while-refilling", "answers", Property::Regular),
    ] {
        let refutes = |seed| {
            let mut scenario = Draw::of_generator(seed).scenario();
            assert!(scenario.cluster.policy.choose(decision, choice));
            scenario.expect.retain(|(asked, _)| *asked == property);
            if scenario.expect.is_empty() {
                return None;
            }
            sample(&scenario, seed).refuted
        };
        let report = (0..100 * SCENARIOS).find_map(refutes).unwrap_or_else(|| panic!("{decision}"));
        let Some(run) = &report.properties()[0].actions() else { panic!("{decision}") };
        let file = TraceFile::of(&Trace::new(&report.model, Some(property), run));
        assert_eq!(file.property.as_deref(), Some(property.name()));
        assert!(replay_on_core(&file).expect("it replays").refutes());
    }
}

#[test]
fn the_small_scenarios_refute_nothing() {
    let mut small = draws(1);
    small.retain(|draw| !draw.name().starts_with("pairs-") && !draw.name().starts_with("drawn-"));
    assert_eq!(small.len(), 90 + 48);
    for draw in small.iter().step_by(if crate::is_thorough() { 1 } else { 9 }) {
        let sample = draw.test().sample;
        assert!(sample.refuted.is_none(), "{} refutes a property", draw.name());
        assert!(sample.steps > 5 * sample.runs, "{} has only short runs", draw.name());
    }
}

fn statuses(scenario: &Scenario) -> Vec<Status> {
    crate::verdicts_only(scenario).run().unwrap().findings().map(|finding| finding.status).collect()
}

/// A *pair* is a scenario in which one operational event, such as a crash or a join, follows
/// another. `dynamo check` only samples random runs of the pairs, so this test searches them
/// systematically.
#[test]
fn no_run_of_one_procedure_after_another_loses_a_write() {
    let (changing, mut searched): (Vec<_>, Vec<_>) =
        pairs().into_iter().partition(|pair| pair.membership.is_some());
    assert_eq!((changing.len(), searched.len()), (20, 19));
    if crate::is_thorough() {
        for mut pair in changing {
            pair.set_delays(1).unwrap();
            searched.push(pair);
        }
    }
    for pair in searched {
        assert_eq!(statuses(&pair), vec![Status::Holds; pair.expect.len()], "{}", pair.title);
    }
}

#[test]
fn a_pair_finds_the_new_disk_that_vouches_for_a_backup() {
    let mut pair = pairs()
        .into_iter()
        .find(|pair| pair.title.ends_with("LostDisk, then UnnoticedBackup"))
        .unwrap();
    assert!(pair.cluster.policy.choose("unclean-stop", "trusted"));
    assert_eq!(statuses(&pair), [Status::Holds; 3]);
    assert!(pair.cluster.policy.choose("forgotten-counter", "vouches"));
    assert_eq!(statuses(&pair), [Status::Refuted; 3]);
    assert!((0..10).any(|seed| sample(&pair, seed).refuted.is_some()));
}

#[test]
fn a_pair_finds_the_restored_neighbour_that_vouches_for_a_backup() {
    let title = "UnnoticedBackup, a lost message, then UnnoticedBackup";
    let mut pair = pairs().into_iter().find(|pair| pair.title.ends_with(title)).unwrap();
    assert!(pair.cluster.policy.choose("unclean-stop", "trusted"));
    assert_eq!(statuses(&pair), [Status::Holds; 2]);
    assert!(pair.cluster.policy.choose("restored-counters", "kept"));
    assert_eq!(statuses(&pair), [Status::Refuted; 2]);
}

/// Whether a sloppy put with W=N can fail while n1 is down and the operator gives `order`. In
/// `order`, `J` stands for a node that joins. `choice` is the value of the policy
/// `moving-fallback`.
fn fails_beside_a_dead_node(
    (n, founders, order): (u8, u8, &str),
    level: &str,
    choice: &str,
) -> bool {
    let nodes = founders + u8::from(order.contains('J'));
    let order = order.replace('J', &founders.to_string());
    let text = format!(
        "format = 1
        cluster = {{ nodes = {nodes}, n = {n}, r = 2, w = {n}, anti-entropy = 'off', partitions = 8 }}
        membership = {{ founders = {founders}, operators = [['{order}@0', 'down 1@0']] }}
        client = [{{ steps = ['put k@0{level}'] }}]
        faults.down = [1]
        search.delays = 1
        policy.moving-fallback = '{choice}'
        outcomes = {{ 'c0.1 = failed' = 'never' }}"
    );
    let report = crate::verdicts_only(&Scenario::parse(&text, "dead").unwrap()).run().unwrap();
    assert!(report.properties().is_empty(), "a premise is violated: {report}");
    let finding = &report.outcomes()[0];
    assert_ne!(finding.status, Status::Inconclusive);
    finding.trace.iter().for_each(|run| println!("{text}\n{run}"));
    finding.trace.is_some()
}

#[test]
fn a_sloppy_put_that_needs_all_replicas_succeeds_in_each_change_with_a_dead_node() {
    let mut changes = vec![(2, 3, "leave 1"), (2, 3, "replace 1 J")];
    if crate::is_thorough() {
        changes.extend([(2, 4, "leave 1"), (2, 5, "leave 1"), (3, 4, "leave 1")]);
        changes.extend([(2, 3, "join J"), (2, 3, "replace 2 J"), (2, 5, "leave 2")]);
        changes.push((2, 4, "replication 3 2 3"));
    }
    for level in ["", " w=all"] {
        let mut failing = changes.clone();
        failing.retain(|change| fails_beside_a_dead_node(*change, level, "replaced"));
        assert_eq!(failing, [], "{level}");
        assert!(fails_beside_a_dead_node(changes[0], level, "dropped"));
    }
}
