//! Tests that our engine and Stateright's two checkers agree on all small scenarios of the suite.
//! They must count the same states, give the same verdicts, and see the same protocol mechanisms
//! occur. Other tests here check the coverage counts and the limits of our engines.

use crate::{enough, suite_up_to, thinned};
use dynamo_models::check::{Check, Engine, Status, can_judge_depth_first};
use dynamo_models::cluster_model::{Action, ClusterModel, Kind};
use dynamo_models::scenario::{Fault, Property, Scenario};
use dynamo_models::search::{self, Exploration, Known, Limits, Space};
use std::num::NonZero;
use std::time::Duration;

/// The state limit of these tests. They skip scenarios with more states.
const SMALL: u64 = 3_000;

/// Explores all states of a model; `None` if there are more than [`SMALL`].
fn whole(model: &ClusterModel) -> Option<Exploration<Action>> {
    let limits = Limits { states: Some(SMALL), ..Limits::default() };
    let found = search::of(model, &[], limits, &mut |_| true).breadth_first();
    model.forget_steps();
    (!found.hit_limit()).then_some(found)
}

/// Returns two models of every small scenario, one without and one with the history of operations.
/// Each model comes with its complete exploration.
fn passes() -> impl Iterator<Item = (String, ClusterModel, Exploration<Action>)> {
    passes_of(thinned(suite_up_to(SMALL)))
}

fn passes_of(
    scenarios: impl IntoIterator<Item = (String, Scenario)>,
) -> impl Iterator<Item = (String, ClusterModel, Exploration<Action>)> {
    scenarios.into_iter().flat_map(|(name, scenario)| {
        let model = ClusterModel::new(&scenario).expect("a model");
        let history = model.clone().with_history();
        let both = [(name.clone(), model), (format!("{name}, with history"), history)];
        let asked = both.into_iter().filter(|(_, model)| model.asked().next().is_some());
        asked.filter_map(|(name, model)| {
            let whole = whole(&model)?;
            Some((name, model, whole))
        })
    })
}

/// Checks the coverage counts. Every step is counted once, and every state except the first is
/// discovered by exactly one step. No scenario takes a kind of action that it does not allow.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn coverage_adds_up_and_keeps_to_the_budgets() {
    let mut taken = Vec::new();
    // No small scenario of the suite has a late put, or repeats the check of a disk.
    let mut restart = crate::scenario(
        "nodes = 2, n = 2, r = 1, w = 1, quorum = 'strict', anti-entropy = 'off'",
        "put k@0",
        "faults = { crashes = 1, drops = 1, disk-check = 'on' }\nexpect.no-lost-write = '?'",
    );
    restart.faults.doubtful_puts_are_late = true;
    let mut scenarios = suite_up_to(SMALL);
    scenarios.push(("restart".into(), restart));
    for (name, model, found) in passes_of(scenarios) {
        let all = found.coverage.all();
        assert_eq!(all.steps, found.progress.generated, "{name}: steps");
        assert_eq!(all.new, found.progress.unique - 1, "{name}: new states");
        for &kind in Kind::ALL {
            let steps = found.coverage.of(kind as u8).steps;
            assert!(steps == 0 || kind.is_allowed(model.scenario()), "{name}: {steps} x {kind}");
            taken.extend((steps > 0).then_some(kind));
        }
    }
    taken.sort();
    taken.dedup();
    let never: Vec<_> = Kind::SHIPPED.iter().filter(|kind| !taken.contains(kind)).collect();
    assert!(never.is_empty(), "{never:?} are never taken in any small scenario");
}

#[test]
fn every_fault_is_an_action() {
    for &fault in Fault::ALL {
        let is_it = |kind: &Kind| kind.fault() == Some(fault);
        assert!(Kind::ALL.iter().any(is_it), "no action commits the fault `{fault}`");
    }
}

/// The coverage counts are consistent even if a search stops early, and do not depend on the number
/// of threads.
#[test]
fn coverage_adds_up_at_a_limit_and_by_any_number_of_threads() {
    let file = format!("{}/scenarios/disks/disk-322-read.toml", models!());
    let scenario = Scenario::load(file).unwrap_or_else(|error| panic!("{error}"));
    let model = ClusterModel::new(&scenario).expect("a model");
    let by = |threads: usize, states: u64| {
        let threads = NonZero::new(threads);
        let limits = Limits { states: Some(states), threads, ..Limits::default() };
        let found = search::of(&model, &[], limits, &mut |_| true).breadth_first();
        assert!(found.hit_limit());
        let all = found.coverage.all();
        assert_eq!((all.steps, all.new + 1), (found.progress.generated, found.progress.unique));
        found.coverage
    };
    for states in [5, 1_000, 12_345] {
        let alone = by(1, states);
        for threads in [2, 3, 8] {
            assert_eq!(by(threads, states), alone, "{states} states by {threads} threads");
        }
    }
}

