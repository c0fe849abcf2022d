//! Tests the search for example runs. An example is a shortest run in which all mechanisms that a
//! scenario requires, such as a handoff, occur.

use crate::named;
use crate::suite_up_to;
use dynamo_models::cluster_model::{ClusterModel, State};
use dynamo_models::scenario::{Mechanism, Scenario};
use dynamo_models::search::{Limits, Marks, Space};
use dynamo_models::trace::{Event, Found, Trace, TraceFile, example, replay_on_core};
use dynamo_models::trace::{mermaid::mermaid, shiviz::shiviz, svg::diagram, text::text};
use std::collections::HashSet;

const LIFE_OF_A_HINT: [Mechanism; 3] =
    [Mechanism::HintKept, Mechanism::HintDelivered, Mechanism::HintReleased];

fn search(scenario: &Scenario, mechanisms: &[Mechanism], limits: Limits) -> Found {
    example(scenario, mechanisms, limits, &mut |_| true).expect("a cluster")
}

fn run_to(scenario: &Scenario, mechanisms: &[Mechanism]) -> Trace {
    match search(scenario, mechanisms, Limits::default()) {
        Found::Trace(run) => *run,
        _ => panic!("{}: no run reaches {mechanisms:?}", scenario.title),
    }
}

/// Replays `run` on the plain model, without any optimisation of the search. Returns the protocol
/// mechanisms that occurred in each step, except in the scenario's fixed setup steps.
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
#[ignore = "slow: `.ci/run slow` runs it"]
fn each_mechanism_of_the_suite_has_a_run_whose_last_step_is_the_first_to_reach_it() {
    let mut shown = HashSet::new();
    for (name, scenario) in suite_up_to(36_000) {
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

/// Returns the length of the shortest run in which all `mechanisms` occur. This search keeps whole
/// states and shares no code with the engine.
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
    let scenario = named("hint");
    for mechanisms in [&LIFE_OF_A_HINT[..1], &LIFE_OF_A_HINT, &scenario.reaches] {
        let run = run_to(&scenario, mechanisms);
        assert_eq!(run.steps.len(), fewest_steps(&scenario, mechanisms), "{mechanisms:?}");
    }
    let run = run_to(&scenario, &LIFE_OF_A_HINT);
    assert_eq!(Vec::from_iter(run.reaches().iter().map(|it| it.0)), LIFE_OF_A_HINT);
}

#[test]
fn a_mechanism_out_of_reach_has_no_run_and_a_limit_is_no_such_proof() {
    let (scenario, both) = (named("hint"), [Mechanism::HintKept, Mechanism::Reaped]);
    assert!(matches!(search(&scenario, &both, Limits::default()), Found::Holds));
    let limits = Limits { states: Some(1), ..Limits::default() };
    assert!(matches!(search(&scenario, &both, limits), Found::Inconclusive));
}

#[test]
fn every_format_names_the_step_that_reaches_a_mechanism() {
    let run = run_to(&named("hint"), &LIFE_OF_A_HINT);
    for printed in [text(&run), mermaid(&run), diagram(&run), shiviz(&run)] {
        for mechanism in LIFE_OF_A_HINT {
            assert_eq!(printed.matches(&format!("reached: {mechanism}")).count(), 1, "{printed}");
        }
    }
}

#[test]
fn a_saved_example_replays_only_if_it_reaches_what_it_names() {
    let run = run_to(&named("hint"), &LIFE_OF_A_HINT);
    let file = TraceFile::from_json(&TraceFile::of(&run).to_json()).expect("a trace file");
    assert_eq!(text(&replay_on_core(&file).expect("the same run")), text(&run));
    let refusal = |file: &TraceFile| replay_on_core(file).err().expect("a mismatch").to_string();
    let mut shorter = file.clone();
    shorter.steps.pop();
    assert!(refusal(&shorter).starts_with("no step reaches hint-released"));
    let unknown = TraceFile { reaches: vec!["hint-eaten".into()], ..file };
    assert!(refusal(&unknown).contains("hint-eaten"));
}

/// Reproduces Figure 3 of the Dynamo paper. The paper's nodes Sx, Sy and Sz are n0, n1 and n2 here.
/// Its versions D1 to D5 are v1 to v5.
#[test]
fn figure_3_has_the_five_versions_of_the_paper() {
    let scenario = named("figure-3");
    let run = run_to(&scenario, &scenario.reaches);
    let puts = run.steps.iter().filter(|step| step.text.contains(": put k="));
    let copies = puts.flat_map(|step| &step.events).filter(|it| matches!(it, Event::Holds { .. }));
    assert_eq!(
        Vec::from_iter(copies.map(Event::to_string)),
        [
            "n0: k = v1 {n0:1}",
            "n0: k = v2 {n0:2}",
            "n1: k = v3 {n0:2 n1:1}",
            "n2: k = v4 {n0:2 n2:1}",
            "n0: k = v5 {n0:3 n1:1 n2:1}",
        ]
    );
}

#[test]
fn a_put_that_has_not_read_the_siblings_does_not_reconcile_them() {
    let mut scenario = named("figure-3-dotted");
    scenario.clients[2].remove(0);
    let found = search(&scenario, &[Mechanism::Reconciled], Limits::default());
    assert!(matches!(found, Found::Holds));
}
