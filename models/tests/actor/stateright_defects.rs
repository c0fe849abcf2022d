//! Demonstrates the defects in Stateright 0.31's search and hashing that this project works around.
//!
//! Every test asserts the *defective* behaviour. If a test fails after an upgrade, the defect is
//! gone. Then reconsider the workaround that its comment names.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

use stateright::util::HashableHashSet;
use stateright::{Checker, HasDiscoveries, Model, Property, Representative};

// Defects in the length of traces.

/// A model with two counters from 0 to 20. One of its properties always holds, which keeps the
/// search from stopping early.
struct Grid;

impl Model for Grid {
    type State = (u8, u8);
    type Action = bool;

    fn init_states(&self) -> Vec<Self::State> {
        vec![(0, 0)]
    }

    fn actions(&self, _: &Self::State, actions: &mut Vec<bool>) {
        actions.extend([false, true]);
    }

    fn next_state(&self, &(x, y): &Self::State, up: bool) -> Option<Self::State> {
        Some(if up { (x, y + 1) } else { (x + 1, y) })
    }

    fn within_boundary(&self, &(x, y): &Self::State) -> bool {
        x <= 20 && y <= 20
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("x < 2", |_, s: &(u8, u8)| s.0 < 2),
            Property::always("holds", |_, _| true),
            Property::sometimes("y = 1", |_, s: &(u8, u8)| s.1 == 1),
        ]
    }
}

/// Stateright defect: a later violation replaces an earlier one, even if the search is told to stop
/// at the first. So a breadth-first counterexample is not the shortest. Our own engine keeps the
/// first violation.
#[test]
fn breadth_first_traces_are_not_the_shortest() {
    for finish in [HasDiscoveries::All, HasDiscoveries::AnyFailures] {
        let found = Grid.checker().finish_when(finish).spawn_bfs().join();
        let steps = |name| found.discovery(name).expect(name).into_actions().len();
        assert_eq!(steps("x < 2"), 40, "the shortest counterexample has 2");
        assert_eq!(steps("y = 1"), 21, "the shortest example has 1");
    }
}

// Defects in symmetry reduction.

/// Six interchangeable counters from 0 to 3.
struct Counters;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Counts([u8; 6]);

impl Representative for Counts {
    fn representative(&self) -> Self {
        let mut sorted = self.clone();
        sorted.0.sort_unstable();
        sorted
    }
}

impl Model for Counters {
    type State = Counts;
    type Action = usize;

    fn init_states(&self) -> Vec<Counts> {
        vec![Counts([0; 6])]
    }

    fn actions(&self, _: &Counts, actions: &mut Vec<usize>) {
        actions.extend(0..6);
    }

    fn next_state(&self, state: &Counts, i: usize) -> Option<Counts> {
        let mut next = state.clone();
        next.0[i] += 1;
        (next.0[i] <= 3).then_some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("holds", |_, _| true)]
    }
}

/// Only depth-first search and simulation use `symmetry()`; breadth-first search and the Explorer
/// ignore it without a warning. Our own symmetry reduction is part of the model, so every engine
/// has it.
#[test]
fn breadth_first_search_ignores_symmetry() {
    let dfs = Counters.checker().symmetry().spawn_dfs().join();
    assert_eq!(dfs.unique_state_count(), 84);
    let bfs = Counters.checker().symmetry().spawn_bfs().join();
    assert_eq!(bfs.unique_state_count(), 4096, "one of each orbit is 84");
}

// Defects in `eventually` properties.

/// A test model that walks through a graph, starting at vertex 0. Every walk should reach `goal`.
struct Walk {
    edges: &'static [(u8, u8)],
    goal: u8,
    boundary: u8,
}

impl Model for Walk {
    type State = u8;
    type Action = u8;

    fn init_states(&self) -> Vec<u8> {
        vec![0]
    }

    fn actions(&self, &from: &u8, actions: &mut Vec<u8>) {
        actions.extend(self.edges.iter().filter(|e| e.0 == from).map(|e| e.1));
    }

    fn next_state(&self, _: &u8, to: u8) -> Option<u8> {
        Some(to)
    }

