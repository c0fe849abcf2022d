//! Tests the engine on Stateright models that have nothing to do with Dynamo. The models are random
//! graphs with several initial states, ignored actions and a boundary. The tests compare the
//! engine's verdicts with a direct computation, and its state counts with Stateright's checker.

use dynamo_engine::{
    self as engine, Checkpoint, Limits, PropertyKind, Report, Search, Spill, Stopped, Verdict,
    fingerprint,
};
use stateright::actor::{Actor, ActorModel, Id, LossyNetwork, Network, Out};
use stateright::{Checker as _, Expectation, Model, Property};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::num::NonZero;

#[derive(Clone, Debug, Default)]
struct Graph {
    initial: Vec<usize>,
    /// For each state, where each of its actions leads.
    edges: Vec<Vec<Option<usize>>>,
    outside: BTreeSet<usize>,
    marked: BTreeSet<usize>,
}

impl Model for Graph {
    type State = usize;
    type Action = usize;

    fn init_states(&self) -> Vec<usize> {
        self.initial.clone()
    }

    fn actions(&self, state: &usize, actions: &mut Vec<usize>) {
        actions.extend(0..self.edges[*state].len());
    }

    fn next_state(&self, state: &usize, action: usize) -> Option<usize> {
        self.edges[*state][action]
    }

    fn within_boundary(&self, state: &usize) -> bool {
        !self.outside.contains(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::eventually("gets marked", |graph: &Graph, at| graph.marked.contains(at)),
            Property::always("unmarked", |graph: &Graph, at| !graph.marked.contains(at)),
            Property::sometimes("marked", |graph: &Graph, at| graph.marked.contains(at)),
            // This property is always true. It forces both the engine and Stateright's checker to
            // visit every state, because they stop early only when all properties are refuted.
            Property::always("true", |_, _| true),
        ]
    }
}

impl Graph {
    fn random(seed: u64) -> Graph {
        let mut draws = (0_u64..).map(|draw| fingerprint(&(seed, draw)) as usize);
        let mut below = |end: usize| draws.next().unwrap() % end;
        let (states, mut graph) = (2 + below(12), Graph::default());
        graph.initial = (0..below(4)).map(|_| below(states)).collect();
        for state in 0..states {
            let edges = (0..below(4)).map(|_| (below(5) > 0).then(|| below(states)));
            graph.edges.push(edges.collect());
            graph.outside.extend((below(7) == 0).then_some(state));
            graph.marked.extend((below(4) == 0).then_some(state));
        }
        graph
    }

    /// Returns a graph in which the states 0 to `last` form a chain. Only the last state is marked.
    fn chain(last: usize) -> Graph {
        let edges = (0..=last).map(|state| vec![(state < last).then_some(state + 1)]).collect();
        Graph { initial: vec![0], edges, marked: [last].into(), ..Graph::default() }
    }

    /// Returns, for each n, the set of states that runs reach after exactly n steps. A run
    /// continues only from unmarked states within the boundary. The list is longer than any run
    /// without a cycle, so its last set is empty unless some run has a cycle.
    fn layers(&self) -> Vec<BTreeSet<usize>> {
        let first = self.initial.iter().copied().filter(|state| self.within_boundary(state));
        let next = |layer: &BTreeSet<usize>| {
            let open = layer.iter().filter(|state| self.is_open(state));
            Some(open.flat_map(|state| self.next_states(state)).collect())
        };
        std::iter::successors(Some(first.collect()), next).take(self.edges.len() + 2).collect()
    }

    fn is_open(&self, state: &usize) -> bool {
        self.within_boundary(state) && !self.marked.contains(state)
    }

    fn steps_to_a_mark(&self) -> Option<usize> {
        let is_marked = |state: &usize| self.within_boundary(state) && self.marked.contains(state);
        self.layers().iter().position(|layer| layer.iter().any(is_marked))
    }

    /// Whether every run reaches a marked state. Returns `None` if that depends on states beyond
    /// the boundary.
    fn gets_marked(&self) -> Option<bool> {
        let layers = self.layers();
        let is_dead_end = |state| self.is_open(state) && self.next_states(state).is_empty();
        if !layers[layers.len() - 1].is_empty() || layers.iter().flatten().any(is_dead_end) {
            return Some(false);
        }
        layers.iter().flatten().all(|state| self.within_boundary(state)).then_some(true)
    }
}

fn graphs(count: u64) -> impl Iterator<Item = Graph> {
    (0..count).map(Graph::random)
}

fn verdict<S, A>(report: &Report<S, A>, name: &str) -> Option<bool> {
    match report.finding(name).unwrap().verdict {
        Verdict::Holds => Some(true),
        Verdict::Refuted => Some(false),
        Verdict::Inconclusive(_) => None,
    }
}

fn states(report: &Report<usize, usize>, name: &str) -> Option<Vec<usize>> {
    Some(report.finding(name).unwrap().path.clone()?.into_states())
}

