//! Tests `converges`: on random graphs against the definition of a fair run, and on the cluster
//! model.

use crate::named;
use dynamo_engine as engine;
use dynamo_models::check::{Check, Status};
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::Property;
use dynamo_models::search::{self, Duty, Goal, Limits, Marks, Space, Spill};
use dynamo_models::trace::{
    Found, Lasso, Trace, TraceFile, counterexample, mermaid, replay_on_core, svg, text,
};
use dynamo_protocol::node::Node;
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::BTreeSet;

/// A step of the graph: (target state, id of the fairness constraint that the step fulfils). The id
/// 0 marks a fault.
type Step = (usize, u64);

#[derive(Clone, Debug)]
struct State {
    steps: Vec<Step>,
    held_back: Vec<u64>,
    agrees: bool,
}

/// A graph that starts at state 0.
#[derive(Clone, Debug)]
struct Graph(Vec<State>);

impl Space for Graph {
    type State = usize;
    type Action = Step;

    fn initial(&self) -> usize {
        0
    }

    fn actions(&self, state: &usize) -> Vec<Step> {
        self.0[*state].steps.clone()
    }

    fn step(&self, _: &usize, step: &Step, _: &mut Marks) -> usize {
        step.0
    }

    fn violated(&self, _: &usize) -> engine::Violated {
        engine::Violated::default()
    }

    fn is_fault(&self, step: &Step) -> bool {
        step.1 == 0
    }

    fn duty(&self, _: &usize, step: &Step) -> Option<Duty> {
        (step.1 != 0).then_some(Duty::Recurring(step.1))
    }

    fn held_back(&self, state: &usize) -> Vec<Duty> {
        self.0[*state].held_back.iter().copied().map(Duty::Recurring).collect()
    }

    fn goal(&self, state: &usize) -> Goal {
        if self.0[*state].agrees { Goal::Met } else { Goal::Missed }
    }
}

impl Graph {
    /// Returns the states that are reachable from `from` in one or more steps that `may` allows.
    fn after(&self, from: usize, may: &dyn Fn(&Step) -> bool) -> BTreeSet<usize> {
        let (mut seen, mut work) = (BTreeSet::new(), vec![from]);
        while let Some(state) = work.pop() {
            let steps = self.0[state].steps.iter().filter(|step| may(step));
            work.extend(steps.map(|step| step.0).filter(|to| seen.insert(*to)));
        }
        seen
    }

    /// Returns whether a cycle is a counterexample to `converges`. The cycle visits `states` and
    /// fulfils the fairness obligations `duties` forever. It is a counterexample if it is fair and
    /// has a state without agreement.
    fn diverges(&self, states: &BTreeSet<usize>, duties: &BTreeSet<u64>) -> bool {
        let all = || states.iter().map(|state| &self.0[*state]);
        let is_starved = |duty: u64| {
            let offers = |state: &State| state.steps.iter().any(|step| step.1 == duty);
            all().all(|state| offers(state) || state.held_back.contains(&duty))
                && all().any(offers)
                && !duties.contains(&duty)
        };
        all().any(|state| !state.agrees) && !(1..=3).any(is_starved)
    }

    /// Returns whether the graph has a counterexample to `converges`. Tries every set of reachable
    /// states as the set in which a run stays forever.
    fn has_lasso(&self) -> bool {
        let reachable = Vec::from_iter(self.after(0, &|_| true).into_iter().chain([0]));
        (1..1_u32 << reachable.len()).any(|set| {
            let is_in = |index: &usize| set >> index & 1 == 1;
            let states =
                BTreeSet::from_iter((0..reachable.len()).filter(is_in).map(|it| reachable[it]));
            let is_within = |step: &Step| step.1 != 0 && states.contains(&step.0);
            let steps = || states.iter().flat_map(|state| &self.0[*state].steps);
            let ends = states.len() == 1 && steps().all(|step| step.1 == 0);
            (ends || states.iter().all(|&state| self.after(state, &is_within) == states))
                && self
                    .diverges(&states, &steps().filter(|it| is_within(it)).map(|it| it.1).collect())
        })
    }

    fn is_lasso(&self, run: &[Step]) -> bool {
        let states = Vec::from_iter([0].into_iter().chain(run.iter().map(|step| step.0)));
        let last = states[run.len()];
        let ends = self.0[last].steps.iter().all(|step| step.1 == 0);
        run.iter().zip(&states).all(|(step, from)| self.0[*from].steps.contains(step))
            && (0..run.len() + usize::from(ends)).any(|stem| {
                let duties = BTreeSet::from_iter(run[stem..].iter().map(|step| step.1));
                states[stem] == last
                    && !duties.contains(&0)
                    && self.diverges(&states[stem..].iter().copied().collect(), &duties)
            })
    }
}

