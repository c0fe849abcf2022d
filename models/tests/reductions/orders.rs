//! The partial-order reduction: steps that commute are taken in one order only.

use super::{Compared, MOST_STATES, is_too_bold, passes, world};
use crate::{sampled, stride, suite_up_to};
use dynamo_models::explore::{Limits, explore_frontier};
use dynamo_models::scenario::{Faults, Scenario};
use dynamo_models::seal::fingerprint;
use dynamo_models::theorems::{Configuration, Gets, required};
use dynamo_models::world::{Action, ClusterModel, State};
use std::collections::{BTreeSet, HashMap};
use std::num::NonZero;

impl Compared {
    /// Compares both passes over a small world, with and without partial-order reduction.
    fn compare_orders(&mut self, name: &str, scenario: &Scenario) {
        for whole in passes(scenario) {
            let reduced = whole.clone().reduced();
            if reduced.is_reduced() {
                // The unreduced model replays the reduced traces: each must be a valid counterexample there.
                self.compare(&whole, &reduced, &whole, |all, some| {
                    assert!(all.keys().eq(some.keys()), "{name}: {all:?}, but reduced {some:?}");
                });
            }
        }
    }
}

/// The worlds of a configuration with one fault: one world for each kind.
fn with_one_fault(configuration: &Configuration) -> impl Iterator<Item = Scenario> {
    let scenario = configuration.scenario(1);
    let kinds = scenario.faults.budgets.iter();
    kinds.map(move |one| {
        let faults = Faults { total: Some(1), ..Faults::of([one]) };
        Scenario { faults, ..scenario.clone() }
    })
}

/// The rows of the table of theorems, and the same with fewer replicas.
fn configurations() -> impl Iterator<Item = Configuration> {
    let sizes = [(1, 1, 1), (2, 1, 1), (2, 1, 2), (2, 2, 1), (2, 2, 2)];
    let small =
        required().flat_map(move |one| sizes.map(|(n, r, w)| Configuration { n, r, w, ..one }));
    let mut seen = BTreeSet::new();
    required().chain(small).filter(move |one| seen.insert(one.to_string()))
}

/// One in so many configurations is tried. `mistakes/reductions.toml` says what they have to notice.
const SAMPLE: usize = 7;

#[test]
fn no_theorem_of_a_small_world_depends_on_the_reduction() {
    let mut compared = Compared::default();
    for configuration in sampled(configurations(), SAMPLE) {
        compared.compare_orders(&configuration.to_string(), &configuration.scenario(0));
        for scenario in with_one_fault(&configuration) {
            compared.compare_orders(&format!("{configuration} {:?}", scenario.faults), &scenario);
        }
    }
    compared.print();
    assert!(compared.worlds * stride(SAMPLE) > 300 && compared.refuted * stride(SAMPLE) > 300);
    assert!(compared.reduced < compared.whole);
}

#[test]
fn no_verdict_of_the_suite_depends_on_the_reduction() {
    let mut compared = Compared::default();
    let mut refused = 0;
    for (name, scenario) in suite_up_to(MOST_STATES) {
        let [model, _] = passes(&scenario);
        refused += usize::from(!model.reduced().is_reduced());
        compared.compare_orders(&name, &scenario);
    }
    compared.print();
    println!("refused: {refused}");
    // The reduction refuses scenarios with changes of the layout, several puts, anti-entropy or versions that
    // are not dotted.
    assert!(compared.worlds > 5 && refused > 50);
}