#[test]
fn the_counts_are_those_of_stateright() {
    for mut graph in graphs(200) {
        // Remove duplicate initial states. Stateright would expand each duplicate again, and its
        // counts would differ.
        graph.initial = Vec::from_iter(BTreeSet::from_iter(graph.initial));
        let ours = Search::model(&graph).breadth_first().progress;
        let theirs = graph.clone().checker().spawn_bfs().join();
        let counts = (theirs.unique_state_count() as u64, theirs.state_count() as u64);
        assert_eq!((ours.unique, ours.generated), counts, "{graph:?}");
    }
}

#[test]
fn always_and_sometimes_have_shortest_paths() {
    let mut lengths = BTreeSet::new();
    for graph in graphs(1000) {
        let (report, steps) = (Search::model(&graph).breadth_first(), graph.steps_to_a_mark());
        assert_eq!(verdict(&report, "unmarked"), Some(steps.is_none()), "{graph:?}");
        assert_eq!(verdict(&report, "marked"), Some(steps.is_some()), "{graph:?}");
        for path in ["unmarked", "marked"].map(|name| states(&report, name)) {
            assert_eq!(path.as_ref().map(|path| path.len() - 1), steps, "{graph:?}");
            assert!(path.is_none_or(|path| graph.marked.contains(&path[path.len() - 1])));
        }
        lengths.insert(steps);
    }
    assert!(lengths.contains(&None) && lengths.contains(&Some(3)), "{lengths:?}");
}

#[test]
fn eventually_is_refuted_by_a_cycle_or_a_dead_end_and_not_by_the_boundary() {
    let mut cases = BTreeSet::new();
    for graph in graphs(1000) {
        let report = Search::model(&graph).breadth_first();
        let holds = verdict(&report, "gets marked");
        assert_eq!(holds, graph.gets_marked(), "{graph:?}");
        let (run, cycle_start) = (states(&report, "gets marked"), report.findings[0].cycle_start);
        assert_eq!(run.is_some(), holds == Some(false));
        if let Some(run @ [.., last]) = run.as_deref() {
            assert!(run.iter().all(|state| graph.is_open(state)), "{graph:?}");
            match cycle_start {
                Some(start) => assert!(start + 1 < run.len() && run[start] == *last, "{graph:?}"),
                None => assert_eq!(graph.next_states(last), [0; 0], "{graph:?}"),
            }
        }
        cases.insert((holds, cycle_start.is_some()));
    }
    assert_eq!(cases.len(), 4, "{cases:?}");
}

#[test]
fn weak_fairness_forces_only_an_action_that_stays_possible() {
    // Action 0 goes back and forth between states 0 and 1. Action 1 leads to the marked state 2. It
    // is always enabled in state 0; `exit` decides whether it is enabled in state 1.
    let graph = |exit| Graph {
        edges: vec![vec![Some(1), Some(2)], vec![Some(0), exit], vec![]],
        ..Graph::chain(2)
    };
    let fair = |graph| verdict(&Search::model(&graph).weakly_fair().breadth_first(), "gets marked");
    assert_eq!((fair(graph(Some(2))), fair(graph(None))), (Some(true), Some(false)));
    let unfair = Search::model(&graph(Some(2))).breadth_first().findings[0].to_string();
    let lasso = "Path[2]:\n- 0\n- 0\nThe actions from number 1 on repeat for ever.\n";
    assert_eq!(unfair, format!("eventually \"gets marked\": refuted\n{lasso}"));
}

#[test]
fn checkpoints_and_the_disk_give_the_same_report() {
    let two = Limits { threads: 2.try_into().ok(), ..Limits::default() };
    for graph in graphs(24) {
        let folder = tempfile::tempdir().unwrap();
        let (checkpoint, spill) =
            (Checkpoint::new(folder.path(), ""), Spill::new(folder.path(), ""));
        let search = || Search::model(&graph).limits(two);
        let expected = search().breadth_first().to_string();
        // Search twice. The second round resumes from the files that the first round wrote.
        for _ in 0..2 {
            assert_eq!(search().with_checkpoint(&checkpoint).unwrap().to_string(), expected);
            assert_eq!(search().on_disk(&spill).unwrap().to_string(), expected);
        }
    }
}

#[test]
fn searches_without_a_graph_do_not_decide_eventually() {
    for graph in graphs(100) {
        let whole = Search::model(&graph).breadth_first();
        let deep = Search::model(&graph).depth_first();
        assert_eq!(deep.progress.unique, whole.progress.unique);
        assert_eq!(verdict(&deep, "unmarked"), verdict(&whole, "unmarked"));
        assert_eq!(verdict(&deep, "gets marked"), None);
    }
    let walked = Search::model(&Graph::chain(5)).random_walks(100);
    let verdicts = ["gets marked", "unmarked", "marked", "true"].map(|name| verdict(&walked, name));
    assert_eq!(verdicts, [None, Some(false), Some(true), None]);
}

