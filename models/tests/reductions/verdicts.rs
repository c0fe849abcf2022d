//! Checks small scenarios with the methods that are meant for large ones. Each method must give the
//! same verdicts as the unreduced search.

use super::{passes, random, world};
use crate::{analyses::museum, enough, is_thorough, is_whole, sampled, suite_up_to, thinned};
use dynamo_models::check::{Decision, Method, Strategy, Verdict, decide};
use dynamo_models::check::{Searched, decide_with_searches};
use dynamo_models::cluster_model::{Abstraction, Action, ClusterModel};
use dynamo_models::scenario::{FaultCounts, Property, Scenario};
use dynamo_models::search::{Exploration, Limits};
use dynamo_models::trace::Trace;
use std::collections::BTreeSet;

/// The maximum number of states of an unreduced search. Larger scenarios are not compared.
fn most_states() -> u64 {
    if is_whole() { 300_000 } else { 10_000 }
}

/// Checks `model` with the methods for large scenarios. To force their use, it skips the search of
/// the full model, which normally comes first.
fn as_if_large(model: &ClusterModel, every_way: bool) -> (Decision, Vec<Searched>) {
    let mut scenario = model.scenario().clone();
    scenario.reaches.clear();
    let large = ClusterModel::new(&scenario).expect("a cluster").up_to_symmetry();
    let large = if model.has_history() { large.with_history() } else { large };
    let strategy = Strategy { limits: Limits::default(), every_way, first_states: 0 };
    decide_with_searches(&large, &Vec::from_iter(large.asked()), strategy, &mut |_| true)
}

/// How many scenarios were compared, and how many verdicts came from each search.
#[derive(Debug, Default)]
struct Compared {
    scenarios: usize,
    exhaustive: usize,
    abstraction: usize,
    narrowed: usize,
    /// The kinds of search, such as `coarse`, that have finished without a violation of some
    /// property.
    kinds: BTreeSet<&'static str>,
}

impl Compared {
    fn compare(&mut self, name: &str, scenario: &Scenario, most_states: u64) {
        if Abstraction::refusal(scenario).is_none() {
            self.compare_any(name, scenario, most_states);
        }
    }

    /// Asserts that the methods for large scenarios give the same verdicts as the unreduced search.
    /// Unlike `compare`, it also accepts scenarios that the abstraction does not support. For
    /// those, it still tests the reductions of the full model.
    fn compare_any(&mut self, name: &str, scenario: &Scenario, most_states: u64) {
        let limits = Limits { states: Some(most_states), ..Limits::default() };
        let mut unreduced = Vec::new();
        for model in passes(scenario).into_iter().filter(|model| model.asked().next().is_some()) {
            let asked = Vec::from_iter(model.asked());
            let whole = model.clone().without_pruning().search(&asked, limits, &mut |_| true);
            if whole.hit_limit() {
                return;
            }
            unreduced.push((model, whole));
        }
        for (model, whole) in unreduced {
            let (decision, searches) = as_if_large(&model, false);
            self.kinds
                .extend(searches.iter().filter(|one| !one.cleared.is_empty()).map(|one| one.kind));
            for property in model.asked() {
                let verdict = decision.verdict(property);
                if let Verdict::Refuted(run) = &verdict
                    && !replays(&model, property, run)
                {
                    // The counterexample does not replay on the plain model. So it must come from a
                    // search in which nodes suspect a dead or cut-off peer after missed heartbeats.
                    // The unreduced search has no such runs, so only check that this one is valid.
                    assert!(replays(&model.clone().with_heartbeats(), property, run), "{name}");
                    continue;
                }
                let expected = if whole.trace(property).is_some() { "refuted" } else { "holds" };
                assert_eq!(verdict.name(), expected, "{name}, {property}:\n{}", scenario.to_toml());
                match decision.method(property) {
                    Some(Method::Abstraction) => self.abstraction += 1,
                    Some(Method::Narrowed) => self.narrowed += 1,
                    _ => self.exhaustive += 1,
                }
            }
        }
        self.scenarios += 1;
    }
}

fn replays(model: &ClusterModel, property: Property, run: &[Action]) -> bool {
    let step =
        |state, action| model.actions(&state).contains(action).then(|| model.step(&state, action));
    run.iter().try_fold(model.initial(), step).is_some()
        && Trace::new(model, Some(property), run).refutes()
}

#[test]
fn no_verdict_of_the_suite_differs() {
    let mut compared = Compared::default();
    for (name, scenario) in thinned(suite_up_to(most_states())) {
        compared.compare(&name, &scenario, most_states());
    }
    println!("suite: {compared:?}");
    assert!(compared.kinds.is_superset(&["coarse", "abstraction"].into()), "{compared:?}");
    assert!(compared.abstraction > enough(100) && compared.narrowed > enough(10), "{compared:?}");
}

#[test]
fn no_verdict_of_the_museum_differs() {
    let mut compared = Compared::default();
    for exhibit in thinned(museum::short()) {
        let name = exhibit.bug;
        compared.compare(&name, &exhibit.broken, most_states());
        compared.compare(&name, &exhibit.safe, most_states());
    }
    println!("museum: {compared:?}");
    assert!(compared.abstraction > enough(5) && compared.narrowed > enough(5), "{compared:?}");
}

#[test]
fn no_verdict_differs_with_levels_zones_or_backups() {
    let (mut compared, mut seed) = (Compared::default(), 0);
    while compared.scenarios < if is_whole() { 200 } else { 9 } {
        compared.compare(
            &format!("seed {seed}"),
            &random::operated(seed),
            most_states().min(40_000),
        );
        seed += 1;
    }
    println!("{seed} seeds: {compared:?}");
    assert!(compared.abstraction > 4 * compared.scenarios, "{compared:?}");
}