fn graphs() -> impl Strategy<Value = Graph> {
    (1..8_usize).prop_flat_map(|states| {
        let parts =
            (vec((0..states, 0..4_u64), 0..4), vec(1..4_u64, 0..2), prop::bool::weighted(0.7));
        let state = parts.prop_map(|(steps, held_back, agrees)| State { steps, held_back, agrees });
        vec(state, states).prop_map(Graph)
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_engine_finds_a_lasso_exactly_if_the_definition_has_one(graph in graphs()) {
        let asked = [Property::Converges, Property::CanConverge];
        let found = search::of(&graph, &asked, Limits::default(), &mut |_| true).breadth_first();
        let lasso = found.trace(Property::Converges);
        prop_assert_eq!(lasso.is_some(), graph.has_lasso());
        prop_assert!(lasso.is_none_or(|lasso| graph.is_lasso(lasso)), "{:?}", lasso);
        prop_assert!(lasso.is_some() || found.trace(Property::CanConverge).is_none());
    }
}

/// The graph models two timers. If they fire alternately, the run cycles between states 0 and 1
/// forever. If one timer fires twice in a row, the run ends in agreement.
#[test]
fn a_livelock_refutes_only_the_strong_property_in_memory_and_on_disk() {
    let state =
        |steps: &[Step], agrees| State { steps: steps.into(), held_back: Vec::new(), agrees };
    let turns =
        [state(&[(1, 1), (2, 2)], false), state(&[(2, 1), (0, 2)], false), state(&[], true)];
    let (asked, folder) = ([Property::Converges, Property::CanConverge], tempfile::tempdir());
    let (graph, spill) =
        (Graph(turns.into()), Spill::new(folder.as_ref().expect("a folder").path(), ""));
    let in_memory = search::of(&graph, &asked, Limits::default(), &mut |_| true).breadth_first();
    assert_eq!(in_memory.refuted, [(Property::Converges, vec![(1, 1), (0, 2)])]);
    let on_disk = search::of(&graph, &asked, Limits::default(), &mut |_| true).on_disk(&spill);
    assert_eq!(on_disk.expect("it ends").refuted, in_memory.refuted);
}

fn lasso_of(name: &str) -> Trace {
    let found =
        counterexample(&named(name), Some(Property::Converges), Limits::default(), &mut |_| true);
    let Ok(Found::Trace(trace)) = found else { panic!("{name} does not converge") };
    *trace
}

#[test]
fn every_format_shows_the_cycle_of_a_livelock() {
    let trace = lasso_of("reap-livelock");
    let Lasso { stem, cycle } = trace.lasso().expect("a lasso");
    assert!(cycle > 0 && trace.before(stem) == trace.last());
    assert_eq!(trace.point_of_no_return(), None, "some run always leads out of it");
    let words = format!("cycle: steps {} to {} repeat for ever", stem + 1, stem + cycle);
    let story = trace.story().remove(stem);
    for shown in [text::text(&trace), mermaid::mermaid(&trace), svg::played(&trace), story] {
        assert!(shown.contains(&words), "{shown}");
    }
    let mut file = TraceFile::from_json(&TraceFile::of(&trace).to_json()).expect("it reads");
    assert_eq!(replay_on_core(&file).expect("it replays").lasso(), file.lasso);
    file.lasso = Some(Lasso { stem: stem + 1, cycle: cycle - 1 });
    assert!(replay_on_core(&file).is_err());
}

/// A trace file may end at the step after which the violation is unavoidable (the point of no
/// return). Earlier versions wrote such files, and they must still replay as counterexamples.
#[test]
fn a_run_that_ends_apart_has_a_point_of_no_return_and_replays_from_there() {
    let mut trace = lasso_of("commit-crash-send-exchange-off");
    assert_eq!(trace.lasso(), Some(Lasso { stem: trace.steps.len(), cycle: 0 }));
    assert!(trace.why().is_some_and(|why| why.ends_with("the owners hold different copies")));
    let point = trace.point_of_no_return().expect("nothing repairs");
    assert!(point < trace.steps.len());
    trace.steps.truncate(point);
    let file = TraceFile::of(&trace);
    assert_eq!((file.property.as_deref(), file.lasso), (Some("converges"), None));
    assert!(replay_on_core(&file).expect("it replays").refutes());
}

#[test]
fn the_final_read_counts_only_without_anti_entropy() {
    let fairness = |name| {
        let report = Check::new(&named(name)).run().expect("a model");
        let converges =
            report.properties().iter().find(|it| it.property().unwrap() == Property::Converges);
        assert_eq!(converges.map(|it| it.status), Some(Status::Holds));
        report.fairness().expect("it is stated")
    };
    assert!(fairness("converges-no-faults").contains("the final read"));
    assert!(!fairness("commit-crash-send").contains("the final read"));
}

/// An audit rebuilds a node from a checkpoint in the node's journal. The rebuilt node must remember
/// which tombstones the real node had removed, so that it refuses them as the real node does.
#[test]
fn a_recalled_node_remembers_the_tombstones_that_it_has_removed() {
    let model = ClusterModel::new(&named("reap-two-keys")).expect("a model");
    let run = Trace::random(&model, 100, |_| 0);
    assert_eq!(run.last().run.ghost.reaped.len(), 2);
    for node in run.steps.iter().flat_map(|step| &step.after.nodes).filter_map(|host| host.up()) {
        let recalled = Node::recall(model.config().clone(), node.store().clone(), &node.memory());
        assert_eq!(recalled.as_ref(), Some(node));
    }
}
