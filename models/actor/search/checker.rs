//! Checks scenarios with Stateright's own checkers. They give a second opinion on verdicts and
//! counts, and a baseline for the speed of our engine.

use crate::model::ActorCluster;
use crate::properties::{Claim, MAX_PROPERTIES, Numbered, numbered};
use crate::state::ActorState;
use dynamo_cluster_model::hashed::fingerprint;
use dynamo_cluster_model::search::{Exploration, Limits, Marks, Progress, Space, Stopped};
use dynamo_cluster_model::stateright::{Judged, properties, with_dummy};
use dynamo_cluster_model::{PackedAction, Violated};
use dynamo_engine::clock::Instant;
use dynamo_scenario::Property as Question;
use stateright::{Checker, Expectation, Model, Property};
use std::collections::{HashMap, HashSet};
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::thread::sleep;
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    BreadthFirst,
    DepthFirst,
}

/// The actors as a Stateright model with compact actions. Stateright copies an action for each
/// transition, and a full [`Action`](dynamo_cluster_model::Action) would have to be looked up again.
pub struct PackedActors(pub ActorCluster);

impl Model for PackedActors {
    type State = ActorState;
    type Action = PackedAction;

    fn init_states(&self) -> Vec<ActorState> {
        self.0.init_states()
    }

    fn actions(&self, state: &ActorState, actions: &mut Vec<PackedAction>) {
        actions.append(&mut Space::actions(&self.0, state));
    }

    fn next_state(&self, state: &ActorState, action: PackedAction) -> Option<ActorState> {
        self.after(state, action, &mut Marks::default())
    }

    fn properties(&self) -> Vec<Property<Self>> {
        numbered(self.0.claims.iter().map(Claim::heading))
    }
}

impl Numbered for PackedActors {
    fn is_true(&self, number: usize, state: &ActorState) -> bool {
        self.0.is_true(number, state)
    }
}

impl Judged for PackedActors {
    fn false_at(&self, state: &ActorState) -> Violated {
        state.violated()
    }

    fn after(
        &self,
        state: &ActorState,
        action: PackedAction,
        marks: &mut Marks,
    ) -> Option<ActorState> {
        Some(self.0.step(state, &action, marks))
    }

    fn has_broken_premise(&self, marks: Marks) -> bool {
        self.0.is_broken(marks)
    }
}

/// The point at which a search stops, unless it hits a limit first.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Until {
    Exhausted,
    /// Stop early once each property has a counterexample, and each goal an example.
    Decided,
}

/// Wraps a model so that its search can be stopped, and keeps the first counterexample or example
/// of each property. This works around three problems of Stateright 0.31. It ignores time limits
/// when it runs on one thread. It cannot limit the number of unique states. And it overwrites the
/// first counterexample with later ones.
struct Watched<M: Model> {
    model: M,
    properties: Vec<Property<M>>,
    until: Until,
    signals: Arc<Signals>,
    /// The limit on unique states, and the hashes of the states seen so far. This wrapper counts
    /// the states itself, because Stateright's own count can only be polled. A search that polled
    /// that count would stop at a different state in each run.
    counted: Option<(u64, Mutex<HashSet<u64>>)>,
}

#[derive(Default)]
struct Signals {
    /// A flag that stops the search. While it is set, the model returns no actions for any state,
    /// so the checker runs out of work.
    has_ended: AtomicBool,
    marks: AtomicU32,
    is_broken: AtomicBool,
    has_too_many_states: AtomicBool,
    /// One bit for each property, set once a counterexample or example of it has been found.
    discovered: AtomicU64,
}

const _: () = assert!(MAX_PROPERTIES <= u64::BITS as usize);

impl<M: Judged> Model for Watched<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        self.model.init_states()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        if !self.signals.has_ended.load(Relaxed) {
            self.model.actions(state, actions);
        }
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        let mut marks = Marks::default();
        let after = self.model.after(state, action, &mut marks);
        if marks != Marks::default() {
            self.signals.marks.fetch_or(marks.0, Relaxed);
            self.signals.is_broken.fetch_or(self.model.has_broken_premise(marks), Relaxed);
        }
        if let (Some((limit, seen)), Some(after)) = (&self.counted, &after) {
            let mut seen = seen.lock().expect("a panic ends the search");
            if seen.insert(fingerprint(after)) && seen.len() as u64 >= *limit {
                self.signals.has_too_many_states.store(true, Relaxed);
                self.signals.has_ended.store(true, Relaxed);
            }
        }
        after
    }

    fn properties(&self) -> Vec<Property<Self>> {
        with_dummy(numbered(
            self.properties.iter().map(|property| (property.expectation.clone(), property.name)),
        ))
    }
}

impl<M: Judged> Numbered for Watched<M> {
    fn is_true(&self, number: usize, state: &M::State) -> bool {
        let (property, Signals { discovered, has_ended, .. }) =
            (&self.properties[number], &*self.signals);
        let usual = property.expectation == Expectation::Always;
        if discovered.load(Relaxed) >> number & 1 == 1
            || (property.condition)(&self.model, state) == usual
        {
            return usual;
        }
        let count = discovered.fetch_or(1 << number, Relaxed).count_ones() as usize + 1;
        has_ended.fetch_or(self.until == Until::Decided && count == self.properties.len(), Relaxed);
        !usual
    }
}