/// The depth-first search must give the same counts and verdicts as the breadth-first search, and
/// its traces must lead to a violation. It may use at most 24 bytes for each state.
#[test]
fn depth_first_finds_what_breadth_first_finds() {
    let (mut refuted, mut held, mut longer) = (0, 0, 0);
    for (name, model, whole) in passes() {
        let found =
            search::of(&model, &[], Limits::default(), &mut |_| true).without_graph().depth_first();
        let steps = |found: &Exploration<Action>| {
            Kind::ALL.iter().map(|&kind| found.coverage.of(kind as u8).steps).collect::<Vec<_>>()
        };
        assert_eq!(found.stopped, None, "{name}");
        assert_eq!(found.progress.unique, whole.progress.unique, "{name}: unique");
        assert_eq!(found.coverage.all(), whole.coverage.all(), "{name}: generated and new");
        assert_eq!(steps(&found), steps(&whole), "{name}: steps");
        assert_eq!(found.marks, whole.marks, "{name}: marks");
        assert!(found.progress.depth >= whole.progress.depth, "{name}: depth");
        if found.progress.unique > 1_000 {
            let bytes = found.progress.visited_bytes as f64 / found.progress.unique as f64;
            assert!(bytes <= 24.0, "{name}: {bytes} bytes a state");
        }
        let can_judge = |&property: &Property| can_judge_depth_first(property);
        let asked: Vec<Property> = model.asked().filter(can_judge).collect();
        let ours = model.search(&asked, Limits::default(), &mut |_| true);
        let theirs = search::of(&model, &asked, Limits::default(), &mut |_| true)
            .without_graph()
            .depth_first();
        model.forget_steps();
        for &property in &asked {
            let (Some(short), Some(trace)) = (ours.trace(property), theirs.trace(property)) else {
                assert_eq!(ours.trace(property), theirs.trace(property), "{name}: {property}");
                held += 1;
                continue;
            };
            let step = |state, action: &Action| {
                assert!(model.actions(&state).contains(action), "{name}: {action} is possible");
                model.step(&state, action)
            };
            let end = trace.iter().fold(model.initial(), step);
            let ahead =
                model.violated_ahead(&end, &[search::number(property)], &mut Known::default());
            assert!(
                end.violated.has(property) || ahead.has(search::number(property)),
                "{name}: {property} is true where its trace leads"
            );
            refuted += 1;
            longer += usize::from(trace.len() > short.len());
        }
    }
    println!("{held} hold, {refuted} refuted, {longer} of them by a longer trace");
    assert!(held > enough(200) && refuted > enough(50) && longer > enough(10));
}

/// A limit stops a depth-first search, and no property is then reported as `holds`.
#[test]
fn a_limit_ends_depth_first_too() {
    let file = format!("{}/scenarios/quorums/crash-322.toml", models!());
    let scenario = Scenario::load(file).unwrap_or_else(|error| panic!("{error}"));
    let none = Limits::default();
    for (limits, goes_on, reason) in [
        (Limits { states: Some(100), ..none }, true, "the limit of states"),
        (Limits { time: Some(Duration::ZERO), ..none }, true, "the limit of time"),
        (Limits { memory_bytes: Some(1 << 10), ..none }, true, "the limit of memory"),
        (none, false, "an interruption"),
    ] {
        let report = Check::new(&scenario)
            .engine(Engine::DynamoDfs)
            .limits(limits)
            .progress(|_| goes_on)
            .run();
        let report = report.expect("a model");
        assert_eq!(report.limited_by(), Some(reason));
        assert!(report.properties().iter().all(|j| j.status != Status::Holds), "{reason}");
        assert!(report.properties().iter().all(|j| j.property().unwrap() != Property::Converges));
    }
}

#[test]
fn only_a_breadth_first_engine_calls_its_counterexample_a_shortest_one() {
    let file = format!("{}/scenarios/versions/versions-vector-clock.toml", models!());
    let scenario = Scenario::load(file).unwrap();
    for (engine, may_be_longer) in [
        (Engine::Dynamo, false),
        (Engine::StaterightBfs, false),
        (Engine::DynamoDfs, true),
        (Engine::StaterightDfs, true),
    ] {
        let report = Check::new(&scenario).engine(engine).run().unwrap();
        let run = report.properties().iter().find_map(|finding| finding.trace.as_ref()).unwrap();
        assert_eq!(run.may_be_longer, may_be_longer, "{engine:?}");
    }
}

mod stateright {
    use super::*;
    use dynamo_models::check::{CheckError, Finding, Report};
    use dynamo_models::stateright::{Order, can_judge, run};

    fn check_by(
        scenario: &Scenario,
        order: Order,
        limits: Limits,
        goes_on: bool,
    ) -> Result<Report, CheckError> {
        let engine = match order {
            Order::BreadthFirst => Engine::StaterightBfs,
            Order::DepthFirst => Engine::StaterightDfs,
        };
        Check::new(scenario).engine(engine).limits(limits).progress(move |_| goes_on).run()
    }

    /// Returns the names of the property and of its verdict, without the trace.
    fn name(finding: &Finding) -> (String, &'static str) {
        (finding.property().unwrap().to_string(), finding.word())
    }

    const ORDERS: [Order; 2] = [Order::BreadthFirst, Order::DepthFirst];