    fn within_boundary(&self, state: &u8) -> bool {
        *state <= self.boundary
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::eventually("goal", |walk, s| *s == walk.goal)]
    }
}

/// Whether breadth-first and depth-first search report a walk that misses the goal.
fn misses(edges: &'static [(u8, u8)], goal: u8, boundary: u8) -> [bool; 2] {
    let walk = || Walk { edges, goal, boundary }.checker();
    let bfs = walk().spawn_bfs().join().discovery("goal");
    let dfs = walk().spawn_dfs().join().discovery("goal");
    [bfs.is_some(), dfs.is_some()]
}

/// Stateright defect: `eventually` does not report a cycle that never reaches the goal. We avoid
/// the defect by using only `always` properties, which depend only on the run so far.
#[test]
fn eventually_misses_a_cycle() {
    let found = misses(&[(0, 1), (1, 0), (1, 2)], 2, 9);
    assert_eq!(found, [false, false], "0 1 0 1 … never reaches 2");
}

/// Stateright defect: when two paths reach the same state, `eventually` considers only the first
/// path. So the verdict depends on the order of the actions and on the kind of search. We avoid the
/// defect by using only `always` properties.
#[test]
fn eventually_depends_on_the_order_of_actions() {
    let found = misses(&[(0, 1), (0, 2), (1, 3), (2, 3)], 1, 9);
    assert_eq!(found, [false, true], "0 2 3 never reaches 1");
    let found = misses(&[(0, 2), (0, 1), (1, 3), (2, 3)], 1, 9);
    assert_eq!(found, [true, false], "0 2 3 never reaches 1");
}

/// Stateright defect: a state whose successors are all beyond the search boundary counts as final,
/// so `eventually` fails wrongly. Our models need no boundary: a scenario has finitely many
/// requests and faults, and the state counts the faults so far.
#[test]
fn eventually_is_violated_at_the_boundary() {
    let edges = &[(0, 1), (1, 2)];
    assert_eq!(misses(edges, 2, 2), [false, false]);
    assert_eq!(misses(edges, 2, 1), [true, true], "every walk reaches 2");
}

// Defects in hashing.

fn same_hash<T: Hash + PartialEq>(left: &T, right: &T) -> bool {
    assert!(left != right, "different values");
    let build = BuildHasherDefault::<DefaultHasher>::default();
    build.hash_one(left) == build.hash_one(right)
}

/// Builds a collection of type `T` from `numbers`.
fn of<T: FromIterator<u8>>(numbers: &[u8]) -> T {
    numbers.iter().copied().collect()
}

/// Stateright's sets hash their elements without the length. So the pair of sets `({1}, {})` has
/// the same hash as `({}, {1})`. Our states avoid the defect by not using these sets.
#[test]
fn adjacent_hashable_sets_collide() {
    type Sets = (HashableHashSet<u8>, HashableHashSet<u8>);
    let (left, right): (Sets, Sets) = ((of(&[1]), of(&[])), (of(&[]), of(&[1])));
    assert!(same_hash(&left, &right), "hashes should differ");
}

/// The `imbl` collections hash their elements without the length. So the pair of sets `({1, 2},
/// {})` has the same hash as `({1}, {2})`. The std collections hash their length first. Our model's
/// disk contains an `imbl` map, and therefore hashes the length itself.
#[test]
fn adjacent_imbl_collections_collide() {
    fn collide<T: FromIterator<u8> + Hash + PartialEq>() -> bool {
        same_hash::<(T, T)>(&(of(&[1, 2]), of(&[])), &(of(&[1]), of(&[2])))
    }
    assert!(collide::<im::OrdSet<u8>>(), "hashes should differ");
    assert!(collide::<im::Vector<u8>>(), "hashes should differ");
    assert!(!collide::<BTreeSet<u8>>() && !collide::<Vec<u8>>());
    let map = |keys: &[u8]| -> im::OrdMap<u8, ()> { keys.iter().map(|k| (*k, ())).collect() };
    let (left, right) = ((map(&[1, 2]), map(&[])), (map(&[1]), map(&[2])));
    assert!(same_hash(&left, &right), "hashes should differ");
}
