//! Searches by random walks with fixed seeds. Walks find a long counterexample sooner than a
//! breadth-first search, but can never show that a property holds. A [`Walk`] is one run, whose
//! actions are chosen by the caller.

use crate::clock::Instant;
use crate::property::{Property, Violated};
use crate::{Exploration, Known, Limits, Marks, Progress, Space, Stopped, Threads};

/// The number of walks between two checks of the limits.
const LOOK_EVERY: u64 = 16;
/// The most walks that the threads take together.
const MOST_IN_BATCH: u64 = 256;

/// One run from the initial state. It checks the invariants in every state.
#[non_exhaustive]
pub struct Walk<'a, S: Space> {
    /// The state space in which the walk moves.
    pub space: &'a S,
    /// The state that the walk has reached.
    pub state: S::State,
    /// The actions that have led to `state`.
    pub actions: Vec<S::Action>,
    /// The properties that this run has not violated so far.
    pub open: Vec<Property>,
    /// The properties that this run has violated, in the order of their violation. Each comes with
    /// the actions up to that violation.
    pub refuted: Vec<(Property, Vec<S::Action>)>,
}

/// The result of a walk, without its actions.
struct End<State> {
    state: State,
    steps: u64,
    refuted: Vec<Property>,
}

impl<'a, S: Space> Walk<'a, S> {
    /// Starts a walk that looks for violations of the properties `open`.
    pub fn new(space: &'a S, open: Vec<Property>) -> Self {
        let state = space.initial();
        let mut walk = Walk { space, state, actions: Vec::new(), open, refuted: Vec::new() };
        walk.refute(space.violated(&walk.state));
        walk
    }

    /// Extends the run with the actions that `next` returns, until it returns `None`.
    pub fn follow(&mut self, mut next: impl FnMut(&Self) -> Option<S::Action>) {
        while let Some(action) = next(self) {
            self.state = self.space.step(&self.state, &action, &mut Marks::default());
            self.actions.push(action);
            self.refute(self.space.violated(&self.state));
        }
    }

    /// Checks the properties that need a nested search from the walk's current state, such as
    /// whether a request can still succeed. `known` caches the results of those searches.
    pub fn look_ahead(&mut self, known: &mut Known) {
        self.refute(self.space.violated_ahead(&self.state, &self.open, known));
    }

    fn end(self) -> End<S::State> {
        let refuted = self.refuted.into_iter().map(|(property, _)| property).collect();
        End { state: self.state, steps: self.actions.len() as u64, refuted }
    }

    fn refute(&mut self, violated: Violated) {
        let refuted = self.open.extract_if(.., |property| violated.has(*property));
        self.refuted.extend(refuted.map(|property| (property, self.actions.clone())));
    }
}

/// Picks one of `choices`, with a probability in proportion to its weight. `random` is the random
/// number that decides. Returns `None` if the weights sum to zero.
pub fn weighted<T: Clone>(choices: &[T], weight: impl Fn(&T) -> u64, random: u64) -> Option<T> {
    let mut sum = 0;
    let sums = Vec::from_iter(choices.iter().map(|choice| {
        sum += weight(choice);
        sum
    }));
    let drawn = random.checked_rem(sum)?;
    Some(choices[sums.partition_point(|sum| *sum <= drawn)].clone())
}

/// Takes random walks until they have `steps` steps in total. [`Space::draw`] chooses each action.
///
/// The threads take a batch of walks together, and the results then count in the order of their
/// seeds. The batches do not depend on the number of threads, and so neither does the result.
pub(crate) fn explore<S: Space>(
    space: &S,
    asked: &[Property],
    (steps, limits): (u64, Limits),
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<S::Action> {
    let (began, mut found, mut open) = (Instant::now(), Exploration::empty(), asked.to_vec());
    let (threads, mut known) = (Threads::new(limits.threads), Known::default());
    known.keep_to(limits, began);
    let mut batch = Vec::new().into_iter();
    for seed in 0_u64.. {
        if batch.len() == 0 {
            let seeds = seed..seed + batch_size(seed, found.progress.generated, steps);
            let end_of =
                |seed| (seed == 0 || known.has_time()).then(|| take(space, &open, seed).end());
            batch = threads.share(seeds.collect(), end_of).into_iter();
        }
        let Some(End { state, steps: taken, refuted }) = batch.next().flatten() else {
            found.stopped = limits.met(&found.progress, 0, began.elapsed());
            break;
        };
        let mut left = open.clone();
        left.retain(|property| !refuted.contains(property));
        let ahead = space.violated_ahead(&state, &left, &mut known);
        if left.len() < open.len() || left.iter().any(|property| ahead.has(*property)) {
            // `S::Action` need not be `Send`, so this thread repeats the walk to get its actions.
            let mut walk = take(space, &open, seed);
            walk.refute(ahead);
            open = walk.open;
            found.refuted.extend(walk.refuted);
        }
        found.progress.generated += 1 + taken;
        if open.is_empty() {
            found.stopped = Some(Stopped::AllRefuted);
        } else if found.progress.generated >= steps {
            found.stopped = Some(Stopped::States);
        } else if seed.is_multiple_of(LOOK_EVERY) {
            let interrupted = || (!report(&found.progress)).then_some(Stopped::Interrupted);
            found.stopped = limits.met(&found.progress, 0, began.elapsed()).or_else(interrupted);
        }
        if found.stopped.is_some() {
            break;
        }
    }
    Exploration { elapsed: began.elapsed(), ..found }
}

/// Takes the walk with this `seed`.
fn take<'a, S: Space>(space: &'a S, open: &[Property], seed: u64) -> Walk<'a, S> {
    let mut walk = Walk::new(space, open.to_vec());
    walk.follow(|walk| space.draw(&walk.state, seed, walk.actions.len() as u64));
    walk
}

/// Returns the number of walks in the next batch, after `walks` walks have `taken` a part of the
/// `allowed` steps. The walks that follow the search's last one are wasted. So a batch is small
/// compared with the walks so far, and with those that probably remain.
fn batch_size(walks: u64, taken: u64, allowed: u64) -> u64 {
    let remaining = allowed.saturating_sub(taken).saturating_mul(walks) / taken.max(1);
    (walks / 4).min(remaining).clamp(1, MOST_IN_BATCH)
}
