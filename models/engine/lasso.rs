//! Finds and verifies liveness counterexamples by exploring from a single state. This needs no
//! graph of the whole state space. Such a counterexample is a *lasso*: a path followed by a cycle.
//! `fairness.rs` has the exact definition.

use crate::fairness::{Duty, Edge, Graph, HELD_BACK, OUTSIDE, starved};
use crate::property::Goal;
use crate::space::{Marks, Space};
use std::collections::{HashMap, HashSet};

/// [`fair_run`] gives up after this many steps, and then returns no counterexample.
const LONGEST: usize = 4096;

/// The size at which [`Survey`] clears its cache.
const MOST_REMEMBERED: usize = 1 << 22;

/// Returns the enabled actions that fairness requires in `state`, each with its fairness constraint
/// (duty). If one action has [`Duty::Once`], the result contains that action alone.
fn duties<S: Space>(space: &S, state: &S::State) -> Vec<(Duty, S::Action)> {
    let owed = |action| Some((space.duty(state, &action)?, action));
    let mut all: Vec<_> = space.actions(state).into_iter().filter_map(owed).collect();
    match all.iter().position(|(duty, _)| *duty == Duty::Once) {
        Some(place) => vec![all.swap_remove(place)],
        None => all,
    }
}

fn is_passing<A>(duties: &[(Duty, A)]) -> bool {
    matches!(duties, [(Duty::Once, _)])
}

fn step<S: Space>(space: &S, state: &S::State, action: &S::Action) -> S::State {
    space.step(state, action, &mut Marks::default())
}

/// The part of the state graph that is reachable from one root state through repeatable fair
/// actions (`Duty::Recurring`). The root has the number 0.
struct Closure {
    graph: Graph,
    fingerprints: Vec<u128>,
}

impl Closure {
    /// Builds the subgraph that is reachable from `root`, leaving out the `known` states. Calls
    /// `goes_on` with the number of states so far, and returns `None` if that returns false.
    fn of<S: Space>(
        space: &S,
        root: &S::State,
        known: &HashSet<u128>,
        goes_on: &dyn Fn(usize) -> bool,
    ) -> Option<Closure> {
        let (mut graph, mut fingerprints) = (Graph::default(), vec![space.fingerprint(root)]);
        let mut numbers = HashMap::from([(fingerprints[0], 0)]);
        let mut queue = std::collections::VecDeque::from([root.clone()]);
        while let Some(state) = queue.pop_front() {
            goes_on(fingerprints.len() - queue.len()).then_some(())?;
            graph.found(space.goal(&state) != Goal::Missed);
            let duties = duties(space, &state);
            for (duty, action) in &duties {
                let after = step(space, &state, action);
                let fingerprint = space.fingerprint(&after);
                let to = if *duty == Duty::Once || known.contains(&fingerprint) {
                    OUTSIDE
                } else {
                    *numbers.entry(fingerprint).or_insert_with(|| {
                        fingerprints.push(fingerprint);
                        queue.push_back(after);
                        fingerprints.len() as u32 - 1
                    })
                };
                graph.owes(*duty, to);
            }
            if !is_passing(&duties) {
                space.held_back(&state).into_iter().for_each(|duty| graph.owes(duty, HELD_BACK));
            }
            graph.expanded();
        }
        Some(Closure { graph, fingerprints })
    }
}

/// Returns the actions of a fair cycle from `start` that violates liveness. `start` is the state
/// where a counterexample enters its cycle. The result is empty if the run simply ends at `start`.
pub(crate) fn cycle_at<S: Space>(space: &S, start: &S::State) -> Vec<S::Action> {
    let Some(Closure { mut graph, fingerprints }) =
        Closure::of(space, start, &HashSet::new(), &|_| true)
    else {
        unreachable!("nothing stops this search")
    };
    let component = graph.diverging().into_iter().find(|component| component[0] == 0);
    let edges = component.map_or_else(Vec::new, |component| graph.cycle(&component, 0));
    let mut state = start.clone();
    let take = |edge: Edge| {
        let (_, action) = duties(space, &state).into_iter().find(|(duty, action)| {
            graph.edge(*duty, edge.to).duty == edge.duty
                && space.fingerprint(&step(space, &state, action)) == fingerprints[edge.to as usize]
        })?;
        state = step(space, &state, &action);
        Some(action)
    };
    edges.into_iter().map_while(take).collect()
}