    #[test]
    fn both_of_stateright_s_checkers_count_as_ours_does() {
        let mut compared = 0;
        for (name, model, ours) in passes() {
            for order in ORDERS {
                let theirs = run(model.clone(), &[], order, Limits::default(), &mut |_| true);
                let what = format!("{name} by {order:?}");
                assert_eq!(theirs.stopped, None, "{what}");
                assert_eq!(theirs.progress.unique, ours.progress.unique, "{what}: unique");
                assert_eq!(theirs.progress.generated, ours.progress.generated, "{what}: generated");
                assert_eq!(theirs.marks, ours.marks, "{what}: marks");
                let is_deep_enough = theirs.progress.depth >= ours.progress.depth;
                assert!(is_deep_enough, "{what}: a state cannot be met sooner than breadth-first");
            }
            model.forget_steps();
            compared += 1;
        }
        println!("{compared} passes compared");
        assert!(compared > enough(80), "only {compared} passes are small");
    }

    /// Stateright's checkers give the same verdicts as our engine. Each of Stateright's traces
    /// leads to a violation, and none is shorter than our trace.
    #[test]
    #[ignore = "slow: `.ci/run slow` runs it"]
    fn both_of_stateright_s_checkers_judge_as_ours_does() {
        let small = passes().map(|(name, ..)| name).collect::<Vec<_>>();
        let (mut refuted, mut held, mut longer) = (0, 0, 0);
        let is_small = |name: &String| small.contains(name);
        for (scenario, question) in
            suite_up_to(SMALL).into_iter().filter(|(name, _)| is_small(name))
        {
            let ours = crate::verdicts_only(&question).run().expect("a model");
            if ours.history().is_some_and(|pass| pass.progress.unique >= SMALL) {
                continue;
            }
            for order in ORDERS {
                let what = format!("{scenario} by {order:?}");
                let theirs = check_by(&question, order, Limits::default(), true);
                let theirs = theirs.unwrap_or_else(|error| panic!("{what}: {error}"));
                let asked = |j: &&Finding| can_judge(j.property().unwrap());
                let judged: Vec<_> = ours.properties().iter().filter(asked).collect();
                let names: Vec<_> = judged.iter().map(|j| name(j)).collect();
                assert_eq!(
                    theirs.properties().iter().map(name).collect::<Vec<_>>(),
                    names,
                    "{what}"
                );
                for (ours, finding) in judged.into_iter().zip(theirs.properties()) {
                    let (Some(short), Some(trace)) = (ours.actions(), finding.actions()) else {
                        held += 1;
                        continue;
                    };
                    let model = theirs.model_of(finding.property().unwrap());
                    let step = |state, action: &Action| model.step(&state, action);
                    let end = trace.iter().fold(model.initial(), step);
                    assert!(
                        end.violated.has(finding.property().unwrap()),
                        "{what}: it leads elsewhere"
                    );
                    assert!(trace.len() >= short.len(), "{what}: ours is not the shortest");
                    refuted += 1;
                    longer += usize::from(trace.len() > short.len());
                }
            }
        }
        println!("{held} hold, {refuted} refuted, {longer} of them by a longer trace than ours");
        assert!(held > enough(200) && refuted > enough(50), "{held} hold, {refuted} refuted");
        assert!(longer > 0, "its traces are the shortest now: the legend may say so");
    }

    /// A limit stops Stateright's search too, and no property is then reported as `holds`.
    #[test]
    fn a_limit_is_never_a_pass() {
        let file = format!("{}/scenarios/quorums/crash-322.toml", models!());
        let scenario = Scenario::load(file).unwrap_or_else(|error| panic!("{error}"));
        let none = Limits::default();
        let limits = [
            (Limits { states: Some(100), ..none }, "the limit of states"),
            (Limits { time: Some(Duration::ZERO), ..none }, "the limit of time"),
        ];
        for order in ORDERS {
            for (limits, reason) in limits {
                let report = check_by(&scenario, order, limits, true).expect("a model");
                assert_eq!(report.limited_by(), Some(reason));
                assert!(report.properties().iter().all(|j| j.status != Status::Holds));
            }
            let report = check_by(&scenario, order, none, false).expect("a model");
            assert_eq!(report.limited_by(), Some("an interruption"));
            let memory = Limits { memory_bytes: Some(1 << 30), ..none };
            let refused = check_by(&scenario, order, memory, true);
            assert!(matches!(refused, Err(CheckError::Memory)));
        }
    }

    /// Stateright cannot check properties that concern the future of a state, such as availability.
    /// Its report therefore has no verdict on them.
    #[test]
    fn what_stateright_cannot_judge_is_left_out() {
        let file = format!("{}/scenarios/quorums/available-322.toml", models!());
        let scenario = Scenario::load(file).unwrap_or_else(|error| panic!("{error}"));
        let report = check_by(&scenario, ORDERS[1], Limits::default(), true);
        let judged = report.expect("a model").properties().to_vec();
        assert_eq!(
            judged.iter().map(|j| j.property().unwrap()).collect::<Vec<_>>(),
            [Property::NoLostWrite]
        );
        assert!(scenario.expect.len() > 1);
    }
}