/// Whether Stateright's checker can decide a property of the cluster model. It cannot decide
/// convergence or availability.
pub fn can_judge(property: Question) -> bool {
    !property.is_about_continuations()
}

/// Explores a whole model with Stateright's checker. Uses one thread, because results would differ
/// from run to run with several threads. Stateright reports neither the actions taken nor its
/// memory use. So the result has no action counts, and only the process-wide memory limit applies.
pub fn run<M: Judged + Send + Sync + 'static>(
    model: M,
    asked: &[Question],
    order: Order,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<M::Action> {
    let properties = properties(asked.iter().copied());
    search(model, properties, Until::Exhausted, order, limits, report).exploration(asked)
}

/// The result of one of Stateright's checkers.
pub(super) struct Searched<A> {
    /// The search's statistics, the mechanisms that it exercised, and the reason why it stopped.
    /// The counterexamples are not stored here, but in `runs`.
    effort: Exploration<A>,
    /// The first counterexample or example of each property, by its name.
    pub(super) runs: HashMap<&'static str, Vec<A>>,
}

impl<A> Searched<A> {
    pub(super) fn exploration(mut self, asked: &[Question]) -> Exploration<A> {
        let refuted = asked
            .iter()
            .filter_map(|&property| Some((property, self.runs.remove(property.name())?)));
        Exploration { refuted: refuted.collect(), ..self.effort }
    }
}

pub(super) fn search<M: Judged + Send + Sync + 'static>(
    model: M,
    properties: Vec<Property<M>>,
    until: Until,
    order: Order,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Searched<M::Action> {
    let started = Instant::now();
    let signals = Arc::<Signals>::default();
    signals.has_ended.store(until == Until::Decided && properties.is_empty(), Relaxed);
    let mut watch = |progress: &Progress, is_done: bool| {
        let interrupted = || (!is_done && !report(progress)).then_some(Stopped::Interrupted);
        let is_endless = signals.is_broken.load(Relaxed) && progress.unique > STATES_WHEN_BROKEN;
        let broken = is_endless.then_some(Stopped::BrokenPremise);
        let too_many = signals.has_too_many_states.load(Relaxed).then_some(Stopped::States);
        let other_limit = Limits { states: None, ..limits }.met(progress, 0, started.elapsed());
        too_many.or(other_limit).or(broken).or_else(interrupted)
    };
    let counted = limits.states.map(|limit| (limit, Mutex::default()));
    let watched = Watched { model, properties, until, signals: signals.clone(), counted };
    let checker = watched.checker().threads(1);
    let Searched { effort, runs } = match order {
        Order::BreadthFirst => follow(checker.spawn_bfs(), &signals.has_ended, &mut watch),
        Order::DepthFirst => follow(checker.spawn_dfs(), &signals.has_ended, &mut watch),
    };
    let (elapsed, marks) = (started.elapsed(), Marks(signals.marks.load(Relaxed)));
    Searched { effort: Exploration { elapsed, marks, ..effort }, runs }
}

/// Waits until a checker has finished, and stops it early if `watch` returns a reason.
fn follow<M: Judged>(
    mut checker: impl Checker<Watched<M>>,
    has_ended: &AtomicBool,
    watch: &mut dyn FnMut(&Progress, bool) -> Option<Stopped>,
) -> Searched<M::Action> {
    let (started, handles) = (Instant::now(), checker.handles());
    let mut stopped = None;
    while !handles.iter().all(|handle| handle.is_finished()) {
        // Poll often enough to measure the time within a few per cent, but not so often as to slow
        // the search.
        sleep((started.elapsed() / 32).clamp(SHORTEST_LOOK, LONGEST_LOOK));
        if !has_ended.load(Relaxed) {
            stopped = watch(&progress(&checker), false);
            has_ended.fetch_or(stopped.is_some(), Relaxed);
        }
    }
    for handle in handles {
        handle.join().unwrap_or_else(|panic| resume_unwind(panic));
    }
    let progress = progress(&checker);
    // While the stop flag is set, the model returns no actions. Clear the flag: Stateright needs
    // the actions now, because it rebuilds each trace by replaying its path.
    let is_decided = has_ended.swap(false, Relaxed).then_some(Stopped::AllRefuted);
    let stopped = stopped.or_else(|| watch(&progress, true)).or(is_decided);
    let runs = checker.discoveries().into_iter().map(|(name, path)| (name, path.into_actions()));
    Searched {
        effort: Exploration { progress, stopped, ..Exploration::empty() },
        runs: runs.collect(),
    }
}

/// The state limit after a step has violated `only-merges` (a node has dropped data from a copy).
/// The state space may then be infinite. This many states are enough to find short counterexamples.
const STATES_WHEN_BROKEN: u64 = 20_000;

/// The shortest interval between two polls of a checker's progress. `LONGEST_LOOK` is the longest.
const SHORTEST_LOOK: Duration = Duration::from_micros(50);
const LONGEST_LOOK: Duration = Duration::from_millis(20);

/// Converts Stateright's statistics to ours. Unlike Stateright, we do not count the initial state
/// as generated, and we give it depth 0.
fn progress<M: Model>(checker: &impl Checker<M>) -> Progress {
    Progress {
        unique: checker.unique_state_count() as u64,
        generated: checker.state_count().saturating_sub(1) as u64,
        depth: checker.max_depth().saturating_sub(1) as u32,
        ..Progress::default()
    }
}