/// Checks liveness one state at a time, for searches that keep no state graph. For each state, it
/// decides whether a fair cycle that violates liveness can begin there.
#[derive(Default)]
pub(crate) struct Survey {
    /// The fingerprints of the states that were already examined. If a state is in this set, so are
    /// its successors through repeatable fair actions (`Duty::Recurring`).
    known: HashSet<u128>,
    diverging: HashSet<u128>,
}

impl Survey {
    /// Whether a fair cycle that violates liveness can begin at `state`. Also returns false if
    /// `goes_on` stops the search.
    pub(crate) fn diverges<S: Space>(
        &mut self,
        space: &S,
        state: &S::State,
        goes_on: &dyn Fn(usize) -> bool,
    ) -> bool {
        let fingerprint = space.fingerprint(state);
        if !self.known.contains(&fingerprint) && !is_passing(&duties(space, state)) {
            if self.known.len() > MOST_REMEMBERED {
                *self = Survey::default();
            }
            let Some(closure) = Closure::of(space, state, &self.known, goes_on) else {
                return false;
            };
            let diverging = closure.graph.diverging().into_iter().flatten();
            self.diverging.extend(diverging.map(|state| closure.fingerprints[state as usize]));
            self.known.extend(closure.fingerprints);
        }
        self.diverging.contains(&fingerprint)
    }
}

/// Checks whether a run is a liveness counterexample (a lasso). If so, returns the number of
/// actions before its cycle. `states` must have one more element than `actions`.
pub fn stem<S: Space>(space: &S, states: &[&S::State], actions: &[&S::Action]) -> Option<usize> {
    let (last, is_off_goal) =
        (states.last()?, |state: &&S::State| space.goal(state) == Goal::Missed);
    if duties(space, last).is_empty() {
        return is_off_goal(last).then_some(actions.len());
    }
    let end = space.fingerprint(last);
    (0..actions.len()).rev().find(|&begin| {
        space.fingerprint(states[begin]) == end
            && states[begin..].iter().any(is_off_goal)
            && is_fair(space, &states[begin..], &actions[begin..])
    })
}

fn is_fair<S: Space>(space: &S, states: &[&S::State], cycle: &[&S::Action]) -> bool {
    let (mut names, mut pending, mut taken) = (Graph::default(), Vec::new(), Vec::new());
    for (state, action) in states.iter().zip(cycle) {
        let duties = duties(space, state);
        let Some(duty) = space.duty(state, action).filter(|_| !is_passing(&duties)) else {
            return false;
        };
        taken.push(names.edge(duty, OUTSIDE).duty);
        let offered = duties.into_iter().map(|(duty, _)| (duty, OUTSIDE));
        let all = offered.chain(space.held_back(state).into_iter().map(|duty| (duty, HELD_BACK)));
        pending.push(Vec::from_iter(all.map(|(duty, to)| names.edge(duty, to))));
    }
    starved(pending.iter().map(Vec::as_slice), &taken.into_iter().collect()).is_empty()
}

/// Executes one fair run from `start` (see [`fair_steps`]). Returns its actions if the run violates
/// liveness. If the goal is unreachable from `start`, every fair run does so.
pub fn fair_run<S: Space>(space: &S, start: &S::State) -> Option<Vec<S::Action>> {
    let (actions, is_lasso) = fair_steps(space, start);
    is_lasso.then_some(actions)
}

/// Executes one fair run from `start`, until the run ends or repeats. Among the actions that
/// fairness requires, each step takes the one that has waited longest. Returns the actions, and
/// whether the run violates liveness.
pub fn fair_steps<S: Space>(space: &S, start: &S::State) -> (Vec<S::Action>, bool) {
    let (mut states, mut actions) = (vec![start.clone()], Vec::new());
    let (mut last_taken, mut visits) = (HashMap::new(), HashMap::new());
    while actions.len() < LONGEST {
        let state = &states[actions.len()];
        let waited = |(duty, _): &(Duty, _)| match duty {
            Duty::Once => None,
            Duty::Recurring(name) => last_taken.get(name).copied(),
        };
        let next = duties(space, state).into_iter().min_by_key(waited);
        let first_visit = *visits.entry(space.fingerprint(state)).or_insert(actions.len());
        if next.is_none() || first_visit < actions.len() {
            let (states, taken) = (Vec::from_iter(&states), Vec::from_iter(&actions));
            if stem(space, &states, &taken).is_some() {
                return (actions, true);
            }
            if is_fair(space, &states[first_visit..], &taken[first_visit..]) {
                break;
            }
        }
        let Some((duty, action)) = next else { break };
        if let Duty::Recurring(name) = duty {
            last_taken.insert(name, actions.len());
        }
        states.push(step(space, state, &action));
        actions.push(action);
    }
    (actions, false)
}