#[test]
fn random_walks_find_the_same_runs_with_any_number_of_threads() {
    // Each step ends the walk with a chance of one half, so many walks precede the first long one.
    let edges = (0..8).map(|at| vec![Some(at + 1), Some(9)]).chain([vec![], vec![]]).collect();
    let graph = Graph { initial: vec![0], edges, marked: [8].into(), ..Graph::default() };
    let [one, several] = [1, 4].map(|threads| {
        let limits = Limits { threads: NonZero::new(threads), ..Limits::default() };
        Search::model(&graph).limits(limits).random_walks(20_000)
    });
    for report in [&one, &several] {
        assert_eq!(verdict(report, "unmarked"), Some(false));
        // The search ends with the walk that reaches the limit, although its batch has more.
        assert!((20_000..20_012).contains(&report.progress.generated), "{:?}", report.progress);
    }
    assert_eq!(one.progress, several.progress);
    assert_eq!(format!("{:?}", one.findings), format!("{:?}", several.findings));
}

#[test]
#[should_panic(expected = "checks only invariants")]
fn a_depth_first_search_of_a_space_refuses_liveness() {
    struct Still;
    impl engine::Space for Still {
        type State = ();
        type Action = ();
        fn initial(&self) {}
        fn actions(&self, (): &()) -> Vec<()> {
            Vec::new()
        }
        fn step(&self, (): &(), (): &(), _: &mut engine::Marks) {}
        fn violated(&self, (): &()) -> engine::Violated {
            engine::Violated::default()
        }
    }
    Search::space(&Still, &[engine::Property::new(0, PropertyKind::Liveness)]).depth_first();
}

#[test]
fn a_limit_leaves_properties_inconclusive_and_a_checkpoint_continues() {
    let (graph, folder) = (Graph::chain(20), tempfile::tempdir().unwrap());
    let checkpoint = Checkpoint::new(folder.path(), "chain");
    let limits = Limits { states: Some(5), ..Limits::default() };
    let part = Search::model(&graph).limits(limits).with_checkpoint(&checkpoint).unwrap();
    assert_eq!((part.progress.unique, part.stopped), (5, Some(Stopped::States)));
    let inconclusive = Verdict::Inconclusive("the limit of states");
    assert!(part.findings.iter().all(|finding| finding.verdict == inconclusive), "{part}");

    let mut fewest = u64::MAX;
    let search = Search::model(&graph).progress(|progress| {
        fewest = fewest.min(progress.unique);
        true
    });
    let rest = search.with_checkpoint(&checkpoint).unwrap();
    assert_eq!(rest.to_string(), Search::model(&graph).breadth_first().to_string());
    assert_eq!(fewest, 5);
}

#[test]
fn an_interruption_ends_all_passes() {
    let mut calls = 0;
    let graph = Graph::chain(20);
    let search = Search::model(&graph).progress(|_| {
        calls += 1;
        false
    });
    let report = search.breadth_first();
    assert_eq!((calls, verdict(&report, "gets marked"), report.holds()), (1, None, false));
}

/// A test actor that replies to each number with the next higher one, up to 3. Its state is the
/// largest number that it has received.
struct Player;

impl Actor for Player {
    type Msg = u8;
    type State = u8;
    type Timer = ();
    type Random = ();
    type Storage = ();

    fn on_start(&self, id: Id, _: &Option<()>, out: &mut Out<Self>) -> u8 {
        if id == Id::from(0) {
            out.send(Id::from(1), 1);
        }
        0
    }

    fn on_msg(&self, _: Id, state: &mut Cow<u8>, from: Id, number: u8, out: &mut Out<Self>) {
        if number > **state {
            *state.to_mut() = number;
            if number < 3 {
                out.send(from, number + 1);
            }
        }
    }
}

fn players(loss: LossyNetwork) -> ActorModel<Player> {
    ActorModel::new((), ())
        .actors([Player, Player])
        .init_network(Network::new_unordered_nonduplicating([]))
        .lossy_network(loss)
        .property(Expectation::Eventually, "ends", |_, state| *state.actor_states[1] == 3)
}

#[test]
fn actors_are_searched_with_their_network() {
    assert!(Search::model(&players(LossyNetwork::No)).breadth_first().holds());
    let model = players(LossyNetwork::Yes).property(Expectation::Always, "true", |_, _| true);
    let report = Search::model(&model).breadth_first();
    assert_eq!(verdict(&report, "ends"), Some(false));
    let theirs = model.checker().spawn_bfs().join();
    assert_eq!(report.progress.unique, theirs.unique_state_count() as u64);
}

#[test]
fn a_model_may_have_more_properties_than_one_pass() {
    for before in [engine::MOST_PROPERTIES - 1, engine::MOST_PROPERTIES] {
        let add = |model: ActorModel<Player>, number: usize| {
            model.property(Expectation::Always, number.to_string().leak(), |_, _| true)
        };
        let model = (0..before).fold(players(LossyNetwork::No), add);
        let model =
            model.property(Expectation::Always, "idle", |_, state| *state.actor_states[0] == 0);
        let report = Search::model(&model).breadth_first();
        let refuted = report.findings.iter().filter(|finding| finding.verdict != Verdict::Holds);
        assert_eq!(
            Vec::from_iter(refuted.map(|it| (it.name, it.verdict))),
            [("idle", Verdict::Refuted)]
        );
    }
}
