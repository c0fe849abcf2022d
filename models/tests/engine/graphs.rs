//! Tests `can-converge` on random graphs, against a naive fixpoint, and on some graphs with known
//! answers.

use dynamo_models::scenario::Property;
use dynamo_models::search::{
    self, Exploration, Goal, Limits, Marks, Space, Stopped, cut_off_within,
};
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::{BTreeMap, VecDeque};

/// A graph that starts at state 0. Each state is a pair: its steps, and whether the replicas agree
/// in this state. Each step is a pair too: its target state, and whether the step is a fault.
#[derive(Clone, Debug)]
struct Graph(Vec<(Vec<(usize, bool)>, bool)>);

impl Space for Graph {
    type State = usize;
    type Action = (usize, bool);

    fn initial(&self) -> usize {
        0
    }

    fn actions(&self, state: &usize) -> Vec<(usize, bool)> {
        self.0[*state].0.clone()
    }

    fn step(&self, state: &usize, &(to, fault): &(usize, bool), marks: &mut Marks) -> usize {
        marks.add(u32::from(fault) + 2 * u32::from(to == *state));
        to
    }

    fn violated(&self, _: &usize) -> dynamo_engine::Violated {
        Default::default()
    }

    fn is_fault(&self, action: &(usize, bool)) -> bool {
        action.1
    }

    fn goal(&self, state: &usize) -> Goal {
        match (self.0[*state].1, *state) {
            (false, _) => Goal::Missed,
            (true, 0) => Goal::Vacuous,
            (true, _) => Goal::Met,
        }
    }
}

impl Graph {
    /// Returns the distance from state 0 to each reachable state.
    fn layers(&self) -> BTreeMap<usize, usize> {
        let mut layers = BTreeMap::from([(0, 0)]);
        let mut queue = VecDeque::from([0]);
        while let Some(state) = queue.pop_front() {
            for &(to, _) in &self.0[state].0 {
                if !layers.contains_key(&to) {
                    layers.insert(to, layers[&state] + 1);
                    queue.push_back(to);
                }
            }
        }
        layers
    }

    /// Returns, for each state, whether a path without faults leads from it to a state in which the
    /// replicas agree. Computes the least fixpoint naively.
    fn can_agree(&self) -> Vec<bool> {
        let mut can: Vec<bool> = self.0.iter().map(|(_, agreed)| *agreed).collect();
        for _ in 0..=self.0.len() {
            let before = can.clone();
            for (state, (steps, _)) in self.0.iter().enumerate() {
                can[state] |= steps.iter().any(|&(to, fault)| !fault && before[to]);
            }
        }
        can
    }
}

fn converge<S: Space>(space: &S) -> Exploration<S::Action> {
    search::of(space, &[Property::CanConverge], Limits::default(), &mut |_| true).breadth_first()
}

fn graphs() -> impl Strategy<Value = Graph> {
    (1..24_usize).prop_flat_map(|states| {
        let steps = vec((0..states, prop::bool::weighted(0.3)), 0..4);
        vec((steps, prop::bool::weighted(0.15)), states).prop_map(Graph)
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_engine_and_a_fixpoint_agree_on_every_graph(graph in graphs()) {
        let (layers, can) = (graph.layers(), graph.can_agree());
        let found = converge(&graph);
        prop_assert_eq!(found.stopped, None);
        prop_assert_eq!(found.progress.unique, layers.len() as u64);
        let agreed = layers.keys().filter(|state| graph.0[**state].1);
        prop_assert_eq!(found.progress.agreed, agreed.clone().count() as u64);
        let written = agreed.filter(|state| **state != 0).count() as u64;
        prop_assert_eq!(found.progress.agreed_on_something, written);
        let first = layers.iter().filter(|(state, _)| !can[**state]).map(|(_, layer)| *layer).min();
        let trace = found.trace(Property::CanConverge);
        prop_assert_eq!(trace.map(<[_]>::len), first);
        if let Some(trace) = trace {
            prop_assert!(!can[trace.last().map_or(0, |step| step.0)]);
        }
        for &state in layers.keys() {
            prop_assert_eq!(cut_off_within(&graph, &state, usize::MAX).is_none(), can[state], "from {}", state);
        }
    }
}

/// Parses a graph from one text for each state. The text lists the states that its steps lead to.
/// `!` before a number marks that step as a fault, and `*` says that the replicas agree in this
/// state.
fn graph(states: &[&str]) -> Graph {
    let step = |word: &str| {
        let fault = word.starts_with('!');
        (word.trim_start_matches('!').parse().expect("a state"), fault)
    };
    let state = |text: &&str| {
        let words = text.split_whitespace();
        (words.clone().filter(|word| *word != "*").map(step).collect(), text.contains('*'))
    };
    Graph(states.iter().map(state).collect())
}

#[test]
fn known_graphs() {
    let cases: &[(&[&str], Option<usize>)] = &[
        (&["*"], None),
        (&[""], Some(0)),
        (&["1", "2", "*"], None),
        // A path to a goal state (`*`) does not count if it needs a fault (`!`). But the goal must
        // also be reachable from states that a fault leads to.
        (&["!1", "*"], Some(0)),
        (&["!1 2", "", "*"], Some(1)),
        (&["1 2", "3", "*", "0"], None),
        // A cycle from which no step leads out.
        (&["1 2", "3", "*", "1"], Some(1)),
        // A run leaves the goal states (`*`), and cannot return to them.
        (&["1 *", "2 *", "3", "2"], Some(2)),
        // This graph has two paths to one state, a duplicated step, and a step from a state to
        // itself.
        (&["0 1 1 2", "1 3", "3 !4", "*", "4"], Some(2)),
    ];
    for (states, expected) in cases {
        let found = converge(&graph(states));
        assert_eq!(found.trace(Property::CanConverge).map(<[_]>::len), *expected, "{states:?}");
        assert_eq!(found.stopped, None, "{states:?}");
    }
}

#[test]
fn the_marks_of_all_steps_come_together() {
    assert_eq!(converge(&graph(&["1", "*"])).marks, Marks(0b1));
    assert_eq!(converge(&graph(&["!1 0", "!1"])).marks, Marks(0b1110));
    assert_eq!(converge(&graph(&["*"])).marks, Marks::default());
}

/// If a limit stops the search, `can-converge` is inconclusive, even if no state seen so far can
/// reach agreement.
#[test]
fn before_the_end_nothing_is_said() {
    let mut line: Vec<String> = (1..5_000).map(|next| next.to_string()).collect();
    line.push(String::new());
    let line: Vec<&str> = line.iter().map(String::as_str).collect();
    let line = graph(&line);
    assert_eq!(converge(&line).trace(Property::CanConverge).map(<[_]>::len), Some(0));
    let none = Limits::default();
    let asked = [Property::CanConverge, Property::DurableF];
    for (limits, stopped) in [
        (Limits { states: Some(3_000), ..none }, Stopped::States),
        (Limits { memory_bytes: Some(60_000), ..none }, Stopped::Memory),
    ] {
        let found = search::of(&line, &asked, limits, &mut |_| true).breadth_first();
        assert_eq!((found.stopped, found.refuted.len()), (Some(stopped), 0));
        assert!(found.hit_limit());
    }
    let with = search::of(&line, &asked, none, &mut |_| true).breadth_first().progress.memory_bytes;
    let without = search::of(&line, &[Property::DurableF], none, &mut |_| true)
        .breadth_first()
        .progress
        .memory_bytes;
    assert!(with > without + 5_000 * 16, "the steps are counted: {without} {with}");
}
