//! Checks scenarios with Stateright's own checkers. They give a second opinion on verdicts and counts, and a
//! baseline for the speed of our engine.

use super::encoding::Encoded;
use super::model::properties;
use crate::check::{CheckError, How, Report, check_by};
use crate::clock::Instant;
use crate::explore::{Coverage, Exploration, Limits, Marks, Progress, Space, Stopped};
use crate::scenario::{Property as Question, Scenario, Switch};
use crate::world::{ClusterModel, Violated};
use ::stateright::{Checker, Model, Property};
use std::hash::Hash;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread::sleep;
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// `spawn_bfs`. In version 0.31 its counterexamples are not the shortest.
    BreadthFirst,
    DepthFirst,
}

pub trait Judged:
    Model<State: Hash + Clone + PartialEq + Send + Sync, Action: Clone + PartialEq>
{
    fn false_at(&self, state: &Self::State) -> Violated;

    /// The state after an action; `None` if the action does nothing. The mechanisms that the step reaches are
    /// added to `marks`.
    fn after(
        &self,
        state: &Self::State,
        action: Self::Action,
        _marks: &mut Marks,
    ) -> Option<Self::State> {
        self.next_state(state, action)
    }
}

impl Judged for ClusterModel {
    fn false_at(&self, state: &Self::State) -> Violated {
        state.violated
    }

    fn after(
        &self,
        state: &Self::State,
        action: Self::Action,
        marks: &mut Marks,
    ) -> Option<Self::State> {
        Some(Space::step(self, state, &action, marks))
    }
}

impl Judged for Encoded {
    fn false_at(&self, state: &Self::State) -> Violated {
        self.violated(state)
    }
}

/// A model that can be stopped. Stateright 0.31 ignores a time limit when it runs with one thread, and has no
/// limit on unique states.
struct Watched<M> {
    model: M,
    asked: Vec<Question>,
    /// While it is set, no state has actions, so the search runs out of work.
    has_ended: Arc<AtomicBool>,
    marks: Arc<AtomicU32>,
}

impl<M: Judged> Model for Watched<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        self.model.init_states()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        if !self.has_ended.load(Ordering::Relaxed) {
            self.model.actions(state, actions);
        }
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        let mut marks = Marks::default();
        let after = self.model.after(state, action, &mut marks);
        if marks != Marks::default() {
            self.marks.fetch_or(marks.0, Ordering::Relaxed);
        }
        after
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties(self.asked.iter().copied())
    }
}

impl<M: Judged> Judged for Watched<M> {
    fn false_at(&self, state: &M::State) -> Violated {
        self.model.false_at(state)
    }
}

/// Whether Stateright can judge a property. It cannot judge properties of the continuations.
pub fn can_judge(property: Question) -> bool {
    !property.is_about_continuations()
}

/// Checks a scenario with one of Stateright's checkers, in the same two passes as [`crate::check::check`]. It
/// judges only the properties that Stateright can judge, and always explores the whole space.
pub fn check(
    scenario: &Scenario,
    reductions: Switch,
    order: Order,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Report, CheckError> {
    if limits.memory_bytes.is_some() {
        return Err(CheckError::Memory);
    }
    let how = How { reductions, limits, checkpoints: None };
    let pass = |model: &ClusterModel, asked: &[Question], limits| {
        Ok(run(model.clone(), asked, order, limits, report))
    };
    check_by(scenario, &how, can_judge, pass)
}

/// Explores a model with Stateright. It uses one thread, because with more the traces and limits would differ
/// from run to run. A trace leads to the violation that Stateright met last. Stateright does not report its
/// memory or the actions taken, so the result has no coverage, and only the memory limit of the process
/// applies.
pub fn run<M: Judged + Send + Sync + 'static>(
    model: M,
    asked: &[Question],
    order: Order,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<M::Action> {
    let (has_ended, marks) = (Arc::default(), Arc::default());
    let watched = Watched { model, asked: asked.to_vec(), has_ended, marks };
    let (has_ended, marks) = (watched.has_ended.clone(), watched.marks.clone());
    let started = Instant::now();
    let mut watch = |progress: &Progress, is_done: bool| {
        let interrupted = || (!is_done && !report(progress)).then_some(Stopped::Interrupted);
        limits.met(progress, 0, started.elapsed()).or_else(interrupted)
    };
    let checker = watched.checker().threads(1);
    let (progress, stopped, refuted) = match order {
        Order::BreadthFirst => follow(checker.spawn_bfs(), asked, &has_ended, &mut watch),
        Order::DepthFirst => follow(checker.spawn_dfs(), asked, &has_ended, &mut watch),
    };
    Exploration {
        unkept: None,
        progress,
        stopped,
        elapsed: started.elapsed(),
        refuted,
        marks: Marks(marks.load(Ordering::Relaxed)),
        coverage: Coverage::default(),
    }
}

type Followed<A> = (Progress, Option<Stopped>, Vec<(Question, Vec<A>)>);

/// Waits until a checker has finished, and stops it early if `watch` returns a reason.
fn follow<M: Judged>(
    mut checker: impl Checker<Watched<M>>,
    asked: &[Question],
    has_ended: &AtomicBool,
    watch: &mut dyn FnMut(&Progress, bool) -> Option<Stopped>,
) -> Followed<M::Action> {
    let (started, handles) = (Instant::now(), checker.handles());
    let mut stopped = None;
    while !handles.iter().all(|handle| handle.is_finished()) {
        // The pause is short enough to measure the time within a few per cent, and long enough not to slow the
        // search.
        sleep((started.elapsed() / 32).clamp(SHORTEST_LOOK, LONGEST_LOOK));
        if stopped.is_none() {
            stopped = watch(&progress(&checker), false);
            has_ended.store(stopped.is_some(), Ordering::Relaxed);
        }
    }
    for handle in handles {
        handle.join().unwrap_or_else(|panic| resume_unwind(panic));
    }
    let progress = progress(&checker);
    let stopped = stopped.or_else(|| watch(&progress, true));
    // Allow actions again: Stateright rebuilds the traces by walking their paths once more.
    has_ended.store(false, Ordering::Relaxed);
    let mut found = checker.discoveries();
    let refuted = asked.iter().filter_map(|&property| {
        let path = found.remove(property.name())?;
        Some((property, path.into_actions()))
    });
    (progress, stopped, refuted.collect())
}

/// Bounds of the pause between two looks at a checker's progress.
const SHORTEST_LOOK: Duration = Duration::from_micros(50);
const LONGEST_LOOK: Duration = Duration::from_millis(20);

/// Counts as our engine does: the initial state is not a generated one, and its depth is 0.
fn progress<M: Model>(checker: &impl Checker<M>) -> Progress {
    Progress {
        unique: checker.unique_state_count() as u64,
        generated: checker.state_count().saturating_sub(1) as u64,
        depth: checker.max_depth().saturating_sub(1) as u32,
        ..Progress::default()
    }
}
