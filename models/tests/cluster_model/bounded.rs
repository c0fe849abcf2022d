//! Tests the searches that bound the number of delays (such as late messages) in a run, by
//! comparing them with the full, unbounded model.

use crate::analyses::verdicts::scenario;
use crate::{SCENARIOS, named, suite_up_to, thinned};
use dynamo_models::check::{Method, Outcome, Runs, Status, refutes};
use dynamo_models::cluster_model::hashed::fingerprint;
use dynamo_models::cluster_model::{Bound, Bounded, ClusterModel, Violated};
use dynamo_models::scenario::{Expectation, Museum, Property, Scenario, Subject};
use dynamo_models::search::{Limits, Marks, Space};
use dynamo_models::trace::model_for;
use std::collections::BTreeSet;

/// A summary of all states that the runs within a bound on delays can reach.
#[derive(Default)]
struct Reached {
    /// The fingerprints of the histories that the clients can see.
    outcomes: BTreeSet<u64>,
    /// The fingerprints of the combined state of all nodes.
    clusters: BTreeSet<u64>,
    violated: Violated,
}

/// Explores all runs within `bound`. Repeats each step in the full, unpacked model, and asserts
/// that the step is possible there and leads to the same state.
fn follow(model: &ClusterModel, bound: Bound) -> Reached {
    let (packed, mut reached) = (model.packed(), Reached::default());
    let space = Bounded::new(&packed, bound);
    let (mut seen, mut work) = (BTreeSet::new(), vec![(space.initial(), model.initial())]);
    while let Some((at, plain)) = work.pop() {
        reached.outcomes.insert(fingerprint(&plain.run.ghost));
        reached.clusters.insert(fingerprint(&plain.nodes));
        reached.violated = reached.violated.with(plain.violated);
        let possible = model.actions(&plain);
        for next in space.actions(&at) {
            let action = packed.unpack_action(next.action);
            assert!(possible.contains(&action), "{bound:?}: {action}");
            let (ours, theirs) =
                (space.step(&at, &next, &mut Marks::default()), model.step(&plain, &action));
            assert_eq!(fingerprint(&ours.state), fingerprint(&packed.pack(&theirs)), "{action}");
            work.extend(seen.insert(space.fingerprint(&ours)).then_some((ours, theirs)));
        }
    }
    reached
}

fn counterexample(model: &ClusterModel, property: Property, bound: Bound) -> bool {
    let done =
        Bounded::new(&model.packed(), bound).search(&[property], Limits::default(), &mut |_| true);
    let run = done.trace(property);
    assert!(run.is_none_or(|run| refutes(model, property, run)), "{property} within {bound:?}");
    run.is_some()
}

