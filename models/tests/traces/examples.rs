//! Runs that succeed: the shortest run that reaches the mechanisms of a scenario.

use crate::{SCENARIOS, suite_up_to};
use dynamo_models::explore::{Limits, Marks, Space};
use dynamo_models::scenario::{Mechanism, Scenario};
use dynamo_models::trace::{Found, Trace, example};
use dynamo_models::world::{ClusterModel, State};
use std::collections::HashSet;

const LIFE_OF_A_HINT: [Mechanism; 3] =
    [Mechanism::HintKept, Mechanism::HintDelivered, Mechanism::HintReleased];

fn of_suite(name: &str) -> Scenario {
    Scenario::load(Scenario::find(SCENARIOS, name).expect("in the suite")).expect("a good file")
}

fn search(scenario: &Scenario, mechanisms: &[Mechanism], limits: Limits) -> Found {
    example(scenario, mechanisms, limits, &mut |_| true).expect("a cluster")
}

fn run_to(scenario: &Scenario, mechanisms: &[Mechanism]) -> Trace {
    match search(scenario, mechanisms, Limits::default()) {
        Found::Trace(run) => *run,
        _ => panic!("{}: no run reaches {mechanisms:?}", scenario.title),
    }
}

/// Takes the run again on the model that is neither packed nor reduced. Returns the marks of each step after the setup.
fn marks_of_steps(run: &Trace) -> Vec<Marks> {
    let model = ClusterModel::new(run.model.scenario()).expect("a cluster");
    let mut state = model.initial();
    let steps = run.steps[model.setup().len()..].iter().map(|step| {
        assert!(model.actions(&state).contains(&step.action), "`{}` is possible", step.text);
        let mut marks = Marks::default();
        state = Space::step(&model, &state, &step.action, &mut marks);
        marks
    });
    steps.collect()
}

#[test]
fn each_mechanism_of_the_suite_has_a_run_whose_last_step_is_the_first_to_reach_it() {
    let mut shown = HashSet::new();
    for (name, scenario) in suite_up_to(32_000) {
        for &mechanism in &scenario.reaches {
            let run = run_to(&scenario, &[mechanism]);
            let marks = marks_of_steps(&run);
            let first = marks.iter().position(|marks| marks.has(mechanism as u32));
            assert_eq!(first, Some(marks.len() - 1), "{name}: {mechanism}");
            assert_eq!(run.reaches(), [(mechanism, run.steps.len() - 1)], "{name}");
            shown.insert(mechanism);
        }
    }
    let missing = Vec::from_iter(Mechanism::ALL.iter().filter(|it| !shown.contains(it)));
    assert!(missing.is_empty(), "the sample has no run to {missing:?}");
}

/// The fewest steps that reach all `mechanisms`, by a search that keeps whole states and shares no code with the engine.
fn fewest_steps(scenario: &Scenario, mechanisms: &[Mechanism]) -> usize {
    let model = ClusterModel::new(scenario).expect("a cluster");
    let mut layer: HashSet<(State, Marks)> = HashSet::from([(model.initial(), Marks::default())]);
    let has_all = |marks: Marks| mechanisms.iter().all(|&it| marks.has(it as u32));
    let mut steps = 0;
    while !layer.iter().any(|(_, marks)| has_all(*marks)) {
        let mut next = HashSet::new();
        for (state, before) in &layer {
            for action in model.actions(state) {
                let mut marks = *before;
                next.insert((Space::step(&model, state, &action, &mut marks), marks));
            }
        }
        (layer, steps) = (next, steps + 1);
    }
    steps
}

#[test]
fn no_run_to_the_life_of_a_hint_is_shorter() {
    let scenario = of_suite("hint");
    for mechanisms in [&LIFE_OF_A_HINT[..1], &LIFE_OF_A_HINT, &scenario.reaches] {
        let run = run_to(&scenario, mechanisms);
        assert_eq!(run.steps.len(), fewest_steps(&scenario, mechanisms), "{mechanisms:?}");
    }
    let run = run_to(&scenario, &LIFE_OF_A_HINT);
    assert_eq!(Vec::from_iter(run.reaches().iter().map(|it| it.0)), LIFE_OF_A_HINT);
}

#[test]
fn a_mechanism_out_of_reach_has_no_run_and_a_limit_is_no_such_proof() {
    let (scenario, both) = (of_suite("hint"), [Mechanism::HintKept, Mechanism::Reaped]);
    assert!(matches!(search(&scenario, &both, Limits::default()), Found::Holds));
    let limits = Limits { states: Some(1), ..Limits::default() };
    assert!(matches!(search(&scenario, &both, limits), Found::Inconclusive));
}