#[test]
fn what_is_left_out_depends_on_no_thread() {
    let one = required().find(|one| one.to_string() == "322-strict-off").expect("a row");
    let mut most = 0;
    let mut worlds = one.worlds(1, Gets::Two);
    worlds.retain(|world| world.puts().len() == 1);
    for model in sampled(worlds.into_iter().skip(1), 4).flat_map(|world| passes(&world)) {
        let (model, asked) = (model.clone().reduced(), model.asked().collect::<Vec<_>>());
        assert!(model.is_reduced());
        let count = |threads| {
            let limits = Limits { threads: NonZero::new(threads), ..Limits::default() };
            model.forget_steps(); // or the threads of one run would find what those of another wrote
            explore_frontier(&model, &asked, limits, &mut |_| true).progress.unique
        };
        let counts: BTreeSet<u64> = [1, 4].map(count).into();
        assert_eq!(counts.len(), 1, "{}: {counts:?}", model.scenario().title);
        most = most.max(counts.into_iter().sum());
    }
    assert!(most > 10_000, "{most}");
}

/// The parts of a state that a step taken alone must leave as they are: those that are judged, the suspicions, and
/// which nodes refill.
fn visible(state: &State) -> u64 {
    let nodes = state.nodes.iter().filter_map(|host| host.up());
    let nodes = nodes.map(|node| (node.id(), Vec::from_iter(node.suspects()), node.is_refilling()));
    fingerprint(&(super::visible(state), Vec::from_iter(nodes)))
}

/// Each step that changes these parts, as their fingerprints before and after it.
fn visible_steps(model: &ClusterModel, whole: &ClusterModel) -> BTreeSet<(u64, u64)> {
    let (mut known, mut steps) = (HashMap::new(), BTreeSet::new());
    let mut left = vec![(visible(&model.initial()), model.initial())];
    while let Some((before, state)) = left.pop() {
        let actions = model.actions(&state);
        let is_alone = actions != whole.actions(&state);
        for action in actions {
            let next = model.step(&state, &action);
            let after = *known.entry(fingerprint(&next)).or_insert_with(|| {
                let after = visible(&next);
                left.push((after, next));
                after
            });
            assert!(!is_alone || before == after, "{action} is visible, and taken alone");
            steps.extend((before != after).then_some((before, after)));
        }
    }
    steps
}

/// Verdicts are too coarse for most mistakes in this reduction: another run breaks the same promise. These worlds
/// show those of `mistakes/reductions.toml`.
#[test]
fn the_reduction_leaves_out_no_visible_step() {
    for (cluster, scripts, faults) in [
        ("nodes=2 n=2 r=1 w=1", "put k@0,get k@1", "drops=1"),
        ("nodes=2 n=2 r=1 w=1 read-repair='off'", "put k@0|get k@1", "disk-losses=1"),
        ("nodes=3 n=2 r=1 w=2 read-repair='off'", "put k@0", "timeouts=1 duplicates=1"),
        ("nodes=3 n=2 r=1 w=2 read-repair='blocking'", "put k@0,get k@0", "timeouts=1"),
    ] {
        let (cluster, faults) =
            (format!("{cluster} anti-entropy='off'"), faults.replace(' ', "\n"));
        let more = format!("[faults]\n{faults}\n[expect]\nlinearizable = 'holds'");
        let [_, whole] = passes(&world(&cluster, scripts, &more));
        let reduced = whole.clone().reduced();
        assert!(reduced.is_reduced());
        assert!(
            visible_steps(&whole, &whole) == visible_steps(&reduced, &whole),
            "{cluster}: {scripts}"
        );
    }
}

/// A wrong reduction: it delivers the first message at once, as if all deliveries commuted.
fn deliver_at_once(_: &State, mut actions: Vec<Action>) -> Vec<Action> {
    match actions.iter().position(|action| matches!(action, Action::Deliver(_))) {
        Some(place) => vec![actions.swap_remove(place)],
        None => actions,
    }
}

#[test]
fn a_reduction_that_is_too_bold_is_caught() {
    for name in ["311-strict-off", "322-strict-off"] {
        let configuration: Configuration = name.parse().expect("a configuration");
        let mut passes = passes(&configuration.scenario(0)).into_iter();
        assert!(passes.any(|whole| is_too_bold(&whole, deliver_at_once, |_| ())), "{name}");
    }
}