#[test]
fn each_bounded_run_is_a_run_of_the_full_model() {
    let (mut holding, mut refuted) = (0, 0);
    for (name, scenario) in thinned(suite_up_to(2_000)) {
        let model = ClusterModel::new(&scenario).unwrap();
        for bound in [Bound::Delays(1), Bound::Late(0), Bound::LateInTurns(1)] {
            let violated = follow(&model, bound).violated;
            // The bounded search does not store the states inside a chain of steps that have no
            // alternative. It must still report the violations in those states.
            for property in model.asked().filter(|it| !it.is_about_continuations()) {
                assert_eq!(
                    counterexample(&model, property, bound),
                    violated.has(property),
                    "{name}"
                );
                *(if violated.has(property) { &mut refuted } else { &mut holding }) += 1;
            }
        }
    }
    assert!(holding > 50 && refuted > 10, "{holding} hold, {refuted} are refuted");
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn joined_steps_hide_no_violation_of_convergence_or_safety() {
    let museum = Museum::load(format!("{SCENARIOS}/../museum")).unwrap().worlds.into_iter();
    let museum =
        museum.filter(|it| it.property.is_about_convergence()).map(|it| (it.bug, it.broken));
    let (mut diverging, mut smaller) = (0, 0);
    for (name, scenario) in thinned(suite_up_to(5_000)).chain(museum) {
        let model = model_for(&scenario, Some(Property::Converges)).unwrap();
        let safety = model.asked().filter(|it| !it.is_about_continuations());
        let (asked, packed) = (Vec::from_iter(safety.chain([Property::Converges])), model.packed());
        for space in [0, 1].map(|delays| Bounded::new(&packed, Bound::Delays(delays))) {
            let joined = space.search(&asked, Limits::default(), &mut |_| true);
            let single = space.search_in_single_steps(&asked);
            for &property in &asked {
                let run = joined.trace(property);
                assert_eq!(run.is_some(), single.trace(property).is_some(), "{name}: {property}");
                assert!(run.is_none_or(|run| refutes(&model, property, run)), "{name}: {property}");
            }
            let [ours, theirs] = [&joined, &single].map(|it| it.trace(Property::CanConverge));
            assert!(ours.is_some() || theirs.is_none(), "{name}");
            diverging += usize::from(joined.trace(Property::Converges).is_some());
            smaller += usize::from(joined.progress.unique < single.progress.unique);
        }
    }
    assert!(diverging > 20 && smaller > 20, "{diverging} diverge, {smaller} are smaller");
}

#[test]
fn more_delays_reach_more_outcomes() {
    let join = "[membership] founders=2 operators=[['replace_1_2@0']] gossips=['0-1','0-2']";
    for (cluster, rest) in [("nodes=3 n=3 r=1 w=1", ""), ("nodes=3 n=2 r=1 w=1 partitions=8", join)]
    {
        let scenario = scenario("", cluster, "put k@0,get k@1,get k@2", rest);
        let model = ClusterModel::new(&scenario).unwrap().with_history();
        let reached = [0, 1, 2].map(|delays| follow(&model, Bound::Delays(delays)));
        assert!(reached[0].outcomes.len() < reached[2].outcomes.len(), "{cluster}");
        for (fewer, more) in reached.iter().zip(&reached[1..]) {
            assert!(fewer.outcomes.is_subset(&more.outcomes));
            assert!(fewer.clusters.is_subset(&more.clusters) && fewer.clusters != more.clusters);
        }
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_two_bounds_miss_only_wrong_answers_of_a_cluster_that_stands_still() {
    let museum = Museum::load(format!("{SCENARIOS}/../museum")).unwrap().worlds.into_iter();
    let mut known = Vec::from_iter(museum.map(|it| (it.bug, it.broken, it.property)));
    for (name, scenario) in crate::SUITE.clone() {
        let refuted = scenario.expect.iter().filter(|it| it.1 == Some(Expectation::Refuted));
        known.extend(refuted.map(|it| (name.clone(), scenario.clone(), it.0)));
    }
    known.retain(|(_, scenario, _)| scenario.search.delays.is_none());
    assert!(known.len() >= 200);
    known.retain(|(_, scenario, property)| {
        let model = model_for(scenario, Some(*property)).unwrap();
        let bounds = [
            Bound::Delays(1),
            Bound::Delays(2),
            Bound::Late(0),
            Bound::LateInTurns(1),
            Bound::Late(1),
            Bound::Delays(3),
        ];
        let is_found =
            |model: &_| bounds.into_iter().any(|bound| counterexample(model, *property, bound));
        // Some counterexamples need a restarted node that checks its disk or waits for its layout.
        !is_found(&model) && !model.checking_disks().is_some_and(|waiting| is_found(&waiting))
    });
    // The few counterexamples that these bounds miss need many late messages at once, or missed
    // heartbeats. The walks find them.
    assert!((1..10).contains(&known.len()), "{} are missed", known.len());
    for (name, scenario, property) in known {
        assert!(scenario.membership.is_none() && !scenario.cluster.reap, "{name}: {property}");
        assert_eq!(property.subject(), Subject::Answer, "{name}: {property}");
    }
}

#[test]
fn a_bound_makes_no_cycle_look_fair() {
    let mut suite = suite_up_to(5_000);
    suite.retain(|(_, it)| it.expect.contains(&(Property::Converges, Some(Expectation::Holds))));
    assert!(suite.len() > 20);
    for (name, scenario) in suite {
        let model = ClusterModel::new(&scenario).unwrap();
        for bound in [Bound::Delays(1), Bound::LateInTurns(1)] {
            assert!(!counterexample(&model, Property::Converges, bound), "{name}");
        }
    }
}

#[test]
fn a_bound_is_part_of_the_scenario() {
    let mut scenario = named("resize-three-to-five-at-once");
    scenario.set_delays(1).unwrap();
    assert_eq!(Scenario::parse(&scenario.to_toml(), "printed").unwrap(), scenario);
    let report = crate::verdicts_only(&scenario).run().unwrap();
    assert_eq!(report.method(Property::Regular), Some(Method::Bounded));
    assert!(report.to_string().contains("regular holds with up to 1 delay"), "{report}");
    scenario.set_delays(2).unwrap();
    assert_eq!(crate::verdicts_only(&scenario).run().unwrap().outcome(), Outcome::AsExpected);
}

#[test]
fn a_bounded_search_that_does_not_end_clears_nothing() {
    let limits = Limits { states: Some(3_000), ..Limits::default() };
    let report = crate::verdicts_only(&named("defaults-join")).limits(limits).run().unwrap();
    assert_eq!(report.outcome(), Outcome::Inconclusive);
    for one in report.properties() {
        assert_eq!(one.status, Status::Inconclusive);
        assert_eq!(report.property(one.property().unwrap()).unwrap().cleared()[0].runs, Runs::None);
    }
}
