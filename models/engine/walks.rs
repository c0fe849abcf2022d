//! Seeded random walks. They find a long counterexample sooner than a breadth-first search, but can
//! never show that a property holds. Each walk gives different weights to the kinds of action, as
//! in swarm testing.

use crate::clock::Instant;
use crate::hash::fingerprint;
use crate::property::Property;
use crate::{Exploration, KINDS, Known, Limits, Marks, Progress, Space, Stopped};

/// The step limit of one walk.
const LONGEST: u64 = 128;

/// The number of walks between two checks of the limits.
const LOOK_EVERY: u64 = 256;

/// Takes random walks until they have `steps` steps in total. Properties about a state's future
/// (`Space::violated_ahead`) are checked only in the last state of each walk.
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
        let (mut state, mut walk) = (space.initial(), Vec::new());
        let weights = std::array::from_fn(|kind| 1 << (2 * (fingerprint(&(seed, kind as u8)) % 4)));
        loop {
            let next = choose(space, &state, &weights, (seed, walk.len() as u64));
            let mut violated = space.violated(&state);
            if next.is_none() {
                violated = violated.with(space.violated_ahead(&state, &open, &mut known));
            }
            let refuted = open.extract_if(.., |property| violated.has(*property));
            found.refuted.extend(refuted.map(|property| (property, walk.clone())));
            let Some(action) = next else { break };
            state = space.step(&state, &action, &mut Marks::default());
            walk.push(action);
        }
        found.progress.generated += 1 + walk.len() as u64;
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

/// Picks the next action of a walk at random, using the `weights` of the action kinds. Returns
/// `None` if no action is possible, or if the walk has reached its step limit.
fn choose<S: Space>(
    space: &S,
    state: &S::State,
    weights: &[u64; KINDS],
    (seed, step): (u64, u64),
) -> Option<S::Action> {
    let weight = |action: &S::Action| weights[usize::from(space.kind(action))];
    let actions = if step < LONGEST { space.actions(state) } else { Vec::new() };
    let mut left = fingerprint(&(seed, step)).checked_rem(actions.iter().map(weight).sum())?;
    actions.into_iter().find(|action| {
        let (rest, is_it) = left.overflowing_sub(weight(action));
        left = rest;
        is_it
    })
}
