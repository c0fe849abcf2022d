//! Searches by random walks with fixed seeds. Walks find a long counterexample sooner than a
//! breadth-first search, but can never show that a property holds. A [`Walk`] is one run, whose
//! actions are chosen by the caller.

use crate::clock::Instant;
use crate::property::{Property, Violated};
use crate::{Exploration, Known, Limits, Marks, Progress, Space, Stopped};

/// The number of walks between two checks of the limits.
const LOOK_EVERY: u64 = 16;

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
pub(crate) fn explore<S: Space>(
    space: &S,
    asked: &[Property],
    (steps, limits): (u64, Limits),
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<S::Action> {
    let (began, mut found, mut open) = (Instant::now(), Exploration::empty(), asked.to_vec());
    let mut known = Known::default();
    known.keep_to(limits, began);
    for seed in 0_u64.. {
        let mut walk = Walk::new(space, open);
        walk.follow(|walk| space.draw(&walk.state, seed, walk.actions.len() as u64));
        walk.look_ahead(&mut known);
        open = walk.open;
        found.refuted.extend(walk.refuted);
        found.progress.generated += 1 + walk.actions.len() as u64;
        let limit = || {
            let interrupted = || (!report(&found.progress)).then_some(Stopped::Interrupted);
            limits.met(&found.progress, 0, began.elapsed()).or_else(interrupted)
        };
        found.stopped = match () {
            () if open.is_empty() => Some(Stopped::AllRefuted),
            () if found.progress.generated >= steps => Some(Stopped::States),
            () => seed.is_multiple_of(LOOK_EVERY).then(limit).flatten(),
        };
        if found.stopped.is_some() {
            break;
        }
    }
    Exploration { elapsed: began.elapsed(), ..found }
}
