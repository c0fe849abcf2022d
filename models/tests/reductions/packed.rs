//! Tests that the packed model, a compact form that searches use, is equivalent to the cluster
//! model. In each state both have the same actions in the same order, and each action leads to the
//! same state and verdicts. Small scenarios are compared in every state, large ones along seeded
//! runs.

use crate::{is_whole, suite_up_to};
use dynamo_models::cluster_model::{ClusterModel, Packed, PackedState, State};
use dynamo_models::scenario::{Museum, Property};
use dynamo_models::search::{Limits, Marks, Space};
use rand::{RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;
use std::collections::HashSet;

/// Asserts that the plain model and its compact (packed) form agree in one state. Returns the
/// state's successors in both models.
fn compare(
    name: &str,
    (model, packed): (&ClusterModel, &Packed),
    (state, twin): &(State, PackedState),
) -> Vec<(State, PackedState)> {
    assert_eq!(packed.violated(twin), state.violated.into(), "{name}: verdicts");
    assert_eq!(packed.goal(twin), model.goal(state), "{name}: agreement");
    let (actions, twins) = (model.actions(state), packed.actions(twin));
    let unpacked: Vec<_> = twins.iter().map(|action| packed.unpack_action(*action)).collect();
    assert_eq!(unpacked, actions, "{name}: actions");
    let step = |(action, its_twin)| {
        let [mut marks, mut twin_marks] = [Marks::default(); 2];
        let after = Space::step(model, state, action, &mut marks);
        let twin = packed.step(twin, its_twin, &mut twin_marks);
        assert_eq!(twin_marks, marks, "{name}: marks of {action}");
        let fingerprints = [&twin, &packed.pack(&after)].map(|it| packed.fingerprint(it));
        assert_eq!(fingerprints[0], fingerprints[1], "{name}: state after {action}");
        (after, twin)
    };
    actions.iter().zip(&twins).map(step).collect()
}

/// Compares the plain model with its compact (packed) form in up to `most` states, and returns how
/// many it compared. It usually continues from one of the newest states, so that the runs get long.
fn walk(name: &str, model: &ClusterModel, most: usize) -> usize {
    let (packed, mut random) = (model.packed(), Xoshiro256PlusPlus::seed_from_u64(0));
    let (mut seen, mut waiting) = (HashSet::new(), vec![(model.initial(), packed.initial())]);
    let mut compared = 0;
    while !waiting.is_empty() && compared < most {
        let oldest = if compared % 32 == 0 { 0 } else { waiting.len().saturating_sub(4) };
        let next = waiting.swap_remove(random.random_range(oldest..waiting.len()));
        let successors = compare(name, (model, &packed), &next).into_iter();
        waiting.extend(successors.filter(|(_, twin)| seen.insert(packed.fingerprint(twin))));
        compared += 1;
    }
    compared
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_packed_model_takes_the_steps_of_the_cluster_model() {
    let (most, mut compared) = (if is_whole() { usize::MAX } else { 500 }, 0);
    for (index, (name, scenario)) in suite_up_to(u64::MAX).into_iter().enumerate() {
        let model = ClusterModel::new(&scenario).expect("a model");
        compared += walk(&name, &model.clone().up_to_symmetry(), most);
        compared += match index % 2 {
            0 => walk(&name, &model.with_history(), 100),
            _ => walk(&name, &model.without_pruning(), 100),
        };
    }
    assert!(compared > 80_000, "only {compared} states were compared");
}

/// The compact (packed) model has its own code for `unique-dots`, and no scenario of the suite
/// violates that property. This test therefore uses museum bug A2, in which a node gives two writes
/// the same id (dot) after a disk loss.
#[test]
fn the_packed_model_finds_a_dot_that_names_two_puts() {
    let museum = Museum::load(concat!(models!(), "/museum")).expect("a museum");
    let mut scenario = museum.worlds.into_iter().find(|it| it.bug == "A2").expect("A2").broken;
    scenario.expect = vec![(Property::UniqueDots, None)];
    let model = ClusterModel::new(&scenario).expect("a model");
    walk("A2", &model, usize::MAX);
    let found = model.search(&[Property::UniqueDots], Limits::default(), &mut |_| true);
    assert!(found.trace(Property::UniqueDots).is_some());
}

/// The packed model caches the steps that send and deliver a late put. A cache key that lacks
/// something that these steps read would give wrong states. No scenario of the suite has late puts.
#[test]
fn the_packed_model_takes_the_steps_of_late_puts() {
    for versioning in ["dotted", "vector-clock", "last-writer-wins"] {
        for fault in ["crashes", "duplicates", "partitions", "timeouts"] {
            let cluster = format!("nodes = 3, n = 2, r = 1, w = 2, versioning = '{versioning}'");
            let rest = format!("faults = {{ late-puts = 'on', lost-answers = 2, {fault} = 1 }}");
            let scenario = crate::scenario(&cluster, "put k, get k, put k; put k", &rest);
            let model = ClusterModel::new(&scenario).expect("a model");
            assert_eq!(walk(&format!("{versioning}, {fault}"), &model, 1_000), 1_000);
        }
    }
}