#[test]
fn no_verdict_differs_while_nodes_are_down() {
    let (mut compared, mut seed) = (Compared::default(), 0);
    while compared.scenarios < if is_whole() { 300 } else { enough(80) } {
        if let Some(scenario) = random::with_down(seed) {
            compared.compare_any(&format!("seed {seed}"), &scenario, most_states().min(40_000));
        }
        seed += 1;
    }
    println!("{seed} seeds: {compared:?}");
    assert!(compared.abstraction > 2 * compared.scenarios, "{compared:?}");
}

#[test]
fn no_verdict_of_a_random_scenario_differs() {
    let (mut compared, mut seed) = (Compared::default(), 0);
    while compared.scenarios < if is_whole() { 500 } else { enough(25) } {
        compared.compare(
            &format!("seed {seed}"),
            &random::scenario(seed),
            most_states().min(40_000),
        );
        seed += 1;
    }
    println!("{seed} seeds: {compared:?}");
    assert!(compared.abstraction > 5 * compared.scenarios && compared.narrowed > 0, "{compared:?}");
}

/// For each property, the minimal sets of faults among its counterexamples.
fn ways(found: &Exploration<Action>) -> BTreeSet<(Property, FaultCounts)> {
    // Do not count suspicions as faults. These scenarios allow no wrong suspicions, so each
    // suspicion in a run is the correct reaction to another fault.
    let cost =
        |action: &Action| action.fault().filter(|_| !matches!(action, Action::Suspect { .. }));
    let spent = |run: &[Action]| run.iter().filter_map(cost).map(|it| (it, 1)).collect();
    let all: BTreeSet<(Property, FaultCounts)> =
        found.refuted.iter().map(|(property, run)| (*property, spent(run))).collect();
    let is_minimal = |way: &&(Property, FaultCounts)| {
        !all.iter().any(|less| less != *way && less.0 == way.0 && less.1.is_within(way.1))
    };
    all.iter().filter(is_minimal).copied().collect()
}

#[test]
fn the_minimal_sets_of_faults_do_not_differ() {
    let faults = "[faults]\ncrashes=1\ndrops=1\ntimeouts=1\ndisk-losses=1\npartitions=1\ntotal=1";
    let worlds = [
        ("nodes=2 n=2 r=1 w=2 anti-entropy='off'", "put k@0,get k@1"),
        ("nodes=3 n=2 r=1 w=2 anti-entropy='off' read-repair='off'", "put k@0"),
        ("nodes=2 n=2 r=2 w=1", "put k@0"),
    ];
    let mut sets = 0;
    for (cluster, scripts) in worlds {
        let [model, _] = passes(&world(cluster, scripts, faults));
        let whole = model.clone().with_heartbeats().search_frontier(
            &Vec::from_iter(model.asked()),
            Limits::default(),
            &mut |_| true,
        );
        assert_eq!(ways(&as_if_large(&model, true).0.exploration), ways(&whole), "{cluster}");
        sets += ways(&whole).len();
    }
    assert!(sets >= 10, "{sets}");
}

/// The abstraction, a smaller model for large scenarios, assumes that repair only merges copies.
/// Some known bugs break this assumption. The checker must notice that, and must not report
/// `holds`.
#[test]
fn a_core_that_breaks_a_premise_gets_no_verdict_from_the_abstraction() {
    // With the museum's bugs D2 and G3, a node sends nothing wrong. Only its new state is wrong.
    let expected = ["A14", "B11", "D2", "D4", "G3"];
    let mut refused = BTreeSet::new();
    for exhibit in museum::short() {
        let name = exhibit.bug.to_string();
        if !is_thorough() && !expected.contains(&name.as_str()) {
            continue;
        }
        let scenario =
            Scenario { expect: vec![(Property::NoFalseFailure, None)], ..exhibit.broken };
        let [model, _] = passes(&scenario);
        let limits = Limits { states: Some(most_states()), ..Limits::default() };
        if Abstraction::refusal(&scenario).is_some()
            || model.search(&[], limits, &mut |_| true).hit_limit()
        {
            continue;
        }
        let (decision, _) = as_if_large(&model, false);
        if let Some(why) =
            decision.no_abstraction.as_ref().filter(|why| why.contains("more than merge"))
        {
            println!("{name}: {why}");
            assert_ne!(decision.method(Property::NoFalseFailure), Some(Method::Abstraction));
            refused.insert(name);
        }
    }
    assert!(expected.iter().all(|name| refused.contains(*name)), "{refused:?}");
}

#[test]
fn ordinary_scenarios_get_all_their_verdicts() {
    let scenarios = [
        ("slow-node", "read-your-writes regular linearizable"),
        ("repeated-message", ""),
        ("client-retries", "read-your-writes regular linearizable"),
        ("split-network", "regular linearizable"),
    ];
    for (name, refuted) in thinned(sampled(scenarios, 2)) {
        let file = format!("{}/ordinary/{name}.toml", models!());
        for model in passes(&Scenario::load(file).expect("a scenario")) {
            let limits = Limits { states: Some(1_000_000), ..Limits::default() };
            let decision =
                decide(&model, &Vec::from_iter(model.asked()), limits.into(), &mut |_| true);
            for property in model.asked() {
                match decision.verdict(property) {
                    Verdict::Refuted(run) => assert!(
                        refuted.contains(property.name())
                            && replays(&model.clone().with_heartbeats(), property, &run),
                        "{name}: {property}"
                    ),
                    verdict => assert!(
                        verdict == Verdict::Holds && !refuted.contains(property.name()),
                        "{name}: {property}"
                    ),
                }
            }
        }
    }
}
